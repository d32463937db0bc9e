// What tasks print: as a panel, and as a drawer at the bottom of the page.
import { useEffect, useMemo, useRef, useState } from "react";
import { findOutputs, outputUrl, useOutput } from "../lib/output.js";
import { Choice, Name } from "./basics.jsx";

const MOST_LINES = 3000;
const TIME = /^\[?\d{2,4}[-:/]?\d{2}[-:/]?\d{2}[\dT:.,Z+ -]*\]?(?=\s)|^[IWEF]\d{4} [\d:.]+(?=\s)/;
const BAD = /\b(error|fatal|panic|exception|traceback|cannot|failed|out of memory|killed|segmentation fault)\b/i;
const ESCAPES = /\x1b\[[\d;?]*[A-Za-z]/g;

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

/** The log stays at its end, unless the reader has scrolled up. */
export function FollowedLog({ text, error, label }) {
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
            end={error ? error.message : text ? null : "It has printed nothing yet."}
            innerRef={box}
            onScroll={onScroll}
        />
    );
}

/** The choice of what to read: {file, own, controls}. */
export function useFile(taskId) {
    const [stream, setStream] = useState("stdout");
    const [outputs, setOutputs] = useState(null);
    const [chosen, setChosen] = useState(0);
    useEffect(() => {
        let gone = false;
        setOutputs(null);
        const plain = [{ name: "", folder: "" }];
        if (taskId)
            findOutputs(taskId).then(
                (found) => !gone && setOutputs(found),
                () => !gone && setOutputs(plain),
            );
        return () => (gone = true);
    }, [taskId]);
    const output = outputs?.[chosen] ?? outputs?.[0];
    const controls = (
        <>
            {outputs?.length > 1 && (
                <select aria-label="Process" value={chosen} onChange={(e) => setChosen(+e.target.value)}>
                    {outputs.map((o, i) => (
                        <option key={o.name} value={i}>
                            {o.name}
                        </option>
                    ))}
                </select>
            )}
            <Choice
                label="Stream"
                value={stream}
                onChange={setStream}
                options={[
                    ["stdout", "stdout"],
                    ["stderr", "stderr"],
                    ["executor", "Executor"],
                ]}
            />
        </>
    );
    if (stream === "executor") return { file: "stderr", own: 0, controls };
    return { file: output ? output.folder + stream : null, own: 1, controls };
}

/** task: {id, instance, host}. Follows its output until closed. */
export function Drawer({ task, onClose }) {
    const { file, own, controls } = useFile(task.id);
    const output = useOutput(task.id, file, { own });
    const closeButton = useRef();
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
                <span className="live opt">
                    <i />
                    <span className="dim">Following</span>
                </span>
                <div className="right">
                    {file && (
                        <a className="btn s opt" href={outputUrl("download", { task: task.id, file })} download>
                            Download
                        </a>
                    )}
                    <button className="btn s" onClick={onClose} ref={closeButton}>
                        Close <span className="dim opt">Esc</span>
                    </button>
                </div>
            </header>
            <FollowedLog {...output} label={`Output of instance ${task.instance}`} />
        </section>
    );
}
