// The page of an instance: what has happened to it, and will it happen again?
import { useEffect, useState } from "react";
import { call } from "../lib/api.js";
import { resourcesOf } from "../lib/config.js";
import { sidecarNames } from "../lib/sidecars";
import { count, duration } from "../lib/format.js";
import { applyEvents, fromTask, verdictsOf } from "../lib/instances.js";
import { useJobStatus } from "../lib/status";
import { instanceUrl, jobKey, jobName, jobUrl } from "../lib/jobs.js";
import { useCall, useEvents, useNow, useRead } from "../lib/live.js";
import { explain } from "../lib/reasons.js";
import { whileUpdating } from "../lib/obstacles";
import { canRestart, family } from "../lib/states.js";
import { useTaskHistory } from "../lib/task-history";
import { ActionBar } from "../parts/action-bar";
import { Kill, useDialog } from "../parts/actions.jsx";
import { Notice, Panel, ReadError } from "../parts/basics.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { Drawer } from "../parts/output.jsx";
import { Restart } from "../parts/restart";
import { Files } from "./instance-files";
import { Output, Where } from "./instance-panels.jsx";
import { Answer, beginOf, Earlier, isOver, MOST_RUNS, Steps, Strip } from "./instance-runs.jsx";
import { UsesNow } from "./instance-usage";

async function readRuns(job, instance, taskId) {
    const query = taskId ? { taskIds: [taskId] } : { jobKeys: [jobKey(job)], instanceIds: [instance] };
    const { tasks } = await call("getTasksStatus", { query });
    if (taskId && tasks.length) return readRuns(job, tasks[0].assignedTask.instanceId);
    return {
        tasks: new Map(tasks.map(fromTask).map((t) => [t.id, t])),
        configs: new Map(tasks.map((t) => [t.assignedTask.taskId, t.assignedTask.task])),
    };
}

function Buttons({ job, task, status, open }) {
    const n = task.instance;
    const common = { job, all: [n], isPartial: true };
    const exists = (other) =>
        status?.instances.some((i) => i.instanceId === other) ||
        (!status?.perAgent && other >= 0 && other < status?.wanted);
    const neighbour = (other, text) =>
        exists(other) && (
            <a className="btn" href={instanceUrl(job, other)} aria-label={`Instance ${other}`}>
                {text}
            </a>
        );
    const updating = whileUpdating(status);
    const isStopping = family(task.status) === "stopping";
    return (
        <ActionBar
            scope={job}
            actions={[
                !isOver(task) && {
                    label: "Restart…",
                    method: "restartShards",
                    obstacle:
                        updating ||
                        (!canRestart(task.status) && (isStopping ? "it is stopping" : "it has not started")),
                    onClick: () => open(Restart, common),
                },
                !isOver(task) && {
                    label: "Kill…",
                    method: "killTasks",
                    className: "warn",
                    obstacle: updating || (status?.perAgent && "the job has one instance per agent"),
                    onClick: () => open(Kill, common),
                },
            ]}
        >
            {neighbour(n - 1, `← ${n - 1}`)}
            {neighbour(n + 1, `${n + 1} →`)}
        </ActionBar>
    );
}

/** The instance with its number, or the one that a task belongs to, with that task as its present run. */
export function InstancePage({ job, instance, taskId }) {
    const now = useNow(1000);
    const data = useRead(() => readRuns(job, instance, taskId), [jobName(job), instance, taskId], 2000);
    const [shown, setShown] = useState(null);
    const [open, dialog] = useDialog();
    const runs = [...(data.data?.tasks.values() ?? [])].sort(
        (a, b) => !isOver(b) - !isOver(a) || beginOf(b) - beginOf(a),
    );
    const current = (taskId && data.data?.tasks.get(taskId)) || runs[0];
    const n = instance ?? current?.instance;
    const isPending = current?.status === "PENDING";
    const reasons = useCall("getPendingReason", isPending && { query: { taskIds: [current.id] } }, 3000);
    const status = useJobStatus(
        job,
        !!current,
        [n - 1, n, n + 1].filter((i) => i >= 0),
    ).data;
    const history = useTaskHistory(job, !!current);
    const verdict = verdictsOf(status).get(current?.id);
    useEvents({ job: jobName(job), kinds: ["task"] }, (events) => {
        const mine = events.filter((e) => (e.removed ? data.data?.tasks.has(e.taskId) : e.instance === n));
        if (!mine.length) return;
        data.setData((old) => old && { ...old, tasks: applyEvents(old.tasks, mine) });
        if (mine.some((e) => e.taskId && !data.data?.configs.has(e.taskId))) data.reload();
    });
    useEffect(() => setShown(null), [n]);
    const crumbs = <Crumbs job={job} isBelow />;
    if (!current) {
        return (
            <>
                <Head
                    crumbs={crumbs}
                    title={n === undefined ? "Task" : `Instance ${n}`}
                    answer={data.data ? "It has never run, or its history is no longer kept." : "\u00a0"}
                />
                <ReadError of={data} what="the instance" />
                {data.data && (
                    <Notice title="No information">
                        Its job has a <a href={jobUrl(job)}>page</a>.
                    </Notice>
                )}
            </>
        );
    }
    const config = data.data.configs.get(current.id) ?? [...data.data.configs.values()][0];
    const spoken = current.host ? current : runs.find((t) => t.host); // the run whose output is there
    const sidecarsOf = (task) => sidecarNames(data.data.configs.get(task.id) ?? config);
    const strip = runs.slice(0, MOST_RUNS);
    const reason = explain({ vetoes: verdict?.vetoes, reason: reasons.data?.reasons?.[0]?.reason });
    return (
        <>
            <Head
                crumbs={crumbs}
                title={`Instance ${n}`}
                tag={verdict?.extra && "extra"}
                short={`${job.name} ${n}`}
                answer={<Answer current={current} verdict={verdict} runs={runs} history={history} now={now} />}
            >
                <Buttons job={job} task={current} status={status} open={open} />
            </Head>
            {runs.length > 1 && (
                <Panel
                    title={`${count(strip.length, "run")} in ${duration((isOver(runs[0]) ? runs[0].at : now) - beginOf(strip[strip.length - 1]), true)}`}
                >
                    <Strip runs={strip} history={history} now={now} />
                </Panel>
            )}
            <div className="cols">
                <div className="stack">
                    {spoken && (
                        <Output
                            key={spoken.id}
                            task={spoken}
                            isEarlier={spoken !== current}
                            sidecars={sidecarsOf(spoken)}
                            onOpen={(first) => setShown({ task: spoken, first })}
                        />
                    )}
                    <Steps task={current} now={now} reason={reason} />
                    {spoken && <Files key={`files ${spoken.id}`} taskId={spoken.id} sidecars={sidecarsOf(spoken)} />}
                </div>
                <div className="stack">
                    <UsesNow task={current} cpus={resourcesOf(config).cpus} now={now} />
                    <Where task={current} config={config} version={history.origins.get(current.id)?.version} />
                </div>
            </div>
            {runs.length > 1 && (
                <Earlier
                    job={job}
                    history={history}
                    runs={runs.filter((t) => t !== current)}
                    now={now}
                    onOpen={(task) => setShown({ task })}
                />
            )}
            {shown && (
                <Drawer
                    key={JSON.stringify([shown.task.id, shown.first])}
                    task={data.data.tasks.get(shown.task.id) ?? shown.task}
                    first={shown.first}
                    sidecars={sidecarsOf(shown.task)}
                    onClose={() => setShown(null)}
                />
            )}
            {dialog}
        </>
    );
}
