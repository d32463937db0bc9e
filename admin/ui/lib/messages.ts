// Stored messages keep Aurora's wording, which programs parse. Pages show them without its internals.
import { duration } from "./format.js";

/** The caller's name when authentication is off. */
const ANONYMOUS = "UNSECURE";

export const userName = (user?: string) => (user && user !== ANONYMOUS ? user : "");

/** " by alice", or nothing. */
export const byUser = (user?: string) => userName(user) && ` by ${user}`;

/** What the UI sends as the reason of an action. */
export const FROM_THE_UI = "From the web page";
export const STARTED_FROM_THE_UI = "Started from the web UI";

/** The message of an update's event as a sentence, to stand among others. */
export function reasonSentence(message?: string): string {
    const text = plainMessage(message).trim();
    if (!text || text === FROM_THE_UI || text === STARTED_FROM_THE_UI) return "";
    return /[.!?]$/.test(text) ? text : `${text}.`;
}

export const plainMessage = (message?: string) =>
    (message ?? "")
        .replace(` by ${ANONYMOUS}`, " on request")
        .replace(/^Killed for job update \S+/, "Stopped by an update")
        .replace(
            /^Rescheduled, penalized for (\d+) ms for flapping/,
            (_, ms) => `Restart delayed by ${duration(Number(ms))} after a crash`,
        );

/** Of an instance's event in an update. The stored words stand for more than they say; `update info` agrees. */
export function instanceEventMessage(message: string | undefined, isSlaAware: boolean): string | undefined {
    if (message === "The instance was unavailable before the update.")
        return "The instance was unavailable before the update, or had recently failed.";
    if (isSlaAware) return message;
    if (message === "Checking SLA before continuing.") return "Checking availability before continuing.";
    if (message === "SLA check passed, continuing.") return "Availability check passed, continuing.";
    return message;
}
