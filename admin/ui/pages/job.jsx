// The page of a job: which instances fail or wait, and why?
import { useEffect, useMemo, useState } from "react";
import { call } from "../lib/api.js";
import { sidecarNames } from "../lib/sidecars";
import { count, duration, expand, moment, number } from "../lib/format.js";
import { periodOf } from "../lib/history";
import { applyEvents, countStates, fromTask, instancesOf } from "../lib/instances.js";
import { jobKey, jobName, updateUrl } from "../lib/jobs.js";
import { useCall, useEvents, useNow, usePoll, useRead } from "../lib/live.js";
import { deployObstacle, whileUpdating } from "../lib/obstacles";
import { ENDED, family, word } from "../lib/states.js";
import { useJobStatus } from "../lib/status";
import { useTaskHistory } from "../lib/task-history";
import { useUpdates } from "../lib/updates";
import { useDialog } from "../parts/actions.jsx";
import { lead, Notice, Panel, ReadError } from "../parts/basics.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { HistoryPanel } from "../parts/history";
import { kindOf } from "../parts/jobtable.jsx";
import { IfAllowed } from "../parts/login";
import { Drawer } from "../parts/output.jsx";
import { Restart, RestartProgress } from "../parts/restart";
import { SettingsTable } from "../parts/settings";
import { FailedUpdate, OlderSecrets } from "./job-notes";
import { JobActions, restartProps } from "./job-actions";
import { AddressPanel } from "./job-addresses";
import { ApplicationPanel } from "./job-application";
import { Revert, Runs, Versions } from "./job-history";
import { OutputPanel } from "./job-output";
import { Configurations, EndedTasks, InstancesPanel, ServiceLevel, Updates } from "./job-panels.jsx";
import { UsagePanel } from "./job-resources";
import { LastLines, Troubles, useTroubles } from "./job-troubles.jsx";
import { VolumesPanel } from "./job-volumes";

const MANY = 2000; // tasks; from here on, what else is read is read less often

async function readTasks(job) {
    const { tasks } = await call("getTasksWithoutConfigs", { query: { jobKeys: [jobKey(job)] } });
    return new Map((tasks ?? []).map(fromTask).map((t) => [t.id, t]));
}

async function readSummary(job) {
    const { summaries } = await call("getJobSummary", { job: jobKey(job) });
    return summaries[0] ?? null;
}

/** Everything that the page shows, kept current by events. */
function useJob(job) {
    const deps = [jobName(job)];
    const tasks = useRead(() => readTasks(job), deps, 2000);
    const pause = tasks.data?.size > MANY ? 10000 : 2000;
    const summary = useRead(() => readSummary(job), deps, pause);
    const configs = useCall("getConfigSummary", { job: jobKey(job) }, pause);
    const reasons = useCall("getPendingReason", { query: { jobKeys: [jobKey(job)] } }, pause);
    const updates = useUpdates({ jobKey: jobKey(job) }, pause);
    const exists = !!summary.data || tasks.data?.size > 0;
    const status = useJobStatus(job, exists);
    const history = useRead(
        () => (exists ? call("getJobHistory", { job: jobKey(job) }) : null),
        [...deps, exists, status.data?.version, status.data?.updateId],
    );
    usePoll(() => {
        summary.reload();
        if (status.data?.pendingTaskId) reasons.reload();
    });
    useEvents({ job: jobName(job) }, (all) => {
        const events = all.filter((e) => !e.removed || tasks.data?.has(e.taskId)); // removals do not say whose task it was
        if (all.some((e) => e.kind === "job")) summary.reload();
        if (!events.length) return;
        tasks.setData((old) => old && applyEvents(old, events));
        // Only tasks that come and go change the configurations in use.
        if (events.some((e) => e.kind === "task" && (e.removed || ENDED.has(e.status) || !tasks.data?.has(e.taskId)))) {
            summary.reload();
            configs.reload();
        }
        if (events.some((e) => e.kind === "task" && family(e.status) === "waiting")) reasons.reload();
    });
    return { tasks, summary, configs, reasons, updates, status, history };
}

function Answer({ data, instances, counts, summary, ended, config, verdict }) {
    if (!data) return "\u00a0";
    if (["STOPPED", "RUN_OVERDUE"].includes(verdict?.reasonCode))
        return lead(verdict.reason, summary?.stoppedSchedule && `Its schedule is ${summary.stoppedSchedule}.`);
    if (verdict?.reasonCode === "CRASHED" && !verdict.isService) return <b>{verdict.reason}</b>; // the run will fail
    const total = instances.length;
    const cron = summary?.job.cronSchedule;
    if (!total) {
        if (cron) return <NextRun summary={summary} />;
        if (!ended.length) return "There is no such job, or its tasks have been pruned.";
        const [{ at, status }] = ended;
        return lead("No instance runs.", `The last one terminated at ${moment(at)}: ${word(status).toLowerCase()}.`);
    }
    const { running = 0, failed = 0, lost = 0, waiting = 0, starting = 0, stopping = 0, done = 0, killed = 0 } = counts;
    if (running === total && verdict?.reasonCode === "PENDING") return <b>{verdict.reason}</b>; // a stop is blocked
    if (running === total) return <b>{total === 1 ? "Its instance runs." : `All ${number(total)} instances run.`}</b>;
    if (done === total)
        return <b>{total === 1 ? "Its instance has finished." : `All ${number(total)} instances have finished.`}</b>;
    const said = [
        config?.isService ? [failed, "is failing", "are failing"] : [failed, "has failed", "have failed"],
        [lost, "is lost", "are lost"],
        [waiting, "is waiting", "are waiting"],
        [starting, "is starting", "are starting"],
        [stopping, "is stopping", "are stopping"],
        [running, "is running", "are running"],
        [done, "has finished", "have finished"],
        [killed, "was killed", "were killed"],
    ].filter(([n]) => n);
    const parts = said.map(
        ([n, one, many], i) => `${number(n)}${i ? "" : ` of ${count(total, "instance")}`} ${n === 1 ? one : many}`,
    );
    return (
        <>
            <b className={verdict?.needsAttention ? "t-failed" : undefined}>{parts[0]}</b>
            {parts.length > 1 && ", " + parts.slice(1).join(", ")}.
        </>
    );
}

function NextRun({ summary }) {
    const now = useNow();
    const at = summary.nextCronRunMs;
    if (!at) return <b>It runs on the schedule {summary.job.cronSchedule}.</b>;
    return (
        <>
            <b>It runs next at {moment(at)}</b>, in {duration(at - now)}. The schedule is {summary.job.cronSchedule}.
        </>
    );
}

const ActiveUpdate = ({ job, status }) => (
    <Notice
        icon={status.awaitsPromotion ? "paused" : "starting"}
        title={status.awaitsPromotion ? "The canaries are waiting for promotion" : "An update is active"}
    >
        {!status.awaitsPromotion && status.updateWaitingFor}{" "}
        <a href={updateUrl(job, status.updateId)}>Open the update</a>
    </Notice>
);

export function JobPage({ job, query }) {
    const [period, setPeriod] = useState(() => periodOf(query)); // chosen in a graph
    const { tasks, summary, configs, reasons, updates, status, history } = useJob(job);
    const taskHistory = useTaskHistory(job, tasks.data?.size > 0);
    const [shown, setShown] = useState(null); // the instance whose output is open
    const groups = configs.data?.summary?.groups ?? [];
    const config = groups[0]?.config ?? summary.data?.job.taskConfig;
    const keepsEnded = !!config && !config.isService && !summary.data?.job.cronSchedule;
    const { instances, extras, ended } = useMemo(
        () => instancesOf(tasks.data ?? new Map(), { keepsEnded, status: status.data }),
        [tasks.data, keepsEnded, status.data],
    );
    const active = instances.filter((i) => !ENDED.has(i.task.status));
    const [open, dialog] = useDialog({
        kill: { all: active.map((i) => i.number) },
        restart: restartProps({ job, instances, status: status.data }),
    });
    const counts = useMemo(() => countStates(instances), [instances]);
    const troubles = useTroubles(instances, reasons);
    useEffect(() => setShown(null), [jobName(job)]);
    const bad = (counts.failed ?? 0) + (counts.lost ?? 0);
    const view = { job, data: tasks.data, instances, counts, ended, summary: summary.data, config, taskHistory };
    const isStopped = summary.data?.reasonCode === "STOPPED";
    const runs = status.data?.runs ?? [];
    const failedRun = !troubles.length && runs[0]?.state === "FAILED" && tasks.data?.get(runs[0].lastExit?.taskId);
    const onDone = () => [summary, status].forEach((read) => read.reloadNow());
    const actions = {
        ...view,
        status: status.data,
        history: history.data,
        configurations: groups.length,
        open,
        onDone,
    };
    const configOf = (n) => groups.find((g) => expand(g.instances).includes(n))?.config ?? config;

    return (
        <>
            <Head
                crumbs={<Crumbs job={job} />}
                title={job.name}
                short={bad ? `${job.name}: ${bad} fail` : job.name}
                tag={isStopped ? "stopped" : config && kindOf(summary.data, config)}
                answer={<Answer {...view} verdict={status.data} />}
            >
                {tasks.data && <JobActions {...actions} />}
            </Head>
            <ReadError of={tasks} what="the job" />
            {status.data?.updateId && <ActiveUpdate job={job} status={status.data} />}
            <FailedUpdate job={job} updates={updates.data} ended={ended} history={taskHistory} />
            <OlderSecrets status={status.data} />
            <RestartProgress job={job} status={status.data} onDone={onDone} />
            {failedRun && (
                <Panel className="red" title="The last run failed" note={failedRun.message}>
                    <LastLines key={failedRun.id} task={failedRun} />
                </Panel>
            )}
            {troubles.length > 0 && (
                <Troubles
                    job={job}
                    troubles={troubles}
                    onRestart={
                        !whileUpdating(status.data) && ((first) => open(Restart, { ...restartProps(actions), first, follows: "restart" }))
                    }
                />
            )}
            {tasks.data &&
                !instances.length &&
                !ended.length &&
                !summary.data &&
                summary.isRead &&
                !summary.error &&
                !configs.error && (
                    <Notice title={`Nothing is known of ${jobName(job)}`}>
                        <IfAllowed method="applyJob" scope={job}>
                            To run it, <a href="/scheduler?view=submit">submit the job</a>.
                        </IfAllowed>
                    </Notice>
                )}
            <div className="cols">
                <div className="stack">
                    {(instances.length > 0 || !tasks.data) && (
                        <InstancesPanel
                            {...view}
                            extras={extras}
                            status={status.data}
                            onOpen={(i) => setShown(i.task)}
                        />
                    )}
                    {tasks.data?.size > 0 && (
                        <OutputPanel
                            key={period && `${period.sinceMs}-${period.untilMs}`}
                            tasks={tasks.data}
                            history={taskHistory}
                            instances={instances.length}
                            sidecars={sidecarNames(config)}
                            period={period}
                        />
                    )}
                    {(status.data || period) && <HistoryPanel jobs={[jobKey(job)]} choice={[period, setPeriod]} />}
                    {instances.some((i) => i.task.host && !ENDED.has(i.task.status)) && <UsagePanel job={job} />}
                    {groups.length > 0 ? (
                        <Configurations job={job} groups={groups} isUpdating={!!status.data?.updateId} />
                    ) : (
                        config && (
                            <Panel title="Configuration">
                                <SettingsTable job={job} configs={[config]} />
                            </Panel>
                        )
                    )}
                    {history.data?.versions.length > 0 && (
                        <Versions
                            job={job}
                            history={history.data}
                            obstacle={deployObstacle(status.data)}
                            onRevert={(version) => open(Revert, { job, version, onDone })}
                        />
                    )}
                </div>
                <div className="stack">
                    <ApplicationPanel job={job} />
                    {config && (config.isService || !isStopped) && <ServiceLevel {...view} status={status.data} />}
                    {status.data && <AddressPanel job={job} status={status.data} />}
                    <VolumesPanel job={job} />
                    {runs.length > 0 && <Runs job={job} runs={runs} />}
                    <Updates job={job} updates={updates} />
                    {ended.length > 0 && <EndedTasks {...view} />}
                </div>
            </div>
            {shown && (
                <Drawer
                    key={shown.id}
                    task={tasks.data?.get(shown.id) ?? shown}
                    sidecars={sidecarNames(configOf(shown.instance))}
                    onClose={() => setShown(null)}
                />
            )}
            {dialog}
        </>
    );
}
