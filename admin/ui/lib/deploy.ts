// The scheduler's methods for job files. To the UI a job file is only text. The types follow api.thrift.
import { callFull } from "./api.js";
import { jobKey, jobUrl, updateUrl } from "./jobs.js";
import { STARTED_FROM_THE_UI } from "./messages";

export interface JobKey {
    role: string;
    environment: string;
    name: string;
}

export interface JobDiff {
    instances: { first: number; last: number }[];
    fields: { field: string; before?: string; after?: string }[];
}

export interface UpdateSettings {
    maxFailedInstances: number;
    minWaitInInstanceRunningMs: number;
    rollbackOnFailure: boolean;
    updateStrategy: Record<string, { groupSize?: number; groupSizes?: number[]; autopauseAfterBatch?: boolean }>;
}

/** What every response about one job has. */
interface JobResponse {
    revision: string;
    warnings: string[];
}

export interface Plan extends JobResponse {
    action: "NONE" | "CREATE" | "UPDATE" | "SCHEDULE";
    inPlace?: boolean;
    description: { key: JobKey; cronSchedule?: string };
    rejection?: string;
    added: number;
    updated: number;
    removed: number;
    unchanged: number;
    diffs: JobDiff[];
    placement: { needed: number; placeable: number; obstacles: { reason: string; agents: number }[] };
    quota?: Record<"quota" | "before" | "after", object>;
    settings?: UpdateSettings;
    canaries?: number;
    extra?: number;
    extrasObstacle?: string;
}

export interface ExportedJob extends JobResponse {
    name: string;
    file: string;
}

async function callAboutJob<Result>(method: string, args: object): Promise<Result & JobResponse> {
    const { result, revision, details, plan } = await callFull(method, args);
    const warnings = details.map((detail: { message: string }) => detail.message);

    // The plan of a job's file has only harms.
    for (const harm of plan?.steps ?? []) warnings.push(harm.text);
    return { ...(Object.values(result)[0] as Result), revision, warnings };
}

export const planJob = (file: string) => callAboutJob<Plan>("planJob", { request: { file } });

/** What a revert would change. */
export async function planRevert(job: JobKey, version: number): Promise<Plan> {
    const { file } = await callAboutJob<{ file: string }>("exportJobVersion", { job: jobKey(job), version });
    return planJob(file);
}

/** The job with its update settings. `path` is "role/environment/name". */
export async function exportJob(path: string): Promise<ExportedJob> {
    const [role, environment, name] = path.split("/");
    const exported = await callAboutJob<{ file: string }>("exportJobVersion", { job: { role, environment, name } });
    return { ...exported, name: path };
}

/** Fails with JOB_UPDATING_ERROR unless the job still has this revision. Returns the address that shows the outcome. */
export async function applyJob(file: string, revision: string): Promise<string> {
    const { key, update } = await callAboutJob<{ key: JobKey; update?: { id: string } }>(
        `applyJob?revision=${encodeURIComponent(revision)}`,
        { request: { file, message: STARTED_FROM_THE_UI } },
    );
    return update ? updateUrl(key, update.id) : jobUrl(key);
}

// A change of only the update settings has the action NONE, and still makes a version.
export const changesNothing = (result: Pick<Plan, "action" | "inPlace">): boolean =>
    result.action === "NONE" && !result.inPlace;
