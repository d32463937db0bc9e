// What a running task uses, now and since its page was opened.
import { clock, number } from "../lib/format.js";
import type { Task } from "../lib/task-history";
import { useTaskUsage, type TaskUsage } from "../lib/usage";
import { Panel, Quota } from "../parts/basics.jsx";
import { TimeAxis } from "../parts/chart.jsx";
import { Graph } from "../parts/graph";

const SETTLED_MS = 3000; // a younger task is not measured, since it may end at once
const LEAST_SHOWN_MS = 60000;
const LEAST_CPUS = 0.1;
const TIGHT = 0.9;

function Share({ name, used, whole, unit = "" }: { name: string; used?: number; whole?: number; unit?: string }) {
    if (typeof used !== "number" || !whole) return null;
    const isTight = name !== "CPU" && used / whole > TIGHT;
    return (
        <Quota
            label={<span>{name}</span>}
            used={used}
            whole={whole}
            text={`${used < 1 ? +used.toFixed(2) : number(used)} of ${number(whole)}${unit}`}
            isTight={isTight}
            colour={isTight ? "f-failed" : "f-accent"}
        />
    );
}

function Graphs({ samples }: { samples: TaskUsage[] }) {
    const to = samples[samples.length - 1].at;
    const from = Math.min(samples[0].at, to - LEAST_SHOWN_MS);
    const points = samples.map((sample) => ({ ...sample, x: (sample.at - from) / (to - from) }));
    const peak = (of: "ramMb" | "cpus") => number(Math.max(...samples.map((sample) => sample[of] ?? 0)));
    const label = `Up to ${peak("ramMb")} MB and ${peak("cpus")} CPUs since ${clock(samples[0].at)}.`;
    return (
        <figure className="chart" role="img" aria-label={label}>
            <Graph title="Memory, in MB" className="ln accent" points={points} value={(p) => p.ramMb} />
            <Graph title="CPUs" className="ln accent" points={points} value={(p) => p.cpus} least={LEAST_CPUS} />
            <TimeAxis from={from} to={to} parts={2} />
        </figure>
    );
}

/** `cpus` is the job's request. What the agent calls its limit includes the executor's share, and may be only a weight. */
function Usage({ taskId, cpus }: { taskId: string; cpus: number }) {
    const { value: samples = [], error } = useTaskUsage(taskId);
    const now = samples.at(-1);
    if (!now || (now.ramMb ?? now.cpuSecs ?? now.diskMb) === undefined) return null;
    return (
        <Panel title="Current usage" note="of the task and its executor">
            <div className="pb">
                <Share name="Memory" used={now.ramMb} whole={now.ramLimitMb} unit=" MB" />
                <Share name="CPU" used={now.cpus} whole={cpus} unit=" requested" />
                <Share name="Disk" used={now.diskMb} whole={now.diskLimitMb} unit=" MB" />
            </div>
            <div className="pb">
                <Graphs samples={samples} />
            </div>
            {error && <p className="pf dim">Not current: {error}</p>}
        </Panel>
    );
}

export const UsesNow = ({ task, cpus, now }: { task: Task; cpus: number; now: number }) =>
    task.status === "RUNNING" && now - task.at > SETTLED_MS && <Usage key={task.id} taskId={task.id} cpus={cpus} />;
