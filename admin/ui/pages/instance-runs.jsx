// The runs of an instance: how long each took, and how it ended.
import { clock, count, duration, fullTime, moment, number, when } from "../lib/format.js";
import { isUnhealthy } from "../lib/instances.js";
import { taskUrl } from "../lib/jobs.js";
import { sentence } from "../lib/reasons.js";
import { ENDED, family, word } from "../lib/states.js";
import { plainMessage } from "../lib/messages";
import { isFailure, outcomeText } from "../lib/task-history";
import { Bar, lead, Name, Panel, Table } from "../parts/basics.jsx";
import { useFew } from "../parts/few";
import { Icon, IconWords } from "../parts/icons.jsx";

export const MOST_RUNS = 20;
const HOUR_MS = 3600000;

export const beginOf = (t) => t.events[0]?.timestamp ?? t.at;

export const isOver = (t) => ENDED.has(t.status);

/** The states of a run with their times: [{status, message, from, to}]. An ended run ends with its last event. */
const phasesOf = (t, now) =>
    t.events.map((e, i) => ({
        status: e.status,
        message: plainMessage(e.message),
        from: e.timestamp,
        to: t.events[i + 1]?.timestamp ?? (isOver(t) ? e.timestamp : now),
    }));

const timeIn = (statuses, t, now) =>
    phasesOf(t, now).reduce((sum, p) => (statuses.includes(p.status) ? sum + p.to - p.from : sum), 0);

/** A task with a health check is STARTING until its first success, although its process runs. */
const processTime = (t, now) => timeIn(["STARTING", "RUNNING"], t, now);

const FILL = { running: "f-ok", killed: "f-done" };

/** All runs on one line of time. */
export function Strip({ runs, history, now }) {
    const from = beginOf(runs[runs.length - 1]);
    const to = isOver(runs[0]) ? runs[0].at : now;
    const x = (t) => (100 * (t - from)) / Math.max(1, to - from);
    const failures = runs.filter((t) => isFailure(t, history));
    const wasLost = runs.some((t) => t.status === "LOST" && !isFailure(t, history));
    const families = [failures.length && "failed", wasLost && "lost", "waiting", "starting", "running"];
    const marks = 6;
    return (
        <div className="pb">
            <svg
                className="strip"
                role="img"
                aria-label={`${count(runs.length, "run")} since ${when(from)}; ${count(failures.length, "failure")}`}
            >
                {runs.flatMap((t) =>
                    phasesOf(t, now).map((p, i) => (
                        <rect
                            key={t.id + i}
                            x={`${x(p.from)}%`}
                            y="18"
                            width={`${Math.max(0.1, x(p.to) - x(p.from) - 0.1)}%`}
                            height="22"
                            className={FILL[family(p.status)] ?? `f-${family(p.status)}`}
                        />
                    )),
                )}
                {failures.map((t) => (
                    <g key={t.id}>
                        <rect
                            x={`${x(t.at)}%`}
                            y="14"
                            width="2"
                            height="30"
                            className="f-failed"
                            transform="translate(-1 0)"
                        />
                        <use
                            href="#g-failed"
                            x={`${x(t.at)}%`}
                            y="0"
                            width="12"
                            height="12"
                            transform="translate(-6 0)"
                        />
                    </g>
                ))}
            </svg>
            <div className="axis" aria-hidden="true">
                {Array.from({ length: marks }, (_, i) => (
                    <span key={i} className={i % 2 ? "opt" : ""}>
                        {i === marks - 1 && !isOver(runs[0])
                            ? "now"
                            : clock(from + ((to - from) * i) / (marks - 1), to - from < HOUR_MS / 6)}
                    </span>
                ))}
            </div>
            <div className="legend">
                <IconWords entries={families.filter(Boolean).map((f) => [f])} />
            </div>
        </div>
    );
}

/** When the next failure is likely, if the last ones came after similar times. */
function forecast(failures, current, now) {
    if (isOver(current) || failures.length < 2) return null;
    const times = failures.map((t) => timeIn(["RUNNING"], t, now)).filter((ms) => ms > 0);
    if (times.length < 2) return null;
    const [least, most] = [Math.min(...times), Math.max(...times)];
    if (most > 3 * least) return null;
    const began = current.events.find((e) => e.status === "RUNNING")?.timestamp;
    const next = began && began + (least + most) / 2;
    const span =
        duration(least, true) === duration(most, true)
            ? `about ${duration(least, true)}`
            : `${duration(least, true)} to ${duration(most, true)}`;
    return `Each run lasts ${span}${next > now ? `, so expect the next failure at about ${clock(next, next - now < 120000)}` : ""}.`;
}

const VERB = {
    RUNNING: "It has been running",
    PENDING: "It has been pending",
    THROTTLED: "It has waited after failures",
    ASSIGNED: "It has been starting",
    STARTING: "It has been starting",
    FINISHED: "It finished",
    FAILED: "It failed",
    KILLED: "It was killed",
    LOST: "It was lost",
};

const THEN = { waiting: "waits for its next try", starting: "starts again", lost: "is lost now" };

export function Answer({ current, verdict, runs, history, now }) {
    const failures = runs.filter((t) => isFailure(t, history) && t.at > now - HOUR_MS);
    const state = isUnhealthy(current, verdict) ? "It has been unhealthy" : (VERB[current.status] ?? word(current.status));
    const since = isOver(current) ? ` at ${moment(current.at)}` : ` since ${when(current.at)}`;
    if (failures.length < 2 || verdict?.state !== "FAILING" || isOver(current))
        return lead(`${state}${since}.`, isOver(current) && current.message && outcomeText(current, history));
    const often = `has failed ${count(failures.length, "time")} since ${when(Math.min(...failures.map((t) => t.at)))}`;
    const next = THEN[family(current.status)] ?? "stops now";
    const main = current.status === "RUNNING" ? `It runs now, but ${often}.` : `It ${often}, and ${next}.`;
    return lead(main, forecast(failures, current, now));
}

export function Steps({ task, now, reason }) {
    const phases = phasesOf(task, now);
    const whole = Math.max(1000, ...phases.map((p) => p.to - p.from));
    return (
        <Panel
            title="This run"
            right={
                <span className="dim small">
                    {duration((isOver(task) ? task.at : now) - beginOf(task))}
                    {!isOver(task) && " so far"}
                </span>
            }
        >
            <ol className="steps">
                {phases.map((p, i) => {
                    const f = family(p.status);
                    const isLast = i === phases.length - 1;
                    return (
                        <li key={i} className={`s-${f}`} aria-current={isLast && !isOver(task) ? "step" : undefined}>
                            <time title={fullTime(p.from)}>{clock(p.from, true)}</time>
                            <Icon name={f} />
                            <p>
                                <b className={`t-${f === "killed" ? "done" : f}`}>{word(p.status)}</b>{" "}
                                <span className="dim">
                                    {p.message || (isLast && p.status === "PENDING" && sentence(reason))}
                                </span>
                            </p>
                            {(!isLast || !isOver(task)) && (
                                <div className="dur">
                                    <Bar
                                        size="thin"
                                        whole={whole}
                                        parts={[
                                            { value: p.to - p.from, className: `f-${f === "killed" ? "done" : f}` },
                                        ]}
                                    />
                                    <span>{duration(p.to - p.from)}</span>
                                </div>
                            )}
                        </li>
                    );
                })}
            </ol>
        </Panel>
    );
}

const FEW = 8;

export function Earlier({ job, runs, history, now, onOpen }) {
    const [shown, toggle] = useFew(runs, FEW, { most: 500, more: `All ${number(runs.length)}` });
    return (
        <Panel title="Earlier runs" right={toggle}>
            <Table
                className="list runs"
                columns={{
                    Began: "w100",
                    "Ran for": "w100 num",
                    Version: "w80 num opt",
                    Result: "",
                    Host: "w280 opt",
                    Output: "w80 num",
                }}
            >
                {shown.map((t) => (
                    <tr key={t.id}>
                        <td className="dim" title={fullTime(beginOf(t))}>
                            <a href={taskUrl(job, t.id)}>{clock(beginOf(t), true)}</a>
                        </td>
                        <td className="num">{duration(processTime(t, now))}</td>
                        <td className="num opt">{history.origins.get(t.id)?.version}</td>
                        <td className="full">
                            <Icon name={family(t.status)} /> {outcomeText(t, history)}
                        </td>
                        <td className="opt">{t.host && <Name text={t.host} />}</td>
                        <td className="num">
                            <button className="link" onClick={() => onOpen(t)}>
                                Open
                            </button>
                        </td>
                    </tr>
                ))}
            </Table>
        </Panel>
    );
}
