// What the instances of a job use, as their agents measure it.
import { useEffect, useState } from "react";
import { ApiError, get } from "./api.js";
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
    error?: string;
}

export function withCpus<Usage extends Measurement>(now: Usage, before?: Usage): Usage {
    if (now.cpuSecs === undefined || before?.cpuSecs === undefined || !now.at || !before.at) return now;
    if (now.at <= before.at) return { ...now, cpus: before.cpus };
    return { ...now, cpus: Math.max(0, (1000 * (now.cpuSecs - before.cpuSecs)) / (now.at - before.at)) };
}

/** Reads the path again and again while the tab is visible, also after an error. Returns a function that ends this. */
export function measure<Result>(path: string, onResult: (result: Result) => void, onError: (message: string) => void) {
    let rounds = 0;
    return repeat(async (signal) => {
        try {
            const result = document.hidden ? null : await get(path);
            if (result && !signal.aborted) onResult(result);
        } catch (error) {
            if (!signal.aborted) onError((error as ApiError).message);
        }
        return rounds++ ? PAUSE_MS : FIRST_PAUSE_MS;
    });
}

/** One page of instances, from the number `from`. Null before the first measurement. */
export function useJobUsage(job: string, from: number): UsagePage | null {
    const [page, setPage] = useState<UsagePage | null>(null);
    useEffect(() => {
        let last = new Map<string, InstanceUsage>();
        const onPage = (now: UsagePage) => {
            const instances = now.instances.map((usage) => withCpus(usage, last.get(usage.task)));
            last = new Map(instances.map((usage) => [usage.task, usage]));
            setPage({ ...now, instances });
        };
        const onError = (error: string) => setPage((old) => ({ instances: [], ...old, error }));
        return measure(`/api/v1/jobusage?job=${encodeURIComponent(job)}&from=${from}`, onPage, onError);
    }, [job, from]);
    return page;
}

/** Appends a sample, and drops the old ones. A sample without figures marks a time that was not measured. */
export function addSample(samples: TaskUsage[], now: TaskUsage): TaskUsage[] {
    const kept = samples.filter(({ at }) => at > now.at - KEPT_MS && at < now.at);
    const last = kept.at(-1);
    if (last && now.at - last.at > 3 * PAUSE_MS) return [...kept, { at: last.at + PAUSE_MS }, now];
    return [...kept, withCpus(now, last)];
}

/** The samples since the page was opened, oldest first. `error` is that of the last attempt. */
export function useTaskUsage(taskId: string) {
    const [state, setState] = useState<{ samples: TaskUsage[]; error?: string }>({ samples: [] });
    useEffect(() => {
        const onSample = (now: TaskUsage) => setState((old) => ({ samples: addSample(old.samples, now) }));
        const onError = (error: string) => setState((old) => ({ ...old, error }));
        return measure(`/api/v1/usage?task=${encodeURIComponent(taskId)}`, onSample, onError);
    }, [taskId]);
    return state;
}
