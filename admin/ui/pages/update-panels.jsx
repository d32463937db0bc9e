// The panels of the page of an update.
import { count, duration, expand, ranges, when } from "../lib/format.js";
import { sentence } from "../lib/reasons.js";
import { updateEnded, updateIcon, updateWord } from "../lib/states.js";
import { byUser, instanceEventMessage, plainMessage } from "../lib/messages";
import { Bar, FactsPanel, Feed, FeedItem, PaddedPanel, Panel } from "../parts/basics.jsx";
import { useFew } from "../parts/few";
import { SettingsTable } from "../parts/settings";

export const ACTIONS = {
    INSTANCE_UPDATING: ["starting", "is being changed"],
    INSTANCE_UPDATED: ["running", "runs and is healthy"],
    INSTANCE_REMOVED: ["done", "was removed"],
    INSTANCE_UPDATE_FAILED: ["failed", "failed"],
    INSTANCE_ROLLING_BACK: ["stopping", "is being rolled back"],
    INSTANCE_ROLLED_BACK: ["killed", "was rolled back"],
    INSTANCE_ROLLBACK_FAILED: ["failed", "failed while it was rolled back"],
};
/** The scheduler calls an instance updated also when the update has removed it. */
export function actionOf({ instructions: { desiredState } }, { action, instanceId }) {
    const stays = desiredState?.instances.some(({ first, last }) => first <= instanceId && instanceId <= last);
    return action === "INSTANCE_UPDATED" && !stays ? "INSTANCE_REMOVED" : action;
}

const WORDS = {
    done: "removed",
    running: "updated",
    starting: "changing now",
    failed: "failed",
    stopping: "being rolled back",
    killed: "rolled back",
    next: "to do",
    waiting: "waiting",
};
const MOST_EVENTS = 14;

/** An update that has ended changes nothing any more. */
export const wordsFor = (status) =>
    updateEnded(status)
        ? { ...WORDS, starting: "interrupted", stopping: "rollback interrupted", next: "not reached" }
        : WORDS;

/** The time for which the update has been rolling forward, without its pauses. */
const rollingTime = (events, now) =>
    events.reduce(
        (sum, e, i) =>
            e.status === "ROLLING_FORWARD" ? sum + (events[i + 1]?.timestampMs ?? now) - e.timestampMs : sum,
        0,
    );

function strategyOf(s) {
    const { queueStrategy, batchStrategy, varBatchStrategy } = s.updateStrategy ?? {};
    const pause = (batchStrategy ?? varBatchStrategy)?.autopauseAfterBatch ? ", with a pause after each" : "";
    if (varBatchStrategy) return { text: `Batches of ${varBatchStrategy.groupSizes.join(", ")}${pause}`, size: null };
    const size = batchStrategy?.groupSize ?? s.updateGroupSize;
    if (batchStrategy || s.waitForBatchCompletion)
        return { text: `Batches of ${size}, one after the other${pause}`, size };
    return { text: `${queueStrategy?.groupSize ?? s.updateGroupSize} at a time`, size: null };
}

export function Progress({ counts, total, settings, status, events, now }) {
    const done = counts.running + counts.done + counts.failed;
    const shown = done + counts.killed; // the bar and its percentage
    const changing = counts.starting + counts.stopping;
    const { size } = strategyOf(settings);
    const left = total - done;
    const isRolling = status === "ROLLING_FORWARD";
    const eta =
        isRolling && done > 0 && left > 0
            ? `about ${duration((rollingTime(events, now) / done) * left, true)} left`
            : "";
    return (
        <PaddedPanel aria-label="Progress">
            <div className="prog">
                <Bar
                    size="tall"
                    whole={total}
                    parts={[
                        { value: counts.running, className: "f-running" },
                        { value: counts.failed, className: "f-failed" },
                        { value: counts.killed + counts.done, className: "f-done" },
                    ]}
                />
                <div className="ticks">
                    <span>
                        <b>{Math.floor((100 * shown) / Math.max(1, total))}%</b>
                        {counts.killed > 0 && `, ${counts.killed} rolled back`}
                        {changing > 0 && !updateEnded(status) && `, ${changing} changing now`}
                        {size && isRolling
                            ? `, batch ${Math.min(Math.ceil(total / size), Math.floor(done / size) + 1)} of ${Math.ceil(total / size)}`
                            : ""}
                    </span>
                    <span>{eta}</span>
                </div>
            </div>
        </PaddedPanel>
    );
}

/** Events of like kind within the same few seconds become one. */
function eventsOf({ update, updateEvents, instanceEvents }) {
    const out = updateEvents.map((e, i) => ({
        isFirst: i === 0,
        at: e.timestampMs,
        icon: updateIcon(e.status),
        status: e.status,
        user: e.user,
        message: e.message,
    }));
    for (const e of instanceEvents) {
        const last = out[out.length - 1];
        const message = instanceEventMessage(e.message, update.instructions.settings.slaAware);
        const action = actionOf(update, e);
        if (last?.action === action && last.message === message && e.timestampMs - last.at < 3000)
            last.numbers.push(e.instanceId);
        else
            out.push({
                at: e.timestampMs,
                icon: ACTIONS[action][0],
                action,
                message,
                numbers: [e.instanceId],
            });
    }
    return out.sort((a, b) => b.at - a.at);
}

const plural = (text) =>
    text
        .replace(/^is /, "are ")
        .replace(/^was /, "were ")
        .replace("runs and is", "run and are")
        .replace("while it was", "while they were");

const UpdateEvent = ({ e }) => (e.isFirst ? "Update started" : sentence(updateWord(e.status))) + byUser(e.user);

export function Events({ details, urlOf }) {
    const [events, toggle] = useFew(eventsOf(details), MOST_EVENTS, { most: 500 });
    return (
        <Panel title="Events" right={toggle}>
            <Feed>
                {events.map((e, i) => (
                    <FeedItem key={i} at={e.at} icon={e.icon} why={plainMessage(e.message)}>
                        {e.status ? (
                            <UpdateEvent e={e} />
                        ) : e.numbers.length === 1 ? (
                            <>
                                Instance <a href={urlOf(e.numbers[0])}>{e.numbers[0]}</a> {ACTIONS[e.action][1]}
                            </>
                        ) : (
                            <>
                                Instances <b>{ranges(new Set(e.numbers))}</b> {plural(ACTIONS[e.action][1])}
                            </>
                        )}
                    </FeedItem>
                ))}
            </Feed>
        </Panel>
    );
}

export function HowItProceeds({ settings, counts, summary, status }) {
    const option = (key) => summary.metadata?.find((m) => m.key === key)?.value;
    const limit = settings.maxFailedInstances + 1;
    return (
        <FactsPanel
            title="How it proceeds"
            facts={[
                ["Canaries", option("aurora.canary")],
                [
                    "Surge",
                    option("aurora.surge") && `up to ${count(+option("aurora.surge"), "extra instance")}`,
                ],
                ["Strategy", strategyOf(settings).text],
                ["Watches", `${duration(settings.minWaitInInstanceRunningMs)} after each start`],
                [
                    "Only",
                    settings.updateOnlyTheseInstances.length > 0 &&
                        `instances ${ranges(expand(settings.updateOnlyTheseInstances))}`,
                ],
                [
                    "Fails",
                    <>
                        after {count(limit, "failed instance")}
                        {counts.failed > 0 && (
                            <>
                                , <b>{counts.failed} so far</b>
                            </>
                        )}
                    </>,
                ],
                ["Then", settings.rollbackOnFailure ? "rolls back" : "leaves the instances as they are"],
                ["Began", `${when(summary.state.createdTimestampMs)}${byUser(summary.user)}`],
                [
                    "Ended",
                    updateEnded(status) &&
                        `${when(summary.state.lastModifiedTimestampMs)}, after ${duration(summary.state.lastModifiedTimestampMs - summary.state.createdTimestampMs)}`,
                ],
            ]}
        />
    );
}

export function WhatChanges({ job, updateId, instructions }) {
    const before = instructions.initialState[0]?.task;
    const after = instructions.desiredState?.task;
    return (
        <Panel title={before && after ? "What changes" : after ? "What is added" : "What is removed"}>
            <SettingsTable
                job={job}
                updateId={updateId}
                instances={instructions.initialState.slice(0, 1).map((group) => group.instances[0].first)}
                heads={["Before", "After"]}
                marks={["del", "ins"]}
                configs={[before, after].filter(Boolean)}
            />
        </Panel>
    );
}
