// /graphview: the scheduler's statistics as curves, from expressions.
import { useEffect, useMemo, useState } from "react";
import { get } from "../lib/api.js";
import { parseExpression } from "../lib/expression.js";
import { clock, count, number } from "../lib/format.js";
import { useRead } from "../lib/live.js";
import { repeat } from "../lib/repeat";
import { rewriteAddress } from "../lib/route.js";
import { Fold, Notice, PaddedPanel, Panel, ReadError } from "../parts/basics.jsx";
import { Curve, Plot, scaleFor, TimeAxis } from "../parts/chart.jsx";
import { Filter, matches } from "../parts/filter.jsx";
import { Head } from "../parts/frame.jsx";

const KEPT = 3600; // samples
const PAUSE_MS = 2000;
const MOST_NAMES = 200;
const HEIGHT = 200;

const EXAMPLES = [
    ["Running and pending tasks", "task_store_RUNNING\ntask_store_PENDING"],
    ["Requests to the scheduler per second", "rate(10, http_200_responses_events)"],
    ["Log append latency, in ms", "log_manager_append_nanos_per_event / 1000000"],
    ["Event-loop utilization, in %", "rate(10, loop_busy_nanos_total) / 10000000"],
    ["Memory of the scheduler, in MB", "process_resident_memory_bytes / 1048576"],
    ["Status updates per second", "rate(10, mesos_scheduler_event_UPDATE)"],
];

/** The rows of the wanted series, growing: [{time, NAME: value}]. */
function useRows(vars) {
    const [state, setState] = useState({ rows: [], error: null });
    const key = vars.join(",");
    useEffect(() => {
        setState({ rows: [], error: null });
        if (!key) return;
        let since = 0;
        return repeat(async (signal) => {
            try {
                const { names, data } = await get(`/graphdata/?metrics=${encodeURIComponent(key)}&since=${since}`);
                if (signal.aborted) return false;
                const more = data.map((row) => Object.fromEntries(names.map((n, i) => [n, row[i]])));
                if (more.length) since = more[more.length - 1].time;
                setState((old) => ({
                    rows: more.length ? [...old.rows, ...more].slice(-KEPT) : old.rows,
                    error: null,
                }));
            } catch (error) {
                if (!signal.aborted) setState((old) => ({ ...old, error }));
            }
            return PAUSE_MS;
        });
    }, [key]);
    return state;
}

const text = (v) =>
    v === undefined || Number.isNaN(v) ? "–" : Math.abs(v) >= 10 ? number(v) : String(+v.toPrecision(3));

/** The row nearest to the pointer: [index or null, props for the plot]. */
function usePointer(rows) {
    const [at, setAt] = useState(null);
    const onMouseMove = (e) => {
        const box = e.currentTarget.getBoundingClientRect();
        setAt(Math.round(((e.clientX - box.left) / box.width) * (rows.length - 1)));
    };
    return [at !== null && at < rows.length ? at : null, { onMouseMove, onMouseLeave: () => setAt(null) }];
}

function Graph({ expression, rows }) {
    // Every sample is drawn: a spike may be a single one.
    const shown = useMemo(
        () => rows.map((r, i) => ({ time: r.time, value: expression.of(rows, i) })),
        [rows, expression],
    );
    const [at, pointer] = usePointer(shown);
    const values = shown.map((s) => (Number.isFinite(s.value) ? s.value : null));
    const [low, high] = range(values);
    const x = (i) => i / Math.max(1, shown.length - 1);
    const seen = shown[at ?? shown.length - 1];
    return (
        <PaddedPanel
            title={<code>{expression.text}</code>}
            right={
                <span>
                    <b>{text(seen?.value)}</b> <span className="dim small">{seen && clock(seen.time, true)}</span>
                </span>
            }
        >
            <figure
                className="chart"
                role="img"
                aria-label={`${expression.text}: now ${text(shown[shown.length - 1]?.value)}, between ${text(Math.min(...values))} and ${text(Math.max(...values))}`}
            >
                <Plot marks={[high, (high + low) / 2, low]} height={HEIGHT} className="graph" {...pointer}>
                    <rect width="720" height={HEIGHT} fill="transparent" />
                    <Curve
                        height={HEIGHT}
                        className="ln accent"
                        points={values.map((v, i) => [x(i), v === null ? null : (v - low) / (high - low)])}
                    />
                    {at !== null && <path className="mark" d={`M${x(at) * 720} 0V${HEIGHT}`} />}
                </Plot>
                {shown.length > 1 && <TimeAxis from={shown[0].time} to={shown[shown.length - 1].time} />}
            </figure>
        </PaddedPanel>
    );
}

/** Limits that leave no curve on the edge; negative values are allowed. */
function range(values) {
    const known = values.filter((v) => v !== null);
    if (!known.length) return [0, 1];
    const low = Math.min(...known);
    const high = Math.max(...known);
    if (low < 0) return [low, Math.max(high, 0)];
    if (high <= 4) return [0, high || 1];
    return scaleFor(known);
}

/** entries: [[label, expression], ...] */
const Picks = ({ className = "", entries, onPick }) => (
    <ul className={`names ${className} pb`}>
        {entries.map(([label, expression]) => (
            <li key={label}>
                <button className="link" onClick={() => onPick(expression)}>
                    {label}
                </button>
            </li>
        ))}
    </ul>
);

function Names({ names, onAdd }) {
    const [wanted, setWanted] = useState("");
    const found = names.filter((n) => matches(n, wanted));
    return (
        <Fold title={count(names.length, "metric")} note="by their internal names">
            <div className="pb">
                <Filter value={wanted} onChange={setWanted} label="Filter by name" />
            </div>
            <Picks className="long" entries={found.slice(0, MOST_NAMES).map((n) => [n, n])} onPick={onAdd} />
            {found.length > MOST_NAMES && (
                <p className="pf dim">
                    And {count(found.length - MOST_NAMES, "more", "more")}. Type a part of the name.
                </p>
            )}
        </Fold>
    );
}

function parseAll(query, names) {
    const out = { expressions: [], errors: [] };
    for (const line of query
        .split("\n")
        .map((l) => l.trim())
        .filter(Boolean)) {
        try {
            out.expressions.push(parseExpression(line, names));
        } catch (e) {
            out.errors.push(`${line}: ${e.message}`);
        }
    }
    return out;
}

export function StatisticsPage({ query }) {
    const names = useRead(() => get("/graphdata/"), [], 60000);
    const given = query.get("query") ?? "";
    const [draft, setDraft] = useState(given || EXAMPLES[0][1]);
    const [shownText, setShownText] = useState(draft);
    const known = useMemo(() => new Set(names.data ?? []), [names.data]);
    const { expressions, errors } = useMemo(
        () => (names.data ? parseAll(shownText, known) : { expressions: [], errors: [] }),
        [shownText, known],
    );
    const vars = [...new Set(expressions.flatMap((e) => e.vars))].sort();
    const { rows, error } = useRows(vars);
    const show = (next) => {
        setDraft(next);
        setShownText(next);
        rewriteAddress(`/graphview?query=${encodeURIComponent(next)}`);
    };
    return (
        <>
            <Head
                title="Metrics of the scheduler"
                answer="Its own last hour, one expression per line. A job's requests, CPU and memory are on the job's page."
            />
            <ReadError of={names} what="the metrics" />
            <div className="cols">
                <div className="stack loose">
                    {expressions.map((e) => rows.length > 0 && <Graph key={e.text} expression={e} rows={rows} />)}
                    {!expressions.length && names.data && (
                        <Notice title="No graph yet">
                            Write an expression, or press a name.
                        </Notice>
                    )}
                </div>
                <div className="stack">
                    <Panel title="Expressions">
                        <form
                            className="pb first"
                            onSubmit={(e) => {
                                e.preventDefault();
                                show(draft);
                            }}
                        >
                            <textarea
                                className="expressions"
                                rows="5"
                                spellCheck="false"
                                aria-label="Expressions, one per line"
                                value={draft}
                                onChange={(e) => setDraft(e.target.value)}
                                onKeyDown={(e) => e.key === "Enter" && (e.ctrlKey || e.metaKey) && show(draft)}
                            />
                            {[...errors, ...(error ? [error.message] : [])].map((e) => (
                                <p key={e} className="t-failed small" role="alert">
                                    {e}
                                </p>
                            ))}
                            <div className="acts">
                                <button className="btn go">Draw</button>
                            </div>
                            <p className="dim small">
                                + − * / from left to right, ( ), abs, ceil, floor, log, round, sqrt, and rate(window,
                                name): per second over a number of samples
                            </p>
                        </form>
                    </Panel>
                    <Panel title="Examples">
                        <Picks entries={EXAMPLES} onPick={show} />
                    </Panel>
                    {names.data && <Names names={names.data} onAdd={(n) => show(`${draft.trim()}\n${n}`.trim())} />}
                </div>
            </div>
        </>
    );
}
