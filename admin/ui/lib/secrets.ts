// Stored secrets. The types follow api.thrift; no response has a value.
import { call } from "./api.js";
import { shellWord } from "./commands";
import type { JobKey } from "./deploy";
import { useEvents, usePoll, useRead } from "./live.js";

export interface Secret {
    role: string;
    name: string;
    changedMs: number;
    user: string;
    keyId: string;
    readable: boolean;
    jobs: JobKey[];
    moreJobs?: boolean;
}

export interface Secrets {
    secrets: Secret[];
    keyId?: string;
}

export const secretName = ({ role, name }: { role: string; name: string }) => `${role}/${name}`;

export const secretArgument = (cluster: string, secret: { role: string; name: string }) =>
    shellWord([cluster, secretName(secret)].filter(Boolean).join("/"));

/** Of a role, or with "" of all. Setting a secret is no event, so the list is polled. */
export function useSecrets(role: string) {
    const filter = role ? { role } : {};
    const read = useRead(() => call("listSecrets", filter), [role], 5000);
    useEvents({ ...filter, kinds: ["job"] }, read.reload);
    usePoll(read.reload);
    return read;
}
