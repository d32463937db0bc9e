// What fails or waits in a job, by cause, with the last words of what fails.
import { useMemo, useState } from "react";
import { clock, count, number, when } from "../lib/format.js";
import { groupBy, isUnhealthy } from "../lib/instances.js";
import { instanceUrl } from "../lib/jobs.js";
import { useCall, useRead } from "../lib/live.js";
import { failedSidecar, readTail } from "../lib/output.js";
import { explain } from "../lib/reasons.js";
import { canRestart, word } from "../lib/states.js";
import { Joined, Panel } from "../parts/basics.jsx";
import { Icon } from "../parts/icons.jsx";
import { Log } from "../parts/output.jsx";
import { AllowedButton } from "../parts/login";

const MOST_LISTED = 12; // numbers of instances in a sentence

/** Numbers of instances, each a link; of many only the first. */
const Numbers = ({ job, instances }) => {
    const shown = instances.slice(0, MOST_LISTED);
    return (
        <>
            {instances.length === 1 ? "Instance " : "Instances "}
            <Joined parts={shown.map((i) => <a href={instanceUrl(job, i.number)}>{i.number}</a>)} by=", " />
            {instances.length > shown.length && ` and ${number(instances.length - shown.length)} more`}
        </>
    );
};

const lastFailure = (i) => (i.failures.length && !isUnhealthy(i.task, i.verdict) ? i.failures[0] : i.task);

const withoutNumbers = (text) => text.replace(/\d[\d,.]*/g, "#");

export function useTroubles(instances, reasons) {
    return useMemo(() => {
        // Only the first instances have a verdict. Those with an equal reason have equal vetoes.
        const reasonOf = new Map((reasons.data?.reasons ?? []).map((r) => [r.taskId, r.reason]));
        const judged = instances.filter((i) => i.verdict?.vetoes?.length);
        const vetoes = new Map(judged.map((i) => [reasonOf.get(i.task.id), i.verdict.vetoes]));
        const why = new Map([...reasonOf].map(([id, reason]) => [id, explain({ reason, vetoes: vetoes.get(reason) })]));
        const failing = instances.filter((i) => i.state === "failed" || i.state === "lost");
        const waiting = instances.filter((i) => i.state === "waiting" && i.task.status !== "THROTTLED");
        return [
            ...groupBy(failing, (i) => withoutNumbers(lastFailure(i).message || word(lastFailure(i).status))),
            ...groupBy(waiting, (i) => why.get(i.task.id) ?? "").filter((g) => g.why),
        ];
    }, [instances, reasons.data]);
}

/** The last lines of a task that has ended. */
export function LastLines({ task }) {
    const output = useRead(() => readTail(task.id, 8, failedSidecar(task)), [task.id]);
    if (output.error || !output.data) {
        const silence = output.data === "" ? `Instance ${task.instance} has printed nothing.` : "Reading…";
        return (
            <pre className="log">
                <i>{output.error?.message ?? silence}</i>
            </pre>
        );
    }
    const end = `instance ${task.instance}${task.host ? " on " + task.host : ""}: ${task.message || word(task.status)}, ${clock(task.at, true)}`;
    return <Log text={output.data} end={end} label={`Last lines of output of instance ${task.instance}`} />;
}

/** What the scheduler suggests for a pending task. */
function Remedies({ taskId }) {
    const { data } = useCall("explain", { taskId });
    return data && <p className="small">{[data.summary, ...data.remedies].join(" ")}</p>;
}

function Trouble({ job, group, isChosen, onChoose, canChoose }) {
    const { instances, state, why } = group;
    const isWaiting = state === "waiting";
    const times = instances.reduce((sum, i) => sum + i.failures.length, 0);
    const title = isWaiting
        ? `${number(instances.length)} ${instances.length === 1 ? "waits" : "wait"}: ${why}`
        : lastFailure(instances[0]).message || word(lastFailure(instances[0]).status);
    return (
        <li aria-current={isChosen || undefined}>
            <Icon name={state} />
            <div>
                <p>
                    {canChoose && !isChosen ? (
                        <button className="link strong" onClick={onChoose}>
                            {title}
                        </button>
                    ) : (
                        <b>{title}</b>
                    )}
                </p>
                <p className="dim small">
                    <Numbers job={job} instances={instances} />
                    {times > 0 && ` · ${count(times, "time")} within the hour`}
                    {isWaiting && ` · since ${when(Math.min(...instances.map((i) => i.task.at)))}`}
                </p>
                {isWaiting && <Remedies taskId={instances[0].task.id} />}
            </div>
        </li>
    );
}

export function Troubles({ job, troubles, onRestart }) {
    const [chosen, setChosen] = useState(null);
    const failing = troubles.filter((g) => g.state !== "waiting");
    const current = failing.find((g) => g.why === chosen) ?? failing[0];
    const all = troubles.reduce((sum, g) => sum + g.instances.length, 0);
    const failed = failing.flatMap((g) => g.instances);
    const restartable = failed.filter((i) => canRestart(i.task.status)).map((i) => i.number);
    const restart = () => onRestart(restartable);
    const since = failed.length && Math.min(...failed.map((i) => i.failures[i.failures.length - 1]?.at ?? i.task.at));
    return (
        <Panel
            className={failing.length ? "red" : ""}
            title={`${count(all, "instance")} ${all === 1 ? "needs" : "need"} attention`}
            note={since ? `since ${when(since)}` : null}
            right={
                onRestart &&
                restartable.length > 0 && (
                    <AllowedButton method="restartJob" scope={job} className="btn s" onClick={restart}>
                        Restart the failing {restartable.length === 1 ? "instance" : "instances"}…
                    </AllowedButton>
                )
            }
        >
            <div className={`fail ${current ? "" : "alone"}`}>
                <ul>
                    {troubles.slice(0, 6).map((g) => (
                        <Trouble
                            key={g.state + g.why}
                            job={job}
                            group={g}
                            isChosen={g === current}
                            canChoose={g.state !== "waiting"}
                            onChoose={() => setChosen(g.why)}
                        />
                    ))}
                </ul>
                {current && (
                    <LastLines key={lastFailure(current.instances[0]).id} task={lastFailure(current.instances[0])} />
                )}
            </div>
        </Panel>
    );
}
