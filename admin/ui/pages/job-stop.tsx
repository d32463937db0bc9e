// The dialogs that stop a job and start it again.
import { call } from "../lib/api.js";
import { jobArgument } from "../lib/commands";
import { count } from "../lib/format.js";
import { jobKey } from "../lib/jobs.js";
import { hasStep, usePlan } from "../lib/plan";
import { Confirm } from "../parts/dialog.jsx";
import { ConfirmPlan, type JobDialogProps } from "../parts/planned";

export function Stop({ job, cluster }: JobDialogProps) {
    const planned = usePlan("stopJob", { job: jobKey(job) });
    return (
        <ConfirmPlan
            title={`Stop ${job.name}?`}
            planned={planned}
            typed={job.name}
            command={`aurora job stop ${jobArgument(cluster, job)}`}
            keep="Keep it running"
            action="Stop the job"
            isReady={hasStep(planned.plan, "STOP")}
            isDanger
        />
    );
}

/** The status of a stopped cron job does not tell it from a batch job. */
function startEffect(isService: boolean, instances: number) {
    if (!isService) return "It starts as it was: a cron job returns to its schedule, and a batch job runs again.";
    return instances ? `It starts as it was, with ${count(instances, "instance")}.` : "It starts as it was.";
}

/** `instances` is 0 for a job with one instance per agent. */
type StartProps = JobDialogProps & { isService: boolean; instances: number };

export const Start = ({ job, cluster, isService, instances }: StartProps) => (
    <Confirm
        title={`Start ${job.name}?`}
        steps={[["starting", <b key="what">{startEffect(isService, instances)}</b>]]}
        command={`aurora job start ${jobArgument(cluster, job)}`}
        keep="Leave it stopped"
        action="Start the job"
        run={() => call("startJob", { job: jobKey(job) })}
    />
);
