// What the tasks of a job say about its instances.
import { grouped } from "./grouped";
import { ACTIVE, ENDED, family } from "./states.js";
import { plainMessage } from "./messages";

const HOUR_MS = 3600000;
const isActive = new Set(ACTIVE);

/** The members that the pages use, from a ScheduledTask. */
export function fromTask({ assignedTask, status, taskEvents = [], failureCount = 0 }) {
    const last = taskEvents[taskEvents.length - 1] ?? { timestamp: 0 };
    return {
        id: assignedTask.taskId,
        instance: assignedTask.instanceId,
        host: assignedTask.slaveHost,
        ports: assignedTask.assignedPorts,
        status,
        at: last.timestamp,
        message: plainMessage(last.message),
        failures: failureCount,
        events: taskEvents,
    };
}

/** Applies events of the stream to a Map of tasks by id. Returns a new one. */
export function applyEvents(tasks, events) {
    const next = new Map(tasks);
    for (const e of events) {
        if (e.kind !== "task") continue;
        if (e.removed) {
            next.delete(e.taskId);
            continue;
        }
        const old = next.get(e.taskId);
        if (old && old.at > e.at) continue;
        const event = { timestamp: e.at, status: e.status, message: e.message };
        next.set(e.taskId, {
            id: e.taskId,
            instance: e.instance,
            host: e.host ?? old?.host,
            ports: e.ports ?? old?.ports,
            status: e.status,
            at: e.at,
            message: plainMessage(e.message),
            failures: e.failures ?? 0,
            events: old && old.at < e.at ? [...old.events, event] : (old?.events ?? [event]),
        });
    }
    return next;
}

/** The scheduler's InstanceStatus by task id, from the result of getJobStatus, which may be missing. */
export const verdictsOf = (status) =>
    new Map([...(status?.instances ?? []), ...(status?.moreFailing ?? [])].map((s) => [s.taskId, s]));

/** `verdict` may be missing, or a moment older than the task. */
export const isUnhealthy = (task, verdict) => task.status === "RUNNING" && verdict?.healthy === false;

export const portsText = (ports = {}) =>
    Object.entries(ports)
        .map(([name, port]) => `${name} ${port}`)
        .join(", ");

/** Whether the task ended by a failure: lost ones count. */
export const hasFailed = (task) => task.status === "FAILED" || task.status === "LOST";

/**
 * One entry for each instance, by number: its active task, or for jobs that end the last one.
 * The scheduler says which instances are failing.
 */
export function instancesOf(tasks, { keepsEnded, status, now = Date.now() }) {
    const verdicts = verdictsOf(status);
    const failing = new Set([...verdicts.values()].filter((v) => v.state === "FAILING").map((v) => v.instanceId));
    const latest = new Map();
    const ended = [...tasks.values()].filter((t) => ENDED.has(t.status)).sort((a, b) => b.at - a.at);
    const recentFailures = ended.filter((t) => hasFailed(t) && t.at > now - HOUR_MS);
    const failed = grouped(recentFailures, (t) => t.instance);
    for (const t of tasks.values()) {
        const other = latest.get(t.instance);
        if (
            !other ||
            isActive.has(t.status) > isActive.has(other.status) ||
            (isActive.has(t.status) === isActive.has(other.status) && t.at > other.at)
        )
            latest.set(t.instance, t);
    }
    const instances = [];
    const extras = []; // of update.surge: they are not part of the job's size
    for (const task of latest.values()) {
        if (!isActive.has(task.status) && !keepsEnded) continue;
        const failures = failed.get(task.instance) ?? [];
        const verdict = verdicts.get(task.id);
        const state = isActive.has(task.status) && failing.has(task.instance) ? "failed" : family(task.status);
        (verdict?.extra ? extras : instances).push({ number: task.instance, task, failures, state, verdict });
    }
    instances.sort((a, b) => a.number - b.number);
    extras.sort((a, b) => a.number - b.number);
    return { instances, extras, ended };
}

export function countStates(instances) {
    const counts = {};
    for (const i of instances) counts[i.state] = (counts[i.state] ?? 0) + 1;
    return counts;
}

/** Instances by the same cause, those with most first: [{why, state, instances}]. */
export function groupBy(instances, why) {
    return [...grouped(instances, why)]
        .map(([text, members]) => ({ why: text, state: members[0].state, instances: members }))
        .sort((a, b) => b.instances.length - a.instances.length);
}
