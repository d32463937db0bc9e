// Reads what a task writes, and follows it.
import { useEffect, useState } from "react";
import { get } from "./api.js";
import { count, megabytes } from "./format.js";
import { repeat } from "./repeat";

const KEPT = 400000; // characters; the rest is in the download
const PAUSE_MS = 1000;

/** Those of terminals, as for colours. */
export const ESCAPES = /\x1b\[[\d;?]*[A-Za-z]/g;

export const outputUrl = (page, args) => `/api/v1/${page}?${new URLSearchParams(args)}`;

/** The parameters that name the sandbox of a task, or of one of its sidecars. */
export const sandboxOf = (task, sidecar) => (sidecar ? { task, sidecar } : { task });

/** The sidecar that made a task fail, or "". */
export const failedSidecar = (task) => /^Sidecar ([\w-]+): /.exec(task.message ?? "")?.[1] ?? "";

/** Says how much trimming has removed. */
export const removedText = (bytes) =>
    `${bytes < 2 ** 20 ? count(bytes, "byte") : megabytes(Math.round(bytes / 2 ** 20))} of earlier output were removed`;

/**
 * {text, error, removed}. Follows the files, and joins their pieces in the order in which they arrive, as `task logs`
 * does. `removed` counts the bytes that were trimmed before they could be read.
 */
export function useOutput(taskId, files, { length = 65536, own = 1, sidecar = "" } = {}) {
    const [state, setState] = useState({ text: null, error: null });
    useEffect(() => {
        setState({ text: null, error: null });
        if (!taskId || !files.length) return;
        let text = null;
        let lastFile = null; // of the end of the text
        let removed = 0;
        const offsets = new Map();

        /** Returns whether more is there already. */
        const readPiece = async (file) => {
            const offset = offsets.get(file);
            const from = offsets.has(file) && { offset };
            const piece = await get(outputUrl("output", { ...sandboxOf(taskId, sidecar), file, length, own, ...from }));
            offsets.set(file, piece.next);
            text ??= "";
            removed += piece.removed ?? piece.removedBefore ?? 0;
            if (piece.removed) {
                // The end of an incomplete line is gone. The data are a line that says how much else is.
                if (file === lastFile) text = text.slice(0, text.lastIndexOf("\n") + 1);
                piece.data = piece.data.trimStart();
            }
            if (piece.data) {
                const endsOtherLine = text && file !== lastFile && !text.endsWith("\n");
                text = (text + (endsOtherLine ? "\n" : "") + piece.data).slice(-KEPT);
                lastFile = file;
            }
            return piece.next !== offset && piece.next < piece.size;
        };
        return repeat(async (signal) => {
            if (document.hidden && text !== null) return PAUSE_MS;
            const errors = [];
            let hasMore = false;
            for (const file of files) {
                try {
                    if (await readPiece(file)) hasMore = true;
                } catch (error) {
                    errors.push(error);
                }
            }
            if (signal.aborted) return false;

            // One missing file is no error while another is there.
            const allAreMissing = errors.length === files.length && errors.every((e) => e.status === 404);
            const error = (allAreMissing ? errors[0] : errors.find((e) => e.status !== 404)) ?? null;
            setState((old) => (old.text === text && old.error === error ? old : { text, error, removed }));
            if (hasMore) return 0;
            return !allAreMissing && PAUSE_MS;
        });
    }, [taskId, JSON.stringify(files), length, own, sidecar]);
    return state;
}

export const STREAMS = ["stdout", "stderr"];

const byNumber = (a, b) => b.name - a.name;

/**
 * Where the output of a task is: [{name, folder, streams}]. Thermos keeps that of each process in
 * sandbox/.logs/PROCESS/RUN, and then `streams` are those that exist.
 */
export async function findOutputs(taskId) {
    const list = (args) => get(outputUrl("files", { task: taskId, ...args })).catch(() => []); // it may be too large
    const has = (files, name) => files.some((f) => f.folder && f.name === name);
    const top = await list({});
    const logs = has(top, "sandbox") && has(await list({ path: "sandbox" }), ".logs") ? "sandbox/.logs" : ".logs";
    if (logs === ".logs" && !has(top, logs)) return [{ name: "", folder: "" }];
    const processes = (await get(outputUrl("files", { task: taskId, path: logs }))).filter((f) => f.folder);
    return Promise.all(
        processes.map(async ({ name }) => {
            const runs = await get(outputUrl("files", { task: taskId, path: `${logs}/${name}` }));
            const latest = runs.filter((r) => r.folder).sort(byNumber)[0];
            const run = `${logs}/${name}/${latest?.name ?? 0}`;
            const files = await list({ path: run });
            const streams = STREAMS.filter((stream) => files.some((f) => f.name === stream));
            return { name, folder: `${run}/`, ...(streams.length > 0 && { streams }) };
        }),
    );
}

/** What to show first of a terminated task. The executor's log says why a silent one was killed. */
export async function firstStream(taskId, { folder, sidecar }) {
    for (const stream of STREAMS) {
        const args = { ...sandboxOf(taskId, sidecar), file: folder + stream, length: 3000, own: 1 };
        if ((await get(outputUrl("output", args))).data.trim()) return "both";
    }
    return "executor";
}

const LONGEST_LINE = 1000; // of a tail, in characters

/** The last lines of each output file of a task, without the executor's log. */
export async function readTail(taskId, linesPerFile, sidecar = "") {
    const outputs = sidecar ? [{ name: sidecar, folder: "" }] : await findOutputs(taskId);
    const files = outputs.flatMap(({ name, folder }) => STREAMS.map((file) => [name, folder + file]));
    const tails = files.map(async ([name, file]) => {
        const args = { ...sandboxOf(taskId, sidecar), file, own: 1 };
        let { data, removedBefore, offset } = await get(outputUrl("output", args));

        // A tail begins with a whole line, so it is empty if the last line is longer than the piece. Read that line's end.
        if (!data.trim() && offset > LONGEST_LINE && file.endsWith("stdout")) {
            const end = { ...sandboxOf(taskId, sidecar), file, offset: offset - LONGEST_LINE, length: LONGEST_LINE };
            ({ data, removedBefore } = await get(outputUrl("output", end)));
        }
        const shorten = (line) => (line.length > LONGEST_LINE ? `${line.slice(0, LONGEST_LINE)}…` : line);
        const lines = data.trim() ? data.trimEnd().split("\n").slice(-linesPerFile).map(shorten) : [];
        if (removedBefore) lines.unshift(`(${file}: ${removedText(removedBefore)})`);
        return lines.map((line) => (name ? `${name}: ${line}` : line));
    });
    return (await Promise.all(tails)).flat().join("\n");
}
