// The graphs of a history, on one time axis, with marks for what has happened.
import type { KeyboardEvent, MouseEvent } from "react";
import { MARKS, type History, type Period, type Row } from "../lib/history";
import { TimeAxis } from "./chart.jsx";
import { Graph } from "./graph";
import { IconWords } from "./icons.jsx";

/** A finger is wider than a step, so a click goes to a mark within this distance. */
const SNAP_PIXELS = 8;
const LANE_PIXELS = 14;
const LEAST_CPUS = 0.1;
const GIGABYTE = 1024;

interface Props {
    history: History;
    /** It is the history of a single job. */
    isOfJob: boolean;
    chosen?: Period;
    onChoose: (period: Period) => void;
}

/** A point for each step from the first row on, also for one without a row, which is a gap. */
function pointsOf({ sinceMs, untilMs, stepMs, rows }: History) {
    const byStart = new Map(rows.map((row) => [row.startMs, row]));
    const firstMs = rows.length ? Math.min(...byStart.keys()) : Math.floor(sinceMs / stepMs) * stepMs;
    const n = Math.ceil((untilMs - firstMs) / stepMs);
    return Array.from({ length: n }, (_, i) => {
        const startMs = firstMs + i * stepMs;
        return { startMs, ...byStart.get(startMs), x: (i + 0.5) / n };
    });
}

type Point = Row & { x: number };
const percentOf = (x: number) => `${(100 * x).toFixed(2)}%`;
const hasMark = (row: Row) => MARKS.some(([, , text]) => text(row));

/** Each kind has a lane of its own, so that marks of the same moment do not hide each other. */
function Marks({ points }: { points: Point[] }) {
    const kinds = MARKS.filter(([, , text]) => points.some(text));
    if (!kinds.length) return null;
    return (
        <>
            <div className="cap">
                <IconWords entries={kinds} />
            </div>
            <svg className="marks" height={kinds.length * LANE_PIXELS}>
                {kinds.map(([icon, name, text], lane) =>
                    points.filter(text).map((p) => (
                        <svg key={name + p.x} x={percentOf(p.x)} y={lane * LANE_PIXELS} className={`c-${icon}`} data-mark={name}>
                            <title>{text(p)}</title>
                            <use href={`#g-${icon}`} x="-6" width="12" height="12" />
                        </svg>
                    )),
                )}
            </svg>
        </>
    );
}

function Graphs({ points, isOfJob, stepMs }: { points: Point[]; isOfJob: boolean; stepMs: number }) {
    const memory = (p: Point) => (isOfJob ? p.peakRamMb : p.ramMb);
    const [unit, unitMb] = points.some((p) => (memory(p) ?? 0) >= GIGABYTE) ? ["GB", GIGABYTE] : ["MB", 1];
    const inUnits = (mb?: number) => mb && mb / unitMb;
    // The last step is still in progress.
    const minutes = (p: Point) => Math.max(1, Math.min(stepMs, Date.now() - p.startMs) / 60000);
    const plain = { className: "ln accent", points };
    return (
        <>
            {points.some((p) => p.requests) && (
                <>
                    <Graph title="Mean response time, in ms" {...plain} value={(p) => p.responseMs} />
                    <Graph title="Requests per minute" {...plain} value={(p) => p.requests && p.requests / minutes(p)} />
                    <Graph
                        title="Errors (5xx), in percent"
                        className="ln errors"
                        points={points}
                        value={(p) => p.requests && (100 * (p.errors ?? 0)) / p.requests}
                    />
                </>
            )}
            <Graph title="CPU, in cores" {...plain} value={(p) => p.cpus} least={LEAST_CPUS} />
            <Graph
                title={`Peak memory${isOfJob ? " of one instance" : ""}, in ${unit}`}
                {...plain}
                value={(p) => inUnits(memory(p))}
                limit={isOfJob ? (p) => inUnits(p.enforcedRamMb ?? p.ramLimitMb) : undefined}
            />
            {isOfJob && points.some((p) => (p.instances ?? 0) > 1) && (
                <Graph title="Instances" {...plain} value={(p) => p.instances} />
            )}
        </>
    );
}

export function HistoryChart({ history, isOfJob, chosen, onChoose }: Props) {
    const { stepMs } = history;
    const points = pointsOf(history);
    const [fromMs, toMs] = [points[0].startMs, points[0].startMs + points.length * stepMs];
    const share = (ms: number) => Math.min(1, Math.max(0, (ms - fromMs) / (toMs - fromMs)));
    const choose = (p?: Point) => p && onChoose({ sinceMs: p.startMs, untilMs: p.startMs + stepMs });

    const onClick = (e: MouseEvent) => {
        const { left, width } = e.currentTarget.getBoundingClientRect();
        const distance = (p: Point) => Math.abs(left + p.x * width - e.clientX);
        const nearest = [...points].sort((a, b) => distance(a) - distance(b));
        choose(nearest.find((p) => hasMark(p) && distance(p) <= SNAP_PIXELS) ?? nearest[0]);
    };
    const at = chosen ? points.findIndex((p) => p.startMs + stepMs > chosen.sinceMs) : points.length;
    const onKeyDown = (e: KeyboardEvent) => {
        if (e.key === "ArrowLeft") choose(points[at - 1]);
        if (e.key === "ArrowRight") choose(points[at + 1]);
    };

    const band = (startMs: number, endMs: number) => ({
        x: percentOf(share(startMs)),
        width: percentOf(share(endMs) - share(startMs)),
        height: "100%",
    });
    return (
        <figure className="chart history">
            <Graphs points={points} isOfJob={isOfJob} stepMs={stepMs} />
            <Marks points={points} />
            <TimeAxis from={fromMs} to={toMs} parts={7} />
            <svg
                className="moments"
                role="slider"
                tabIndex={0}
                aria-label="Moment of the graphs"
                aria-valuemin={0}
                aria-valuemax={points.length}
                aria-valuenow={Math.max(0, at)}
                onClick={onClick}
                onKeyDown={onKeyDown}
            >
                {history.gaps.map((gap) => (
                    <rect key={gap.startMs} className="gap" {...band(gap.startMs, gap.endMs)} />
                ))}
                {chosen && <rect className="chosen" {...band(chosen.sinceMs, chosen.untilMs)} />}
            </svg>
        </figure>
    );
}
