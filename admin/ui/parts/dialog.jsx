// Dialogs: each asks its question with a number and says what happens, what stays, and the same as a command.
import { useEffect, useId, useRef, useState } from "react";
import { Icon } from "./icons.jsx";

/**
 * The browser makes the page behind it inert, keeps the focus inside, and puts it back. The focus begins at what has
 * data-first.
 */
export function Dialog({ title, onClose, children, foot = null }) {
    const box = useRef();
    const id = useId();
    useEffect(() => {
        const dialog = box.current;
        dialog.showModal();
        dialog.querySelector("[data-first]")?.focus();
        return () => dialog.close();
    }, []);
    return (
        <dialog
            ref={box}
            aria-labelledby={id}
            onCancel={(e) => (e.preventDefault(), onClose())}
            onClick={(e) => e.target === box.current && onClose()}
        >
            <div className="inside">
                <h2 id={id}>{title}</h2>
                {children}
                {foot}
            </div>
        </dialog>
    );
}

/**
 * steps: [[icon, what happens], ...]. typed: what must be typed before the button works. run() does it; it may refuse
 * by throwing.
 * isDanger: what was lost can't be brought back.
 * @param {{ children?: import("react").ReactNode, [prop: string]: any }} props
 */
export function Confirm({
    title,
    steps,
    children = null,
    typed = "",
    command,
    keep,
    action,
    isDanger = false,
    isReady = true,
    run,
    onClose,
}) {
    const [text, setText] = useState("");
    const [state, setState] = useState({ busy: false, error: null });
    const canRun = isReady && !state.busy && (!typed || text.trim() === typed);
    const onSubmit = async (e) => {
        e.preventDefault();
        if (!canRun) return;
        setState({ busy: true, error: null });
        try {
            await run();
            onClose(true);
        } catch (error) {
            setState({ busy: false, error });
        }
    };
    return (
        <Dialog title={title} onClose={() => onClose(false)}>
            <form onSubmit={onSubmit}>
                <div className="body">
                    <ul className="conseq">
                        {steps.filter(Boolean).map(([icon, what], i) => (
                            <li key={i}>
                                <Icon name={icon} />
                                <p>{what}</p>
                            </li>
                        ))}
                    </ul>
                    {children}
                    {typed && (
                        <label>
                            <span className="strong">
                                Type <code>{typed}</code> to confirm
                            </span>
                            <input
                                name="confirm"
                                value={text}
                                onChange={(e) => setText(e.target.value)}
                                data-first
                                autoComplete="off"
                                spellCheck="false"
                            />
                        </label>
                    )}
                    {command && isReady && (
                        <div>
                            <p className="dim small">The same from the command line</p>
                            <code className="cli">{command}</code>
                        </div>
                    )}
                    {state.error && (
                        <p className="refused" role="alert">
                            <Icon name="failed" /> {state.error.message}
                        </p>
                    )}
                </div>
                <div className="foot">
                    <button
                        type="button"
                        className="btn"
                        onClick={() => onClose(false)}
                        data-first={typed ? undefined : ""}
                    >
                        {keep}
                    </button>
                    <button className={`btn ${isDanger ? "bad" : "go"}`} disabled={!canRun}>
                        {state.busy ? "Asking the scheduler…" : action}
                    </button>
                </div>
            </form>
        </Dialog>
    );
}
