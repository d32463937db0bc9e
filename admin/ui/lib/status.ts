// The scheduler's verdicts on jobs and on the cluster. The types follow api.thrift.
import type { JobDiff, JobKey } from "./deploy";
import { jobKey, jobName } from "./jobs.js";
import { useCall, useFollowing } from "./live.js";

export interface TaskExit {
    taskId: string;
    instanceId: number;
    status: string;
    timestampMs: number;
    message: string;
}

export interface JobRun {
    state: "RUNNING" | "SUCCEEDED" | "FAILED" | "STOPPED";
    reasonCode: string;
    startedMs: number;
    skipped?: number;
    finishedMs?: number;
    lastExit?: TaskExit;
}

export interface SidecarStatus {
    name: string;
    status: string;
    healthy?: boolean;
}

export interface InstanceStatus {
    instanceId: number;
    taskId: string;
    status: string;
    host?: string;
    ports: Record<string, number>;
    sidecars?: SidecarStatus[];
    healthy?: boolean;
    problem?: string;
    olderSecrets?: string[];
    lastExit?: TaskExit;
}

export interface JobStatus {
    reasonCode: string;
    isService: boolean;
    perAgent?: boolean;
    cronSchedule?: string;
    dnsName?: string;
    instances: InstanceStatus[];
    active: number;
    available: number;
    wanted: number;
    watchMs: number;
    runs: JobRun[];
    version?: number;
    updateId?: string;
    updateWaitingFor?: string;
    awaitsPromotion: boolean;
    restarts?: { id: string; state: string }[];
    restartSummary?: string;
}

export interface JobVersion {
    number: number;
    timestampMs: number;
    user?: string;
    message?: string;
    failure?: string;
    available?: boolean;
    changes?: JobDiff["fields"];
}

export interface JobHistory {
    versions: JobVersion[];
    current?: number;
}

/** `isWanted` is false for an unknown job, which the scheduler would reject. Without `instances`, all are read. */
export function useJobStatus(job: JobKey, isWanted: boolean, instances?: number[]) {
    const status = useCall("getJobStatus", isWanted && { job: jobKey(job), instances });
    return useFollowing(status, { job: jobName(job) });
}

/** The jobs of a role, or of all roles, that need attention, and the maintenance that Mesos has announced. */
export function useClusterStatus(role = "") {
    const filter = role ? { role } : {};
    return useFollowing(useCall("getClusterStatus", filter, role ? 3000 : 10000), filter).data;
}
