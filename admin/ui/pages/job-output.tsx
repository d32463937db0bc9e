// The output of all tasks of a job, with a filter and a time range.
import { useEffect, useMemo, useRef, useState } from "react";
import { count, moment, number } from "../lib/format.js";
import type { Period } from "../lib/history";
import { isDeep, MOST_LINES, mostTasks, SEARCHED_MB, tasksInRange, useJobOutput } from "../lib/job-output";
import type { JobOutput, Line, Search } from "../lib/job-output";
import { removedText } from "../lib/output.js";
import { useSettled } from "../lib/settled";
import type { Task, TaskHistory } from "../lib/task-history";
import { Choice, Fold } from "../parts/basics.jsx";
import { Filter } from "../parts/filter.jsx";
import { FollowedLog } from "../parts/output.jsx";

/** With more instances, nothing is read until the user opens the panel. */
const FEW = 8;

type Minutes = number | "between";
const RANGES: [Minutes, string][] = [
    [10, "10 min"],
    [60, "1 h"],
    [24 * 60, "24 h"],
    [Infinity, "All"],
    ["between", "Between…"],
];

interface Form {
    text: string;
    minutes: Minutes;
    from: string;
    to: string;
    sidecar: string;
}

function searchOf({ text, minutes, from, to, sidecar }: Form): Search {
    if (minutes === "between") return { text, sidecar, fromMs: Date.parse(from) || 0, toMs: Date.parse(to) || Infinity };
    return { text, sidecar, fromMs: Math.max(0, Date.now() - minutes * 60000), toMs: Infinity };
}

/** A sentence for each way in which the lines are not all that was printed. */
function omissions(output: JobOutput, search: Search, tasks: number, { completeSinceMs }: TaskHistory) {
    const { errors, removed, cutFiles, untimedFiles, mayBeOutside, hasMoreLines } = output;
    const files = count(cutFiles, "file");
    return [
        completeSinceMs > search.fromMs && `Tasks that terminated before ${moment(completeSinceMs)} may be missing.`,
        errors.length > 0 && `The output of ${count(errors.length, "task")} cannot be read. ${errors[0]}`,
        removed > 0 && `${removedText(removed)}. A task with more disk keeps more.`,
        tasks > mostTasks(search) && `Only the latest ${mostTasks(search)} of ${number(tasks)} tasks were read.`,
        cutFiles > 0 && isDeep(search) && `Only the last ${SEARCHED_MB} MB of ${files} were searched.`,
        cutFiles > 0 && !isDeep(search) && `Only the end of ${files} was read. A filter searches further back.`,
        untimedFiles > 0 && `No times are noted for ${count(untimedFiles, "file")}, so lines from outside this time may be shown.`,
        mayBeOutside && "The times of some lines are noted only roughly, so they may be from outside this time.",
        hasMoreLines && `These are the last ${number(MOST_LINES)} lines.`,
    ].filter((sentence) => sentence !== false);
}

interface Props {
    tasks: Map<string, Task>;
    history: TaskHistory;
    sidecars: string[];
    /** A moment that was chosen in a graph. */
    period?: Period;
}

/** The value of an input of the type datetime-local. */
const localTime = (ms: number) => new Date(ms - new Date(ms).getTimezoneOffset() * 60000).toISOString().slice(0, 16);

function firstForm(period?: Period): Form {
    const form: Form = { text: "", minutes: 24 * 60, from: "", to: "", sidecar: "" };
    if (!period) return form;
    return { ...form, minutes: "between", from: localTime(period.sinceMs), to: localTime(period.untilMs) };
}

function Lines({ tasks, history, search }: Omit<Props, "sidecars"> & { search: Search }) {
    const inRange = useMemo(() => tasksInRange([...tasks.values()], search), [tasks, search]);
    const output = useJobOutput(inRange, search);
    const labeled = ({ taskId, instance, text }: Line) => {
        const version = history.origins.get(taskId)?.version;
        return `${instance}${version ? ` v${version}` : ""}: ${text}`;
    };
    return (
        <>
            <FollowedLog
                text={output && output.lines.map(labeled).join("\n")}
                empty={search.text ? "No line matches in this time." : "There are no lines in this time."}
                label="Output of all instances"
            />
            {output &&
                omissions(output, search, inRange.length, history).map((sentence) => (
                    <p key={sentence} className="dim small">
                        {sentence}
                    </p>
                ))}
        </>
    );
}

function Reader({ tasks, history, sidecars, period }: Props) {
    const [form, setForm] = useState(() => firstForm(period));
    const top = useRef<HTMLDivElement>(null);
    const hasPeriod = !!period;
    useEffect(() => {
        if (hasPeriod) top.current?.scrollIntoView({ block: "center" });
    }, [hasPeriod]);
    const settled = useSettled(form);
    const search = useMemo(() => searchOf(settled), [settled]);
    const set = (change: Partial<Form>) => setForm({ ...form, ...change });
    const time = (label: string, end: "from" | "to") => (
        <input type="datetime-local" aria-label={label} value={form[end]} onChange={(e) => set({ [end]: e.target.value })} />
    );
    return (
        <div className="pb job-output" ref={top}>
            <div className="acts">
                <Filter value={form.text} onChange={(text: string) => set({ text })} label="Filter the lines" />
                {sidecars.length > 0 && (
                    <select aria-label="Output of" value={form.sidecar} onChange={(e) => set({ sidecar: e.target.value })}>
                        <option value="">Main process</option>
                        {sidecars.map((name) => (
                            <option key={name}>{name}</option>
                        ))}
                    </select>
                )}
                <Choice
                    label="Time range of the output"
                    options={RANGES}
                    value={form.minutes}
                    onChange={(minutes: Minutes) => set({ minutes })}
                />
                {form.minutes === "between" && time("From", "from")}
                {form.minutes === "between" && time("Until", "to")}
            </div>
            <Lines tasks={tasks} history={history} search={search} />
        </div>
    );
}

export function OutputPanel({ instances, ...props }: Props & { instances: number }) {
    const [isOpen, setOpen] = useState(instances <= FEW || !!props.period);
    return (
        <Fold title="All output" note="each line with its instance and version" open={isOpen} onToggle={setOpen}>
            {isOpen && <Reader {...props} />}
        </Fold>
    );
}
