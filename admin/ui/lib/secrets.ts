// Stored secrets. The types follow api.thrift; no response has a value.
import { shellWord } from "./commands";
import type { JobKey } from "./deploy";
import { useCall, useFollowing } from "./live.js";

export interface Secret {
    role: string;
    name: string;
    /** Only jobs of this environment get it. */
    environment?: string;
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

type Path = Pick<Secret, "role" | "name" | "environment">;

export const secretName = ({ role, name, environment }: Path) =>
    `${role}/${environment ? `${environment}/` : ""}${name}`;

export const secretKey = ({ role, name, environment }: Path) => ({ role, name, environment: environment || undefined });

export function secretArgument(cluster: string, { role, name, environment }: Path) {
    return shellWord([cluster, role, environment, name].filter(Boolean).join("/"));
}

/** Of a role, or with "" of all. Setting a secret is no event, so the list is polled. */
export function useSecrets(role: string, environment?: string) {
    const filter = role ? { role } : {};
    return useFollowing(useCall("listSecrets", { ...filter, environment }, 5000), { ...filter, kinds: ["job"] });
}
