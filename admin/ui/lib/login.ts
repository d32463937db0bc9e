// Who is logged in, and what the scheduler lets that user do. The types follow api.thrift.
import { useRef } from "react";
import { call, callFull, type ApiError } from "./api.js";
import {
    authorizationOf,
    forgetAuthorization,
    loginHeaders,
    saveAuthorization,
    watchAuthorization,
} from "./credentials";
import type { JobKey } from "./deploy";
import { readAllAgain, sendWants, useRead } from "./live.js";

export interface Login {
    user?: string;
    loginsRequired: boolean;
    token?: { expiresMs?: number; grants: { kind: string; value?: string }[] };
    mayRead: boolean;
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

    // Keep a login that has ended, so that the page can name it, and offer to log in again.
    const last = useRef<Login | null>(null);
    last.current = (read.data as Login | null) ?? last.current;
    return { ...read, login: last.current, rejection };
}

function onLogin() {
    calls.clear();
    sendWants();
    readAllAgain();
}

/** Throws the reason if the scheduler rejects the login. The page stays, with all that has been typed into it. */
export async function logIn(name: string, password: string) {
    const authorization = authorizationOf(name, password);
    const noToken = new Error("That is not a token. With a password, give the user name too.");
    const headers = loginHeaders(authorization);
    const { result } = await callFull("getLogin", {}, { headers }).catch((error: ApiError) => {
        throw !name && error.status === 401 ? noToken : error;
    });
    if (!result.login.user) throw noToken;

    saveAuthorization(authorization);
    onLogin();
}

/** A browser forgets the login of its own password box only when the scheduler rejects another one for the same realm. */
function endLoginOfBrowser() {
    return new Promise((resolve) => {
        const request = new XMLHttpRequest();
        request.open("POST", "/api/v1/getLogin", true, "logout", "logout");
        request.setRequestHeader("Authorization", authorizationOf("logout", "logout"));
        request.timeout = 5000;
        request.onloadend = resolve;
        request.send("{}");
    });
}

/** Loads the page again, so that it no longer shows what only that user may read. */
export async function logOut() {
    forgetAuthorization();
    const left: Login | null = await call("getLogin", {}).catch(() => null);
    if (left?.user && !left.usesKerberos) await endLoginOfBrowser();
    location.reload();
}

export const followLoginOfOtherTabs = () =>
    watchAuthorization((isLoggedIn) => (isLoggedIn ? onLogin() : location.reload()));

/** The first role or environment that the login's token may deploy, within `role` unless that is "". */
export function deployedScope({ token }: Login, role: string): Scope | undefined {
    return token?.grants
        .filter(({ kind }) => kind === "DEPLOY")
        .map(({ value = "" }) => value.split("/"))
        .map(([own, environment]) => ({ role: own, environment: environment?.includes("*") ? undefined : environment }))
        .find((scope) => !scope.role.includes("*") && (!role || scope.role === role));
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
