// The file from which a new release starts.
import { callFull, type ApiError } from "./api.js";
import { planRelease, type Release, type ReleasePlan, type ReleaseRequest } from "./applications";
import type { JobKey } from "./deploy";
import { jobKey } from "./jobs.js";

export interface PresentFile extends ReleaseRequest {
    /** It is written from the release's jobs, so it has neither comments nor placeholders. */
    isExported: boolean;
    warnings: string[];
}

/** null: the scheduler rejects the file. Any other failure says nothing about it, and is thrown. */
const tryPlan = (request: ReleaseRequest) =>
    planRelease(request).catch((error: ApiError) => {
        if (error.code !== "INVALID_REQUEST") throw error;
        return null;
    });

const countUnchanged = ({ release }: ReleasePlan) => release.jobs.filter(({ action }) => action === "NONE").length;

/** `isCurrent` is false if no release has succeeded yet. */
export async function readPresentFile(application: JobKey, number: number, isCurrent: boolean): Promise<PresentFile> {
    const args = { application: jobKey(application), number, withFile: true };
    const { result, details } = await callFull("getRelease", args);
    const { release, fileText, exportedFile } = result.releaseResult;
    const request = { file: fileText, values: release.values ?? {}, prune: false, adopt: false, keepInstances: false };

    // Take the user's own text only if it describes what runs. It may name local files, or a revert may have left a
    // database on its later version.
    let plan = fileText ? await tryPlan(request) : null;
    const isExported = !plan || (isCurrent && (release as Release).jobs.some(({ state }) => state === "KEPT"));
    if (isExported) {
        request.file = exportedFile;
        plan = await tryPlan(request);
    }

    // Keep the numbers of instances if the file would otherwise undo a scaling.
    if (plan?.origin === "NEW") {
        const kept = await tryPlan({ ...request, keepInstances: true });
        if (kept) request.keepInstances = kept.origin === "UNCHANGED" || countUnchanged(kept) > countUnchanged(plan);
    }

    const warnings = isExported ? details.map((detail: { message: string }) => detail.message) : [];
    return { ...request, isExported, warnings };
}
