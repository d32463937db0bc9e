// What needs attention in the cluster.
import { runningSentence } from "../lib/applications";
import { count, duration, megabytes, number } from "../lib/format.js";
import { agentUrl, isProduction, jobName, jobUrl, updateUrl } from "../lib/jobs.js";
import { explain, lacks, sentence } from "../lib/reasons.js";
import { updateWord, word } from "../lib/states.js";
import { byUser, plainMessage } from "../lib/messages";
import { isSymptom, mergeTroubles } from "../lib/troubles";
import { unprotectedProduction } from "../parts/backups";
import { Name } from "../parts/basics.jsx";
import { useSwitch } from "../parts/few";
import { useHeld } from "../parts/held.jsx";
import { Icon } from "../parts/icons.jsx";

const MOST_TROUBLES = 8;
const MOST_NAMED = 3;

const waitText = (w) => {
    const n = count(w.tasks, "task");
    const verb = w.tasks === 1 ? "waits" : "wait";
    if (w.vetoes.length === 1 && lacks(w, "CPUS"))
        return `${n} ${verb} for an agent with ${count(w.needs.cpus, "unreserved CPU")}`;
    if (w.vetoes.length === 1 && lacks(w, "RAM"))
        return `${n} ${verb} for an agent with ${megabytes(w.needs.ramMb)} unreserved`;
    return `${n} ${verb} for an agent`;
};

/** How much of the missing resource the best agent has. */
export function mostFree(w) {
    const { most } = w;
    if (!most) return null;
    if (lacks(w, "CPUS")) return `no agent has more than ${number(most.cpus)} CPUs unreserved`;
    if (lacks(w, "RAM")) return `no agent has more than ${megabytes(most.ramMb)} unreserved`;
    return null;
}

function failingWords({ instances, reasonCode }) {
    const isOne = instances.length === 1;
    if (reasonCode === "CRASHED") return isOne ? "has crashed" : "have crashed";
    if (reasonCode === "UNHEALTHY") return isOne ? "is unhealthy" : "are unhealthy";
    return isOne ? "keeps failing" : "keep failing";
}

const ATTENTION = {
    FAILED: ["failed", "The job has failed", "run_failed"],
    FAILING: ["failed", "The job is failing", "job_unavailable"],
    WAITING: ["waiting", "The job is waiting", "job_pending"],
};

/** The jobs that the scheduler reports, except those that are listed with more detail. */
function otherJobs(status, listed) {
    const names = new Set(listed.map((t) => jobName(t.job)));
    const explained = new Set(listed.filter(isSymptom).map((t) => jobName(t.job)));
    return (status?.attention ?? [])
        .filter(({ job, isDown }) => !(isDown ? explained : names).has(jobName(job)))
        .map(({ job, state, reason }) => {
            const [icon, what, kind] = ATTENTION[state];
            const why = plainMessage(reason);
            return { key: "j" + jobName(job), kind, icon, job, what, why, open: ["See why", jobUrl(job)] };
        });
}

const ICONS = { job_pending: "waiting", successor_blocked: "waiting", update_stuck: "paused", agent_lost: "lost" };

function actionFor({ kind, job, host, path }, onConfirm) {
    if (kind === "mass_failure") return onConfirm && ["Start them…", onConfirm];
    if (kind === "scheduler_missing") return ["See the log", "#log"];
    if (kind === "no_usable_agent") return ["See agents", path];
    if (kind === "release_failed") return ["Open release", path];
    if (host) return ["Open agent", agentUrl(host)];
    return job && ["See why", jobUrl(job)];
}

/** A row for each entry of the scheduler's list of problems. */
export const problemRows = (status, onConfirm) =>
    (status?.problems ?? []).map((p) => ({
        key: p.id,
        kind: p.kind,
        isUrgent: p.level !== "NOTE",
        isCritical: p.level === "CRITICAL",
        icon: ICONS[p.kind] ?? "failed",
        job: p.job,
        url: p.kind === "release_failed" && p.path, // its `job` is an application
        host: p.host ?? p.scheduler ?? "Cluster",
        what: p.title,
        why: p.reason,
        since: p.sinceMs,
        open: actionFor(p, onConfirm),
    }));

/** Rows that say more about a job than its problem of the kinds in `explains`. */
function detailRows(c, updates) {
    const failing = c.failing.map((f) => ({
        key: "f" + jobName(f),
        explains: ["job_crashing", "job_unavailable"],
        icon: f.last.status === "LOST" ? "lost" : "failed",
        job: f,
        what: `${count(f.instances.length, "instance")} ${failingWords(f)}`,
        why: plainMessage(f.last.message) || word(f.last.status),
        since: f.since,
        open: ["See output", jobUrl(f)],
    }));
    const waiting = c.waiting
        .filter((w) => explain(w))
        .map((w) => ({
            key: "w" + jobName(w) + w.reason,
            explains: ["job_pending"],
            icon: "waiting",
            job: w,
            what: waitText(w),
            why: sentence(mostFree(w) ?? explain(w)) + (mostFree(w) && w.most.host ? `; ${w.most.host} has the most` : ""),
            since: w.since,
            open: ["See why", jobUrl(w)],
        }));
    const paused = updates.map((u) => ({
        key: "u" + u.key.id,
        explains: ["update_stuck"],
        icon: "paused",
        job: u.key.job,
        what: `An update is ${updateWord(u.state.status)}`,
        why: `Review the update${byUser(u.user)}, then continue it or roll it back`,
        since: u.state.lastModifiedTimestampMs,
        open: ["Review update", updateUrl(u.key.job, u.key.id)],
    }));
    return [...failing, ...waiting, ...paused].map((row) => ({ ...row, kind: row.explains[0] }));
}

/** [down, others]: the row of each service that is down, and the other rows. In both, production is first. */
function splitOffDown(rows, status) {
    const names = new Set(status?.attention.filter((a) => a.isDown).map((a) => jobName(a.job)));
    const [down, others] = [[], []];
    for (const row of [...rows].sort((a, b) => isProduction(b.job) - isProduction(a.job))) {
        if (isSymptom(row) && names.delete(jobName(row.job))) down.push({ ...row, icon: "failed", isDown: true });
        else others.push(row);
    }
    return [down, others];
}

/** A failed release says which release runs instead. */
function withRunningRelease(row, applications, status) {
    const app = row.kind === "release_failed" && applications.find(({ key }) => jobName(key) === jobName(row.job));
    return app?.state === "RELEASE_FAILED" ? { ...row, what: `${row.what}. ${runningSentence(app, status)}` } : row;
}

/** This is not in the scheduler's list of problems, since some data needs no backup. */
function backupRows(data) {
    const names = unprotectedProduction(data);
    if (!names.length) return [];

    const more = names.length > MOST_NAMED ? ` and ${names.length - MOST_NAMED} more` : "";
    const cure = data.offsite ? 'Add "data.backup" to the job file.' : "Set up backups with aurora-setup init --offsite.";
    const why = `${names.slice(0, MOST_NAMED).join(", ")}${more}. ${cure}`;
    const open = ["See backups", "#backups"];
    return [{ key: "backups", icon: "waiting", host: "Production data", what: "Never backed up", why, open }];
}

/** The scheduler's problems and notices, and the other jobs that it says need attention. */
export function listTroubles(c, { status, updates, applications, data }, onConfirm) {
    const problems = problemRows(status, onConfirm);
    const ofJobs = problems.filter((p) => p.job).map((p) => withRunningRelease(p, applications, status));
    const named = new Set([...ofJobs, ...(status?.attention ?? [])].map(({ job }) => jobName(job)));
    const details = detailRows(c, updates).filter(({ job }) => named.has(jobName(job)));
    const explains = (d, p) => d.explains.includes(p.kind) && jobName(d.job) === jobName(p.job);

    // A detail knows only the last few crashes, so a row is as old as the problems that it explains.
    const since = (d) => Math.min(d.since, ...ofJobs.filter((p) => explains(d, p)).map((p) => p.since));
    const jobs = [
        ...details.map((d) => ({ ...d, since: since(d) })),
        ...ofJobs.filter((p) => !details.some((d) => explains(d, p))),
    ];
    const notices = (status?.notices ?? [])
        .filter((n) => !n.job)
        .map(({ message }) => {
            const [what, ...why] = message.split(". ");
            const open = ["See the log", "#log"];
            return { key: "n" + what, icon: "failed", host: "Cluster", what, why: why.join(". "), open };
        });
    const [down, others] = splitOffDown(mergeTroubles([...jobs, ...otherJobs(status, jobs)], applications), status);
    others.splice(others.filter((row) => isProduction(row.job)).length, 0, ...backupRows(data));

    // Only a cluster that can start nothing goes before the services that are down, since it is their cause.
    const critical = problems.filter((p) => p.isCritical && !p.job);
    const urgent = problems.filter((p) => p.isUrgent && !p.isCritical && !p.job);
    const rest = problems.filter((p) => !p.isUrgent && !p.job);
    return [...critical, ...down, ...urgent, ...notices, ...others, ...rest];
}

/** target: an address, or a function. */
function Opener({ target, ...rest }) {
    if (typeof target === "string") return <a className="btn s quiet" href={target} {...rest} />;
    return <button className="btn s quiet" onClick={target} {...rest} />;
}

const Trouble = ({ t, now }) => (
    <li className={t.isDown ? "down" : undefined}>
        <Icon name={t.icon} />
        <div className="who">
            {t.job ? <Name text={jobName(t.job)} href={t.url || jobUrl(t.job)} /> : <Name text={t.host} />}
        </div>
        <p>
            {t.isDown && <b className="t-failed">Down: </b>}
            {t.what}
        </p>
        <p className="why">
            {t.why}
            {t.also?.map(({ key, job, what, why }) => (
                <span key={key} className="also">
                    <b>{t.kind === "release_failed" ? job.name : what}:</b> {why}
                </span>
            ))}
        </p>
        <span className="since">{t.since && duration(now - t.since, true)}</span>
        {t.open?.[1] && <Opener target={t.open[1]}>{t.open[0]}</Opener>}
    </li>
);

export function Troubles({ troubles, now }) {
    const [shown, hold, button] = useHeld(troubles, (t) => t.key);
    const [all, toggle] = useSwitch(`Show all ${shown.length}`, "Show fewer");
    if (!shown.length) return null;
    return (
        <section className="panel" aria-label="Needs attention" {...hold}>
            <ul className="todo">
                {(all ? shown : shown.slice(0, MOST_TROUBLES)).map((t) => (
                    <Trouble key={t.key} t={t} now={now} />
                ))}
            </ul>
            {(shown.length > MOST_TROUBLES || button) && (
                <p className="pf">
                    {button} {shown.length > MOST_TROUBLES && toggle}
                </p>
            )}
        </section>
    );
}
