// The persistent volumes of a job: how full they are, the spares, and the copies that are being made.
import type { JobKey } from "../lib/deploy";
import { count, megabytes } from "../lib/format.js";
import { agentUrl, jobKey, jobName } from "../lib/jobs.js";
import { useCall, useFollowing } from "../lib/live.js";
import { BackupsPanel, type StoredData } from "../parts/backups";
import { Name, Panel, Table } from "../parts/basics.jsx";
import { useFew } from "../parts/few";
import { Meter } from "./job-resources";

const FEW = 8;
const FEW_ENDED = 3;
const MB = 1 << 20;
/** From here on the scheduler lists a problem. */
const FULL_PERCENT = 80;

interface Volume {
    id: string;
    instance: number;
    state: "CREATING" | "READY" | "DELETING";
    host: string;
    sizeMb: number;
    usedBytes?: number;
    taskId?: string;
    spare?: boolean;
    incomplete?: boolean;
    undecided?: boolean;
    lost?: boolean;
}

const KINDS = { EXPORT: "Export", IMPORT: "Import", MOVE: "Move", USE: "Switch" };
const OFFSITE_KINDS = { ...KINDS, EXPORT: "Backup", IMPORT: "Restore" };

interface Transfer {
    id: string;
    instance: number;
    kind: keyof typeof KINDS;
    phase: "PREPARING" | "STOPPING" | "COPYING" | "VERIFYING" | "SUCCEEDED" | "FAILED";
    targetHost?: string;
    bytes: number;
    expectedBytes: number;
    message?: string;
    warning?: string;
    shared?: boolean;
    offsite?: boolean;
    rehearsal?: boolean;
}

function volumeState({ state, lost, incomplete, undecided, spare, taskId }: Volume) {
    if (state === "DELETING") return "deleting";
    if (lost) return "lost";
    if (incomplete) return "incomplete";
    if (undecided) return "undecided";
    if (state === "CREATING") return "creating";
    if (spare) return "spare";
    return taskId ? "in use" : "idle";
}

function Use({ usedBytes, sizeMb, spare }: Volume) {
    if (usedBytes === undefined) return <Meter request={sizeMb} text={megabytes} unlimited="not measured" />;
    const used = usedBytes / MB;
    const percent = Math.floor((100 * used) / sizeMb);
    const isTight = percent >= FULL_PERCENT && !spare;
    return <Meter used={used} request={sizeMb} text={megabytes} isTight={isTight} unlimited={`${percent}%`} />;
}

const VolumeTable = ({ volumes }: { volumes: Volume[] }) => (
    <Table aria-label="Data volumes" columns={{ "No.": "w60", "Host and use": "", State: "w100" }}>
        {volumes.map((volume) => (
            <tr key={volume.id} title={volume.id}>
                <td>{volume.instance}</td>
                <td>
                    {!volume.lost && <Name text={volume.host} href={agentUrl(volume.host)} />}
                    <Use {...volume} />
                </td>
                <td>{volumeState(volume)}</td>
            </tr>
        ))}
    </Table>
);

const hasEnded = ({ phase }: Transfer) => phase === "SUCCEEDED" || phase === "FAILED";

function TransferRow(transfer: Transfer) {
    const { instance, kind, offsite, rehearsal, phase, targetHost, bytes, expectedBytes, message, warning } = transfer;
    const hasBar = phase === "COPYING" && expectedBytes > 0;
    return (
        <tr>
            <td>{instance}</td>
            <td>
                {rehearsal ? "Rehearsal" : (offsite ? OFFSITE_KINDS : KINDS)[kind]}
                {targetHost && ` to ${targetHost}`}
                {hasBar && <Meter used={bytes / MB} request={expectedBytes / MB} text={megabytes} unlimited="" />}
                {!hasBar && bytes > 0 && <span className="dim">, {megabytes(bytes / MB)}</span>}
                {message && <div className="dim small">{message}</div>}
                {warning && <div className="dim small">{warning}</div>}
            </td>
            <td className={phase === "FAILED" ? "t-failed" : ""}>{phase.toLowerCase()}</td>
        </tr>
    );
}

function TransferTable({ transfers }: { transfers: Transfer[] }) {
    const shown = [...transfers.filter(hasEnded).slice(-FEW_ENDED), ...transfers.filter((t) => !hasEnded(t))];
    return (
        <Table aria-label="Transfers" columns={{ "No.": "w60", Transfer: "", State: "w100" }}>
            {shown.reverse().map((transfer) => (
                <TransferRow key={transfer.id} {...transfer} />
            ))}
        </Table>
    );
}

function Volumes({ volumes, transfers }: { volumes: Volume[]; transfers: Transfer[] }) {
    const [shown, toggle] = useFew(volumes, FEW, { more: "All" });
    if (!volumes.length) return null;
    return (
        <Panel title={count(volumes.length, "data volume")} right={toggle}>
            <VolumeTable volumes={shown} />
            {transfers.length > 0 && <TransferTable transfers={transfers} />}
        </Panel>
    );
}

/** Volumes outlive the instances and the field `data`, so every job is asked for them. */
export function VolumesPanel({ job }: { job: JobKey }) {
    const read = useCall("listVolumes", { role: job.role, job: jobKey(job) }, 5000);
    useFollowing(read, { job: jobName(job) });
    const { volumes = [], transfers = [] } = (read.data ?? {}) as { volumes?: Volume[]; transfers?: Transfer[] };
    return (
        <>
            <Volumes volumes={volumes} transfers={transfers.filter((transfer) => !transfer.shared)} />
            <BackupsPanel data={(read.data ?? {}) as StoredData} />
        </>
    );
}
