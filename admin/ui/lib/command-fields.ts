// The data of CommandExecutor and the scheduler's options in a task's metadata, as rows that people can read and
// compare. The types follow api.thrift, but stored data can be any JSON.
import { duration, exactMegabytes } from "./format.js";

/** [name, text, isDetail]. A row without text is left out. */
export type Row = [string, unknown, boolean?];

interface HealthCheck {
    http?: { path?: string; port?: string; scheme?: string };
    tcp?: { port?: string };
    command?: string;
    intervalSecs?: number;
    timeoutSecs?: number;
    delaySecs?: number;
    gracePeriodSecs?: number;
    maxConsecutiveFailures?: number;
}

interface Process {
    command?: string;
    arguments?: string[];
    entrypoint?: string[];
    environment?: Record<string, string>;
    templates?: Record<string, string>;
    envFiles?: { secret?: string; values?: Record<string, string> }[];
    secrets?: Record<string, string>;
    healthCheck?: HealthCheck;
}

interface Sidecar extends Process {
    name: string;
    image?: string;
    cpus: number;
    ramMb: number;
}

export interface CommandTask extends Process {
    killGraceSecs?: number;
    ports?: { name: string; host?: number; container?: number; protocol?: string }[];
    files?: { path: string; text: string; isTemplate?: boolean; mount?: string; mode?: number }[];
    sidecars?: Sidecar[];
    limits?: { cpus?: number; ramMb?: number };
    checksums?: { url: string; sha256: string }[];
    volumes?: object[];
    pull?: string;
    dockerInit?: boolean;
    registry?: { secret?: string };
    dataMounts?: Record<string, string>;
    storage?: Record<string, string>;
}

export interface TaskConfig {
    executorConfig?: { name: string; data?: string };
    metadata?: { key?: string; value?: string }[];
}

const EXECUTORS = ["CommandExecutor", "CommandExecutorV2"];

const objects = <T>(list?: T[]) => (Array.isArray(list) ? list.filter((item) => item && typeof item === "object") : []);
const joined = (parts: unknown[]) => parts.filter(Boolean).join(", ");
const seconds = (n: number) => duration(n * 1000);

/** Null for another executor, for a plain command, and without the permission to read it. */
export function commandTaskOf(config?: TaskConfig): CommandTask | null {
    const executor = config?.executorConfig;
    if (!executor?.data || !EXECUTORS.includes(executor.name)) return null;
    try {
        const task = JSON.parse(executor.data);
        if (!task || typeof task !== "object" || Array.isArray(task)) return null;
        const { ports, files, sidecars, checksums, volumes } = task;
        return {
            ...task,
            ports: objects(ports),
            files: objects(files),
            sidecars: objects(sidecars),
            checksums: objects(checksums),
            volumes: objects(volumes),
        };
    } catch {
        return null;
    }
}

export const sidecarNames = (config?: TaskConfig) => commandTaskOf(config)?.sidecars?.map(({ name }) => name) ?? [];

function healthText(h: HealthCheck): string {
    let check = h.command;
    if (h.http) check = `${h.http.scheme === "https" ? "HTTPS " : ""}GET ${h.http.path} on port ${h.http.port}`;
    if (h.tcp) check = `TCP on port ${h.tcp.port}`;
    const time = (words: string, secs?: number) => secs !== undefined && `${words} ${seconds(secs)}`;
    return joined([
        check,
        time("every", h.intervalSecs),
        time("timeout", h.timeoutSecs),
        time("delay", h.delaySecs),
        time("grace", h.gracePeriodSecs),
        h.maxConsecutiveFailures !== undefined && `failures tolerated: ${h.maxConsecutiveFailures}`,
    ]);
}

const processRows = (p: Process): Row[] => [
    ["Command", p.command],
    ["Entrypoint", p.entrypoint],
    ["Arguments", p.arguments],
    ...Object.entries(p.environment ?? {}).map(([name, value]): Row => [`$${name}`, value || '""', true]),
    ...Object.entries(p.templates ?? {}).map(([name, text]): Row => [`$${name}`, `template "${text}"`]),
    ...objects(p.envFiles).map(({ secret, values }, i): Row => {
        const lines = Object.entries(values ?? {}).map(([name, value]) => `${name}=${value}`);
        return [`File of variables ${i + 1}`, secret ? `secret "${secret}"` : lines.join("\n")];
    }),
    ...Object.entries(p.secrets ?? {}).map(([name, secret]): Row => [`$${name}`, `secret "${secret}"`]),
    ["Health check", p.healthCheck && healthText(p.healthCheck)],
];

function sidecarRows(sidecar: Sidecar): Row[] {
    const name = `Sidecar ${sidecar.name}`;
    const part = (label: string) => (label.startsWith("$") ? label : label.toLowerCase());
    return [
        [name, joined([sidecar.image, `${sidecar.cpus} CPUs`, exactMegabytes(sidecar.ramMb)])],
        ...processRows(sidecar).map(([label, text, isDetail]): Row => [`${name}: ${part(label)}`, text, isDetail]),
    ];
}

function fileRows({ path, text, isTemplate, mount, mode }: NonNullable<CommandTask["files"]>[number]): Row[] {
    const options = [isTemplate && "template", mount && `mounted at ${mount}`, mode && `mode ${mode.toString(8)}`];
    return [
        [`File ${path}`, text || '""'],
        [`File ${path}: options`, joined(options)],
    ];
}

export const commandRows = (task: CommandTask): Row[] => [
    ...processRows(task),
    ["Time to stop", task.killGraceSecs !== undefined ? seconds(task.killGraceSecs) : null, true],
    ["Pull", task.pull],
    ["Docker init", task.dockerInit?.toString()],
    ["Registry login", task.registry?.secret && `secret "${task.registry.secret}"`],
    ...Object.entries(task.dataMounts ?? {}).map(([name, path]): Row => [`Data ${name} mounted at`, path]),
    ...Object.entries(task.storage ?? {}).map(([name, path]): Row => [`Shared ${name} mounted at`, path]),
    ...(task.files ?? []).flatMap(fileRows),
    ...(task.sidecars ?? []).flatMap(sidecarRows),
];

export const limitsText = (task: CommandTask | null) =>
    joined([
        task?.limits?.cpus && `${task.limits.cpus} CPUs`,
        task?.limits?.ramMb && exactMegabytes(task.limits.ramMb),
    ]);

/** "http (host 8080, container 80)" */
export function portText(name: string, task: CommandTask | null): string {
    const port = task?.ports?.find((details) => details.name === name);
    const details = joined([
        port?.host && `host ${port.host}`,
        port?.container && `container ${port.container}`,
        port?.protocol,
    ]);
    return details ? `${name} (${details})` : name;
}

export function fetchText(url: string, task: CommandTask | null): string {
    const sha256 = task?.checksums?.find((checksum) => checksum.url === url)?.sha256;
    return sha256 ? `${url} (sha256 ${sha256})` : url;
}

const OPTION_LABELS: Record<string, string | undefined> = {
    "data.size": "Data volume",
    "data.mount": "Data mounted at",
    "docker.owner": "Owner of the sandbox",
};

/** The scheduler's options have the prefix "aurora.", and their unit at the end of the key. */
export function metadataRow({ key = "", value = "" }): Row {
    const [, name, unit] = /^aurora\.(.+?)(?:_(ms|mb))?$/.exec(key) ?? [];
    if (key === "version") return ["Version label", value]; // a job's versions are numbered by the scheduler
    if (!name) return [key, value];
    if (name.startsWith("secret.")) return [`$${key.slice("aurora.secret.".length)}`, `secret "${value}"`];
    if (name.startsWith("prefer.")) return [`Prefers ${key.slice("aurora.prefer.".length)}`, value];
    if (name === "per_agent") return ["Instances", "per agent"];

    const label = OPTION_LABELS[name] ?? name[0].toUpperCase() + name.slice(1).replace(/_/g, " ");
    if (!unit) return [label, value];
    return [label, unit === "ms" ? duration(Number(value)) : exactMegabytes(Number(value))];
}
