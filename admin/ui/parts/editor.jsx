// A text with numbered lines, the file that it may come from, and what the scheduler says of it.
import { useRef, useState } from "react";
import { ErrorText, Hint } from "./fields";

export function Editor({ value, onChange, rows = 7, label }) {
    const lines = value.split("\n").length;
    const shown = Math.max(rows, lines);
    return (
        <div className="editor">
            <pre aria-hidden="true">{Array.from({ length: shown }, (_, i) => i + 1).join("\n")}</pre>
            <textarea
                rows={shown}
                spellCheck="false"
                aria-label={label}
                value={value}
                onChange={(e) => onChange(e.target.value)}
            />
        </div>
    );
}

/** file.text() would assume UTF-8, and replace the bytes that are not. Null if the encoding is unknown. */
async function readText(file) {
    const bytes = new Uint8Array(await file.arrayBuffer());
    let encoding = "utf-8";
    if (bytes[0] === 0xff && bytes[1] === 0xfe) encoding = "utf-16le";
    if (bytes[0] === 0xfe && bytes[1] === 0xff) encoding = "utf-16be";
    try {
        return new TextDecoder(encoding, { fatal: true }).decode(bytes);
    } catch {
        return null;
    }
}

export function OpenFile({ onText }) {
    const input = useRef();
    const [error, setError] = useState(null);
    const onFile = async (e) => {
        const [file] = e.target.files;
        if (!file) return;
        const text = await readText(file);
        setError(text === null ? "The file is neither UTF-8 nor UTF-16. " : null);
        if (text !== null) onText(text);
        e.target.value = "";
    };
    return (
        <>
            <ErrorText error={error} />
            <input ref={input} type="file" accept=".json,.yaml,.yml" hidden onChange={onFile} />
            <button type="button" className="btn s" onClick={() => input.current.click()}>
                Open a file
            </button>
        </>
    );
}

/** @param {{ warnings?: string[] }} props */
export const Warnings = ({ warnings = [] }) =>
    warnings.map((warning) => (
        <Hint icon="waiting" className="t-waiting" key={warning}>
            {warning}
        </Hint>
    ));

export const Verdict = ({ plan, error }) => (
    <>
        {error ? (
            <Hint icon="failed" className="t-failed" role="alert">
                {error}
            </Hint>
        ) : (
            <Hint icon={plan ? "done" : "waiting"}>{plan ? "The job file is valid." : "Checking…"}</Hint>
        )}
        <Warnings warnings={plan?.warnings} />
    </>
);
