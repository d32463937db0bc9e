// Instances as a grid in which the place tells the number.
import { useRef } from "react";
import { count } from "../lib/format.js";
import { countStates } from "../lib/instances.js";
import { FAMILIES, FAMILY_WORD } from "../lib/states.js";
import { Icon } from "./icons.jsx";
import { Squares } from "./squares.jsx";

const MOST_CELLS = 400;

function cellClass(state) {
    if (state === "running") return "cell";
    return ["done", "killed"].includes(state) ? "cell s-next" : `cell s-${state}`;
}

function useArrows() {
    const box = useRef();
    const onKeyDown = (e) => {
        const cells = [...box.current.children];
        const columns = getComputedStyle(box.current).gridTemplateColumns.split(" ").length;
        const now = cells.indexOf(document.activeElement);
        const toEnd = cells.length - 1 - now;
        const steps = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns, Home: -now, End: toEnd };
        if (!(e.key in steps)) return;

        e.preventDefault();
        cells[now < 0 ? 0 : now + steps[e.key]]?.focus();
    };
    return { ref: box, onKeyDown };
}

const LEGEND = [...FAMILIES].reverse().concat("next");

function Legend({ items, words, hint }) {
    const counts = countStates(items);
    return (
        <div className="legend">
            {LEGEND.filter((state) => counts[state]).map((state) => (
                <span key={state}>
                    <i className={cellClass(state)}>{!["running", "next"].includes(state) && <Icon name={state} />}</i>
                    {words[state]} {counts[state]}
                </span>
            ))}
            {hint && <span>{hint}</span>}
        </div>
    );
}

const SmallGrid = ({ items, words, urlOf, onOpen }) => (
    <div
        className="cells"
        role="group"
        tabIndex="0"
        aria-label={`${count(items.length, "instance")}; arrow keys move from one to the next`}
        {...useArrows()}
    >
        {items.map((i) => (
            <a
                key={i.number}
                href={urlOf(i)}
                className={cellClass(i.state)}
                tabIndex="-1"
                aria-label={`${i.number}: ${words[i.state]}`}
                onClick={
                    onOpen &&
                    ((e) => {
                        if (e.ctrlKey || e.metaKey || e.shiftKey) return;
                        e.preventDefault();
                        onOpen(i);
                    })
                }
            >
                {!["running", "next", "done"].includes(i.state) && <Icon name={i.state} />}
                {i.number}
            </a>
        ))}
    </div>
);

const COLOURS = { running: "--running-soft", done: "--done", killed: "--line", next: "--line" };

const BigGrid = ({ items, words, onOpen }) => (
    <Squares
        items={items}
        colourOf={(i) => COLOURS[i.state] ?? `--${i.state}`}
        describe={(i) => `${i.number}: ${words[i.state]}${i.task?.host ? " on " + i.task.host : ""}`}
        onOpen={onOpen}
        label={`${count(items.length, "instance")}, ${count(items.filter((i) => i.state !== "running").length, "of them", "of them")} not running. The table has them all.`}
        hint="100 a row, from 0"
    />
);

/** items: [{number, state}], by number. words: what the states are called here. */
export function InstanceGrid({ items, words = FAMILY_WORD, urlOf, onOpen, hint }) {
    const Grid = items.length > MOST_CELLS ? BigGrid : SmallGrid;
    return (
        <>
            <Grid items={items} words={words} urlOf={urlOf} onOpen={onOpen} />
            <Legend items={items} words={words} hint={hint} />
        </>
    );
}
