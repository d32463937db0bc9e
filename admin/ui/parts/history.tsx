// What happened last night? The history of a job, an application, a machine or the cluster.
import { useEffect, useRef, useState } from "react";
import { call } from "../lib/api.js";
import type { JobKey } from "../lib/deploy";
import { clock, count, megabytes, moment, number } from "../lib/format.js";
import { eventsOf, outputAtUrl, RANGES, sumRows, useHistory } from "../lib/history";
import type { History, JobUsage, Period, Range, Row } from "../lib/history";
import { jobName, sameJob } from "../lib/jobs.js";
import { usePoll, useRead } from "../lib/live.js";
import { Choice, Name, Panel, ReadError } from "./basics.jsx";
import { HistoryChart } from "./history-chart";

const LISTED_JOBS = 10;
const NAMED_GAPS = 3;
const OPTIONS = Object.entries(RANGES).map(([range, { label }]) => [range, label]);

const figuresOf = ({ cpus, peakRamMb, responseMs, errors }: Row) =>
    [
        cpus !== undefined && `${cpus.toFixed(2)} cores`,
        peakRamMb !== undefined && megabytes(peakRamMb),
        responseMs !== undefined && `${number(Math.round(responseMs))} ms`,
        errors && count(errors, "error"),
    ]
        .filter(Boolean)
        .join(", ");

const troubleOf = ({ total }: JobUsage) => +!!(total.memoryKills || total.restarts || total.problem);
const mostTellingFirst = (a: JobUsage, b: JobUsage) =>
    troubleOf(b) - troubleOf(a) || (b.total.cpus ?? 0) - (a.total.cpus ?? 0);

/** All jobs that the cluster ran in a period, since a neighbor may be the cause. Each leads to its output. */
function Moment({ period, own, scrolls }: { period: Period; own?: JobKey[]; scrolls: boolean }) {
    const read = useRead(() => call("getJobUsageHistory", { job: {}, ...period }), [period], 0);
    const jobs = [...((read.data as History | null)?.jobs ?? [])].sort(mostTellingFirst);
    const isOwn = ({ job }: JobUsage) => own?.some((key) => sameJob(key, job));
    const shown = jobs.filter((usage, i) => i < LISTED_JOBS || isOwn(usage));

    // The graphs may fill the window, and a click would then seem to do nothing.
    const section = useRef<HTMLElement>(null);
    useEffect(() => {
        if (scrolls) section.current?.scrollIntoView({ block: "nearest" });
    }, [scrolls, read.data]);
    return (
        <section ref={section} className="moment" aria-label="The chosen moment" aria-live="polite">
            <h3>
                {moment(period.sinceMs)} to {clock(period.untilMs)}
            </h3>
            <ReadError of={read} what="that time" />
            {read.isRead && !jobs.length && <p className="dim">Nothing is recorded of that time.</p>}
            <ul className="consumers">
                {shown.map(({ job, total }) => (
                    <li key={jobName(job)}>
                        <Name text={jobName(job)} href={outputAtUrl(job, period)} className="strong" />
                        <span>{figuresOf(total)}</span>
                        <b className={troubleOf({ job, total }) ? "t-failed" : "dim"}>{eventsOf(total)}</b>
                    </li>
                ))}
            </ul>
            {jobs.length > 0 && (
                <p className="dim small">
                    A name opens the output of that time.{" "}
                    {jobs.length > shown.length && `${count(jobs.length - shown.length, "quieter job")} not shown.`}
                </p>
            )}
        </section>
    );
}

/** From the edges' last reports, which are newer than the rows. */
function useRecentRequests(jobs: JobKey[] = []) {
    const read = useRead(() => Promise.all(jobs.map((job) => call("getJobTraffic", { job }))), [jobs]);
    usePoll(read.reload);
    const recent = ((read.data ?? []) as { recent?: Row }[]).flatMap((traffic) => traffic.recent ?? []);
    if (!recent.length) return undefined;
    const { requests = 0, errors = 0, responseMs } = sumRows(recent);
    if (responseMs === undefined) return "No requests in the last 5 minutes";
    return `Last 5 minutes: ${count(requests, "request")}, ${count(errors, "error")}, ${Math.round(responseMs)} ms`;
}

function Remarks({ history: { jobs, rows, gaps: allGaps, beginsMs = 0 } }: { history: History }) {
    // Nothing has gone wrong before the cluster's first row, and the graphs begin at their own.
    const beginning = allGaps.find((gap) => gap.startMs <= beginsMs);
    const firstMs = rows.length ? Math.min(...rows.map((row) => row.startMs)) : 0;
    const gaps = allGaps.filter((gap) => gap !== beginning && gap.endMs > firstMs);
    const named = gaps.slice(-NAMED_GAPS).map((gap) => `from ${moment(gap.startMs)} to ${moment(gap.endMs)}`);
    return (
        <>
            {jobs
                .filter((usage) => usage.advice)
                .map(({ job, advice }) => (
                    <p key={job.name} className="remark">
                        <b>Advice for {job.name}:</b> {advice}.
                    </p>
                ))}
            <p className="remark dim small">
                Click on a moment to see what ran, and its output.{" "}
                {beginning && `The history begins at ${moment(beginning.endMs)}. `}
                {gaps.length > 0 &&
                    `There is no history for the shaded times, most recently ${named.reverse().join("; ")}. ` +
                        "No scheduler was leading then, or its files are out of reach."}
            </p>
        </>
    );
}

interface Props {
    /** Without these or a host, it shows the cluster. */
    jobs?: JobKey[];
    host?: string;
    /** For a page that shows the output of the chosen moment itself. */
    choice?: [Period | undefined, (period: Period) => void];
}

export function HistoryPanel({ jobs, host, choice }: Props) {
    const ownChoice = useState<Period>();
    const [chosen, onChoose] = choice ?? ownChoice;
    const [range, setRange] = useState<Range>(chosen && chosen.sinceMs < Date.now() - RANGES.day.ms ? "weeks" : "day");
    const read = useHistory(jobs?.map((job) => ({ job })) ?? [{ host }], range);
    const note = useRecentRequests(jobs);
    const history = read.data;
    return (
        <Panel
            title="History"
            note={note}
            right={<Choice label="Time range of the history" options={OPTIONS} value={range} onChange={setRange} />}
        >
            <ReadError of={read} what="the history" />
            {history && history.untilMs > history.sinceMs && (
                <div className="pb">
                    <HistoryChart history={history} isOfJob={jobs?.length === 1} chosen={chosen} onChoose={onChoose} />
                    {chosen && <Moment period={chosen} own={jobs} scrolls={!choice} />}
                    <Remarks history={history} />
                </div>
            )}
        </Panel>
    );
}
