// What one can do to a job, each with its confirmation.
import { useState } from "react";
import { change, post } from "../lib/api.js";
import { count, parseRanges, ranges } from "../lib/format.js";
import { jobKey } from "../lib/jobs.js";
import { jobArgument, shellWord } from "../lib/commands";
import { useCluster } from "../lib/live.js";
import { FROM_THE_UI } from "../lib/messages";
import { hasStep, usePlan } from "../lib/plan";
import { Closing, Confirm } from "./dialog.jsx";
import { Field } from "./fields";
import { ConfirmPlan } from "./planned";

export const Numbers = (field) => <Field label="Instances" autoComplete="off" spellCheck="false" {...field} />;

/** isPartial: the job has instances besides `all`, so no action may address the whole job. */
export function useNumbers(all, isPartial, first = all) {
    // Until the user types, the field follows the job.
    const [typed, setText] = useState(null);
    const text = typed ?? ranges(first);
    const known = new Set(all);
    const parsed = parseRanges(text);
    const chosen = (parsed ?? []).filter((n) => known.has(n));
    let problem = "";
    if (!chosen.length) problem = "Enter the numbers of active instances.";
    if (!parsed && text.trim()) problem = "Enter numbers or ranges with commas between them, as in 1, 3–5.";
    return { text, setText, chosen, problem, isAll: !isPartial && chosen.length === all.length };
}

export const subject = (chosen, isAll) =>
    chosen.length === 1 ? `instance ${chosen[0]}` : `${isAll ? "all " : ""}${count(chosen.length, "instance")}`;

export function Kill({ job, cluster, all, first, isPartial, isWholeJob }) {
    const { text, setText, chosen, isAll, problem } = useNumbers(all, isPartial, first);
    const args = { job: jobKey(job), ...(!isAll && { instances: chosen }), message: FROM_THE_UI };
    const planned = usePlan("killTasks", problem ? null : args);
    return (
        <ConfirmPlan
            title={problem ? `Kill instances of ${job.name}?` : `Kill ${subject(chosen, isAll)} of ${job.name}?`}
            planned={planned}
            problem={problem}
            typed={isAll && all.length > 1 ? job.name : null}
            command={
                isAll
                    ? `aurora job killall --no-batching ${jobArgument(cluster, job)}`
                    : `aurora job kill --no-batching ${jobArgument(cluster, job, chosen)}`
            }
            keep={chosen.length === 1 ? "Keep it running" : "Keep them running"}
            action={problem ? "Kill" : `Kill ${count(chosen.length, "instance")}`}
            isDanger
            isReady={hasStep(planned.plan, "STOP")}
        >
            {all.length > 1 && !isWholeJob && (
                <Numbers value={text} onText={setText} hint="To kill only some, write 17, 44, 80–85" />
            )}
        </ConfirmPlan>
    );
}

export function Scale({ job, cluster, current, isCron }) {
    const [text, setText] = useState(String(current + 1));
    const least = isCron ? 1 : 0;
    const n = /^\d{1,6}$/.test(text.trim()) && +text >= least ? +text : -1;
    const planned = usePlan("scaleJob", n < 0 ? null : { job: jobKey(job), instances: n });
    return (
        <ConfirmPlan
            title={`Scale ${job.name}?`}
            planned={planned}
            problem={n < 0 ? `Enter a number of ${least} or more.` : ""}
            command={`aurora job scale ${jobArgument(cluster, job)} ${n}`}
            typed={n === 0 && current > 0 ? job.name : null}
            keep="Cancel"
            action={n < 0 ? "Scale" : `Scale to ${count(n, "instance")}`}
            isReady={hasStep(planned.plan, "START", "STOP", "CHANGE")}
        >
            <Field label="Instances" type="number" min={least} value={text} onText={setText} data-first />
        </ConfirmPlan>
    );
}

export function StartCron({ job, cluster }) {
    const planned = usePlan("startCronJob", { job: jobKey(job) });
    return (
        <ConfirmPlan
            title={`Start ${job.name} now?`}
            planned={planned}
            command={`aurora cron start ${jobArgument(cluster, job)}`}
            keep="Wait for the schedule"
            action="Start it now"
            isReady={hasStep(planned.plan, "START")}
        />
    );
}

export const Deschedule = ({ job, cluster, schedule }) => (
    <Confirm
        title={`Take ${job.name} off the schedule?`}
        steps={[
            ["killed", <b>It no longer runs at {schedule}.</b>],
            ["stopping", "To schedule it again, submit its job file."],
            ["done", <span className="dim">A run in progress continues.</span>],
        ]}
        typed={job.name}
        command={`aurora cron deschedule ${jobArgument(cluster, job)}`}
        keep="Keep the schedule"
        action="Take it off the schedule"
        isDanger
        run={() => change("descheduleCronJob", { job: jobKey(job) })}
    />
);

/** failures: the answer of /massfailure. */
export const ConfirmFailure = ({ failures }) => (
    <Confirm
        title={`Start ${count(failures.waitingTasks, "task")} elsewhere now?`}
        steps={[
            ["starting", <b>They start on other agents immediately.</b>],
            ["lost", "If their agents are only cut off and come back, tasks run twice for a moment."],
            ["done", <span className="dim">Without this they wait until their agents return, or start slowly.</span>],
        ]}
        command={`curl -X POST ${shellWord(`${location.origin}/massfailure`)}`}
        keep="Let them wait"
        action={`Start ${count(failures.waitingTasks, "task")}`}
        run={() => post("/massfailure")}
    />
);

/**
 * Buttons that open a dialog: [open, dialog]. open(Dialog, props). The dialog also gets `cluster`, and with the prop
 * `follows` the present props of that name in `latest`.
 * @returns {[(dialog: unknown, props: object) => void, import("react").ReactNode]}
 */
export function useDialog(latest = {}) {
    const [dialog, setDialog] = useState(null);
    const cluster = useCluster();
    const open = (Which, props) => setDialog({ Which, props });
    const onClose = (done) => {
        setDialog(null);
        dialog.props.onDone?.(done);
    };
    const shown = dialog && (
        <Closing.Provider value={onClose}>
            <dialog.Which cluster={cluster} {...dialog.props} {...latest[dialog.props.follows]} />
        </Closing.Provider>
    );
    return [open, shown];
}
