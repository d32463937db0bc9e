// Parts of the commands that dialogs show. Users paste them into a shell.
import type { JobKey } from "./deploy";
import { ranges } from "./format.js";
import { jobName } from "./jobs.js";

export const shellWord = (text: string) => (/^[\w./:,=@-]*$/.test(text) ? text : `'${text.replace(/'/g, "'\\''")}'`);

/** "cluster/role/environment/name/0-2,5" */
export function jobArgument(cluster: string, job: JobKey, instances?: number[] | null): string {
    const list = instances && ranges(instances).replace(/–/g, "-").replace(/ /g, "");
    return shellWord([cluster, jobName(job), list].filter(Boolean).join("/"));
}
