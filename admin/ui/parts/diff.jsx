// Configurations side by side.
import { splitChange } from "../lib/config.js";
import { count } from "../lib/format.js";
import { diffLines } from "../lib/line-diff";
import { Table } from "./basics.jsx";
import { useSwitch } from "./few";

const ChangedLines = ({ text, other, Tag }) => (
    <code className="wrap lines" tabIndex={0}>
        {diffLines(text, other).map((line, i) =>
            line.isChanged ? (
                <Tag key={i}>{line.text}</Tag>
            ) : (
                <span key={i} className={line.skipped ? "dim" : undefined}>
                    {line.skipped ? `… ${count(line.skipped, "line")}` : line.text}
                </span>
            ),
        )}
    </code>
);

function Changed({ text, other, Tag }) {
    if (text === null) return <span className="dim">–</span>;
    if (other?.trim().includes("\n") && text.trim().includes("\n"))
        return <ChangedLines text={text} other={other} Tag={Tag} />;
    const [before, middle, after] = splitChange(text, other);
    return (
        <code className="wrap" tabIndex={text.length > 400 || text.includes("\n") ? 0 : undefined}>
            {before}
            {middle && <Tag>{middle}</Tag>}
            {after}
        </code>
    );
}

/** A long text scrolls by itself, also by keyboard. */
const Value = ({ text }) => (
    <code className="wrap" tabIndex={text.length > 400 || text.split("\n").length > 10 ? 0 : undefined}>
        {text}
    </code>
);

const Same = ({ rows }) => rows.map((r) => `${r.name} ${r.texts[0]}`).join(" · ");

/** rows: [{name, texts, same, isDetail}]. Without `heads` there is one column. `marks` are the columns' elements for what differs. */
export function FieldTable({ heads, marks, rows }) {
    const [all, toggle] = useSwitch("Show all", heads ? "Show only what differs" : "Show less");
    const differing = rows.filter((r) => !r.same);
    const same = rows.filter((r) => r.same);
    const short = same.filter((r) => !r.isDetail);
    if (!heads) return <OneConfig rows={rows} all={all} toggle={toggle} />;
    return (
        <>
            <table className="diff">
                <thead>
                    <tr>
                        <th className="field">
                            <span className="sr">Field</span>
                        </th>
                        {heads.map((h, i) => (
                            <th key={i}>{h}</th>
                        ))}
                    </tr>
                </thead>
                <tbody>
                    {(all ? rows : differing).map((r) => (
                        <tr key={r.name}>
                            <td className="dim">{r.name}</td>
                            {r.same ? (
                                <td colSpan={heads.length}>
                                    <Value text={r.texts[0]} />
                                </td>
                            ) : (
                                r.texts.map((t, i) => (
                                    <td key={i}>
                                        <Changed text={t} other={r.texts[i ? 0 : 1]} Tag={marks?.[i] ?? "mark"} />
                                    </td>
                                ))
                            )}
                        </tr>
                    ))}
                    {!differing.length && !all && (
                        <tr>
                            <td colSpan={heads.length + 1}>Nothing differs.</td>
                        </tr>
                    )}
                </tbody>
            </table>
            <p className="pf dim" hidden={!same.length}>
                {!all && short.length > 0 && (
                    <span className="clamp">
                        The same in all: <Same rows={short.filter((r) => r.texts[0].length < 60)} />.{" "}
                    </span>
                )}
                {toggle}
            </p>
        </>
    );
}

/** The fields of a JobDiff as rows. */
export const changeRows = (fields, prefix = "") =>
    fields.map(({ field, before = null, after = null }) => ({ name: prefix + field, texts: [before, after] }));

const OneConfig = ({ rows, all, toggle }) => (
    <>
        <Table className="diff one-config">
            {rows
                .filter((r) => all || !r.isDetail)
                .map((r) => (
                    <tr key={r.name}>
                        <td className="dim field">{r.name}</td>
                        <td>
                            <Value text={r.texts[0]} />
                        </td>
                    </tr>
                ))}
        </Table>
        {rows.some((r) => r.isDetail) && <p className="pf">{toggle}</p>}
    </>
);
