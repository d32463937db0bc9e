// What the instances of a job use of CPU and memory.
import { useState } from "react";
import type { JobKey } from "../lib/deploy";
import { megabytes, number } from "../lib/format.js";
import { instanceUrl, jobName } from "../lib/jobs.js";
import { useJobUsage, type InstanceUsage, type ProcessShare } from "../lib/usage";
import { Panel, Table } from "../parts/basics.jsx";
import { useFew } from "../parts/few";

const FEW = 8;
/** Of the memory limit. Beyond the limit the task is killed. */
const TIGHT = 0.9;

interface MeterProps {
    used?: number;
    request: number;
    limit?: number;
    text: (amount: number) => string;
    isTight?: boolean;
    /** Stands in for the limit if there is none. */
    unlimited?: string;
}

/** The bar ends at the limit, and has a mark at the request. */
export function Meter({ used, request, limit, text, isTight, unlimited = "no limit" }: MeterProps) {
    const whole = Math.max(request, limit ?? 0, used ?? 0) || 1;
    return (
        <div className="meter">
            <span>
                <b className={isTight ? "t-failed" : ""}>{used === undefined ? "–" : text(used)}</b>{" "}
                <span className="dim">of {text(request)}</span>
            </span>
            <span className="dim small">{limit ? `limit ${text(limit)}` : unlimited}</span>
            <svg className="bar thin" viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
                <rect width={(100 * (used ?? 0)) / whole} height="1" className={isTight ? "f-failed" : "f-accent"} />
                {request < whole && <path className="request" d={`M${(100 * request) / whole} 0v1`} />}
            </svg>
        </div>
    );
}

const cpuText = (cpus: number) => number(Math.round(cpus * 100) / 100 || (cpus >= 0.001 ? cpus : 0));
const isTight = ({ ramMb = 0, ramLimitMb }: InstanceUsage) => !!ramLimitMb && ramMb / ramLimitMb > TIGHT;

/** An instance has no CPU limit as a whole while one of its processes has none. */
const withoutCpuLimit = ({ processes }: InstanceUsage) =>
    processes?.some((process) => process.cpuLimit) ? "limit per process" : undefined;

const UsageRow = ({ job, usage, showsData }: { job: JobKey; usage: InstanceUsage; showsData: boolean }) => (
    <tr>
        <td>
            <a href={instanceUrl(job, usage.instance)}>{usage.instance}</a>
        </td>
        {usage.error ? (
            <td colSpan={2} className="dim">
                {usage.error}
            </td>
        ) : (
            <>
                <td>
                    <Meter
                        used={usage.cpus}
                        request={usage.cpuRequest}
                        limit={usage.cpuLimit}
                        text={cpuText}
                        unlimited={withoutCpuLimit(usage)}
                    />
                </td>
                <td>
                    <Meter
                        used={usage.ramMb}
                        request={usage.ramRequestMb}
                        limit={usage.ramLimitMb}
                        text={megabytes}
                        isTight={isTight(usage)}
                    />
                </td>
            </>
        )}
        {showsData && <td className="num">{usage.dataMb === undefined ? "–" : megabytes(usage.dataMb)}</td>}
    </tr>
);

/** Agents measure only whole instances, so these rows have no use. */
const ProcessTable = ({ processes }: { processes: ProcessShare[] }) => (
    <Table aria-label="Processes" columns={{ Process: "", CPUs: "", Memory: "" }}>
        {processes.map(({ sidecar, cpuRequest, cpuLimit, ramRequestMb, ramLimitMb }) => (
            <tr key={sidecar ?? ""}>
                <td>{sidecar ? `Sidecar ${sidecar}` : "Main process"}</td>
                <td>
                    {cpuText(cpuRequest)} {cpuLimit && <span className="dim nowrap">limit {cpuText(cpuLimit)}</span>}
                </td>
                <td>
                    {megabytes(ramRequestMb)} <span className="dim nowrap">limit {megabytes(ramLimitMb)}</span>
                </td>
            </tr>
        ))}
    </Table>
);

/** Those that all instances have. During an update they may differ. */
function commonProcesses(instances: InstanceUsage[]) {
    const kinds = new Set(instances.map((usage) => JSON.stringify(usage.processes)));
    return kinds.size === 1 ? instances[0].processes : undefined;
}

export function UsagePanel({ job }: { job: JobKey }) {
    const [starts, setStarts] = useState([0]); // of the pages up to the present one
    const { value: page, error } = useJobUsage(jobName(job), starts[starts.length - 1]);
    const { instances = [], next } = page ?? {};
    const rows = [...instances.filter(isTight), ...instances.filter((usage) => !isTight(usage))];
    const [shown, toggle] = useFew(rows, FEW);
    const showsData = instances.some((usage) => usage.dataMb !== undefined);
    const columns = { "No.": "w60", CPUs: "", Memory: "", Volume: showsData && "num w80" };
    const processes = commonProcesses(instances);
    const isPaged = next !== undefined || starts.length > 1;
    const range = rows.length > 0 && `instances ${instances[0].instance}–${instances[rows.length - 1].instance}`;
    return (
        <Panel
            title="Resource use"
            note={isPaged ? range : "measured, of what is reserved for the task and its executor"}
            right={
                <>
                    {starts.length > 1 && (
                        <button className="btn s" onClick={() => setStarts(starts.slice(0, -1))}>
                            Previous
                        </button>
                    )}
                    {next !== undefined && (
                        <button
                            className="btn s"
                            disabled={starts.includes(next)}
                            onClick={() => setStarts([...starts, next])}
                        >
                            Next
                        </button>
                    )}
                    {toggle}
                </>
            }
        >
            {rows.length > 0 && (
                <Table aria-label="Resource use" columns={columns}>
                    {shown.map((usage) => (
                        <UsageRow key={usage.task} job={job} usage={usage} showsData={showsData} />
                    ))}
                </Table>
            )}
            {processes && <ProcessTable processes={processes} />}
            {error && (
                <p className="pf dim">
                    {rows.length > 0 && "Not current: "}
                    {error}
                </p>
            )}
        </Panel>
    );
}
