// What jobs and machines have used in the last two weeks. The types follow getJobUsageHistory.
import { call } from "./api.js";
import type { JobKey } from "./deploy";
import { count } from "./format.js";
import { grouped } from "./grouped";
import { jobUrl } from "./jobs.js";
import { usePoll, useRead } from "./live.js";

export interface Row {
    startMs: number;
    cpus?: number;
    ramMb?: number;
    peakRamMb?: number;
    ramLimitMb?: number;
    enforcedRamMb?: number;
    instances?: number;
    requests?: number;
    errors?: number;
    responseMs?: number;
    restarts?: number;
    memoryKills?: number;
    releases?: number;
    dumps?: number;
    problem?: string;
}

export interface JobUsage {
    job: JobKey;
    total: Row;
    advice?: string;
}

export interface Period {
    sinceMs: number;
    untilMs: number;
}

export interface History extends Period {
    stepMs: number;
    rows: Row[];
    jobs: JobUsage[];
    gaps: { startMs: number; endMs: number }[];
    beginsMs?: number;
}

/** The arguments that select one series. Without any, it is the cluster. */
export interface Subject {
    job?: JobKey;
    host?: string;
}

const MINUTE = 60000;
export const RANGES = {
    hour: { label: "1 h", ms: 60 * MINUTE, stepMs: 5 * MINUTE },
    day: { label: "1 day", ms: 24 * 60 * MINUTE, stepMs: 5 * MINUTE },
    weeks: { label: "2 weeks", ms: 14 * 24 * 60 * MINUTE, stepMs: 60 * MINUTE },
};
export type Range = keyof typeof RANGES;

const SUMMED = ["cpus", "ramMb", "instances", "requests", "errors", "restarts", "memoryKills", "releases", "dumps"] as const;

/** Of several jobs in the same period. A figure that none of them has stays unknown. */
export function sumRows(rows: Row[]): Row {
    const sum: Row = { startMs: rows[0].startMs, problem: rows.find((row) => row.problem)?.problem };
    for (const name of SUMMED)
        for (const { [name]: value } of rows) if (value !== undefined) sum[name] = (sum[name] ?? 0) + value;
    if (sum.requests)
        sum.responseMs = rows.reduce((ms, row) => ms + (row.requests ?? 0) * (row.responseMs ?? 0), 0) / sum.requests;
    return sum;
}

function joined(all: History[]): History {
    if (all.length === 1) return all[0];
    const rows = all.flatMap((history) => history.rows);
    const byStart = grouped(rows, (row) => row.startMs);
    return { ...all[0], rows: [...byStart.values()].map(sumRows), jobs: all.flatMap((history) => history.jobs) };
}

/** The sum of the subjects, of which there must be one. */
export function useHistory(subjects: Subject[], range: Range) {
    const read = useRead(async () => {
        const { ms, stepMs } = RANGES[range];
        const sinceMs = Date.now() - ms;
        return joined(await Promise.all(subjects.map((s) => call("getJobUsageHistory", { ...s, sinceMs, stepMs }))));
    }, [subjects, range]);
    usePoll(read.reload, MINUTE);
    return read as Omit<typeof read, "data"> & { data: History | null };
}

/** What happens at a moment: [icon, its name in the legend, what a row says of it]. */
export const MARKS: [string, string, (row: Row) => string | number | undefined][] = [
    ["starting", "Release", (row) => row.releases && count(row.releases, "new version")],
    ["stopping", "Restart", (row) => row.restarts && count(row.restarts, "restart")],
    ["failed", "Kill for memory", (row) => row.memoryKills && `${count(row.memoryKills, "kill")} for memory`],
    ["done", "Dump", (row) => row.dumps && count(row.dumps, "dump")],
    ["lost", "Problem", (row) => row.problem],
];

export const eventsOf = (row: Row) => MARKS.flatMap(([, , text]) => text(row) || []).join(", ");

/** The job's page, with the output of that time. */
export const outputAtUrl = (job: JobKey, { sinceMs, untilMs }: Period) => `${jobUrl(job)}?from=${sinceMs}&to=${untilMs}`;

export function periodOf(query: URLSearchParams): Period | undefined {
    const [sinceMs, untilMs] = [Number(query.get("from")), Number(query.get("to"))];
    return sinceMs > 0 && untilMs > sinceMs && !isNaN(+new Date(untilMs)) ? { sinceMs, untilMs } : undefined;
}
