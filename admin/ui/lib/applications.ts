// Applications and their releases. The types follow api.thrift, where 0 stands for none.
import { call, callFull } from "./api.js";
import type { JobDiff, JobKey } from "./deploy";
import { jobKey, jobName } from "./jobs.js";
import { useCall, useFollowing, useRead } from "./live.js";
import type { CallPlan } from "./plan";
import type { TaskExit } from "./status";

/** Neither a step of a release that changes no task nor the end of a destruction has an event. */
const ACTIVE_POLL_MS = 1000;

export interface ReleaseJob {
    key: JobKey;
    action: "NONE" | "CREATE" | "UPDATE" | "SCHEDULE" | "RUN" | "STOP";
    state: "WAITING" | "IN_PROGRESS" | "DONE" | "FAILED" | "ROLLING_BACK" | "ROLLED_BACK" | "KEPT";
    updateId?: string;
    startedMs: number;
    finishedMs: number;
    remark?: string;
    changes?: JobDiff["fields"];
}

export interface Release {
    application: JobKey;
    number: number;
    state: "QUEUED" | "DEPLOYING" | "ROLLING_BACK" | "SUCCEEDED" | "FAILED" | "ABORTED" | "REPLACED";
    user?: string;
    message?: string;
    values?: Record<string, string>;
    createdMs: number;
    replaces: number;
    revertsTo: number;
    jobs: ReleaseJob[];
    failure?: { job: JobKey; reason: string; details?: string; taskExit?: TaskExit; isAbort: boolean };
    summary: string;
    waitingFor?: string;
    awaitsPromotion?: JobKey;
}

export interface Application {
    key: JobKey;
    state: "RUNNING" | "RELEASING" | "RELEASE_FAILED" | "DEGRADED" | "STOPPED";
    isDown?: boolean;
    isMixed?: boolean;
    summary: string;
    release?: number;
    activeRelease?: number;
    queuedRelease?: number;
    revertsTo?: number;
    addresses: string[];
    jobNames: string[];
}

export interface ApplicationDetails extends Application {
    jobs: { key: JobKey; state: string; reason: string; release?: number; note?: string }[];
    releases: Release[];
}

export interface ReleaseRequest {
    file: string;
    values: Record<string, string>;
    prune: boolean;
    adopt: boolean;
    keepInstances: boolean;
    message?: string;
}

export interface ReleasePlan {
    release: Release;
    origin: "NEW" | "UNDER_WAY" | "UNCHANGED";
    warnings: string[];
    plan?: CallPlan;
    /** Requests for planJob. */
    changedJobs?: { description: { key: JobKey } }[];
}

export const hasEnded = ({ state }: Release) => !["QUEUED", "DEPLOYING", "ROLLING_BACK"].includes(state);

export const applicationUrl = ({ role, environment, name }: JobKey, release?: number) =>
    `/applications/${[role, environment, name].map(encodeURIComponent).join("/")}${release ? `?release=${release}` : ""}`;

/** From useClusterStatus(). */
type Status = { attention: { job: JobKey; isDown?: boolean }[] } | null;

/** The names of its services that have no available instance. */
export function servicesDown(app: Application, status: Status) {
    const down = status?.attention.filter((entry) => entry.isDown).map((entry) => jobName(entry.job));
    return app.jobNames.filter((name) => down?.includes(jobName({ ...app.key, name })));
}

/** The number that the main button offers: the current release itself while a later one may have changed jobs. */
export const revertOffer = (app: Application) => (app.isMixed || app.activeRelease ? app.release : app.revertsTo);

/** What runs after a failed release. */
export function runningSentence(app: Application & Partial<ApplicationDetails>, status: Status) {
    if (!app.release) return "No release has succeeded yet.";
    const hasOtherRelease = app.jobs?.some((job) => job.state === "RUNNING" && job.release !== app.release) ?? true;
    if (app.isMixed && hasOtherRelease) return `Some jobs have not returned to release ${app.release}.`;

    const isIdle = app.jobs?.every((job) => job.state !== "RUNNING");
    if (isIdle || servicesDown(app, status).length) return `Release ${app.release} is the current one.`;
    return `Release ${app.release} is running.`;
}

/** Whether a failed release has been undone, and the current one is healthy. A revert would then leave that. */
export const hasRecovered = (app: ApplicationDetails, status: Status) =>
    app.state === "RELEASE_FAILED" &&
    !app.isMixed &&
    !servicesDown(app, status).length &&
    app.jobs.every((job) => job.state !== "FAILING");

/** Of a role, or of all roles. With `job`, only the one that has it. */
export function useApplications(role = "", job?: JobKey): Application[] {
    const filter = role ? { role } : {};
    const args = job ? { job: jobKey(job) } : filter;
    const read = useFollowing(useCall("listApplications", args, 3000), { ...filter, kinds: ["job", "update"] });
    return (read.data as { applications: Application[] } | null)?.applications ?? [];
}

export async function getRelease(application: JobKey, number: number, withChanges = false): Promise<Release> {
    return (await call("getRelease", { application: jobKey(application), number, withChanges })).release;
}

/** The application with one release in full: that of this number, or else the one in progress or the newest. */
export function useApplication(key: JobKey, number: number) {
    const ask = async () => {
        const app: ApplicationDetails = await call("getApplication", { application: jobKey(key) });
        const isStored = app.releases.some((release) => release.number === number);
        return { app, release: await getRelease(key, isStored ? number : (app.activeRelease ?? 0)) };
    };
    const read = useRead(ask, [jobName(key), number]);
    const data = read.data as Awaited<ReturnType<typeof ask>> | null;
    useFollowing(read, { role: key.role }, ACTIVE_POLL_MS);
    return { ...read, data };
}

export async function planRelease(request: ReleaseRequest): Promise<ReleasePlan> {
    const { result, details, plan } = await callFull("planRelease", { request });
    const said = new Set((plan as CallPlan | undefined)?.steps.map(({ text }) => text));
    const messages: string[] = details.map((detail: { message: string }) => detail.message);
    return { ...result.releaseResult, plan, warnings: messages.filter((message) => !said.has(message)) };
}

/** The jobs of the plan for which the cluster has no room now. */
export async function findShortages({ changedJobs = [] }: ReleasePlan): Promise<string[]> {
    const found: string[] = [];
    for (const request of changedJobs) {
        const placement = (await call("planJob", { request }).catch(() => null))?.placement;
        const placeable = placement?.placeableWithSecrets ?? placement?.placeable;
        if (placement && placeable < placement.needed)
            found.push(`${request.description.key.name}: there is capacity for ${placeable} of ${placement.needed} instances.`);
    }
    return found;
}

// These two only choose the form and its fields. The scheduler reads the file.
export const looksLikeApplication = (file: string) =>
    /(^application|"application") *: *["']?[^\s/]+\/[^\s/]+\/[^\s/:"']+(["'\s]|$)/m.test(file) &&
    /(^jobs|"jobs") *:/m.test(file);

export const placeholdersOf = (file: string) => [
    ...new Set([...file.replaceAll("{{{{", "").matchAll(/\{\{ *([\w.-]+) *\}\}/g)].map((found) => found[1])),
];
