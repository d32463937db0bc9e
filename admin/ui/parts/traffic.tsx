// The requests that the edges have passed to one job, or to several together.
import { call } from "../lib/api.js";
import type { JobKey } from "../lib/deploy";
import { count, number } from "../lib/format.js";
import { usePoll, useRead } from "../lib/live.js";
import { Panel } from "./basics.jsx";
import { TimeAxis } from "./chart.jsx";
import { Graph } from "./graph";

const LEAST_STEPS = 30;
const MOST_POINTS = 90;

interface Figures {
    requests: number;
    errors: number;
    responseMs?: number;
}

interface History {
    recent?: Figures;
    points: Figures[];
    stepMs: number;
    endMs: number;
}

interface Point extends Figures {
    /** From 0 at the left to 1 at the right. */
    x: number;
    minutes: number;
}

function sum(all: Figures[]): Figures {
    const total = (of: (f: Figures) => number) => all.reduce((n, f) => n + of(f), 0);
    const requests = total((f) => f.requests);
    const responseMs = requests ? total((f) => f.requests * (f.responseMs ?? 0)) / requests : undefined;
    return { requests, errors: total((f) => f.errors), responseMs };
}

/** Adds up the jobs, and merges neighboring steps. `known` of the chart's `shown` steps have figures. */
function pointsOf(histories: History[], known: number, shown: number, stepMs: number): Point[] {
    const size = Math.ceil(shown / MOST_POINTS);
    const newestFirst = histories.map((h) => [...h.points].reverse());
    return Array.from({ length: Math.floor(known / size) }, (_, i) => ({
        ...sum(newestFirst.flatMap((steps) => steps.slice(i * size, (i + 1) * size))),
        x: 1 - (i * size) / shown,
        minutes: (size * stepMs) / 60000,
    }));
}

const perMinute = (p: Point) => p.requests / p.minutes;
const errorPercent = (p: Point) => (p.requests ? (100 * p.errors) / p.requests : undefined);

function summary({ requests, errors, responseMs }: Figures) {
    if (responseMs === undefined) return "None in the last 5 minutes";
    return `Last 5 minutes: ${count(requests, "request")}, ${count(errors, "error")}, ${Math.round(responseMs)} ms`;
}

/** Shows nothing unless one of the jobs has had a request in the last hour. */
export function TrafficPanel({ jobs }: { jobs: JobKey[] }) {
    const read = useRead(() => Promise.all(jobs.map((job) => call("getJobTraffic", { job }))), [JSON.stringify(jobs)]);
    usePoll(read.reload);
    const histories = ((read.data ?? []) as History[]).filter((h) => h.recent);
    const [first] = histories;
    if (!first) return null;

    const known = first.points.length;
    const shown = Math.max(known, LEAST_STEPS);
    const points = pointsOf(histories, known, shown, first.stepMs);
    const note = summary(sum(histories.flatMap((h) => h.recent ?? [])));
    const peak = number(Math.max(0, ...points.map(perMinute)));
    return (
        <Panel title="Requests" note={note}>
            <div className="pb">
                <figure className="chart" role="img" aria-label={`Up to ${peak} requests per minute. ${note}.`}>
                    <Graph title="Requests per minute" className="ln" points={points} value={perMinute} />
                    <Graph
                        title="Errors (5xx), in percent"
                        className="ln errors"
                        points={points}
                        value={errorPercent}
                    />
                    <Graph
                        title="Response time, in ms"
                        className="ln accent"
                        points={points}
                        value={(p) => p.responseMs}
                    />
                    <TimeAxis from={first.endMs - shown * first.stepMs} to={first.endMs} />
                </figure>
            </div>
        </Panel>
    );
}
