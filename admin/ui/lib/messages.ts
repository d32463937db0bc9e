// Stored messages keep Aurora's wording, which programs parse. Pages show them without its internals.
import { duration } from "./format.js";

/** The caller's name when authentication is off. */
const ANONYMOUS = "UNSECURE";

export const userName = (user?: string) => (user && user !== ANONYMOUS ? user : "");

/** " by alice", or nothing. */
export const byUser = (user?: string) => userName(user) && ` by ${user}`;

export const plainMessage = (message?: string) =>
    (message ?? "")
        .replace(` by ${ANONYMOUS}`, " on request")
        .replace(/^Killed for job update \S+/, "Stopped by an update")
        .replace(
            /^Rescheduled, penalized for (\d+) ms for flapping/,
            (_, ms) => `Restart delayed by ${duration(Number(ms))} after a crash`,
        );
