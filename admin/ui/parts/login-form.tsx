// The form to log in: as a dialog, which leaves the page and its input alone, and for a page of its own.
import { useState, type FormEvent, type ReactNode } from "react";
import { useAttempt } from "../lib/attempt";
import { logIn } from "../lib/login";
import { Dialog } from "./dialog.jsx";
import { Field, Refusal } from "./fields";

export function LoginForm({ onClose }: { onClose?: () => void }) {
    const { isBusy, error, attempt } = useAttempt();
    const onSubmit = (e: FormEvent<HTMLFormElement>) => {
        e.preventDefault();
        const fields = new FormData(e.currentTarget);
        attempt(() => logIn(String(fields.get("username")).trim(), String(fields.get("password"))).then(onClose));
    };
    return (
        <form className="login" method="post" onSubmit={onSubmit}>
            <Field
                label="User name"
                hint="Leave it empty for a token."
                name="username"
                autoComplete="username"
                autoCapitalize="none"
                spellCheck="false"
                autoFocus={!onClose}
                data-first
            />
            <Field label="Password or token" name="password" type="password" autoComplete="current-password" required />
            <Refusal error={error} />
            <div className="acts">
                <button className="btn go" disabled={isBusy}>
                    Log in
                </button>
                {onClose && (
                    <button type="button" className="btn" onClick={onClose}>
                        Not now
                    </button>
                )}
            </div>
        </form>
    );
}

export function LoginButton({ className = "", children }: { className?: string; children: ReactNode }) {
    const [isOpen, setOpen] = useState(false);
    const close = () => setOpen(false);
    return (
        <>
            <button className={`link ${className}`} onClick={() => setOpen(true)}>
                {children}
            </button>
            {isOpen && (
                <Dialog title="Log in" onClose={close}>
                    <LoginForm onClose={close} />
                </Dialog>
            )}
        </>
    );
}
