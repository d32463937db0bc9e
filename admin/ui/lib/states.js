// Aurora's states, in families that share a shape and a colour.
const FAMILY = {
    INIT: "waiting",
    PENDING: "waiting",
    THROTTLED: "waiting",
    ASSIGNED: "starting",
    STARTING: "starting",
    RUNNING: "running",
    KILLING: "stopping",
    RESTARTING: "stopping",
    PREEMPTING: "stopping",
    DRAINING: "stopping",
    FAILED: "failed",
    LOST: "lost",
    PARTITIONED: "lost",
    FINISHED: "done",
    KILLED: "killed",
};

export const ENDED = new Set(["FINISHED", "FAILED", "KILLED", "LOST"]);
export const ACTIVE = Object.keys(FAMILY).filter((s) => !ENDED.has(s));
/** A restart changes nothing for a task that is pending or already stopping. */
export const canRestart = (status) => ["THROTTLED", "ASSIGNED", "STARTING", "RUNNING", "PARTITIONED"].includes(status);
export const family = (status) => FAMILY[status] ?? "waiting";

/** "PENDING" is "Pending". */
export const word = (status) => status[0] + status.slice(1).toLowerCase();

/** Trouble first. */
export const FAMILIES = ["failed", "lost", "waiting", "stopping", "starting", "running", "done", "killed"];

export const FAMILY_WORD = { ...Object.fromEntries(FAMILIES.map((f) => [f, f])), failed: "failing", done: "finished" };

const UPDATE = {
    ROLLING_FORWARD: ["starting", "in progress"],
    ROLLING_BACK: ["failed", "rolling back"],
    ROLL_FORWARD_PAUSED: ["paused", "paused"],
    ROLL_BACK_PAUSED: ["paused", "paused while rolling back"],
    ROLL_FORWARD_AWAITING_PULSE: ["waiting", "waiting for a pulse"],
    ROLL_BACK_AWAITING_PULSE: ["waiting", "waiting for a pulse while rolling back"],
    ROLLED_FORWARD: ["done", "done"],
    ROLLED_BACK: ["failed", "rolled back"],
    ABORTED: ["stopping", "aborted"],
    FAILED: ["failed", "failed"],
    ERROR: ["failed", "stopped by an error"],
};
export const UPDATE_ENDED = new Set(["ROLLED_FORWARD", "ROLLED_BACK", "ABORTED", "FAILED", "ERROR"]);

export const updateIcon = (status) => UPDATE[status]?.[0] ?? "waiting";
export const updateWord = (status) => UPDATE[status]?.[1] ?? status;
export const updateEnded = (status) => UPDATE_ENDED.has(status);
export const updatePaused = (status) => /PAUSED$/.test(status);
export const UPDATE_ACTIVE = Object.keys(UPDATE).filter((s) => !UPDATE_ENDED.has(s));
