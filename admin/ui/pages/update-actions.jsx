// Steering an update.
import { call } from "../lib/api.js";
import { useAttempt } from "../lib/attempt";
import { count } from "../lib/format.js";
import { updateEnded, updatePaused } from "../lib/states.js";
import { jobArgument } from "../lib/commands";
import { FROM_THE_UI } from "../lib/messages";
import { Confirm } from "../parts/dialog.jsx";
import { ErrorText } from "../parts/fields";
import { AllowedButton } from "../parts/login";

const UNTOUCHED = ["done", <span className="dim">Instances that the update has not reached stay as they are.</span>];

const Promote = ({ job, cluster, updateKey, counts }) => (
    <Confirm
        title={`Promote the update of ${job.name}?`}
        steps={[
            ["starting", <b>The update continues with {count(counts.next, "remaining instance")}.</b>],
            ["done", <span className="dim">You can roll it back until it completes.</span>],
        ]}
        command={`aurora update promote ${jobArgument(cluster, job)}`}
        keep="Keep it paused"
        action="Promote the update"
        run={() => call("promoteJobUpdate", { key: updateKey, message: FROM_THE_UI })}
    />
);

const Abort = ({ job, cluster, updateKey }) => (
    <Confirm
        title={`Abort the update of ${job.name}?`}
        steps={[
            ["stopping", <b>The update stops where it is. Updated instances keep the new configuration.</b>],
            ["killed", "The job may then run with two configurations, until you update it again."],
            UNTOUCHED,
        ]}
        command={`aurora update abort ${jobArgument(cluster, job)}`}
        keep="Keep updating"
        action="Abort the update"
        isDanger
        run={() => call("abortJobUpdate", { key: updateKey, message: FROM_THE_UI })}
    />
);

const RollBack = ({ job, cluster, updateKey, counts }) => (
    <Confirm
        title={`Roll back the update of ${job.name}?`}
        steps={[
            ["stopping", <b>Each changed instance restarts with the configuration that it had before.</b>],
            ["starting", "This goes in the same batches as the update."],
            UNTOUCHED,
        ]}
        command={`aurora update rollback ${jobArgument(cluster, job)}`}
        keep="Keep the new configuration"
        action={`Roll back ${count(counts.running + counts.starting + counts.failed, "instance")}`}
        isDanger
        run={() => call("rollbackJobUpdate", { key: updateKey, message: FROM_THE_UI })}
    />
);

const FORWARD = /FORWARD/;

export function Buttons({ job, status, updateKey, counts, awaitsPromotion, open, reload }) {
    const { error, attempt } = useAttempt();
    if (updateEnded(status)) return null;
    const props = { job, updateKey, counts, onDone: reload };
    /** Without a dialog, it calls the method at once. */
    const button = (label, method, className, Dialog) => {
        const run = () => call(method, { key: updateKey, message: FROM_THE_UI }).then(reload);
        const onClick = () => (Dialog ? open(Dialog, props) : attempt(run));
        return (
            <AllowedButton method={method} scope={job} className={className} onClick={onClick}>
                {label}
            </AllowedButton>
        );
    };

    let next = button("Pause", "pauseJobUpdate", "btn");
    if (updatePaused(status)) next = button("Resume", "resumeJobUpdate", "btn go");
    if (awaitsPromotion) next = button("Promote…", "promoteJobUpdate", "btn go", Promote);
    return (
        <div className="acts">
            <ErrorText error={error} />
            {next}
            {button("Abort…", "abortJobUpdate", "btn", Abort)}
            {FORWARD.test(status) && button("Roll back…", "rollbackJobUpdate", "btn warn", RollBack)}
        </div>
    );
}
