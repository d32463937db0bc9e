// Reads the output of many tasks, keeps the lines that a search wants, and merges them by time.
import { useEffect, useRef, useState } from "react";
import { get } from "./api.js";
import { ESCAPES, findOutputs, outputUrl, sandboxOf, STREAMS } from "./output.js";
import { repeat } from "./repeat";
import { ENDED } from "./states.js";
import type { Task } from "./task-history";

export const MOST_LINES = 1000;
/** Of the end of each file's part in the period. */
export const SEARCHED_MB = 16;
const LONGEST_LINE = 4000;
const PAUSE_MS = 2000;
/** A browser has six connections to a host, and the rest of the page needs some. */
const READERS = 3;

export interface Search {
    text: string;
    fromMs: number;
    /** Infinity: new lines are followed. */
    toMs: number;
    sidecar: string;
}

export interface Line {
    taskId: string;
    instance: number;
    at: number;
    text: string;
}

interface Piece {
    offset: number;
    data: string;
    /** When its lines arrived, if the agent has noted that. */
    at?: number;
    mayBeOutside?: boolean;
    removed?: number;
}

/** `start` and `size` are the offsets at which the output of the period begins and ends. */
interface Pieces {
    pieces: Piece[];
    start: number;
    next: number;
    size: number;
    removedBefore?: number;
}

/** A filter searches far back. A period with an end may have tasks that are not among the latest. */
export const isDeep = (search: Search) => !!search.text || search.toMs < Infinity;
export const mostTasks = (search: Search) => (isDeep(search) ? 500 : 30);

const startOf = (task: Task) => task.events.find((e) => e.status === "ASSIGNED")?.timestamp ?? task.at;
const endOf = (task: Task) => (ENDED.has(task.status) ? task.at : Number.MAX_SAFE_INTEGER);

/** The tasks that ran in the time of the search, the latest first. */
export const tasksInRange = (tasks: Task[], { fromMs, toMs }: Search) =>
    tasks
        .filter((task) => task.host && task.status !== "ASSIGNED" && endOf(task) >= fromMs && startOf(task) <= toMs)
        .sort((a, b) => endOf(b) - endOf(a) || a.instance - b.instance);

/** One file of one task. */
class Stream {
    lines: Line[] = [];
    removed = 0;
    /** Its beginning was not read, and may have lines that are wanted. */
    isCut = false;
    /** It has lines for which no time is noted. They count as written when their task began. */
    lacksTimes = false;
    /** It has lines whose time is too vague to tell whether they belong to the period. */
    mayBeOutside = false;
    private next: number | null = null;
    private unfinished = "";
    /** Lines are sorted by the greatest time so far, so that they keep their order. */
    private latest: number;

    constructor(
        private task: Task,
        private file: string,
        private search: Search,
    ) {
        this.latest = startOf(task);
    }

    private ask(offset: number | null, fromMs: number, signal: AbortSignal): Promise<Pieces> {
        const { sidecar, toMs } = this.search;
        const place = { ...sandboxOf(this.task.id, sidecar), file: this.file, own: 1 };
        const period = { since: Math.max(0, Math.floor(fromMs)), ...(toMs < Infinity && { until: Math.max(0, Math.ceil(toMs)) }) };
        return get(outputUrl("output", { ...place, ...period, ...(offset !== null && { offset }) }), { signal });
    }

    /** The line, if the search wants it. */
    private select(raw: string): Line[] {
        const text = raw.replace(ESCAPES, "");
        if (!text.toLowerCase().includes(this.search.text.toLowerCase())) return [];

        const shown = text.length > LONGEST_LINE ? `${text.slice(0, LONGEST_LINE)}…` : text;
        return [{ taskId: this.task.id, instance: this.task.instance, at: this.latest, text: shown }];
    }

    private takePiece(piece: Piece) {
        if (piece.removed) {
            this.removed += piece.removed;
            this.unfinished = "";
            return;
        }
        if (!piece.data) return;

        this.latest = Math.max(this.latest, piece.at ?? 0);
        this.lacksTimes ||= piece.at === undefined;
        this.mayBeOutside ||= piece.at !== undefined && !!piece.mayBeOutside;
        const lines = (this.unfinished + piece.data).split("\n");
        this.unfinished = (lines.pop() ?? "").slice(0, LONGEST_LINE + 1);
        lines.forEach((line) => this.lines.push(...this.select(line)));
    }

    private take(response: Pieces) {
        this.next = response.next;
        this.removed += response.removedBefore ?? 0;
        response.pieces.forEach((piece) => this.takePiece(piece));
        this.lines = this.lines.slice(-MOST_LINES - 1);
    }

    /** Reads what the file has now. */
    async read(signal: AbortSignal) {
        const isFollowing = this.next !== null;
        if (this.next === null) {
            const tail = await this.ask(null, this.search.fromMs, signal);
            const tailStart = tail.pieces[0]?.offset ?? tail.next;
            const start = isDeep(this.search) ? Math.max(tail.start, tail.size - SEARCHED_MB * 2 ** 20) : tailStart;
            this.isCut = start > tail.start;
            if (start === tailStart) return this.take(tail);
            this.next = start;
        }

        // Stop after a fixed amount, because a task can write faster than the page reads.
        for (const end = this.next + SEARCHED_MB * 2 ** 20; this.next < end; ) {
            const from: number = this.next;

            // What is new is never too old, even if the agent has not noted it yet.
            const response = await this.ask(from, isFollowing ? 0 : this.search.fromMs, signal);

            // In a file without times, new lines count as written when the page gets them.
            if (isFollowing && response.pieces.some((piece) => piece.at === undefined)) this.latest = Date.now();
            this.take(response);
            if (response.next <= from || response.next >= response.size) return;
        }
    }

    /** With a last line that has no end yet. */
    allLines() {
        return this.unfinished ? [...this.lines, ...this.select(this.unfinished)] : this.lines;
    }
}

interface Reading {
    streams: Stream[];
    error?: string;
    isOver: boolean;
}

async function findStreams(task: Task, search: Search): Promise<Stream[]> {
    const outputs: { folder: string; streams?: string[] }[] = search.sidecar ? [{ folder: "" }] : await findOutputs(task.id);
    return outputs.flatMap(({ folder, streams = STREAMS }) => streams.map((s) => new Stream(task, folder + s, search)));
}

async function readTask(task: Task, search: Search, signal: AbortSignal, before?: Reading): Promise<Reading> {
    const reading: Reading = { streams: before?.streams ?? [], isOver: ENDED.has(task.status) };
    const note = (error: Error) => {
        reading.error = error.message;
        return [];
    };
    if (!reading.streams.length) reading.streams = await findStreams(task, search).catch(note);
    for (const stream of reading.streams) await stream.read(signal).catch(note);
    return reading;
}

function merge(readings: Reading[]) {
    const streams = readings.flatMap((reading) => reading.streams);
    const lines = streams.flatMap((stream) => stream.allLines()).sort((a, b) => a.at - b.at);
    return {
        lines: lines.slice(-MOST_LINES),
        hasMoreLines: lines.length > MOST_LINES,
        removed: streams.reduce((sum, stream) => sum + stream.removed, 0),
        cutFiles: streams.filter((stream) => stream.isCut).length,
        untimedFiles: streams.filter((stream) => stream.lacksTimes).length,
        mayBeOutside: streams.some((stream) => stream.mayBeOutside),
        errors: readings.flatMap((reading) => reading.error ?? []),
    };
}

export type JobOutput = ReturnType<typeof merge>;

/** Null until the tasks have been read once. They are from tasksInRange(). Another `search` starts again. */
export function useJobOutput(tasks: Task[], search: Search): JobOutput | null {
    const [result, setResult] = useState<{ search: Search; output: JobOutput } | null>(null);
    const wanted = useRef(tasks);
    useEffect(() => {
        wanted.current = tasks;
    }, [tasks]);

    useEffect(() => {
        let readings = new Map<string, Reading | undefined>();
        let isFirst = true;

        return repeat(async (signal) => {
            if (document.hidden && !isFirst) return PAUSE_MS;
            isFirst = false;
            const oldestFirst = wanted.current.slice(0, mostTasks(search)).sort((a, b) => startOf(a) - startOf(b));
            readings = new Map(oldestFirst.map((task) => [task.id, readings.get(task.id)]));
            const queue = oldestFirst.filter((task) => !readings.get(task.id)?.isOver);
            const work = async () => {
                for (let task = queue.pop(); task && !signal.aborted; task = queue.pop())
                    readings.set(task.id, await readTask(task, search, signal, readings.get(task.id)));
            };
            await Promise.all(Array.from({ length: READERS }, work));
            if (signal.aborted) return false;

            setResult({ search, output: merge([...readings.values()].filter((reading) => !!reading)) });
            return search.toMs > Date.now() && PAUSE_MS;
        });
    }, [search]);
    return result?.search === search ? result.output : null;
}
