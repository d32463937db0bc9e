// The agents: how full each is, and taking them out of service.
import { useState } from "react";
import { hasUnlimitedCpus } from "../lib/agents";
import { call, get } from "../lib/api.js";
import { count, megabytes, moment, number, percent } from "../lib/format.js";
import { agentUrl, instanceUrl, jobKey, jobName } from "../lib/jobs.js";
import { useCall, useEvents, usePoll, useRead } from "../lib/live.js";
import { ACTIVE, family, word } from "../lib/states.js";
import { shellWord } from "../lib/commands";
import { hasStep, usePlan } from "../lib/plan";
import { useClusterStatus } from "../lib/status";
import { useDialog } from "../parts/actions.jsx";
import { Bar, FactsPanel, Name, Notice, Panel, ReadError, Table } from "../parts/basics.jsx";
import { useEvenIfBlocked } from "../parts/blocked";
import { Confirm } from "../parts/dialog.jsx";
import { Filter, matches } from "../parts/filter.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { share, special } from "../parts/heat.jsx";
import { HistoryPanel } from "../parts/history";
import { Icon } from "../parts/icons.jsx";
import { LongTable } from "../parts/longtable.jsx";
import { AllowedButton, IfAllowed } from "../parts/login";
import { ConfirmPlan, yesOption } from "../parts/planned";

// The defaults of `aurora agent drain`.
const DRAIN_LIMITS = {
    defaultSlaPolicy: { percentageSlaPolicy: { percentage: 95, durationSecs: 30 * 60 } },
    timeoutSecs: 7 * 86400,
};

const hostCommand = (name, host, cluster) => `aurora_admin ${name} --hosts=${shellWord(host)} ${shellWord(cluster)}`;

/** The scheduler ignores a host that it does not know, and still responds with OK. */
function requireHost(host, { statuses }) {
    if (!statuses?.length) throw new Error(`Nothing changed: the scheduler has had no offer from ${host}.`);
}

function Drain({ host, cluster }) {
    const blocked = useEvenIfBlocked();
    const planned = usePlan("slaDrainHosts", { hosts: { hostNames: [host] }, ...DRAIN_LIMITS, ...blocked.fields });
    const options = `${yesOption(planned)}${blocked.option} --detach --cluster=${shellWord(cluster)}`;
    return (
        <ConfirmPlan
            title={`Drain ${host}?`}
            planned={planned}
            steps={[
                ["waiting", "Each service moves as fast as its SLA policy allows, or one instance at a time."],
                ["killed", "It gets no new tasks until it is back in service."],
            ]}
            command={`aurora agent drain${options} ${shellWord(host)}`}
            keep="Keep it in service"
            action="Drain the agent"
            isDanger={hasStep(planned.plan, "HARM", "STOP", "CHANGE")}
            run={async () => requireHost(host, (await planned.run()).result.drainHostsResult)}
        >
            {blocked.choice(planned.warnings.length > 0)}
        </ConfirmPlan>
    );
}

const EndMaintenance = ({ host, cluster }) => (
    <Confirm
        title={`Put ${host} back into service?`}
        steps={[
            ["starting", <b>It gets tasks again.</b>],
            ["done", <span className="dim">Tasks that run elsewhere stay there.</span>],
        ]}
        command={hostCommand("host_activate", host, cluster)}
        keep="Leave it in maintenance"
        action="Put it back"
        run={async () => requireHost(host, await call("endMaintenance", { hosts: { hostNames: [host] } }))}
    />
);

const isInService = (a) => (a.mode ?? "NONE") === "NONE";

/** The permission drainHosts includes the dialog's call, which names no coordinator. */
const mayDrain = ({ methods }) => methods.includes("slaDrainHosts") || methods.includes("drainHosts");

function ModeButton({ a, open, className }) {
    const [label, method, Which] = isInService(a)
        ? ["Drain…", mayDrain, Drain]
        : ["Put back…", "endMaintenance", EndMaintenance];
    return (
        <AllowedButton method={method} className={className} onClick={() => open(Which, { host: a.host })}>
            {label}
        </AllowedButton>
    );
}

const attributesOf = (a) => Object.entries(a.attributes ?? {}).map(([k, v]) => `${k}=${v}`);

const Use = ({ a, r, text }) =>
    a.total ? (
        <span className="inst use">
            <Bar size="thin" whole={a.total[r]} parts={[{ value: a.used[r], className: "f-accent" }]} />
            <span className="num">
                {text(a.used[r])} of {text(a.total[r])}
            </span>
        </span>
    ) : (
        "–"
    );

function fullness(a) {
    if (!a.total) return "It is in service.";
    if (hasUnlimitedCpus(a)) return `${percent(a.used.ramMb, a.total.ramMb)} of its memory is reserved.`;
    return `${percent(a.used.cpus, a.total.cpus)} of its CPUs are reserved.`;
}

const unreserved = (a, r, text) => a.total && `${text(a.total[r] - a.used[r])} of ${text(a.total[r])}`;

const State = ({ a }) => {
    const usual = a.problems.length ? ["", "waiting", a.problems[0].title] : ["", "running", "in service"];
    const [, icon, words] = special(a) ?? usual;
    return (
        <>
            <Icon name={icon} /> {words}
        </>
    );
};

function useAgents() {
    const cluster = useRead(() => get("/api/v1/cluster"), [], 10000);
    // The overview may be some seconds old, so a new mode is taken from its event.
    const [modes, setModes] = useState(new Map());
    useEvents({ kinds: ["host"] }, (events) => {
        setModes((old) => new Map([...old, ...events.filter((e) => e.mode).map((e) => [e.host, e])]));
        cluster.reload();
    });
    const modeOf = (a) => (modes.get(a.host)?.at >= cluster.data.now ? modes.get(a.host).mode : a.mode);
    useEvents({ kinds: ["task"] }, cluster.reload);
    const status = useClusterStatus();
    const starts = new Map(status?.maintenance.map((m) => [m.host, m.startMs]));
    const agents = cluster.data?.agents.map((a) => ({
        ...a,
        mode: modeOf(a),
        maintenanceMs: starts.get(a.host),
        problems: status?.problems?.filter((p) => p.host === a.host) ?? [],
    }));
    return { ...cluster, data: agents && { agents } };
}

export function AgentTable({ first = "" }) {
    const cluster = useAgents();
    const [text, setText] = useState(first);
    const [open, dialog] = useDialog();
    if (!cluster.data) return <ReadError of={cluster} what="the agents" />;
    const describe = (a) => [a.host, a.id, ...attributesOf(a)].join(" ");
    const rows = cluster.data.agents
        .filter((a) => matches(describe(a), text))
        .sort(
            (a, b) =>
                !!special(b) - !!special(a) ||
                share(b, "cpus") - share(a, "cpus") ||
                a.host.localeCompare(b.host, "en", { numeric: true }),
        );
    return (
        <Panel
            title={count(rows.length, "agent")}
            right={<Filter value={text} onChange={setText} label="Filter by name or rack=a" />}
        >
            <LongTable
                label="Agents, those out of service first"
                rows={rows}
                unseen="Maintenance"
                columns={{
                    Host: "",
                    State: "w200",
                    Tasks: "num w60 opt",
                    "CPUs reserved": "w200 opt",
                    "Memory reserved": "w240 opt mid",
                    Attributes: "w160 opt mid",
                    Maintenance: "num w100",
                }}
                render={(a) => (
                    <tr key={a.id ?? a.host}>
                        <td>
                            <Name text={a.host} href={agentUrl(a.host)} />
                        </td>
                        <td className="one">
                            <State a={a} />
                        </td>
                        <td className="num opt">{number(a.tasks)}</td>
                        <td className="opt">
                            {hasUnlimitedCpus(a) ? "no limit" : <Use a={a} r="cpus" text={number} />}
                        </td>
                        <td className="opt mid">
                            <Use a={a} r="ramMb" text={megabytes} />
                        </td>
                        <td className="opt mid dim one">{attributesOf(a).join(", ")}</td>
                        <td className="num">
                            <ModeButton a={a} open={open} className="link" />
                        </td>
                    </tr>
                )}
            />
            {dialog}
        </Panel>
    );
}

/** What the drain of the agent waits for. Only an operator may ask. */
function DrainWait({ host }) {
    const read = useCall("maintenanceStatus", { hosts: { hostNames: [host] } });
    usePoll(read.reload, 1000);
    const why = read.data?.statuses?.[0]?.waitingFor;
    return why && <Notice title="The drain is waiting">{why}</Notice>;
}

const factsOf = (a) => [
    ["Unreserved CPUs", hasUnlimitedCpus(a) ? "no limit" : unreserved(a, "cpus", number)],
    ["Unreserved memory", unreserved(a, "ramMb", megabytes)],
    ["Unreserved disk", unreserved(a, "diskMb", megabytes)],
    ["Mesos maintenance", a.maintenanceMs && `from ${moment(a.maintenanceMs)}`],
    ...Object.entries(a.attributes ?? {}),
    ["Id", a.id && <code>{a.id}</code>],
];

function Agent({ host }) {
    const cluster = useAgents();
    const tasks = useCall("getTasksWithoutConfigs", { query: { slaveHosts: [host], statuses: ACTIVE } }, 2000);
    useEvents({ kinds: ["task"] }, (events) => events.some((e) => e.host === host) && tasks.reload());
    const [open, dialog] = useDialog();
    const a = cluster.data?.agents.find((x) => x.host === host);
    const list = tasks.data?.tasks ?? [];
    const answer = a && <b>{special(a) ? `It is ${special(a)[2]}.` : fullness(a)}</b>;
    return (
        <>
            <Head crumbs={<Crumbs />} title={host} answer={answer ?? "\u00a0"}>
                {a && (
                    <div className="acts">
                        <ModeButton a={a} open={open} className={`btn ${isInService(a) ? "warn" : ""}`} />
                    </div>
                )}
            </Head>
            <ReadError of={cluster} what="the agent" />
            {a?.problems.map((p) => (
                <Notice key={p.id} title={p.title}>
                    {p.reason}
                </Notice>
            ))}
            {a?.mode === "DRAINING" && (
                <IfAllowed method="maintenanceStatus">
                    <DrainWait host={host} />
                </IfAllowed>
            )}
            {cluster.data && !a && (
                <Notice title="No agent has this name">
                    <a href="/scheduler?view=agents">All agents</a>
                </Notice>
            )}
            <div className="cols">
                <Panel title={count(list.length, "task")}>
                    <Table>
                        {list.map(({ assignedTask: t, status }) => (
                            <tr key={t.taskId}>
                                <td>
                                    <Name
                                        text={`${jobName(t.task.job)} ${t.instanceId}`}
                                        href={instanceUrl(jobKey(t.task.job), t.instanceId)}
                                    />
                                </td>
                                <td className="w120">
                                    <Icon name={family(status)} /> {word(status)}
                                </td>
                            </tr>
                        ))}
                    </Table>
                    {tasks.data && !list.length && <p className="pf dim">Nothing runs on it.</p>}
                </Panel>
                <FactsPanel title="Agent" facts={a ? factsOf(a) : []} />
            </div>
            {a && <HistoryPanel host={host} />}
            {dialog}
        </>
    );
}

export function AgentsPage({ query }) {
    const host = query.get("host");
    if (host) return <Agent host={host} />;
    return (
        <>
            <Head title="Agents" answer="Agents that are out of service come first, then the fullest." />
            <AgentTable />
        </>
    );
}
