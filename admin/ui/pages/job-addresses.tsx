// Where clients reach a job.
import { count } from "../lib/format.js";
import type { InstanceStatus, JobStatus } from "../lib/status";
import { Facts, Panel } from "../parts/basics.jsx";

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

export function AddressPanel({ status }: { status: JobStatus }) {
    const available = status.instances.filter((i) => !i.problem && Object.keys(i.ports).length > 0);
    if (!available.length) return null;
    const listed = available.slice(0, FEW);
    const names = [...new Set(listed.flatMap((i) => Object.keys(i.ports)))].sort();
    const note = available.length > FEW && `${FEW} of ${count(status.available, "available instance")}`;
    return (
        <Panel title="Addresses" note={note}>
            <div className="pb">
                <Facts
                    facts={[
                        ["DNS name", status.dnsName && <code>{status.dnsName}</code>],
                        ...names.map((name) => [`Port ${name}`, addressesOf(listed, name)]),
                    ]}
                />
            </div>
        </Panel>
    );
}
