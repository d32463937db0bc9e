// Thousands of things as small squares on one canvas.
import { useEffect, useRef, useState, useSyncExternalStore } from "react";

const STEP = 10;
const GAP = 2;

const DARK = matchMedia("(prefers-color-scheme: dark)");

function watchTheme(onChange) {
    DARK.addEventListener("change", onChange);
    return () => DARK.removeEventListener("change", onChange);
}

/** colourOf(item) names a token. describe(item) is shown for the square under the pointer. */
export function Squares({ items, row = 100, colourOf, describe, onOpen, label, hint }) {
    const canvas = useRef();
    const dark = useSyncExternalStore(watchTheme, () => DARK.matches);
    const [under, setUnder] = useState(null);
    const rows = Math.ceil(items.length / row);
    useEffect(() => {
        const style = getComputedStyle(document.documentElement);
        const c = canvas.current.getContext("2d");
        const scale = Math.min(2, devicePixelRatio || 1);
        const colours = {};
        canvas.current.width = row * STEP * scale;
        canvas.current.height = rows * STEP * scale;
        c.scale(scale, scale);
        items.forEach((item, at) => {
            const token = colourOf(item);
            c.fillStyle = colours[token] ??= style.getPropertyValue(token);
            c.fillRect((at % row) * STEP, Math.floor(at / row) * STEP, STEP - GAP, STEP - GAP);
        });
    }, [items, dark]);
    const itemAt = (e) => {
        const box = canvas.current.getBoundingClientRect();
        const x = Math.min(row - 1, Math.floor(((e.clientX - box.left) / box.width) * row));
        return items[Math.floor(((e.clientY - box.top) / box.height) * rows) * row + x] ?? null;
    };
    return (
        <>
            <canvas
                ref={canvas}
                className="big"
                role="img"
                aria-label={label}
                onMouseMove={(e) => setUnder(itemAt(e))}
                onMouseLeave={() => setUnder(null)}
                onClick={(e) => itemAt(e) && onOpen(itemAt(e))}
            />
            <p className="under dim small">{under ? describe(under) : hint}</p>
        </>
    );
}
