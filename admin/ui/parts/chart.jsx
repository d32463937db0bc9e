// Curves and columns over time, drawn with SVG attributes.
import { clock, day, number } from "../lib/format.js";
import { Icon, IconWords } from "./icons.jsx";

const WIDTH = 720;
const DASH = 5;
const LEAST_MS = 1800000; // that a chart of tasks shows
const HOUR_MS = 3600000;
const TICK_SECONDS = [1, 5, 15, 30, 60, 120, 300, 600, 900, 1800, ...[1, 2, 3, 6, 12, 24, 48, 96, 168].map((h) => h * 3600)];
const LAST_CENTERED = 0.95; // a label further right would leave the chart
const ROUND = [1, 2, 2.5, 5, 10];

/** The next round number that is not smaller. */
export function roundUp(value) {
    if (value <= 0) return 1;
    const unit = 10 ** Math.floor(Math.log10(value));
    return ROUND.find((r) => r * unit >= value) * unit;
}

/** Limits of a scale that shows the movement of the values, and not only their size. */
export function scaleFor(values) {
    const known = values.filter((v) => v !== null && v !== undefined);
    const high = Math.max(0, ...known);
    const low = Math.min(...known, high);
    if (low < high / 2 || high < 20) return [0, high <= 4 ? 4 : roundUp(high)];
    const step = roundUp(Math.max(high - low, high / 100));
    return [Math.floor(low / step) * step, Math.ceil((high + 1) / step) * step];
}

const brief = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** A label has room for six characters. */
function markText(value) {
    const size = Math.abs(value);
    if (size >= 100000) return brief.format(value);
    return size > 0 && size < 0.001 ? value.toExponential(1) : number(value);
}

const Scale = ({ marks }) => (
    <div className="y" aria-hidden="true">
        {marks.map((m) => (
            <span key={m}>{markText(m)}</span>
        ))}
    </div>
);

/** Up to `most` round times of the local clock, with the step between them. */
function roundTimes(from, to, most) {
    const stepMs = TICK_SECONDS.map((s) => 1000 * s).find((ms) => (to - from) / ms < most) ?? to - from;

    // Count on the local calendar, where a day may have 23 or 25 hours.
    const times = new Set();
    const first = new Date(from);
    const midnight = new Date(from).setHours(0, 0, 0, 0);
    for (let i = Math.max(0, Math.floor((from - midnight - HOUR_MS) / stepMs)); times.size < most; i++) {
        const ms = +new Date(first.getFullYear(), first.getMonth(), first.getDate(), 0, 0, 0, i * stepMs);
        if (!(ms <= to)) break;
        if (ms >= from) times.add(ms);
    }
    return { times: [...times], stepMs };
}

/** Midnight has the name of its day. A narrow window shows every other tick. */
export function TimeAxis({ from, to, parts = 6 }) {
    const { times, stepMs } = roundTimes(from, to, parts + 1);
    const label = (ms) => (clock(ms, true) === "00:00:00" ? day(ms) : clock(ms, stepMs < 60000));
    return (
        <svg className="x" aria-hidden="true">
            {times.map((ms, i) => {
                const share = (ms - from) / (to - from || 1);
                const x = `${(100 * share).toFixed(2)}%`;
                return (
                    <g key={ms} className={i % 2 ? "opt" : ""}>
                        <line className="grid" x1={x} x2={x} y2="5" />
                        <text x={x} y="16" textAnchor={share > LAST_CENTERED ? "end" : "middle"}>
                            {label(ms)}
                        </text>
                    </g>
                );
            })}
        </svg>
    );
}

/** One row of a <figure className="chart">: a scale with these `marks`, and a grid behind the children. */
export const Plot = ({ marks, height, className = "", children, ...rest }) => (
    <>
        <Scale marks={marks} />
        <svg className={`plot ${className}`} viewBox={`0 0 ${WIDTH} ${height}`} preserveAspectRatio="none" {...rest}>
            <path className="grid" d={[0, height / 2, height].map((y) => `M0 ${y}H${WIDTH}`).join("")} />
            {children}
        </svg>
    </>
);

/**
 * A curve with gaps where values are null. points: [[x, y], ...] in shares of the width and height, from the bottom
 * left. A value between two gaps is a dash.
 */
export function Curve({ points, height, className = "ln" }) {
    const runs = [[]];
    for (const [x, y] of points) {
        if (y === null || y === undefined || Number.isNaN(y)) runs.push([]);
        else runs[runs.length - 1].push([x * WIDTH, (1 - y) * height]);
    }
    const dash = ([[x, y]]) => [Math.max(0, x - DASH), x + DASH].map((end) => [end, y]);
    const text = (run) => run.map(([x, y]) => `${x.toFixed(1)},${y.toFixed(1)}`).join(" ");
    return runs
        .filter((r) => r.length)
        .map((r, i) => <polyline key={i} className={className} points={text(r.length > 1 ? r : dash(r))} />);
}

const NOT_RUNNING = ["failed", "lost", "waiting", "starting"]; // from the ground up
const HEIGHT = [72, 104];

/** Where a chart begins: not long before the first known value. */
function beginOf(history, sinceMs) {
    const known = history.running.findIndex((v) => v !== null);
    const first = known < 0 ? history.now : history.from + known * history.stepMs;
    return Math.max(sinceMs, Math.min(first, history.now - LEAST_MS));
}

/** Merges the steps to at most n: the worst value for counts, so that a spike stays, and the sum for what happened. */
export function merge(history, sinceMs, n) {
    const length = history.running.length;
    const first = Math.max(0, Math.ceil((sinceMs - history.from) / history.stepMs));
    const size = Math.max(1, Math.ceil((length - first) / n));
    const out = [];
    for (let i = first; i < length; i += size) {
        const end = Math.min(i + size, length);
        const worst = (name, pick) => {
            const known = history[name].slice(i, end).filter((v) => v !== null);
            return known.length ? pick(...known) : null;
        };
        const sum = (name) => history[name].slice(i, end).reduce((a, b) => a + (b ?? 0), 0);
        out.push({
            at: history.from + i * history.stepMs,
            running: worst("running", Math.min),
            starting: worst("starting", Math.max),
            waiting: worst("waiting", Math.max),
            failed: sum("failed"),
            lost: sum("lost"),
        });
    }
    return out;
}

/** What does not run gets a scale of its own: thousands of running tasks would hide it. */
export function TaskChart({ history, hours }) {
    const steps = merge(history, beginOf(history, history.now - hours * 3600000), 72);
    if (!steps.length) return null;
    const [low, high] = scaleFor(steps.map((s) => s.running));
    const stack = (s) => NOT_RUNNING.reduce((sum, f) => sum + (s[f] ?? 0), 0);
    const most = Math.max(4, roundUp(Math.max(...steps.map(stack))));
    const slot = WIDTH / steps.length;
    const newest = (values) => values.filter((v) => v !== null).at(-1); // the last step may have no sample yet
    const now = { running: newest(history.running), waiting: newest(history.waiting) };
    return (
        <figure
            className="chart"
            role="img"
            aria-label={`Tasks in the last ${hours} hours: between ${number(low)} and ${number(high)} ran. Now ${number(now.running ?? 0)} run and ${now.waiting ?? 0} wait.`}
        >
            <div className="cap">
                <span>
                    <Icon name="running" /> <b>{number(now.running ?? 0)}</b> running
                </span>
            </div>
            <Plot marks={[high, low]} height={HEIGHT[0]}>
                <Curve
                    height={HEIGHT[0]}
                    points={steps.map((s, i) => [
                        i / Math.max(1, steps.length - 1),
                        s.running === null ? null : (s.running - low) / (high - low),
                    ])}
                />
            </Plot>
            <div className="cap">
                <span>Not running, on a scale of their own:</span>
                <IconWords entries={[...NOT_RUNNING].reverse().map((f) => [f])} />
            </div>
            <Plot marks={[most, most / 2, 0]} height={HEIGHT[1]} className="tall">
                {steps.map((s, i) => {
                    let y = HEIGHT[1];
                    return NOT_RUNNING.map((f) => {
                        const size = ((s[f] ?? 0) / most) * HEIGHT[1];
                        y -= size;
                        return (
                            size > 0 && (
                                <rect
                                    key={f + i}
                                    x={i * slot + 1}
                                    y={y}
                                    width={Math.max(1, slot - 2)}
                                    height={Math.max(0.7, size)}
                                    className={`f-${f}`}
                                />
                            )
                        );
                    });
                })}
            </Plot>
            <TimeAxis from={steps[0].at} to={history.now} />
        </figure>
    );
}
