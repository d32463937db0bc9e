// The first page: what is wrong now, and what should I open first?
import { get } from "../lib/api.js";
import { useApplications } from "../lib/applications";
import { count, duration, number } from "../lib/format.js";
import { jobName } from "../lib/jobs.js";
import { useCluster, useEvents, useNow, useRead } from "../lib/live.js";
import { useMay } from "../lib/login";
import { family, FAMILY_WORD, UPDATE_ACTIVE } from "../lib/states.js";
import { useClusterStatus } from "../lib/status";
import { useUpdates } from "../lib/updates";
import { ApplicationTable } from "../parts/applications";
import { BackupsPanel, useStoredData } from "../parts/backups";
import { Panel, ReadError } from "../parts/basics.jsx";
import { Head } from "../parts/frame.jsx";
import { Heat } from "../parts/heat.jsx";
import { HistoryPanel } from "../parts/history";
import { ConfirmFailure, useDialog } from "../parts/actions.jsx";
import { Icon } from "../parts/icons.jsx";
import { JobTable } from "../parts/jobtable.jsx";
import { EmptyPage } from "./empty.jsx";
import { MachinePanel } from "./cluster-machine";
import { Changes, isNews, Quotas, Replicas, TasksPanel, WaitingPanel } from "./cluster-panels.jsx";
import { listTroubles, problemRows, Troubles } from "./cluster-troubles.jsx";
import { useJobs } from "./role.jsx";

const FEW_JOBS = 20; // more are listed only on the page of all jobs
const TALLY = ["running", "starting", "waiting", "stopping", "failed", "lost"];
const TALLY_WORD = { ...FAMILY_WORD, failed: "throttled" };

function countFamilies(c) {
    const out = {};
    for (const [status, n] of Object.entries(c.tasks)) out[family(status)] = (out[family(status)] ?? 0) + n;
    // Each active task counts once, and terminal ones are history. A throttled task waits for no agent.
    out.failed = c.tasks.THROTTLED ?? 0;
    out.waiting = (out.waiting ?? 0) - out.failed;
    out.lost = c.tasks.PARTITIONED ?? 0;
    return out;
}

const Tally = ({ counts }) => (
    <div className="tally acts">
        {TALLY.filter((f) => counts[f] || f === "running").map((f) => (
            <span key={f} className="n">
                <Icon name={f} />
                <b>{number(counts[f] ?? 0)}</b>
                <span>{TALLY_WORD[f]}</span>
            </span>
        ))}
    </div>
);

function answerFor(troubles, counts, now) {
    const total = TALLY.reduce((sum, f) => sum + (counts[f] ?? 0), 0);
    const running = counts.running ?? 0;
    const tasks = count(total, "task");
    if (!troubles.length) {
        if (!total) return ["No task is running", "Nothing needs attention."];
        if (running === total)
            return [total === 1 ? "The only task runs" : `All ${tasks} run`, "Nothing needs attention."];
        return ["Nothing needs attention", `Running: ${number(running)} of ${tasks}.`];
    }
    const [worst] = troubles;
    const title = troubles.length === 1 ? "1 thing needs attention" : `${troubles.length} things need attention`;
    const down = troubles.filter((t) => t.isDown).length;
    const who = worst.job ? jobName(worst.job) : `“${worst.what}”`;
    return [
        title,
        <>
            {down > 0 && <b className="t-failed">{count(down, "service is", "services are")} down. </b>}
            Running: {number(running)} of {tasks}. Start with {who}
            {worst.since ? ` (for ${duration(now - worst.since, true)})` : ""}.
        </>,
    ];
}

const HALTED_UPDATES = { updateStatuses: UPDATE_ACTIVE.filter((status) => /PAUSED|PULSE/.test(status)), limit: 50 };

function AllJobs() {
    const { jobs } = useJobs("");
    return jobs?.length > 0 && <JobTable jobs={jobs} hasRole />;
}

export function ClusterPage() {
    const name = useCluster();
    const now = useNow();
    const cluster = useRead(() => get("/api/v1/cluster"), [], 10000);
    useEvents({}, () => {
        cluster.reload();
        failures.reload();
    });
    const status = useClusterStatus();
    const applications = useApplications();
    const updates = useUpdates(HALTED_UPDATES, 2000).data ?? [];
    const stored = useStoredData();
    const failures = useRead(() => get("/massfailure"), [], 10000);
    const mayConfirm = useMay()((login) => login.mayConfirmMassFailure);
    const [open, dialog] = useDialog();
    const c = cluster.data;
    if (!c) {
        return (
            <>
                <Head title={name || "The cluster"} answer={cluster.error ? "Its state is not known." : "\u00a0"} />
                <div className="cols">
                    <Panel title="Tasks">
                        <ReadError of={cluster} what="the cluster" />
                    </Panel>
                    <Panel title="Latest changes" />
                </div>
            </>
        );
    }
    if (!Object.keys(c.tasks).length && c.roles.every((r) => !r.jobs) && !applications.length)
        return <EmptyPage cluster={c} volumes={stored?.volumes} troubles={problemRows(status)} now={now} />;
    const counts = countFamilies(c);
    const confirm = () => open(ConfirmFailure, { failures: failures.data, onDone: failures.reload });
    const data = stored ?? {};
    const troubles = listTroubles(c, { status, updates, applications, data }, mayConfirm && failures.data && confirm);
    const jobs = c.roles.reduce((sum, r) => sum + r.jobs, 0);
    const showsLog = c.replicas.length > 1 || troubles.some((t) => t.open?.[1] === "#log");
    const [title, answer] = status && stored ? answerFor(troubles, counts, now) : [name || "The cluster", "\u00a0"];
    return (
        <>
            <Head title={title} answer={answer}>
                <Tally counts={counts} />
            </Head>
            <p className="sr" aria-live="polite">
                {troubles.length > 0 && title}
            </p>
            <Troubles troubles={troubles} now={now} />
            <ApplicationTable applications={applications} status={status} />
            {c.oneServer && <MachinePanel agents={c.agents} volumes={data.volumes} />}
            {jobs <= FEW_JOBS && <AllJobs />}
            <div className="cols">
                <div className="stack">
                    <HistoryPanel />
                    <TasksPanel />
                    {!(c.oneServer && c.agents.length === 1) && <Heat agents={c.agents} />}
                    <WaitingPanel waiting={c.waiting} now={now} />
                    <BackupsPanel data={data} withState />
                </div>
                <div className="stack">
                    <Changes changes={c.changes.filter(isNews)} />
                    <Quotas roles={c.roles} />
                    {showsLog && <Replicas replicas={c.replicas} />}
                </div>
            </div>
            {dialog}
        </>
    );
}
