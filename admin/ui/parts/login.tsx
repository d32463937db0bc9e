// The user's name at the top, why a login has stopped working, and what only some users are offered.
import { useEffect, type ComponentProps, type ReactNode } from "react";
import { savedAuthorization } from "../lib/credentials";
import { fullTime } from "../lib/format.js";
import { readAllAgain, useLive } from "../lib/live.js";
import { DEPLOY_SOME_JOB, logOut, mustLogIn, SHARED_MS, useLogin, useMay, type Need, type Scope } from "../lib/login";
import { Notice } from "./basics.jsx";
import { LoginButton } from "./login-form";

export function IfAllowed({ method, scope, children }: { method: Need; scope?: Scope; children: ReactNode }) {
    return useMay(scope)(method) && children;
}

type ButtonProps = ComponentProps<"button"> & { method: Need; scope?: Scope };

export function AllowedButton({ method, scope, className = "btn", ...button }: ButtonProps) {
    return useMay(scope)(method) && <button className={className} {...button} />;
}

export const SubmitButton = () => (
    <IfAllowed method={DEPLOY_SOME_JOB}>
        <a className="btn go" href="/scheduler?view=submit">
            Submit a job
        </a>
    </IfAllowed>
);

/** No page can end a login with Kerberos. `isOfBrowser`: the browser's own password box may hold the login. */
export const LogoutButton = ({ className = "", isOfBrowser = false }) =>
    (savedAuthorization() || isOfBrowser) && (
        <button className={`link ${className}`} onClick={logOut}>
            Log out
        </button>
    );

export function User() {
    const { login } = useLogin();
    if (login && mustLogIn(login)) return <LoginButton className="user">Log in</LoginButton>;

    // A login that the scheduler rejects has no user, and can still be ended.
    if (!login?.user) return <LogoutButton className="user" />;

    const expiresMs = login.token?.expiresMs;
    return (
        <>
            <span className="user one" title={expiresMs ? `The token expires on ${fullTime(expiresMs)}` : login.user}>
                <span className="dim opt">{login.token ? "Token" : "User"}</span> <b>{login.user}</b>
            </span>
            <LogoutButton className="user" isOfBrowser={!login.usesKerberos} />
        </>
    );
}

export function LoginTrouble() {
    const { login, rejection, reload } = useLogin();

    // Ask again when the event stream ends, which is all that a quiet page sees of a revoked token.
    const hasLostStream = !useLive().live && !!login?.token;
    useEffect(() => {
        if (!hasLostStream) return;
        const timer = setTimeout(reload, SHARED_MS);
        return () => clearTimeout(timer);
    }, [hasLostStream]);

    // Let the page's buttons learn of an invalid token. Not after a 401, where each read has a password checked.
    const hasInvalidToken = rejection?.status === 403;
    useEffect(() => {
        if (hasInvalidToken) readAllAgain();
    }, [hasInvalidToken]);

    if (!rejection) return null;
    return (
        <Notice className="red banner" icon="failed" title={rejection.message}>
            <LoginButton>Log in again</LoginButton>
        </Notice>
    );
}
