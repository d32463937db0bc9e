// What a job's page must say although all its instances run.
import type { JobKey } from "../lib/deploy";
import { ranges } from "../lib/format.js";
import { updateUrl } from "../lib/jobs.js";
import type { JobStatus } from "../lib/status";
import { isFailure, type Task, type TaskHistory } from "../lib/task-history";
import { Note, Panel } from "../parts/basics.jsx";
import { LastLines } from "./job-troubles.jsx";

interface UpdateSummary {
    key: { id: string };
    state: { status: string; createdTimestampMs: number; lastModifiedTimestampMs: number };
}

/** The first task that the update has started, and that has failed by its own fault. `ended` has the newest first. */
function firstFailure({ state }: UpdateSummary, ended: Task[], history: TaskHistory) {
    const began = (task: Task) => task.events[0]?.timestamp ?? 0;
    return ended
        .filter((task) => began(task) >= state.createdTimestampMs && began(task) <= state.lastModifiedTimestampMs)
        .filter((task) => isFailure(task, history))
        .at(-1);
}

interface Props {
    job: JobKey;
    updates: { updateSummaries?: UpdateSummary[] } | null;
    ended: Task[];
    history: TaskHistory;
}

/** Shown until another update follows. */
export function FailedUpdate({ job, updates, ended, history }: Props) {
    const all = updates?.updateSummaries ?? [];
    const newest = [...all].sort((a, b) => b.state.createdTimestampMs - a.state.createdTimestampMs)[0];
    if (!newest || !["ROLLED_BACK", "FAILED"].includes(newest.state.status)) return null;

    const task = firstFailure(newest, ended, history);
    const title = newest.state.status === "FAILED" ? "The last update has failed" : "The last update was rolled back";
    return (
        <Panel className={task ? "red" : ""}>
            <Note icon={task ? "failed" : "killed"} title={title}>
                {task && `Instance ${task.instance}: ${task.message} `}
                <a href={updateUrl(job, newest.key.id)}>See its events</a>
            </Note>
            {task && (
                <div className="pb">
                    <LastLines key={task.id} task={task} />
                </div>
            )}
        </Panel>
    );
}

export function OlderSecrets({ status }: { status: JobStatus | null }) {
    const outdated = status?.instances.filter((instance) => instance.olderSecrets?.length) ?? [];
    if (!outdated.length) return null;

    const names = [...new Set(outdated.flatMap((instance) => instance.olderSecrets))].join(", ");
    const which = ranges(outdated.map((instance) => instance.instanceId));
    return (
        <Panel>
            <Note icon="waiting" title={`An older value of ${names} is still in use`}>
                A restart gives {outdated.length === 1 ? "instance" : "instances"} {which} the new one.
            </Note>
        </Panel>
    );
}
