// What an instance prints and takes, and where it runs.
import { call } from "../lib/api.js";
import { resourcesOf } from "../lib/config.js";
import { clock, count, megabytes } from "../lib/format.js";
import { agentUrl, instanceUrl, jobName } from "../lib/jobs.js";
import { taskLinks } from "../lib/links.js";
import { useRead } from "../lib/live.js";
import { useOutput } from "../lib/output.js";
import { ENDED } from "../lib/states.js";
import { Facts, Panel } from "../parts/basics.jsx";
import { FileLink } from "../parts/file-link";
import { FollowedLog, useFile } from "../parts/output.jsx";

export function Output({ task, sidecars, isEarlier, onOpen }) {
    const { files, own, sidecar, choice, controls } = useFile(task, sidecars);
    const output = useOutput(task.id, files, { own, sidecar });
    return (
        <Panel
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
            <div className="pb instance-log">
                <FollowedLog
                    {...output}
                    isOver={ENDED.has(task.status)}
                    label={`Output of instance ${task.instance}`}
                />
            </div>
        </Panel>
    );
}

const joined = (links) =>
    links.map((link, i) => (
        <span key={i}>
            {i > 0 && ", "}
            {link}
        </span>
    ));

function useNeighbours(host, id) {
    const tasks = useRead(
        () =>
            host
                ? call("getTasksWithoutConfigs", { query: { slaveHosts: [host], statuses: ["RUNNING"], limit: 12 } })
                : { tasks: [] },
        [host],
        10000,
    );
    return (tasks.data?.tasks ?? []).map((t) => t.assignedTask).filter((t) => t.taskId !== id);
}

export function Where({ task, config, version }) {
    const near = useNeighbours(task.host, task.id);
    const ports = Object.entries(task.ports ?? {});
    const links = taskLinks(config?.taskLinks, task);
    const label = config?.metadata?.find(({ key }) => key === "version")?.value;
    const r = resourcesOf(config);
    const isThermos = config?.executorConfig?.name === "AuroraExecutor";
    return (
        <Panel title="Where it runs">
            <div className="pb">
                <Facts
                    facts={[
                        ["Host", task.host && <a href={agentUrl(task.host)}>{task.host}</a>],
                        ["Ports", ports.length > 0 && joined(ports.map(([name, port]) => `${name} ${port}`))],
                        ["Reserved", `${count(r.cpus, "CPU")}, ${megabytes(r.ramMb)} memory, ${megabytes(r.diskMb)} disk`],
                        ["Version", version],
                        ["Version label", label],
                        [
                            "Links",
                            links.length > 0 &&
                                joined(
                                    links.map(([name, url]) => (
                                        <a href={url} rel="noreferrer">
                                            {name}
                                        </a>
                                    )),
                                ),
                        ],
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
                        [
                            "Same host",
                            near.length > 0 &&
                                joined(
                                    near
                                        .slice(0, 6)
                                        .map((t) => (
                                            <a
                                                href={instanceUrl(t.task.job, t.instanceId)}
                                                title={jobName(t.task.job)}
                                            >{`${t.task.job.name} ${t.instanceId}`}</a>
                                        )),
                                ),
                        ],
                    ]}
                />
            </div>
        </Panel>
    );
}
