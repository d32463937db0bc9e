// The page of a role: do this team's jobs run, and is there room for more?
import { get } from "../lib/api.js";
import { useApplications } from "../lib/applications";
import { resourcesOf } from "../lib/config.js";
import { megabytes, number, percent } from "../lib/format.js";
import { useCall, useEvents, usePoll, useRead } from "../lib/live.js";
import { UPDATE_ACTIVE } from "../lib/states.js";
import { jobName } from "../lib/jobs.js";
import { useClusterStatus } from "../lib/status";
import { isSymptom } from "../lib/troubles";
import { useUpdates } from "../lib/updates";
import { ApplicationTable } from "../parts/applications";
import { Bar, Notice, PaddedPanel, ReadError } from "../parts/basics.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { attentionText, describeJob, JobTable } from "../parts/jobtable.jsx";
import { SubmitButton } from "../parts/login";

const TIGHT = 0.9;
const KINDS = [
    ["CPUs", "cpus", number],
    ["Memory", "ramMb", megabytes],
    ["Disk", "diskMb", megabytes],
];

function QuotaPanel({ name, text, used, whole, others }) {
    const isTight = whole > 0 && used / whole > TIGHT;
    const rest = `${text(Math.max(0, whole - used))} left.`;
    const left = isTight ? <b className="t-waiting">{rest}</b> : rest;
    const shown = whole > 0 ? used : used + others;
    return (
        <PaddedPanel>
            <div className="quota">
                <h2>{name}</h2>
                <span className="v">
                    <b>{text(shown)}</b> {whole > 0 ? `of ${text(whole)}` : "requested"}
                </span>
                {whole > 0 && <Bar size="tall" whole={whole} parts={[{ value: used, className: "f-accent" }]} />}
            </div>
            <p className="small dim">
                {whole > 0 ? left : "No quota is set. Pending tasks and cron jobs count too."}
                {whole > 0 && others > 0 && ` Requested outside the quota: ${text(others)}.`}
            </p>
        </PaddedPanel>
    );
}

function Quotas({ quota }) {
    const whole = resourcesOf(quota.quota);
    const used = resourcesOf(quota.prodSharedConsumption);
    const others = [
        quota.nonProdSharedConsumption,
        quota.prodDedicatedConsumption,
        quota.nonProdDedicatedConsumption,
    ].map(resourcesOf);
    return (
        <div className="third">
            {KINDS.map(([name, r, text]) => (
                <QuotaPanel
                    key={r}
                    name={name}
                    text={text}
                    whole={whole[r]}
                    used={used[r]}
                    others={others.reduce((sum, o) => sum + o[r], 0)}
                />
            ))}
        </div>
    );
}

function Answer({ jobs, environment, quota }) {
    if (!jobs) return "\u00a0";
    if (!jobs.length) return `This ${environment ? "environment" : "role"} has no jobs.`;
    const whole = resourcesOf(quota?.quota).cpus;
    const used = resourcesOf(quota?.prodSharedConsumption).cpus;
    return (
        <>
            <b>{attentionText(jobs)}</b>
            {whole > 0 && `, and ${percent(used, whole)} of the CPU quota is requested`}
            .
        </>
    );
}

/** The jobs of a role, or with "" of all, as JobTable wants them. */
export function useJobs(role) {
    const summaries = useCall("getJobSummary", role ? { role } : {}, 3000);
    const updates = useUpdates({ ...(role && { role }), updateStatuses: UPDATE_ACTIVE }, 3000);
    const cluster = useRead(() => get("/api/v1/cluster"), [], 10000);
    useEvents({ role: role || undefined, kinds: ["task", "job"] }, () => {
        summaries.reload();
        cluster.reload();
    });
    usePoll(summaries.reload);
    const status = useClusterStatus(role);
    const attention = new Map(status?.attention.map((a) => [jobName(a.job), a]));
    const problems = new Map(status?.problems?.filter(isSymptom).map((p) => [jobName(p.job), p]));
    const failing = cluster.data?.failing ?? [];
    const jobs = summaries.data?.summaries?.map((s) => {
        const name = jobName(s.job.key);
        return describeJob(s, failing, updates.data ?? [], attention.get(name), problems.get(name));
    });
    return { jobs, summaries, status };
}

export function RolePage({ role, environment }) {
    const { jobs: ofRole, summaries, status } = useJobs(role);
    const applications = useApplications(role).filter((app) => !environment || app.key.environment === environment);
    const jobs = ofRole?.filter((j) => !environment || j.s.job.key.environment === environment);
    const scope = environment ? { role, environment } : { role };
    const quota = useCall("getQuota", { ownerRole: role }, 5000);
    useEvents({ role, kinds: ["task"] }, quota.reload);
    return (
        <>
            <Head
                crumbs={<Crumbs role={environment && role} />}
                title={role}
                tag={environment}
                answer={<Answer jobs={jobs} environment={environment} quota={environment ? null : quota.data} />}
            >
                <div className="acts">
                    <a className="btn" href={`/scheduler?view=secrets&${new URLSearchParams(scope)}`}>
                        Secrets
                    </a>
                    <SubmitButton />
                </div>
            </Head>
            {quota.data && !environment && <Quotas quota={quota.data} />}
            <ApplicationTable applications={applications} status={status} />
            <ReadError of={summaries} what="the jobs" />
            {jobs?.length > 0 && <JobTable jobs={jobs} />}
            {jobs?.length === 0 && (
                <Notice title={`${environment ? `${role}/${environment}` : role} has no jobs`}>
                    Look at <a href="/scheduler?view=jobs">all jobs</a>.
                </Notice>
            )}
        </>
    );
}
