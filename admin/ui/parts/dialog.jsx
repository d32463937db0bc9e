// Dialogs: each asks its question with a number and says what happens, what stays, and the same as a command.
import { createContext, useContext, useEffect, useId, useRef, useState } from "react";
import { useAttempt } from "../lib/attempt";
import { Refusal } from "./fields";
import { Icon } from "./icons.jsx";

/**
 * The browser makes the page behind it inert, keeps the focus inside, and puts it back. The focus begins at what has
 * data-first.
 */
export function Dialog({ title, onClose, children }) {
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
            </div>
        </dialog>
    );
}

/** The function that closes a Confirm. Its argument says whether the action was done. */
export const Closing = createContext(null);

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
}) {
    const onClose = useContext(Closing);
    const [text, setText] = useState("");
    const { isBusy, error, attempt } = useAttempt();
    const canRun = isReady && !isBusy && (!typed || text.trim() === typed);
    const onSubmit = (e) => {
        e.preventDefault();
        if (canRun) attempt(() => run().then(() => onClose(true)));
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
                    <Refusal error={error} />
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
                        {isBusy ? "Asking the scheduler…" : action}
                    </button>
                </div>
            </form>
        </Dialog>
    );
}
