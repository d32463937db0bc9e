// What one server really uses, and what uses it. The types follow /api/v1/machine.
import type { JobKey } from "./deploy";
import { jobName, jobUrl } from "./jobs.js";
import { useMeasured, withCpus } from "./usage";

interface Task {
    task: string;
    name: string;
    at?: number;
    cpuSecs: number;
    cpus?: number;
    ramMb: number;
    diskMb: number;
}

export interface Machine {
    at: number;
    cpuTotal: number;
    cpuSecs: number;
    /** From the second measurement on. */
    cpus?: number;
    ramMb: number;
    ramTotalMb: number;
    swapMb: number;
    disks: { path: string; usedMb: number; freeMb: number }[];
    tasks: Task[];
    stored?: {
        complete: boolean;
        directories: { name: string; mb: number }[];
        /** Only for a user who may read all jobs. */
        images?: { name: string; mb: number }[];
        imagesMb?: number;
        buildCacheMb?: number;
        oldSandboxesMb?: number;
    };
}

export interface Consumer {
    name: string;
    amount: number;
    tag?: string;
    href?: string;
}

export interface VolumeUse {
    job: JobKey;
    spare?: boolean;
    usedBytes?: number;
}

export const useMachine = () =>
    useMeasured("/api/v1/machine", (now: Machine, last?: Machine): Machine => {
        const before = new Map(last?.tasks.map((task) => [task.task, task]));
        const tasks = now.tasks.map((task) => withCpus<Task>({ ...task, at: now.at }, before.get(task.task)));
        return { ...withCpus(now, last), tasks };
    });

export const sumOf = (amounts: number[]) => amounts.reduce((sum, amount) => sum + amount, 0);

/** Adds up the entries with the same name and tag. The largest comes first. */
function ranked(entries: Consumer[]): Consumer[] {
    const sums = new Map<string, Consumer>();
    for (const entry of entries) {
        const key = `${entry.name} ${entry.tag}`;
        sums.set(key, { ...entry, amount: entry.amount + (sums.get(key)?.amount ?? 0) });
    }
    return [...sums.values()].filter(({ amount }) => amount > 0).sort((a, b) => b.amount - a.amount);
}

/** The scheduler's own tasks, which copy and check data, are named after no job. */
function ownerOf(task: Task) {
    const [role, environment, name] = task.name.split("/");
    if (!name) return { name: "Copies and checks of data" };
    return { name: jobName({ role, environment, name }), href: jobUrl({ role, environment, name }) };
}

export const jobsUsing = ({ tasks }: Machine, field: "ramMb" | "cpus" | "diskMb") =>
    ranked(tasks.map((task) => ({ ...ownerOf(task), amount: task[field] ?? 0 })));

export const diskConsumers = (machine: Machine, volumes: VolumeUse[]) =>
    ranked([
        ...volumes.map(({ job, spare, usedBytes = 0 }) => ({
            name: jobName(job),
            href: jobUrl(job),
            tag: spare ? "spare volume" : "volume",
            amount: usedBytes / 2 ** 20,
        })),
        ...(machine.stored?.directories ?? []).map(({ name, mb }) => ({ name, tag: "shared", amount: mb })),
        ...jobsUsing(machine, "diskMb").map((job) => ({ ...job, tag: "task files" })),
        { name: "Images", amount: machine.stored?.imagesMb ?? 0 },
        { name: "Build cache", amount: machine.stored?.buildCacheMb ?? 0 },
        { name: "Files of terminated tasks", amount: machine.stored?.oldSandboxesMb ?? 0 },
    ]);

export const imagesOf = ({ stored }: Machine) =>
    ranked((stored?.images ?? []).map(({ name, mb }) => ({ name: name.replace(/^<none>.*/, "Untagged"), amount: mb })));
