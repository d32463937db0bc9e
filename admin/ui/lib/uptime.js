// How a job has done lately, from the events of its tasks.
export const DAY_MS = 86400000;
const KEPT = 100; // The scheduler forgets older ended tasks of a job (-history_max_per_job_threshold).

const median = (numbers) => numbers.sort((a, b) => a - b)[numbers.length >> 1];

/**
 * {part, since, wait}: how much of the time since then the instances were available, and how many milliseconds their tasks
 * usually waited for a place. An instance counts from its first task on. Null if nothing is known. For services, whose
 * instances are active tasks. `origins` is that of useTaskHistory(), and only its tasks count.
 */
export function lately(instances, ended, origins, now = Date.now()) {
    const since = Math.max(now - DAY_MS, ended.length >= KEPT ? ended[ended.length - 1].at : 0);
    const tasks = [...ended, ...instances.map((i) => i.task)];
    const counted = new Set(instances.map((i) => i.number));
    const first = new Map(); // instance -> when its oldest task began
    const waits = [];
    let up = 0;
    for (const t of tasks) {
        if (!t.events.length || !counted.has(t.instance) || !origins.has(t.id)) continue;
        first.set(t.instance, Math.min(first.get(t.instance) ?? now, t.events[0].timestamp));
        for (const { startMs, endMs = now } of origins.get(t.id).available ?? [])
            up += Math.max(0, endMs - Math.max(startMs, since));
        for (const [i, { status, timestamp }] of t.events.entries()) {
            const end = t.events[i + 1]?.timestamp ?? now;
            if (status === "PENDING" && end > since) waits.push(end - timestamp);
        }
    }
    const begins = [...first.values()].map((at) => Math.max(at, since));
    const whole = begins.reduce((sum, at) => sum + now - at, 0);
    return whole > 0 ? { part: up / whole, since: Math.min(...begins), wait: median(waits) } : null;
}
