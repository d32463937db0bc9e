// Shows the scheduler's plan for a job file.
import { resourcesOf } from "../lib/config.js";
import { changesNothing, type JobDiff, type Plan, type UpdateSettings } from "../lib/deploy";
import { count, duration, expand, megabytes, number, ranges } from "../lib/format.js";
import { Bar, FactsPanel, Panel } from "../parts/basics.jsx";
import { FieldTable } from "../parts/diff.jsx";
import { Icon } from "../parts/icons.jsx";

export const changesExistingJob = (plan: Plan) =>
    plan.action === "SCHEDULE"
        ? plan.diffs.some((diff) => diff.fields.some((field) => field.before !== undefined))
        : plan.action !== "CREATE";

export function buttonText(plan: Plan): string {
    if (plan.action === "NONE") return plan.inPlace ? "Change the update settings" : "No changes";
    if (plan.action === "CREATE") return `Run ${count(plan.added, "instance")}`;
    if (plan.action === "SCHEDULE") return changesExistingJob(plan) ? "Change the cron job" : "Schedule the job";
    return `Update ${count(plan.added + plan.updated + plan.removed, "instance")}`;
}

export function summaryText(plan: Plan): string {
    if (plan.rejection) return "The scheduler would reject this file.";
    if (changesNothing(plan)) return "The job already matches this file.";
    if (plan.inPlace && !plan.added && !plan.removed) return "This applies in place, and restarts nothing.";
    if (plan.action === "SCHEDULE") return `The job will run on the schedule ${plan.description.cronSchedule}.`;

    const restarts = plan.inPlace ? 0 : plan.updated;
    const keeps = plan.unchanged + plan.updated - restarts;
    const counts = { restarts, starts: plan.added, removes: plan.removed, keeps };
    const parts = Object.entries(counts)
        .filter(([, n]) => n > 0)
        .map(([verb, n], i) => `${verb} ${i ? number(n) : count(n, "instance")}`);
    const last = parts.pop();
    return `This ${parts.length ? `${parts.join(", ")} and ` : ""}${last}.`;
}

function Changes({ plan, diff }: { plan: Plan; diff: JobDiff }) {
    const compares = changesExistingJob(plan);
    const rows = diff.fields.map(({ field, before = null, after = null }) => ({
        name: field,
        texts: compares ? [before, after] : [after],
        same: before === after,
    }));
    const ids = expand(diff.instances);
    return (
        <Panel
            title={compares ? "What would change" : "What would start"}
            note={ids.length > 0 && `${ids.length === 1 ? "instance" : "instances"} ${ranges(ids)}`}
            className="plan"
        >
            <FieldTable heads={compares ? ["Now", "After"] : null} marks={["del", "ins"]} rows={rows} />
        </Panel>
    );
}

export const PlanChanges = ({ plan }: { plan: Plan }) =>
    plan.diffs.map((diff, i) => <Changes key={i} plan={plan} diff={diff} />);

export function placementText({ needed, placeable }: Plan["placement"]): string {
    if (placeable < needed)
        return `${number(needed - placeable)} of ${count(needed, "instance")} would have to wait for an agent.`;
    return needed ? `The cluster has capacity for ${count(needed, "instance")}.` : "No instance needs an agent.";
}

const Finding = ({ isWell, title, remarks = [] }: { isWell: boolean; title: string; remarks?: string[] }) => (
    <li>
        <Icon name={isWell ? "done" : "waiting"} />
        <div>
            <b>{title}</b>
            {remarks.map((remark) => (
                <p className="dim" key={remark}>
                    {remark}
                </p>
            ))}
        </div>
    </li>
);

const RESOURCES = [
    ["CPU quota", "cpus", number],
    ["Memory quota", "ramMb", megabytes],
    ["Disk quota", "diskMb", megabytes],
] as const;

function QuotaBars({ amounts }: { amounts: NonNullable<Plan["quota"]> }) {
    const [quota, before, after] = [amounts.quota, amounts.before, amounts.after].map(resourcesOf);
    return (
        <div className="pb">
            {RESOURCES.map(([label, r, text]) => (
                <div className="quota" key={r}>
                    <span>{label}</span>
                    <span className="v">
                        {text(before[r])} → <b>{text(after[r])}</b> of {text(quota[r])}
                    </span>
                    <Bar
                        whole={Math.max(quota[r], after[r])}
                        parts={[
                            { value: Math.min(before[r], after[r]), className: "f-soft" },
                            {
                                value: Math.max(0, after[r] - before[r]),
                                className: after[r] > quota[r] ? "f-failed" : "f-accent",
                            },
                        ]}
                    />
                </div>
            ))}
        </div>
    );
}

function Procedure({ settings, extra, canaries }: { settings: UpdateSettings; extra?: number; canaries?: number }) {
    const [{ groupSize, groupSizes, autopauseAfterBatch }] = Object.values(settings.updateStrategy);
    const pace = groupSizes ? `Batches of ${groupSizes.join(", then ")}` : `${count(groupSize, "instance")} at a time`;
    const failures = count(settings.maxFailedInstances + 1, "failed instance");
    return (
        <FactsPanel
            title="How it proceeds"
            facts={[
                ["Canaries", !!canaries && `Pauses after ${count(canaries, "instance")}, until you promote it`],
                ["Surge", !!extra && `Starts ${count(extra, "extra instance")} first`],
                ["Pace", autopauseAfterBatch ? `${pace}, with a pause after each batch` : pace],
                ["Watch", `${duration(settings.minWaitInInstanceRunningMs)} after each start`],
                ["On failure", `${settings.rollbackOnFailure ? "Rolls back" : "Stops"} after ${failures}`],
            ]}
        />
    );
}

const EXTRAS_WAIT = "The update would wait for its extra instances.";

export const PlanPanels = ({ plan }: { plan: Plan }) => (
    <>
        <PlanChanges plan={plan} />
        <Panel title="Will it run?">
            <ul className="conseq pb">
                <Finding
                    isWell={plan.placement.placeable >= plan.placement.needed}
                    title={placementText(plan.placement)}
                    remarks={plan.placement.obstacles.map((o) => `${o.reason} (${count(o.agents, "agent")})`)}
                />
                {plan.extrasObstacle && <Finding isWell={false} title={EXTRAS_WAIT} remarks={[plan.extrasObstacle]} />}
                {!plan.quota && <Finding isWell title="It needs no quota." />}
            </ul>
            {plan.quota && <QuotaBars amounts={plan.quota} />}
        </Panel>
        {plan.settings && !plan.rejection && (
            <Procedure settings={plan.settings} extra={plan.extra} canaries={plan.canaries} />
        )}
    </>
);
