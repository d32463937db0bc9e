// What an instance prints and takes, and where it runs.
import { resourcesOf } from "../lib/config.js";
import { clock, count, megabytes } from "../lib/format.js";
import { portsText } from "../lib/instances.js";
import { agentUrl, instanceUrl, jobName } from "../lib/jobs.js";
import { taskLinks } from "../lib/links.js";
import { useCall } from "../lib/live.js";
import { useOutput } from "../lib/output.js";
import { ENDED } from "../lib/states.js";
import { FactsPanel, Joined, Links, PaddedPanel } from "../parts/basics.jsx";
import { FileLink } from "../parts/file-link";
import { FollowedLog, useFile } from "../parts/output.jsx";

export function Output({ task, sidecars, isEarlier, onOpen }) {
    const { files, own, sidecar, choice, controls } = useFile(task, sidecars);
    const output = useOutput(task.id, files, { own, sidecar });
    return (
        <PaddedPanel
            body="instance-log"
            className="grow"
            title={isEarlier ? `Output of the last run, which terminated at ${clock(task.at, true)}` : "Output"}
            right={
                <>
                    {controls}
                    <button className="btn s" onClick={() => onOpen(choice)}>
                        Open wide
                    </button>
                </>
            }
        >
            <FollowedLog
                {...output}
                isOver={ENDED.has(task.status)}
                label={`Output of instance ${task.instance}`}
            />
        </PaddedPanel>
    );
}

function useNeighbours(host, id) {
    const query = { slaveHosts: [host], statuses: ["RUNNING"], limit: 12 };
    const tasks = useCall("getTasksWithoutConfigs", host && { query }, 10000);
    return (tasks.data?.tasks ?? []).map((t) => t.assignedTask).filter((t) => t.taskId !== id);
}

const neighbourLink = ({ task: { job }, instanceId }) => (
    <a href={instanceUrl(job, instanceId)} title={jobName(job)}>
        {job.name} {instanceId}
    </a>
);

export function Where({ task, config, version }) {
    const near = useNeighbours(task.host, task.id);
    const links = taskLinks(config?.taskLinks, task);
    const label = config?.metadata?.find(({ key }) => key === "version")?.value;
    const r = resourcesOf(config);
    const isThermos = config?.executorConfig?.name === "AuroraExecutor";
    return (
        <FactsPanel
            title="Where it runs"
            facts={[
                ["Host", task.host && <a href={agentUrl(task.host)}>{task.host}</a>],
                ["Ports", portsText(task.ports)],
                ["Reserved", `${count(r.cpus, "CPU")}, ${megabytes(r.ramMb)} memory, ${megabytes(r.diskMb)} disk`],
                ["Version", version],
                ["Version label", label],
                ["Links", links.length > 0 && <Links links={links} by=", " />],
                [
                    "Thermos",
                    isThermos && task.host && (
                        <a
                            href={`http://${task.host}:1338/task/${encodeURIComponent(task.id)}`}
                            rel="noreferrer"
                        >
                            its processes
                        </a>
                    ),
                ],
                [
                    "Task",
                    <>
                        <code>{task.id}</code>{" "}
                        <FileLink className="small" href={`/structdump/task/${encodeURIComponent(task.id)}`}>
                            As JSON
                        </FileLink>
                    </>,
                ],
                ["Same host", near.length > 0 && <Joined parts={near.slice(0, 6).map(neighbourLink)} by=", " />],
            ]}
        />
    );
}
