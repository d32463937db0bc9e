// What tasks print: as a panel, and as a drawer at the bottom of the page.
import { useEffect, useMemo, useRef, useState } from "react";
import {
    ESCAPES,
    failedSidecar,
    findOutputs,
    firstStream,
    outputUrl,
    removedText,
    sandboxOf,
    STREAMS,
    useOutput,
} from "../lib/output.js";
import { ENDED } from "../lib/states.js";
import { Choice, Name } from "./basics.jsx";
import { FileLink } from "./file-link";

const MOST_LINES = 3000;
const TIME = /^\[?\d{2,4}[-:/]?\d{2}[-:/]?\d{2}[\dT:.,Z+ -]*\]?(?=\s)|^[IWEF]\d{4} [\d:.]+(?=\s)/;
const BAD = /\b(error|fatal|panic|exception|traceback|cannot|failed|out of memory|killed|segmentation fault)\b/i;

function Line({ text }) {
    const time = TIME.exec(text)?.[0];
    const rest = time ? text.slice(time.length) : text;
    if (BAD.test(rest)) return <b>{text + "\n"}</b>;
    return (
        <>
            {time && <i>{time}</i>}
            {rest + "\n"}
        </>
    );
}

export function Log({ text, label, end, innerRef, onScroll }) {
    const lines = useMemo(() => text.replace(ESCAPES, "").replace(/\n$/, "").split("\n").slice(-MOST_LINES), [text]);
    return (
        <pre className="log" tabIndex="0" aria-label={label} ref={innerRef} onScroll={onScroll}>
            {lines.map((line, i) => (
                <Line key={i} text={line} />
            ))}
            {end && <i>{end}</i>}
        </pre>
    );
}

/** The note below the last line, or null. */
function endNote({ text, error, removed, isOver, empty }) {
    if (error) return error.message;
    if (removed) return `${removedText(removed)}. A task with more disk keeps more.`;
    if (text) return null;
    if (empty) return empty;
    return isOver ? "It printed nothing here." : "It has printed nothing yet.";
}

/** The log stays at its end, unless the reader has scrolled up. */
export function FollowedLog({ text, error = null, removed = 0, isOver = false, empty = "", label }) {
    const box = useRef();
    const atEnd = useRef(true);
    useEffect(() => {
        if (atEnd.current && box.current) box.current.scrollTop = box.current.scrollHeight;
    }, [text, error]);
    const onScroll = () => {
        const b = box.current;
        atEnd.current = b.scrollHeight - b.scrollTop - b.clientHeight < 24;
    };
    if (text === null) return <pre className="log">{error ? <i>{error.message}</i> : <i>Reading…</i>}</pre>;
    return (
        <Log
            text={text || ""}
            label={label}
            end={endNote({ text, error, removed, isOver, empty })}
            innerRef={box}
            onScroll={onScroll}
        />
    );
}

/**
 * The choice of what to read: {files, own, sidecar, choice, controls}. `choice` can be passed as `first` to another one.
 * Without it, a terminated task opens where it has printed something.
 */
export function useFile(task, sidecars = [], first = null) {
    const [stream, setStream] = useState(first?.stream ?? null);
    const [found, setFound] = useState(null);
    const [chosen, setChosen] = useState(first?.chosen ?? null);
    useEffect(() => {
        let gone = false;
        findOutputs(task.id)
            .catch(() => [{ name: "", folder: "" }])
            .then((list) => !gone && setFound(list));
        return () => (gone = true);
    }, [task.id]);

    const outputs = found && [
        ...found,
        ...sidecars.map((name) => ({ name: `Sidecar ${name}`, folder: "", sidecar: name })),
    ];
    const index = chosen ?? Math.max(0, outputs?.findIndex((o) => o.sidecar === failedSidecar(task)) ?? 0);
    const output = outputs?.[index];
    useEffect(() => {
        if (!output) return;
        const choose = (best) => setStream((old) => old ?? best);
        if (stream || !ENDED.has(task.status)) choose("both");
        else firstStream(task.id, output).then(choose, () => choose("both"));
    }, [!!output]);

    const controls = (
        <>
            {outputs?.length > 1 && (
                <select aria-label="Process" value={index} onChange={(e) => setChosen(+e.target.value)}>
                    {outputs.map((o, i) => (
                        <option key={o.name} value={i}>
                            {o.name || "Main process"}
                        </option>
                    ))}
                </select>
            )}
            <Choice
                label="Stream"
                value={stream}
                onChange={setStream}
                options={[
                    ["both", "Both"],
                    ["stdout", "stdout"],
                    ["stderr", "stderr"],
                    ["executor", "Executor"],
                ]}
            />
        </>
    );
    const common = { sidecar: output?.sidecar, choice: { stream, chosen: index }, controls };
    if (stream === "executor") return { files: ["stderr"], own: 0, ...common };
    if (!output || !stream) return { files: [], own: 1, ...common };
    const streams = stream === "both" ? (output.streams ?? STREAMS) : [stream];
    return { files: streams.map((name) => output.folder + name), own: 1, ...common };
}

/** task: {id, instance, host}. Follows its output until closed. */
export function Drawer({ task, sidecars, first, onClose }) {
    const { files, own, sidecar, controls } = useFile(task, sidecars, first);
    const output = useOutput(task.id, files, { own, sidecar });
    const isOver = ENDED.has(task.status);
    useEffect(() => {
        const before = document.activeElement;
        document.body.classList.add("has-drawer");
        const onKey = (e) => e.key === "Escape" && !document.querySelector("dialog[open]") && onClose();
        addEventListener("keydown", onKey);
        return () => {
            document.body.classList.remove("has-drawer");
            removeEventListener("keydown", onKey);
            before?.focus?.();
        };
    }, []);
    return (
        <section className="drawer" aria-label={`Output of instance ${task.instance}`}>
            <header>
                <h2>Output of instance {task.instance}</h2>
                {task.host && <Name text={task.host} className="dim small" />}
                {controls}
                {!isOver && (
                    <span className="live opt">
                        <i />
                        <span className="dim">Following</span>
                    </span>
                )}
                <div className="right">
                    {files.map((file) => (
                        <FileLink
                            key={file}
                            className="btn s opt"
                            href={outputUrl("download", { ...sandboxOf(task.id, sidecar), file, offset: 0, skip: 1 })}
                            download={file.split("/").pop()}
                        >
                            Download {file.split("/").pop()}
                        </FileLink>
                    ))}
                    <button className="btn s" onClick={onClose}>
                        Close <span className="dim opt">Esc</span>
                    </button>
                </div>
            </header>
            <FollowedLog {...output} isOver={isOver} label={`Output of instance ${task.instance}`} />
        </section>
    );
}
