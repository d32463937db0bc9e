// The past of a job: its versions, to which it can be reverted, and the runs of a batch or cron job.
import { call } from "../lib/api.js";
import { jobArgument } from "../lib/commands";
import { changesNothing, planRevert, type JobKey, type Plan } from "../lib/deploy";
import { count, duration, moment } from "../lib/format.js";
import { jobKey, taskUrl, updateUrl } from "../lib/jobs.js";
import { useRead } from "../lib/live.js";
import { byUser, plainMessage } from "../lib/messages";
import { go } from "../lib/route.js";
import { updateWord } from "../lib/states.js";
import type { JobHistory, JobRun, JobVersion } from "../lib/status";
import { Feed, FeedItem, Panel } from "../parts/basics.jsx";
import { Confirm } from "../parts/dialog.jsx";
import { changeRows, FieldTable } from "../parts/diff.jsx";
import { IfAllowed } from "../parts/login";
import type { JobDialogProps } from "../parts/planned";
import { PlanChanges, placementText, summaryText } from "./submit-plan";

type RevertProps = JobDialogProps & { version: JobVersion };

export function Revert({ job, cluster, version: { number, timestampMs, available } }: RevertProps) {
    const read = useRead(() => planRevert(job, number), []);
    const plan = read.data as Plan | null;
    const error = read.error as Error | null;
    let outcome = error ? `The changes cannot be shown. ${error.message}` : "Comparing…";
    if (plan)
        outcome =
            plan.rejection ?? (changesNothing(plan) ? "The job already matches this version." : summaryText(plan));

    // With the plan's revision, the revert fails if the job is no longer what the diff shows.
    const run = async () => {
        const method = plan ? `revertJob?revision=${encodeURIComponent(plan.revision)}` : "revertJob";
        const result = await call(method, { job: jobKey(job), version: number }).catch((failure) => {
            read.reloadNow();
            throw failure;
        });
        if (changesNothing(result)) throw new Error(`Nothing changed: the job already matches version ${number}.`);
        if (result.update) go(updateUrl(job, result.update.id));
    };
    return (
        <Confirm
            title={`Revert ${job.name} to version ${number}?`}
            steps={[
                [plan?.rejection ? "failed" : "starting", <b key="what">{outcome}</b>],
                plan && plan.placement.placeable < plan.placement.needed && ["waiting", placementText(plan.placement)],
                available === false && ["failed", "Most instances have never been available with this version."],
                ["done", `The version of ${moment(timestampMs)} is deployed again, as a new version.`],
            ]}
            command={`aurora job revert ${jobArgument(cluster, job)} ${number}`}
            keep="Cancel"
            action={`Revert to version ${number}`}
            isReady={plan ? !plan.rejection && !changesNothing(plan) : !!error}
            run={run}
        >
            {plan && <PlanChanges plan={plan} />}
        </Confirm>
    );
}

function Changes({ changes }: JobVersion) {
    if (!changes?.length) return null;
    return (
        <details>
            <summary>Changed: {changes.map((change) => change.field).join(", ")}</summary>
            <FieldTable heads={["Before", "After"]} marks={["del", "ins"]} rows={changeRows(changes)} />
        </details>
    );
}

interface VersionsProps {
    job: JobKey;
    history: JobHistory;
    obstacle: string | false;
    onRevert: (version: JobVersion) => void;
}

export const Versions = ({ job, history, obstacle, onRevert }: VersionsProps) => (
    <Panel title="Versions" note={obstacle && history.versions.length > 1 && `Revert: ${obstacle}.`}>
        <ul className="versions">
            {history.versions.map((version) => (
                <li key={version.number}>
                    <p>
                        <b>Version {version.number}</b>
                        {version.number === history.current && <span className="tag">current</span>}
                        {version.failure && <span className="t-failed">{updateWord(version.failure)}</span>}
                        {version.available === false && !version.failure && version.number !== history.current && (
                            <span className="t-waiting">never available</span>
                        )}
                        <span className="dim">
                            {moment(version.timestampMs)}
                            {byUser(version.user)}
                            {version.message && ` · ${version.message}`}
                        </span>
                        {version.number !== history.current && (
                            <IfAllowed method="revertJob" scope={job}>
                                <button className="btn s" disabled={!!obstacle} onClick={() => onRevert(version)}>
                                    Revert to {version.number}…
                                </button>
                            </IfAllowed>
                        )}
                    </p>
                    <Changes {...version} />
                </li>
            ))}
        </ul>
    </Panel>
);

const RUN_STATES = {
    RUNNING: ["starting", "In progress"],
    SUCCEEDED: ["done", "Succeeded"],
    FAILED: ["failed", "Failed"],
    STOPPED: ["killed", "Stopped"],
};
const RUN_LABELS: Record<string, string | undefined> = {
    RUN_REPLACED: "Replaced by the next run",
    RUN_SKIPPED: "Skipped",
    RUN_UNKNOWN: "Outcome unknown",
};

export const Runs = ({ job, runs }: { job: JobKey; runs: JobRun[] }) => (
    <Panel title="Last runs">
        <Feed wide>
            {runs.map(({ state, reasonCode, startedMs, finishedMs, skipped, lastExit }) => {
                const [icon, ofState] = RUN_STATES[state];
                const label = RUN_LABELS[reasonCode] ?? ofState;
                return (
                    <FeedItem
                        key={reasonCode + startedMs}
                        at={startedMs}
                        icon={icon}
                        why={plainMessage(lastExit?.message)}
                    >
                        {lastExit?.taskId ? <a href={taskUrl(job, lastExit.taskId)}>{label}</a> : label}
                        {skipped
                            ? ` (${count(skipped, "run")})`
                            : finishedMs && ` after ${duration(finishedMs - startedMs)}`}
                    </FeedItem>
                );
            })}
        </Feed>
    </Panel>
);
