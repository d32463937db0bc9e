// The age of each off-site backup, and the data that has none.
import { call } from "../lib/api.js";
import type { JobKey } from "../lib/deploy";
import { duration, fullTime } from "../lib/format.js";
import { isProduction, jobName } from "../lib/jobs.js";
import { useCall, useNow, usePoll, useRead } from "../lib/live.js";
import { Panel, Table } from "./basics.jsx";
import { useFew } from "./few";

const FEW = 8;

interface Item {
    kind: "STATE" | "VOLUME" | "DIRECTORY";
    job?: JobKey;
    instance?: number;
    scheduled?: boolean;
    pending?: boolean;
    copiedMs?: number;
    error?: string;
    verifyError?: string;
    dump?: boolean;
    loadedMs?: number;
    loadDurationMs?: number;
    loadError?: string;
    loadSkipped?: string;
    lost?: boolean;
}

/** The result of listVolumes. */
export interface StoredData {
    volumes?: { job: JobKey; instance: number; state: string; spare?: boolean; lost?: boolean; usedBytes?: number }[];
    directories?: { key: JobKey; lost?: boolean; absent?: boolean }[];
    offsite?: { readOnly: boolean; items: Item[] };
}

function nameOf({ kind, job, instance }: Item) {
    if (!job) return "The scheduler's state";
    return kind === "DIRECTORY" ? `${jobName(job)} (shared)` : `${jobName(job)}/${instance}`;
}

const isOfProduction = ({ job }: Item): boolean => !!job && isProduction(job);

/** What has no backup comes first, beginning with production, and then the oldest. */
function listItems({ volumes = [], directories = [], offsite }: StoredData, withState: boolean) {
    const copies = new Map(offsite?.items.map((item) => [nameOf(item), item]));
    const items: Item[] = offsite && withState ? [{ kind: "STATE" }] : [];
    for (const { job, instance, state, spare, lost } of volumes)
        if (state === "READY" && !spare) items.push({ kind: "VOLUME", job, instance, lost });
    for (const { key, lost, absent } of directories) if (!absent) items.push({ kind: "DIRECTORY", job: key, lost });
    return items
        .map((item) => ({ ...item, ...copies.get(nameOf(item)) }))
        .sort((a, b) => (a.copiedMs ?? 0) - (b.copiedMs ?? 0) || +isOfProduction(b) - +isOfProduction(a));
}

/** The names of the production data that has never had a backup and gets none, as in `aurora status`. */
export function unprotectedProduction(data: StoredData): string[] {
    // A cluster that only reads copies keeps no records of them.
    if (data.offsite?.readOnly) return [];

    // Data with a schedule is left out, because it becomes a problem if its first copy is overdue.
    const getsNone = ({ scheduled }: Item) => !data.offsite || scheduled === false;
    return listItems(data, false)
        .filter((item) => isOfProduction(item) && !item.lost && !item.copiedMs && getsNone(item))
        .map(nameOf);
}

function remarkOn({ lost, error, verifyError, loadError, loadSkipped, pending, scheduled }: Item) {
    if (lost) return "It is lost, and its tasks wait for a restore.";
    if (error) return `The last attempt has failed: ${error}`;
    if (verifyError) return `It could not be read back: ${verifyError}`;
    if (loadError) return `Its dump does not load: ${loadError}`;
    if (loadSkipped) return `The last rehearsal was skipped: ${loadSkipped}`;
    if (pending) return "A backup is in progress.";
    return scheduled === false ? "Its job has no data.backup." : "";
}

function noteOn({ offsite }: StoredData) {
    if (!offsite) return "need -offsite_file";
    return offsite.readOnly ? "read-only" : undefined;
}

function loadText({ loadedMs, loadDurationMs = 0 }: Item, now: number) {
    if (!loadedMs) return "Never loaded.";
    return `Loaded ${duration(Math.max(0, now - loadedMs), true)} ago in ${duration(loadDurationMs, true)}.`;
}

const Row = ({ item, now }: { item: Item; now: number }) => (
    <tr>
        <td title={nameOf(item)}>
            {nameOf(item)}
            {item.dump && <div className="dim small">{loadText(item, now)}</div>}
            <div className="dim small" title={remarkOn(item)}>
                {remarkOn(item)}
            </div>
        </td>
        {item.copiedMs ? (
            <td title={fullTime(item.copiedMs)}>{duration(Math.max(0, now - item.copiedMs), true)} ago</td>
        ) : (
            <td>no backup</td>
        )}
    </tr>
);

export function BackupsPanel({ data, withState = false }: { data: StoredData; withState?: boolean }) {
    const now = useNow();
    const [items, toggle] = useFew(listItems(data, withState), FEW, { more: "All" });
    if (!items.length) return null;
    return (
        <Panel title="Off-site backups" id="backups" note={noteOn(data)} right={toggle}>
            <Table aria-label="Off-site backups" columns={{ Data: "", Newest: "w120" }}>
                {items.map((item) => (
                    <Row key={nameOf(item)} item={item} now={now} />
                ))}
            </Table>
        </Panel>
    );
}

/** The data of several jobs. A shared directory is listed once, however many of them use it. */
export function JobsBackups({ jobs }: { jobs: JobKey[] }) {
    const read = useRead(() => Promise.all(jobs.map((job) => call("listVolumes", { job }))), [jobs], 30000);
    usePoll(read.reload);
    const all = (read.data ?? []) as StoredData[];
    const directories = new Map(all.flatMap((data) => data.directories ?? []).map((d) => [jobName(d.key), d]));
    const merged = {
        volumes: all.flatMap((data) => data.volumes ?? []),
        directories: [...directories.values()],
        offsite: all[0]?.offsite && { ...all[0].offsite, items: all.flatMap((data) => data.offsite?.items ?? []) },
    };
    return <BackupsPanel data={merged} />;
}

/** Of the whole cluster. Null until the first attempt has ended. */
export function useStoredData(): StoredData | null {
    const read = useCall("listVolumes", {}, 60000);
    usePoll(read.reload);
    return read.data ?? (read.error ? {} : null);
}
