// Where clients reach a job.
import { call } from "../lib/api.js";
import type { JobKey } from "../lib/deploy";
import { count } from "../lib/format.js";
import { jobKey } from "../lib/jobs.js";
import { useRead } from "../lib/live.js";
import type { InstanceStatus, JobStatus } from "../lib/status";
import { Addresses } from "../parts/applications";
import { FactsPanel } from "../parts/basics.jsx";

/** Instances whose addresses are listed. The Table view has those of all. */
const FEW = 3;

const address = (host: string, port: number) => (host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`);

function addressesOf(instances: InstanceStatus[], name: string) {
    return instances
        .filter((i) => name in i.ports)
        .map((i) => (
            <p key={i.instanceId}>
                <code>{address(i.host ?? "", i.ports[name])}</code>
            </p>
        ));
}

export function AddressPanel({ job, status }: { job: JobKey; status: JobStatus }) {
    const read = useRead(() => call("listRoutes", { job: jobKey(job) }), [job, status.version, status.updateId]);
    const routes = (read.data as { routes: { url: string; servedBy?: JobKey }[] } | null)?.routes ?? [];
    const urls = routes.filter((route) => !route.servedBy).map((route) => route.url);
    const available = status.instances.filter((i) => !i.problem && Object.keys(i.ports).length > 0);
    if (!available.length && !urls.length) return null;
    const listed = available.slice(0, FEW);
    const names = [...new Set(listed.flatMap((i) => Object.keys(i.ports)))].sort();
    const note = available.length > FEW && `The first ${FEW} of ${count(status.available, "instance")} are listed`;
    return (
        <FactsPanel
            title="Addresses"
            note={note}
            facts={[
                ["Routes", urls.length > 0 && <Addresses urls={urls} />],
                ["DNS name", status.dnsName && <code>{status.dnsName}</code>],
                ...names.map((name) => [`Port ${name}`, addressesOf(listed, name)]),
            ]}
        />
    );
}
