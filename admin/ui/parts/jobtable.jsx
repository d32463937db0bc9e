// Jobs as rows, trouble first.
import { useMemo, useState } from "react";
import { resourcesOf } from "../lib/config.js";
import { count, duration, megabytes, moment, number } from "../lib/format.js";
import { isProduction, jobName, jobUrl, roleUrl } from "../lib/jobs.js";
import { useNow } from "../lib/live.js";
import { updateEnded, updateIcon, updateWord } from "../lib/states.js";
import { plainMessage } from "../lib/messages";
import { Bar, Choice, Name, Panel, Table } from "./basics.jsx";
import { Filter, matches } from "./filter.jsx";
import { Icon } from "./icons.jsx";

const MOST_ROWS = 200;
const ORDER = ["failed", "waiting", "paused", "starting", "running", "done", "killed"];
const WORDS = {
    failed: "Failing",
    waiting: "Waiting",
    paused: "Paused",
    starting: "Updating",
    running: "Running",
    done: "Idle",
    killed: "Terminated",
};

export function kindOf(summary, config) {
    if (summary?.job.cronSchedule || summary?.stoppedSchedule) return "cron";
    return config.isService ? "service" : "batch";
}

/** failing: the jobs whose instances keep failing. updates: the summaries of active updates.
 * attention, problem: the entries of getClusterStatus for this job, if any. */
export function describeJob(s, failing, updates, attention, problem) {
    const name = jobName(s.job.key);
    const { activeTaskCount: active = 0, pendingTaskCount: pending = 0, finishedTaskCount: finished = 0 } = s.stats;
    const f = attention?.state === "FAILING" ? failing.find((f) => jobName(f) === name) : null;
    const update = updates.find((u) => jobName(u.key.job) === name && !updateEnded(u.state.status));
    const kind = kindOf(s, s.job.taskConfig);
    const total = active + pending;
    const bad = f?.instances.length ?? 0;
    let state = "running";
    if (bad || attention?.isDown || attention?.state.startsWith("FAIL")) state = "failed";
    else if (attention && (pending || !update)) state = "waiting";
    else if (update) state = updateIcon(update.state.status);
    else if (!total) state = kind === "cron" ? "done" : "killed";
    return {
        key: name,
        s,
        kind,
        total,
        pending,
        placed: active,
        bad,
        running: Math.max(0, total - Math.max(bad, pending)), // a throttled instance is both
        finished: finished - (s.killedTasks?.count ?? 0),
        killed: s.killedTasks?.count ?? 0,
        state,
        failing: f,
        attention,
        problem,
        needsAttention: !!attention || !!problem,
        update,
        needs: resourcesOf(s.job.taskConfig),
    };
}

function noteOf(j, now) {
    if (j.bad)
        return (
            <b className="t-failed">{`${number(j.bad)} ${j.bad === 1 ? "fails" : "fail"}: ${plainMessage(j.failing.last.message) || "see its output"}`}</b>
        );
    if (j.state === "failed" && j.attention) return <b className="t-failed">{plainMessage(j.attention.reason)}</b>;
    if (j.pending)
        return <b className="t-waiting">{`${number(j.pending)} ${j.pending === 1 ? "waits" : "wait"} for an agent`}</b>;
    if (j.update) return `Update ${updateWord(j.update.state.status)}`;
    if (j.attention) return <b className="t-waiting">{plainMessage(j.attention.reason)}</b>;
    if (j.problem) return <b className="t-waiting">{j.problem.title}</b>;
    if (j.s.reasonCode === "STOPPED") return j.s.stoppedSchedule ? `Stopped; its schedule is ${j.s.stoppedSchedule}` : "Stopped";
    if (j.s.reasonCode === "RUN_FAILED") return "The last run failed";
    const next = j.s.nextCronRunMs;
    if (next) return `Runs next at ${moment(next)}, in ${duration(next - now, true)}`;
    const outcomes = [
        j.finished && `${number(j.finished)} ${j.finished === 1 ? "has" : "have"} finished`,
        j.killed && `${number(j.killed)} ${j.killed === 1 ? "was" : "were"} killed`,
    ].filter(Boolean);
    if (j.kind === "batch" && outcomes.length) return outcomes.join(", ");
    return j.total ? "" : "No active instances";
}

const Instances = ({ j }) =>
    j.total > 0 && (
        <div className="inst">
            <Bar
                whole={j.total}
                parts={[
                    { value: j.running, className: "f-ok" },
                    { value: Math.max(0, j.pending - j.bad), className: "f-waiting" },
                    { value: j.bad, className: "f-failed" },
                ]}
            />
            <span className="num">
                {j.running === j.total ? (
                    number(j.total)
                ) : (
                    <>
                        <b>{number(j.running)}</b> of {number(j.total)}
                    </>
                )}
            </span>
        </div>
    );

const Row = ({ j, now, hasRole }) => {
    const { role, environment, name } = j.s.job.key;
    const note = noteOf(j, now);
    const where = hasRole ? `${role} · ${environment}` : environment;
    return (
        <tr>
            <td className="w40">
                <span title={WORDS[j.state]}>
                    <Icon name={j.state} label={WORDS[j.state]} />
                </span>
            </td>
            <td>
                <Name text={name} href={jobUrl(j.s.job.key)} />
            </td>
            {hasRole && (
                <td className="opt">
                    <Name text={role} href={roleUrl(role)} />
                </td>
            )}
            <td className="opt dim">
                <Name text={environment} />
            </td>
            <td className="opt dim">{j.kind}</td>
            <td className="i">
                <Instances j={j} />
            </td>
            <td className="n dim">
                <span className="only-m">
                    {where}
                    {note && " · "}
                </span>
                {note}
            </td>
            <td className="num opt mid">{j.placed ? number(j.needs.cpus * j.placed) : "–"}</td>
            <td className="num opt mid">{j.placed ? megabytes(j.needs.ramMb * j.placed) : "–"}</td>
        </tr>
    );
};

const KINDS = [
    ["all", "All"],
    ["service", "Services"],
    ["cron", "Cron"],
    ["batch", "Batch"],
];

export function attentionText(jobs) {
    const bad = jobs.filter((j) => j.needsAttention).length;
    if (!bad) return "No job needs attention";
    return `${number(bad)} of ${count(jobs.length, "job")} ${bad === 1 ? "needs" : "need"} attention`;
}

/** Services that are down come first, and among them those of production. */
const urgency = (j) => (j.attention?.isDown ? 1 + isProduction(j.s.job.key) : 0);

/** jobs: from describeJob(). */
export function JobTable({ jobs, hasRole, first = "" }) {
    const now = useNow();
    const [text, setText] = useState(first);
    const [kind, setKind] = useState("all");
    const sorted = useMemo(
        () =>
            [...jobs].sort(
                (a, b) =>
                    urgency(b) - urgency(a) ||
                    ORDER.indexOf(a.state) - ORDER.indexOf(b.state) ||
                    b.total - a.total ||
                    a.key.localeCompare(b.key),
            ),
        [jobs],
    );
    const found = sorted.filter((j) => matches(j.key, text) && (kind === "all" || j.kind === kind));
    const options = KINDS.map(([k, word]) => [
        k,
        k === "all" ? `All ${jobs.length}` : `${word} ${jobs.filter((j) => j.kind === k).length}`,
    ]);
    return (
        <Panel
            title="Jobs"
            right={
                <>
                    <Filter value={text} onChange={setText} label="Filter by name" />
                    <Choice
                        label="Which jobs"
                        value={kind}
                        onChange={setKind}
                        options={options.filter(([k, word]) => k === "all" || !word.endsWith(" 0"))}
                    />
                </>
            }
        >
            <Table
                className="jobs"
                unseen="State"
                columns={{
                    State: "w40",
                    Job: "w280",
                    Role: !!hasRole && "w120 opt",
                    Environment: "w100 opt",
                    Kind: "w80 opt",
                    Instances: "w240",
                    Note: "",
                    "CPUs reserved": "num w80 opt mid",
                    "Memory reserved": "num w100 opt mid",
                }}
            >
                {found.slice(0, MOST_ROWS).map((j) => (
                    <Row key={j.key} j={j} now={now} hasRole={hasRole} />
                ))}
            </Table>
            {!found.length && <p className="pf dim">No job matches.</p>}
            {found.length > MOST_ROWS && (
                <p className="pf dim">
                    And {count(found.length - MOST_ROWS, "more job")}. Type a part of the name to find them.
                </p>
            )}
        </Panel>
    );
}
