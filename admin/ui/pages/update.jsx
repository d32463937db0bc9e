// The page of an update: does it go well, or must I stop it?
import { call } from "../lib/api.js";
import { count, expand, number } from "../lib/format.js";
import { countStates } from "../lib/instances.js";
import { instanceUrl, jobKey, jobName, jobUrl, taskUrl } from "../lib/jobs.js";
import { useEvents, useNow, useRead } from "../lib/live.js";
import { updateEnded, updatePaused, updateWord } from "../lib/states.js";
import { useJobStatus } from "../lib/status";
import { reasonSentence } from "../lib/messages";
import { useDialog } from "../parts/actions.jsx";
import { lead, Notice, Panel, ReadError } from "../parts/basics.jsx";
import { InstanceGrid } from "../parts/cells.jsx";
import { Extras } from "../parts/extras";
import { Crumbs, Head } from "../parts/frame.jsx";
import { FailedTask, useFailedTasks } from "./job-notes";
import { Buttons } from "./update-actions.jsx";
import { actionOf, ACTIONS, Events, HowItProceeds, Progress, WhatChanges, wordsFor } from "./update-panels.jsx";

async function readUpdate(job, id) {
    const { detailsList } = await call("getJobUpdateDetails", { query: { key: { job: jobKey(job), id } } });
    return detailsList?.[0] ?? null;
}

function withSteps(details, steps) {
    const keyOf = (e) => `${e.instanceId} ${e.timestampMs} ${e.action}`;
    const known = new Set(details.instanceEvents.filter((e) => e.timestampMs >= steps[0].timestampMs).map(keyOf));
    return { ...details, instanceEvents: [...details.instanceEvents, ...steps.filter((e) => !known.has(keyOf(e)))] };
}

function useUpdate(job, id) {
    const update = useRead(() => readUpdate(job, id), [jobName(job), id], 1000);
    useEvents({ job: jobName(job), kinds: ["update"] }, (events) => {
        const mine = events.filter((e) => e.updateId === id);
        const steps = mine
            .filter((e) => e.action)
            .map((e) => ({ instanceId: e.instance, timestampMs: e.at, action: e.action, message: e.message }));
        if (steps.length) update.setData((old) => old && withSteps(old, steps));
        if (mine.some((e) => e.status)) update.reload();
    });
    return update;
}

/** Each instance that the update changes, with what happened to it last. */
function instancesOf({ update, instanceEvents }) {
    const { initialState, desiredState } = update.instructions;
    const numbers = new Set([
        ...initialState.flatMap((s) => expand(s.instances)),
        ...expand(desiredState?.instances ?? []),
    ]);
    const last = new Map();
    for (const e of instanceEvents)
        if (!(last.get(e.instanceId)?.timestampMs > e.timestampMs)) last.set(e.instanceId, e);
    return [...numbers]
        .sort((a, b) => a - b)
        .map((n) => ({ number: n, state: last.has(n) ? ACTIONS[actionOf(update, last.get(n))][0] : "next" }));
}

const NO_PROGRESS = { running: 0, done: 0, starting: 0, failed: 0, stopping: 0, killed: 0, next: 0 };

const versionOf = (config) => config?.metadata?.find((m) => m.key === "version")?.value;

function titleOf({ instructions }, job) {
    const version = versionOf(instructions.desiredState?.task);
    const before = versionOf(instructions.initialState[0]?.task);
    return version && version !== before ? `Update to version ${version}` : `Update of ${job.name}`;
}

function Answer({ status, counts, total, settings, lastMessage, awaitsPromotion, waitingFor = "" }) {
    const done = `${number(counts.running)} of ${count(total, "instance")} ${counts.running === 1 || total === 1 ? "is" : "are"} updated`;
    const failed = counts.failed ? `, ${number(counts.failed)} ${counts.failed === 1 ? "has" : "have"} failed` : "";
    if (status === "ROLLED_FORWARD" && counts.done) {
        const removed = `${count(counts.done, "instance")} ${counts.done === 1 ? "was" : "were"} removed`;
        return <b>It is done: {counts.running ? `${number(counts.running)} updated, and ${removed}` : removed}.</b>;
    }
    if (status === "ROLLED_FORWARD")
        return <b>It is done: {total === 1 ? "its instance is" : `all ${number(total)} instances are`} updated.</b>;
    if (status === "ROLLED_BACK") return lead("It was rolled back.", lastMessage);
    if (status === "ROLLING_BACK") {
        const restored = `${number(counts.killed)} of ${count(total - counts.next, "instance")} restored`;
        return lead(`It is rolling back: ${restored}.`, `${lastMessage} ${waitingFor}`);
    }
    if (updateEnded(status))
        return lead(`It has ${status === "ABORTED" ? "been aborted" : "failed"}: ${done}${failed}.`, lastMessage);
    if (updatePaused(status)) {
        const next = awaitsPromotion ? "Check the canaries, then promote or roll back." : "Resume it to continue.";
        return lead(`It is paused: ${done}${failed}.`, next);
    }

    const limit = count(settings.maxFailedInstances + 1, "failed instance");
    const reaction = settings.rollbackOnFailure ? "rolls back" : "stops";
    return lead(`${done}${failed}.`, `It ${reaction} after ${limit}. ${waitingFor}`);
}

const isSetback = ({ status, action }) => ["ROLLING_BACK", "FAILED", "INSTANCE_UPDATE_FAILED"].includes(status ?? action);

export function UpdatePage({ job, id }) {
    const now = useNow(2000);
    const details = useUpdate(job, id);
    const [open, dialog] = useDialog();
    const crumbs = <Crumbs job={job} isBelow />;
    const d = details.data;
    const jobStatus = useJobStatus(job, !!d && !updateEnded(d.update.summary.state.status)).data;
    const hasSetback = !!d && [...d.updateEvents, ...d.instanceEvents].some(isSetback);
    const failed = useFailedTasks(job, hasSetback ? d.update.summary : undefined);
    if (!d) {
        return (
            <>
                <Head
                    crumbs={crumbs}
                    title="Update"
                    answer={d === null && details.error === null ? "\u00a0" : "It is not known."}
                />
                <ReadError of={details} what="the update" />
                {details.isRead && !details.error && (
                    <Notice title="There is no such update">
                        It may have been pruned. <a href={jobUrl(job)}>The job's page</a> lists those that are kept.
                    </Notice>
                )}
            </>
        );
    }
    const { summary, instructions } = d.update;
    const { status } = summary.state;
    const items = instancesOf(d);
    const counts = { ...NO_PROGRESS, ...countStates(items) };
    const lastMessage = reasonSentence(d.updateEvents.findLast((e) => e.message)?.message);
    const live = jobStatus?.updateId === id ? jobStatus : {};
    const extras = (live.instances ?? [])
        .filter((i) => i.extra)
        .map((i) => ({ number: i.instanceId, status: i.status, isFailing: i.state === "FAILING" }));
    const awaitsPromotion = updatePaused(status) && live.awaitsPromotion;
    const { settings } = instructions;

    // After a rollback, the page of an instance shows the old version. Link to the task that has failed instead.
    const urlOf = (n) => {
        const task = failed.find(({ instance }) => instance === n);
        return task ? taskUrl(job, task.id) : instanceUrl(job, n);
    };
    const common = { job, status, counts, settings, total: items.length, awaitsPromotion };
    return (
        <>
            <Head
                crumbs={crumbs}
                title={titleOf(d.update, job)}
                short={`${counts.running} of ${items.length} · ${job.name}`}
                tag={updateWord(status)}
                answer={<Answer {...common} lastMessage={lastMessage} waitingFor={live.updateWaitingFor} />}
            >
                <Buttons {...common} updateKey={summary.key} open={open} reload={details.reload} />
            </Head>
            {failed.length > 0 && (
                <FailedTask job={job} task={failed[0]} title={`Instance ${failed[0].instance} has failed`} />
            )}
            <Progress {...common} events={d.updateEvents} now={now} />
            <div className="cols">
                <div className="stack">
                    <Panel
                        title={count(items.length, "instance")}
                        right={<span className="dim small">Press one to open it</span>}
                    >
                        <div className="pb">
                            <InstanceGrid
                                items={items}
                                words={wordsFor(status)}
                                urlOf={(i) => urlOf(i.number)}
                            />
                        </div>
                        <Extras job={job} extras={extras} />
                    </Panel>
                    <div className="half">
                        <HowItProceeds {...common} summary={summary} />
                        <WhatChanges job={job} updateId={id} instructions={instructions} />
                    </div>
                </div>
                <div className="stack">
                    <Events details={d} urlOf={urlOf} />
                </div>
            </div>
            {dialog}
        </>
    );
}
