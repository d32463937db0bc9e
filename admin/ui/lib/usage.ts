// What the instances of a job use, as their agents measure it.
import { useEffect, useState } from "react";
import { ApiError, get } from "./api.js";

const PAUSE_MS = 5000;
/** CPU use is the difference of two measurements, so the second one follows sooner. */
const FIRST_PAUSE_MS = 1000;

/** What the job gives one process of an instance with sidecars. */
export interface ProcessShare {
    sidecar?: string;
    cpuRequest: number;
    cpuLimit?: number;
    ramRequestMb: number;
    ramLimitMb: number;
}

/** An entry of /api/v1/jobusage, with `cpus` added. */
export interface InstanceUsage {
    instance: number;
    task: string;
    cpuRequest: number;
    ramRequestMb: number;
    error?: string;
    at?: number;
    cpuSecs?: number;
    cpuLimit?: number;
    ramMb?: number;
    ramLimitMb?: number;
    dataMb?: number;
    processes?: ProcessShare[];
    cpus?: number;
}

export interface UsagePage {
    instances: InstanceUsage[];
    next?: number;
    error?: string;
}

function withCpus(now: InstanceUsage, before?: InstanceUsage): InstanceUsage {
    if (now.cpuSecs === undefined || before?.cpuSecs === undefined || !now.at || !before.at) return now;
    if (now.at <= before.at) return { ...now, cpus: before.cpus };
    return { ...now, cpus: Math.max(0, (1000 * (now.cpuSecs - before.cpuSecs)) / (now.at - before.at)) };
}

/** One page of instances, from the number `from`, measured again while the tab is visible. Null before the first. */
export function useJobUsage(job: string, from: number): UsagePage | null {
    const [page, setPage] = useState<UsagePage | null>(null);
    useEffect(() => {
        let timer: ReturnType<typeof setTimeout>;
        let gone = false;
        let last = new Map<string, InstanceUsage>();
        const read = async (pauseMs: number) => {
            try {
                if (!document.hidden) {
                    const now: UsagePage = await get(`/api/v1/jobusage?job=${encodeURIComponent(job)}&from=${from}`);
                    const instances = now.instances.map((usage) => withCpus(usage, last.get(usage.task)));
                    last = new Map(instances.map((usage) => [usage.task, usage]));
                    if (!gone) setPage({ ...now, instances });
                }
            } catch (error) {
                if (!gone) setPage((old) => ({ instances: [], ...old, error: (error as ApiError).message }));
            }
            if (!gone) timer = setTimeout(read, pauseMs, PAUSE_MS);
        };
        read(FIRST_PAUSE_MS);
        return () => {
            gone = true;
            clearTimeout(timer);
        };
    }, [job, from]);
    return page;
}
