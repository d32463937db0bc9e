// Reads and calls of the scheduler. See docs/rpc.md.
import { loginHeaders } from "./credentials";

/** An answer that is not the wanted one; its message is for people. */
export class ApiError extends Error {
    constructor(message, status = 0, code = null) {
        super(message);
        this.status = status;
        this.code = code; // the responseCode of a rejected call
    }
}

/** What answers say of the scheduler: {clusterName, statsUrlPrefix}. */
export let server = {};

async function ask(path, options) {
    let answer, text;
    try {
        answer = await fetch(path, { headers: loginHeaders(), ...options, redirect: "error" });
        text = await answer.text();
    } catch {
        throw new ApiError("The scheduler does not respond.");
    }
    const denial = answer.headers.get("Aurora-Denial"); // the reason in plain words
    if (denial) throw new ApiError(denial, answer.status, "AUTH_FAILED");
    let body;
    try {
        body = JSON.parse(text);
    } catch {
        throw new ApiError(text.slice(0, 300) || `The scheduler responded with status ${answer.status}.`, answer.status);
    }
    return { answer, body };
}

/** GET of one of the JSON pages. */
export async function get(path, options) {
    const { answer, body } = await ask(path, options);
    if (!answer.ok) throw new ApiError(body.error ?? `Status ${answer.status}`, answer.status);
    return body;
}

export const post = (path) => get(path, { method: "POST" });

/** A call of the RPC. Returns the whole Response; a refusal is thrown. */
export async function callFull(method, args = {}, options = {}) {
    const { answer, body } = await ask(`/api/v1/${method}`, { method: "POST", body: JSON.stringify(args), ...options });
    server = body.serverInfo ?? server;
    if (body.responseCode === "OK" || body.responseCode === "WARNING") return body;
    const why = (body.details ?? []).map((d) => d.message).join(" ");
    throw new ApiError(why || body.responseCode || "The call failed.", answer.status, body.responseCode);
}

/** The result itself: the one member of the union. */
export async function call(method, args) {
    const { result } = await callFull(method, args);
    return result ? Object.values(result)[0] : null;
}

/** For methods that respond with OK and a note when they change nothing. That case is thrown. */
export async function change(method, args) {
    const { details = [] } = await callFull(method, args);
    const note = details.find((d) => /^No tasks to kill|is not scheduled with cron$/.test(d.message));
    if (note) throw new ApiError(`Nothing changed. ${note.message}`);
}
