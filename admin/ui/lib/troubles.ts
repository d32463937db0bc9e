// One trouble is one row: the symptoms of a job are merged, and so are a failed release and what it has left behind.
import type { Application } from "./applications";
import type { JobKey } from "./deploy";
import { grouped } from "./grouped";
import { jobName } from "./jobs.js";

export interface JobTrouble {
    key: string;
    /** As in the scheduler's list of problems. */
    kind: string;
    /** Of a failed release: its application. */
    job: JobKey;
    what: string;
    why: string;
    since?: number;
    /** The rows that were merged into this one. */
    also?: JobTrouble[];
}

/** Signs that a job does not run as it should, causes first. A task without a place cannot recover from a crash. */
const SYMPTOMS = [
    "job_pending",
    "successor_blocked",
    "job_crashing",
    "job_unavailable",
    "job_unreachable",
    "run_failed",
    "run_overdue",
    "job_failing_requests",
    "update_stuck",
    "update_failed",
];
const LEFT_BY_A_RELEASE = ["update_failed", "run_failed"];

function releaseBehind(row: JobTrouble, rows: JobTrouble[], applications: Application[]) {
    if (!LEFT_BY_A_RELEASE.includes(row.kind)) return undefined;

    const hasJob = ({ key, jobNames }: Application) =>
        jobNames.some((name) => jobName({ ...key, name }) === jobName(row.job));
    const app = applications.find(hasJob);
    const release = app && rows.find(({ kind, job }) => kind === "release_failed" && jobName(job) === jobName(app.key));

    // What has failed after the release is a trouble of its own.
    return release && (row.since ?? 0) <= (release.since ?? 0) ? release : undefined;
}

export function mergeTroubles(rows: JobTrouble[], applications: Application[]): JobTrouble[] {
    const ownKey = (row: JobTrouble) => (isSymptom(row) ? jobName(row.job) : row.key);
    const groups = grouped(rows, (row) => releaseBehind(row, rows, applications)?.key ?? ownKey(row));
    return [...groups].map(([key, group]) => {
        const [cause, ...also] = group.sort((a, b) => SYMPTOMS.indexOf(a.kind) - SYMPTOMS.indexOf(b.kind));
        return { ...cause, key, also };
    });
}

export const isSymptom = ({ kind }: JobTrouble) => SYMPTOMS.includes(kind);
