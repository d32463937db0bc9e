// The dialog that restarts instances, concurrently or batch by batch, and the progress of the latter.
import { useState } from "react";
import { call } from "../lib/api.js";
import { useAttempt } from "../lib/attempt";
import { jobArgument } from "../lib/commands";
import type { JobKey } from "../lib/deploy";
import { count } from "../lib/format.js";
import { jobKey } from "../lib/jobs.js";
import { useDenial } from "../lib/login";
import { plainMessage } from "../lib/messages";
import { usePlan } from "../lib/plan";
import type { JobStatus } from "../lib/status";
import { Numbers, subject, useNumbers } from "./actions.jsx";
import { Notice } from "./basics.jsx";
import { useEvenIfBlocked } from "./blocked";
import { Field } from "./fields";
import { AllowedButton } from "./login";
import { ConfirmPlan, type JobDialogProps } from "./planned";

interface Props extends JobDialogProps {
    all: number[];
    /** Preselected instances. They are failing, so by default they restart concurrently. */
    first?: number[];
    isPartial: boolean;
    isService?: boolean;
    watchMs?: number;
}

const wholeNumber = (text: string) => (/^\d{1,6}$/.test(text.trim()) ? Number(text) : NaN);

/** The rolling restart that is running, or that has lately ended early. */
export function RestartProgress({ job, status, onDone }: { job: JobKey; status?: JobStatus; onDone: () => void }) {
    const { error, attempt } = useAttempt();
    const restart = status?.restarts?.[0];
    if (!restart || !status.restartSummary) return null;

    const isRunning = restart.state === "RUNNING";
    const args = { job: jobKey(job), restartId: restart.id };
    const abort = () => attempt(() => call("abortJobRestart", args).then(onDone));
    return (
        <Notice
            icon={isRunning ? "starting" : "failed"}
            title={isRunning ? "A rolling restart is running" : "The rolling restart has ended early"}
        >
            {plainMessage(status.restartSummary)}{" "}
            {isRunning && (
                <AllowedButton method="abortJobRestart" scope={job} onClick={abort}>
                    Restart no more
                </AllowedButton>
            )}{" "}
            {isRunning && error && <b role="alert">{error}</b>}
        </Notice>
    );
}

export function Restart({ job, cluster, all, first, isPartial, isService, watchMs = 30000 }: Props) {
    const { text, setText, chosen, isAll, problem: numbersProblem } = useNumbers(all, isPartial, first);
    const [batchText, setBatchText] = useState(String(first?.length ?? (isService ? 1 : all.length)));
    const [watchText, setWatchText] = useState(String(Math.ceil(watchMs / 1000)));

    const batch = Math.min(wholeNumber(batchText), chosen.length);
    const watch = wholeNumber(watchText);
    const isRolling = batch < chosen.length;
    let problem = "";
    if (isRolling && Number.isNaN(watch)) problem = "Enter the watch time in whole seconds.";
    if (!(batch > 0)) problem = "Enter how many instances restart at a time: 1 or more.";
    problem = numbersProblem || problem;

    // An explicit batch size would override max_unavailable.
    const keepsBudget = isRolling && batch === 1;
    const settings = { watchMs: watch * 1000, ...(!keepsBudget && { batchSize: batch }) };
    const method = isRolling ? "restartJob" : "restartShards";
    const args = { job: jobKey(job), ...(isRolling ? { instances: chosen } : { shardIds: chosen }) };
    const denial = useDenial(method, job);
    problem ||= denial ?? "";
    const blocked = useEvenIfBlocked();
    const request = isRolling ? { ...args, settings: { ...settings, ...blocked.fields } } : args;
    const planned = usePlan(method, problem ? null : request);
    const goesAhead = isRolling ? blocked.option : planned.warnings.length > 0 && " --even-if-blocked";

    let options = keepsBudget ? "" : ` --batch-size=${batch}`;
    if (isRolling) options += ` --watch-secs=${watch}`;
    return (
        <ConfirmPlan
            title={`Restart ${subject(chosen, isAll)} of ${job.name}?`}
            planned={planned}
            problem={problem}
            steps={[
                isRolling && ["waiting", "The restart continues if you close this page."],
                ["done", "The configuration stays as it is."],
            ]}
            typed={isAll && all.length > 1 && !isRolling && !problem ? job.name : ""}
            command={`aurora job restart${options}${goesAhead || ""} ${jobArgument(cluster, job, chosen)}`}
            keep={chosen.length === 1 ? "Leave it running" : "Leave them running"}
            action={`Restart ${count(chosen.length, "instance")}`}
            isDanger={false}
        >
            {all.length > 1 && (
                <>
                    <Numbers value={text} onText={setText} hint="For example 17, 44, 80–85" />
                    <div className="pair">
                        <Field
                            label="At a time"
                            name="batch"
                            inputMode="numeric"
                            value={batchText}
                            onText={setBatchText}
                        />
                        <Field
                            label="Seconds to watch each"
                            name="watch"
                            inputMode="numeric"
                            disabled={!isRolling}
                            value={watchText}
                            onText={setWatchText}
                        />
                    </div>
                </>
            )}
            {isRolling && blocked.choice(planned.warnings.length > 0)}
        </ConfirmPlan>
    );
}
