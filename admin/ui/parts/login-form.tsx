// The form to log in: as a dialog, which leaves the page and its input alone, and for a page of its own.
import { useState, type FormEvent, type ReactNode } from "react";
import { logIn } from "../lib/login";
import { Dialog } from "./dialog.jsx";
import { Icon } from "./icons.jsx";

export function LoginForm({ onClose }: { onClose?: () => void }) {
    const [state, setState] = useState<{ isBusy?: boolean; error?: string }>({});
    const onSubmit = async (e: FormEvent<HTMLFormElement>) => {
        e.preventDefault();
        const fields = new FormData(e.currentTarget);
        setState({ isBusy: true });
        try {
            await logIn(String(fields.get("username")).trim(), String(fields.get("password")));
            setState({});
            onClose?.();
        } catch (error) {
            setState({ error: (error as Error).message });
        }
    };
    return (
        <form className="login" method="post" onSubmit={onSubmit}>
            <label>
                User name
                <input
                    name="username"
                    autoComplete="username"
                    autoCapitalize="none"
                    spellCheck="false"
                    autoFocus={!onClose}
                    data-first
                />
                <span className="small">Leave it empty for a token.</span>
            </label>
            <label>
                Password or token
                <input name="password" type="password" autoComplete="current-password" required />
            </label>
            {state.error && (
                <p className="refused" role="alert">
                    <Icon name="failed" /> {state.error}
                </p>
            )}
            <div className="acts">
                <button className="btn go" disabled={state.isBusy}>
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
