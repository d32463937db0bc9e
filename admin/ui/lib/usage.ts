// What the instances of a job use, as their agents measure it.
import { useEffect, useState } from "react";
import { get } from "./api.js";
import { repeat } from "./repeat";

const PAUSE_MS = 5000;
/** CPU use is the difference of two measurements, so the second one follows sooner. */
const FIRST_PAUSE_MS = 1000;
const KEPT_MS = 30 * 60000;

/** What the job gives one process of an instance with sidecars. */
export interface ProcessShare {
    sidecar?: string;
    cpuRequest: number;
    cpuLimit?: number;
    ramRequestMb: number;
    ramLimitMb: number;
}

/** What an agent reports of a task, with `cpus` added. */
interface Measurement {
    at?: number;
    cpuSecs?: number;
    cpuLimit?: number;
    ramMb?: number;
    ramLimitMb?: number;
    cpus?: number;
}

/** A response of /api/v1/usage. */
export interface TaskUsage extends Measurement {
    at: number;
    diskMb?: number;
    diskLimitMb?: number;
}

/** An entry of /api/v1/jobusage. */
export interface InstanceUsage extends Measurement {
    instance: number;
    task: string;
    cpuRequest: number;
    ramRequestMb: number;
    error?: string;
    dataMb?: number;
    processes?: ProcessShare[];
}

export interface UsagePage {
    instances: InstanceUsage[];
    next?: number;
}

export function withCpus<Usage extends Measurement>(now: Usage, before?: Usage): Usage {
    if (now.cpuSecs === undefined || before?.cpuSecs === undefined || !now.at || !before.at) return now;
    if (now.at <= before.at) return { ...now, cpus: before.cpus };
    return { ...now, cpus: Math.max(0, (1000 * (now.cpuSecs - before.cpuSecs)) / (now.at - before.at)) };
}

/**
 * Reads the path again and again while the tab is visible, also after an error, and lets add() work each result into
 * the value. `error` is that of the last attempt.
 */
export function useMeasured<Result, Value>(path: string, add: (now: Result, old?: Value) => Value) {
    const [state, setState] = useState<{ value?: Value; error?: string }>({});
    useEffect(() => {
        let rounds = 0;
        return repeat(async (signal) => {
            try {
                const now = document.hidden ? null : await get(path);
                if (now && !signal.aborted) setState((old) => ({ value: add(now, old.value) }));
            } catch (error) {
                if (!signal.aborted) setState((old) => ({ ...old, error: (error as Error).message }));
            }
            return rounds++ ? PAUSE_MS : FIRST_PAUSE_MS;
        });
    }, [path]);
    return state;
}

/** One page of instances, from the number `from`. */
export const useJobUsage = (job: string, from: number) =>
    useMeasured(`/api/v1/jobusage?job=${encodeURIComponent(job)}&from=${from}`, (now: UsagePage, old?: UsagePage) => {
        const last = new Map(old?.instances.map((usage) => [usage.task, usage]));
        return { ...now, instances: now.instances.map((usage) => withCpus(usage, last.get(usage.task))) };
    });

/** Appends a sample, and drops the old ones. A sample without figures marks a time that was not measured. */
export function addSample(samples: TaskUsage[], now: TaskUsage): TaskUsage[] {
    const kept = samples.filter(({ at }) => at > now.at - KEPT_MS && at < now.at);
    const last = kept.at(-1);
    if (last && now.at - last.at > 3 * PAUSE_MS) return [...kept, { at: last.at + PAUSE_MS }, now];
    return [...kept, withCpus(now, last)];
}

/** The samples since the page was opened, oldest first. */
export const useTaskUsage = (taskId: string) =>
    useMeasured(`/api/v1/usage?task=${encodeURIComponent(taskId)}`, (now: TaskUsage, old: TaskUsage[] = []) =>
        addSample(old, now),
    );
