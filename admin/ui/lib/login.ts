// Who is logged in, and what the scheduler lets that user do. The types follow api.thrift.
import { call, type ApiError } from "./api.js";
import type { JobKey } from "./deploy";
import { readAllAgain, useRead } from "./live.js";

export interface Login {
    user?: string;
    loginsRequired: boolean;
    token?: { expiresMs?: number };
    methods: string[];
    mayDeploySome: boolean;
    maySetSomeSecret: boolean;
    mayConfirmMassFailure: boolean;
    usesKerberos: boolean;
    denial?: string;
}

/** A job, an environment, a role, or with {} the cluster. */
export type Scope = Partial<JobKey>;

/** The many buttons of a page share one call for this long. */
export const SHARED_MS = 2000;
const calls = new Map<string, Promise<Login>>();

function getLogin({ role, environment, name }: Scope, method?: string): Promise<Login> {
    const args = role ? { job: { role, environment, name }, method } : { method };
    const key = JSON.stringify(args);
    const shared = calls.get(key);
    if (shared) return shared;

    const asked = call("getLogin", args);
    calls.set(key, asked);
    setTimeout(() => calls.delete(key), SHARED_MS);
    return asked;
}

/** `rejection` says why the scheduler does not accept the browser's credentials. */
export function useLogin(scope: Scope = {}, method?: string) {
    const read = useRead(() => getLogin(scope, method), [scope.role, scope.environment, scope.name, method]);
    const error = read.error as ApiError | null;
    const rejection = error?.status === 401 || error?.status === 403 ? error : null;
    return { ...read, login: read.data as Login | null, rejection };
}

/** Has the browser ask for credentials. The page stays, with all that has been typed into it. */
export async function logIn() {
    const response = await fetch("/login", { redirect: "manual" }).catch(() => null);
    if (response?.type !== "opaqueredirect") return; // only a valid login is redirected

    calls.clear();
    readAllAgain();
}

/** Not with Kerberos: browsers send a ticket only when a call demands it, so an unknown user may well have one. */
export const mustLogIn = (login: Login) => login.loginsRequired && !login.user && !login.usesKerberos;

/** A method, or another test of the login. */
export type Need = string | ((login: Login) => boolean);

export const DEPLOY_SOME_JOB: Need = (login) => login.mayDeploySome;

/** Whether to offer an action. The scheduler has the last word, so it is offered if getLogin itself fails. */
export function useMay(scope?: Scope): (need: Need) => boolean {
    const { login, error, rejection } = useLogin(scope);
    return (need) => {
        if (rejection) return false;
        if (!login) return !!error;
        if (!login.user) return !mustLogIn(login);
        return typeof need === "string" ? login.methods.includes(need) : need(login);
    };
}

/** Why the user may not send a form, as a sentence. `scope` is undefined until the form's text has named it. */
export function useDenial(method: string, scope?: Scope): string | undefined {
    const { login, rejection } = useLogin(scope, scope && method);
    if (rejection) return rejection.message;
    if (login && mustLogIn(login)) return "Log in to make this change.";
    return scope && login?.denial;
}
