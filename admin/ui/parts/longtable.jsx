// A table of any length, of which only the rows in sight exist.
import { useEffect, useRef, useState } from "react";
import { Heads } from "./basics.jsx";

const ROW_PX = 33;
const SPARE = 12; // rows above and below what is in sight

const Space = ({ rows }) =>
    rows > 0 && (
        <tr className="space" aria-hidden="true">
            <td style={{ height: rows * ROW_PX }} />
        </tr>
    );

export function LongTable({ columns, unseen, rows, render, label }) {
    const body = useRef();
    const [range, setRange] = useState([0, 60]);
    useEffect(() => {
        const update = () => {
            const top = -body.current.getBoundingClientRect().top;
            const first = Math.max(0, Math.floor(top / ROW_PX) - SPARE);
            const last = Math.ceil((top + innerHeight) / ROW_PX) + SPARE;
            setRange((old) => (old[0] === first && old[1] === last ? old : [first, Math.max(last, first + 30)]));
        };
        update();
        addEventListener("scroll", update, { passive: true });
        addEventListener("resize", update);
        return () => {
            removeEventListener("scroll", update);
            removeEventListener("resize", update);
        };
    }, [rows.length]);
    const first = Math.min(range[0], Math.max(0, rows.length - 1));
    const shown = rows.slice(first, range[1]);
    return (
        <table className="long" aria-label={label} aria-rowcount={rows.length + 1}>
            <Heads columns={columns} unseen={unseen} />
            <tbody ref={body}>
                <Space rows={first} />
                {shown.map((row, i) => render(row, first + i))}
                <Space rows={rows.length - first - shown.length} />
            </tbody>
        </table>
    );
}
