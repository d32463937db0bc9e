// A release: its steps, why it has failed, and what it changes.
import { hasEnded, type Release, type ReleaseJob } from "../lib/applications";
import { duration, moment } from "../lib/format.js";
import { jobUrl, taskUrl, updateUrl } from "../lib/jobs.js";
import { useNow } from "../lib/live.js";
import { byUser, plainMessage, reasonSentence } from "../lib/messages";
import { Bar, Name, Note, Panel, Table } from "../parts/basics.jsx";
import { changeRows, FieldTable } from "../parts/diff.jsx";
import { Icon } from "../parts/icons.jsx";
import { LastLines } from "./job-troubles.jsx";

/** [icon, word] */
export const RELEASE_STATES = {
    QUEUED: ["waiting", "queued"],
    DEPLOYING: ["starting", "in progress"],
    ROLLING_BACK: ["stopping", "rolling back"],
    SUCCEEDED: ["done", "succeeded"],
    FAILED: ["failed", "failed"],
    ABORTED: ["killed", "aborted"],
    REPLACED: ["killed", "replaced"],
};

const ACTIONS = {
    NONE: { before: "No change", during: "Checking", after: "Unchanged" },
    CREATE: { before: "To be started", during: "Starting", after: "Started" },
    UPDATE: { before: "To be updated", during: "Updating", after: "Updated" },
    SCHEDULE: { before: "To be scheduled", during: "Scheduling", after: "Scheduled" },
    RUN: { before: "To be run", during: "Running", after: "Succeeded" },
    STOP: { before: "To be stopped", during: "Stopping", after: "Stopped" },
};

/** [icon, word] */
const stepOf = ({ action, state }: ReleaseJob, release: Release) =>
    ({
        WAITING: hasEnded(release) || release.failure ? ["killed", "Not reached"] : ["waiting", ACTIONS[action].before],
        IN_PROGRESS: ["starting", ACTIONS[action].during],
        DONE: ["done", ACTIONS[action].after],
        FAILED: ["failed", "Failed"],
        ROLLING_BACK: ["stopping", "Rolling back"],
        ROLLED_BACK: ["killed", "Rolled back"],
        KEPT: ["paused", "Kept"],
    })[state];

/** When, by whom and why. */
export const originText = ({ createdMs, user, revertsTo, message }: Release) =>
    [moment(createdMs) + byUser(user), revertsTo && `revert to ${revertsTo}`, reasonSentence(message)]
        .filter(Boolean)
        .join(" · ");

export const valuesText = ({ values = {} }: Release) =>
    Object.entries(values)
        .map(([name, value]) => `${name}=${value}`)
        .join(" ");

export function Steps({ release }: { release: Release }) {
    const now = useNow(1000);
    return (
        <Table aria-label="Steps of the release">
            {release.jobs.map((job) => {
                const [icon, word] = stepOf(job, release);
                const endMs = job.finishedMs || (hasEnded(release) ? 0 : now);
                const hasTime = job.action !== "NONE" && job.startedMs > 0 && endMs > 0;
                return (
                    <tr key={job.key.name}>
                        <td className="w30">
                            <Name text={job.key.name} href={jobUrl(job.key)} />
                        </td>
                        <td>
                            <p>
                                <Icon name={icon} />{" "}
                                {job.updateId ? <a href={updateUrl(job.key, job.updateId)}>{word}</a> : word}{" "}
                                {job.remark && <span className="dim">It {job.remark}.</span>}
                            </p>
                        </td>
                        <td className="num w100 dim">{hasTime && duration(endMs - job.startedMs)}</td>
                    </tr>
                );
            })}
        </Table>
    );
}

function Failure({ job, reason, details = "", taskExit: exit, isAbort }: NonNullable<Release["failure"]>) {
    return (
        <>
            <Note icon={isAbort ? "killed" : "failed"} title={`${job.name}: ${reason}`}>
                {!reason.includes(details) && reasonSentence(details)}{" "}
                {exit?.taskId && <a href={taskUrl(job, exit.taskId)}>Open the task</a>}
            </Note>
            {exit?.taskId && (
                <div className="pb">
                    <LastLines
                        key={exit.taskId}
                        task={{ ...exit, id: exit.taskId, instance: exit.instanceId, at: exit.timestampMs }}
                    />
                </div>
            )}
        </>
    );
}

export function Progress({ release }: { release: Release }) {
    const { number, state, jobs, failure, waitingFor, awaitsPromotion } = release;
    const done = jobs.filter((job) => job.state === "DONE").length;
    const canary = jobs.find((job) => job.key.name === awaitsPromotion?.name);
    return (
        <Panel
            title={`Release ${number}: ${RELEASE_STATES[state][1]}`}
            note={originText(release)}
            right={state === "DEPLOYING" && `${done} of ${jobs.length} done`}
            className={failure && !failure.isAbort ? "red" : ""}
        >
            {state === "DEPLOYING" && (
                <div className="pb">
                    <Bar whole={jobs.length} parts={[{ value: done, className: "f-running" }]} />
                </div>
            )}
            {failure && <Failure {...failure} />}
            <Steps release={release} />
            {(waitingFor || canary) && (
                <p className="pf" role="status">
                    {plainMessage(waitingFor)}{" "}
                    {canary && <a href={updateUrl(canary.key, canary.updateId)}>Review and promote the canaries</a>}
                </p>
            )}
        </Panel>
    );
}

/** `release` has its changes. */
export function Differences({ release: { jobs, replaces }, heads }: { release: Release; heads: string[] }) {
    const rows = jobs.flatMap(({ key, action, changes = [] }) => {
        if (action === "STOP") return [{ name: key.name, texts: ["in the application", "stopped"] }];
        return changeRows(changes, `${key.name}: `);
    });
    if (!replaces && !rows.length) return null;
    return <FieldTable heads={heads} marks={["del", "ins"]} rows={rows} />;
}
