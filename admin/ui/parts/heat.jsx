// The agents as a map of how full they are.
import { useState } from "react";
import { hasUnlimitedCpus } from "../lib/agents";
import { count, percent } from "../lib/format.js";
import { grouped } from "../lib/grouped";
import { agentUrl } from "../lib/jobs.js";
import { go } from "../lib/route.js";
import { Choice, PaddedPanel } from "./basics.jsx";
import { Icon } from "./icons.jsx";
import { Squares } from "./squares.jsx";

const MOST_CELLS = 600;
const MOST_GROUPS = 12;
const LEVELS = 6;
const RESOURCES = [
    ["cpus", "CPU"],
    ["ramMb", "Memory"],
    ["diskMb", "Disk"],
];
const WORDS = { cpus: "CPUs", ramMb: "memory", diskMb: "disk" };

export const share = (a, what) => (a.total?.[what] ? a.used[what] / a.total[what] : 0);
const level = (part) => Math.min(LEVELS - 1, Math.floor(part * LEVELS));

/** What matters more than how full it is: [class, icon, words], or null. */
export function special(a) {
    if (a.active === false) return ["m-lost", "lost", "unreachable"];
    if (a.mode === "DRAINING") return ["m-drain", "stopping", "draining"];
    if (a.mode === "DRAINED") return ["m-off", "killed", "drained"];
    if (a.mode === "SCHEDULED" || a.maintenanceMs) return ["m-drain", "waiting", "due for maintenance"];
    return null;
}

/** By rack, if the agents say where they are: [[name, agents], ...]. */
function groupsOf(agents) {
    const groups = grouped(agents, (a) => a.attributes?.rack ?? "");
    if (groups.size === 1 || groups.size > MOST_GROUPS) return [["", agents]];
    return [...groups].sort(([a], [b]) => String(a).localeCompare(b, "en", { numeric: true }));
}

const describe = (a, what) =>
    `${a.host}: ${special(a)?.[2] ?? `${percent(a.used[what], a.total?.[what])} of ${WORDS[what]} reserved`}`;

const Cell = ({ a, what }) => {
    const state = special(a);
    const n = level(share(a, what));
    return (
        <a
            href={agentUrl(a.host)}
            className={`h ${state ? state[0] : n ? "h" + n : ""}`}
            title={describe(a, what)}
            aria-label={describe(a, what)}
            tabIndex="-1"
        >
            {state && <Icon name={state[1]} />}
        </a>
    );
};

const TOKENS = { "m-lost": "--lost", "m-drain": "--stopping", "m-off": "--line" };

const Rack = ({ rack, agents, what }) => (
    <>
        <span>
            {rack && (
                <>
                    <span className="opt">rack </span>
                    {rack}
                </>
            )}
        </span>
        <div>
            {agents.map((a) => (
                <Cell key={a.id ?? a.host} a={a} what={what} />
            ))}
        </div>
    </>
);

export function Heat({ agents }) {
    const [chosen, setWhat] = useState(null);
    const what = chosen ?? (agents.some(hasUnlimitedCpus) ? "ramMb" : "cpus");
    const known = agents.filter((a) => a.total);
    const sum = (member) => known.reduce((n, a) => n + a[member][what], 0);
    const specials = new Map();
    for (const s of agents.map(special).filter(Boolean)) specials.set(s[2], [s, (specials.get(s[2])?.[1] ?? 0) + 1]);
    const title = `${count(agents.length, "agent")}${known.length ? `, ${percent(sum("used"), sum("total"))} of ${WORDS[what]} reserved` : ""}`;
    return (
        <PaddedPanel
            title={title}
            id="agents"
            right={<Choice label="Resource" value={what} onChange={setWhat} options={RESOURCES} />}
        >
            {agents.length > MOST_CELLS ? (
                <Squares
                    items={agents}
                    colourOf={(a) => TOKENS[special(a)?.[0]] ?? `--heat-${level(share(a, what))}`}
                    describe={(a) => describe(a, what)}
                    onOpen={(a) => go(agentUrl(a.host))}
                    label={`${title}. The page of agents has them as a table.`}
                    hint="Press one to open it"
                />
            ) : (
                <div className="heat">
                    {groupsOf(agents).map(([rack, own]) => (
                        <Rack key={rack} rack={rack} agents={own} what={what} />
                    ))}
                </div>
            )}
            <div className="legend">
                <span>
                    {WORDS[what][0].toUpperCase() + WORDS[what].slice(1)} reserved: free{" "}
                    <span className="ramp">
                        {Array.from({ length: LEVELS }, (_, i) => (
                            <i key={i} className={`h ${i ? "h" + i : ""}`} />
                        ))}
                    </span>{" "}
                    full
                </span>
                {[...specials.values()].map(([[name, icon, words], n]) => (
                    <span key={words}>
                        <i className={`h ${name}`}>
                            <Icon name={icon} />
                        </i>{" "}
                        {words} {n}
                    </span>
                ))}
                <a href="/scheduler?view=agents">All as a table</a>
            </div>
        </PaddedPanel>
    );
}
