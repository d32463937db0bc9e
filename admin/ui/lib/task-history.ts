// What the stored tasks of a job ran, and why they stopped. The types follow api.thrift.
import { useMemo } from "react";
import type { JobKey } from "./deploy";
import { jobKey, jobName } from "./jobs.js";
import { useCall, useEvents } from "./live.js";
import { word } from "./states.js";

/** As fromTask() returns it. */
export interface Task {
    id: string;
    instance: number;
    host?: string;
    status: string;
    at: number;
    message: string;
    events: { status: string; timestamp: number }[];
}

interface Origin {
    taskId: string;
    version?: number;
    failed?: boolean;
    stoppedBy?: string;
    available?: { startMs: number; endMs?: number }[];
}

export interface TaskHistory {
    origins: Map<string, Origin>;
    completeSinceMs: number;
}

/** `isWanted` is false for an unknown job, which the scheduler would reject. */
export function useTaskHistory(job: JobKey, isWanted: boolean): TaskHistory {
    const read = useCall("getTaskHistory", isWanted && { job: jobKey(job) });
    useEvents({ job: jobName(job), kinds: ["task"] }, read.reload);
    const data = read.data as { tasks: Origin[]; completeSinceMs?: number } | null;
    return useMemo(
        () => ({
            origins: new Map(data?.tasks.map((origin) => [origin.taskId, origin])),
            completeSinceMs: data?.completeSinceMs ?? 0,
        }),
        [data],
    );
}

/** A lost task counts only if the scheduler blames the task, and not its agent. */
export const isFailure = (task: Task, { origins }: TaskHistory) =>
    origins.get(task.id)?.failed ?? task.status === "FAILED";

const STOPS: Record<string, string | undefined> = {
    UPDATE: "Stopped by an update",
    CATCH_UP: "Stopped by an update",
    RESTART: "Restarted on request",
    UNHEALTHY: "Restarted because it was unhealthy",
    TRANSFER: "Stopped for a copy of its volume",
    DRAIN: "Stopped by a drain of its agent",
    CRON: "Replaced by the next run",
    REBALANCE: "Moved to another agent",
    PREEMPTION: "Preempted by another job",
};

/** Why a task has terminated. How its process then exited is added unless that was orderly. */
export function outcomeText(task: Task, { origins }: TaskHistory): string {
    const stop = STOPS[origins.get(task.id)?.stoppedBy ?? ""];
    if (!stop) return task.message || word(task.status);
    const isOrderly = !task.message || task.message === stop || /(status 0|signal Terminated)$/.test(task.message);
    return isOrderly ? stop : `${stop}. ${task.message}`;
}
