// What the pages of a job must say although all its instances run.
import type { ReactNode } from "react";
import { call } from "../lib/api.js";
import type { JobKey } from "../lib/deploy";
import { ranges } from "../lib/format.js";
import { fromTask } from "../lib/instances.js";
import { jobKey, jobName, taskUrl, updateUrl } from "../lib/jobs.js";
import { useRead } from "../lib/live.js";
import { reasonSentence } from "../lib/messages";
import { ENDED } from "../lib/states.js";
import type { JobStatus } from "../lib/status";
import { isFailure, useTaskHistory, type Task, type TaskHistory } from "../lib/task-history";
import { Note, Notice, Panel } from "../parts/basics.jsx";
import { LastLines } from "./job-troubles.jsx";

interface UpdateSummary {
    key: { id: string };
    state: { status: string; createdTimestampMs: number; lastModifiedTimestampMs: number };
}

/** The tasks that the update has started, and that have failed by their own fault; the oldest first. */
function failedTasks({ state }: UpdateSummary, ended: Task[], history: TaskHistory) {
    const began = (task: Task) => task.events[0]?.timestamp ?? 0;
    return ended
        .filter((task) => began(task) >= state.createdTimestampMs && began(task) <= state.lastModifiedTimestampMs)
        .filter((task) => isFailure(task, history))
        .sort((a, b) => began(a) - began(b));
}

/** The same for a page that does not have the job's tasks. It reads nothing without a summary. */
export function useFailedTasks(job: JobKey, summary?: UpdateSummary) {
    const query = { jobKeys: [jobKey(job)], statuses: [...ENDED] };
    const ask = async () => (summary ? (await call("getTasksWithoutConfigs", { query })).tasks.map(fromTask) : []);
    const read = useRead(ask, [jobName(job), summary?.state.lastModifiedTimestampMs]);
    const history = useTaskHistory(job, !!summary);
    return summary ? failedTasks(summary, (read.data ?? []) as Task[], history) : [];
}

interface FailedTaskProps {
    job: JobKey;
    task?: Task;
    title: string;
    children?: ReactNode;
}

export const FailedTask = ({ job, task, title, children }: FailedTaskProps) => (
    <Panel className={task ? "red" : ""}>
        <Note icon={task ? "failed" : "killed"} title={title}>
            {task && (
                <>
                    {reasonSentence(task.message)} <a href={taskUrl(job, task.id)}>Open the task</a>
                    {children && " · "}
                </>
            )}
            {children}
        </Note>
        {task && (
            <div className="pb">
                <LastLines key={task.id} task={task} />
            </div>
        )}
    </Panel>
);

interface Props {
    job: JobKey;
    updates: UpdateSummary[] | null;
    ended: Task[];
    history: TaskHistory;
}

/** Shown until another update follows. */
export function FailedUpdate({ job, updates, ended, history }: Props) {
    const newest = [...(updates ?? [])].sort((a, b) => b.state.createdTimestampMs - a.state.createdTimestampMs)[0];
    if (!newest || !["ROLLED_BACK", "FAILED"].includes(newest.state.status)) return null;

    const title = newest.state.status === "FAILED" ? "The last update has failed" : "The last update was rolled back";
    return (
        <FailedTask job={job} task={failedTasks(newest, ended, history)[0]} title={title}>
            <a href={updateUrl(job, newest.key.id)}>See the update</a>
        </FailedTask>
    );
}

export function OlderSecrets({ status }: { status: JobStatus | null }) {
    const outdated = status?.instances.filter((instance) => instance.olderSecrets?.length) ?? [];
    if (!outdated.length) return null;

    const names = [...new Set(outdated.flatMap((instance) => instance.olderSecrets))].join(", ");
    const which = ranges(outdated.map((instance) => instance.instanceId));
    return (
        <Notice title={`An older value of ${names} is still in use`}>
            A restart gives {outdated.length === 1 ? "instance" : "instances"} {which} the new one.
        </Notice>
    );
}
