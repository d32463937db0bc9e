// The buttons of the page of a job.
import type { JobKey } from "../lib/deploy";
import { changeUrl } from "../lib/jobs.js";
import { NOTHING_TO_RESTART, scaleObstacle, STILL_STOPPING, whileUpdating } from "../lib/obstacles";
import { canRestart, ENDED } from "../lib/states.js";
import type { JobHistory, JobStatus } from "../lib/status";
import { ActionBar } from "../parts/action-bar";
import { Deschedule, Kill, Scale, StartCron } from "../parts/actions.jsx";
import { Restart } from "../parts/restart";
import { Start, Stop } from "./job-stop";

interface Instance {
    number: number;
    task: { status: string };
}

interface Props {
    job: JobKey;
    instances: Instance[];
    summary: { job: { cronSchedule?: string; cronCollisionPolicy?: string; instanceCount: number } } | null;
    config?: { isService?: boolean };
    configurations: number;
    status: JobStatus | null;
    history: JobHistory | null;
    open: (dialog: unknown, props: object) => void;
    onDone: () => void;
}

export function restartProps({ job, instances, status }: Pick<Props, "job" | "instances" | "status">) {
    const active = instances.filter((i) => !ENDED.has(i.task.status));
    const all = active.filter((i) => canRestart(i.task.status)).map((i) => i.number);
    return { job, all, isPartial: all.length < active.length, isService: status?.isService, watchMs: status?.watchMs };
}

export function JobActions(props: Props) {
    const { job, instances, summary, config, configurations, status, history, open, onDone } = props;
    if (!status) return null;
    const all = instances.filter((i) => !ENDED.has(i.task.status)).map((i) => i.number);
    const stopping = instances.filter((i) => i.task.status === "KILLING").length;
    const common = { job, all, onDone };
    const restart = restartProps(props);
    const cron = summary?.job.cronSchedule;
    const size = cron ? summary.job.instanceCount : all.length;
    const { isService, perAgent } = status;
    const isStopped = status.reasonCode === "STOPPED";
    const isWanted = all.length > 0 || (!!perAgent && !isStopped && status.reasonCode !== "ENDED");
    const hasEnded = !cron && !isWanted && !!history?.versions.some((version) => !version.failure);
    const skipsOverlap = summary?.job.cronCollisionPolicy === "CANCEL_NEW";
    const updating = whileUpdating(status);
    const allStopping = all.length > 0 && stopping === all.length && STILL_STOPPING;
    return (
        <ActionBar
            scope={job}
            actions={[
                !!cron && {
                    label: "Start now…",
                    method: "startCronJob",
                    obstacle:
                        skipsOverlap && all.length > 0 && "a run is in progress, and this job skips overlapping runs",
                    onClick: () => open(StartCron, common),
                },
                !!cron && {
                    label: "Deschedule…",
                    method: "descheduleCronJob",
                    className: "warn",
                    onClick: () => open(Deschedule, { ...common, schedule: cron }),
                },
                (!!cron || (isService && (all.length > 0 || isStopped || hasEnded))) && {
                    label: "Scale…",
                    method: "scaleJob",
                    obstacle: scaleObstacle({ status, isCron: !!cron, configurations, active: all.length, stopping }),
                    onClick: () => open(Scale, { ...common, current: size, isCron: !!cron }),
                },
                all.length > 0 && {
                    label: "Restart…",
                    method: "restartJob",
                    obstacle: updating || allStopping || (!restart.all.length && NOTHING_TO_RESTART),
                    onClick: () => open(Restart, { ...restart, follows: "restart" }),
                },
                all.length > 0 && {
                    label: "Kill…",
                    method: "killTasks",
                    title: "Removes some or all instances",
                    className: "warn",
                    obstacle: updating,
                    onClick: () => open(Kill, { ...common, follows: "kill", isWholeJob: perAgent }),
                },
                (isStopped || hasEnded) && {
                    label: "Start…",
                    method: "startJob",
                    obstacle: updating || (all.length > 0 && STILL_STOPPING),
                    onClick: () => open(Start, { ...common, instances: perAgent ? 0 : status.wanted, isService }),
                },
                (!!cron || (isWanted && isService && !isStopped)) && {
                    label: "Stop…",
                    method: "stopJob",
                    title: "Stops all instances, and keeps the job so that it can be started again",
                    obstacle: updating,
                    onClick: () => open(Stop, common),
                },
                !!(config || cron) && {
                    label: "Change…",
                    method: "applyJob",
                    className: "go",
                    obstacle: updating,
                    href: changeUrl(job),
                },
            ]}
        />
    );
}
