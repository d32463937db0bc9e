// The cell of the instance table that has the state of each sidecar.
import { family, word } from "../lib/states.js";
import type { SidecarStatus } from "../lib/status";
import { Icon } from "../parts/icons.jsx";

function stateWord({ status, healthy }: SidecarStatus): string {
    if (healthy === undefined) return word(status).toLowerCase();
    return healthy ? "healthy" : "unhealthy";
}

const iconOf = ({ status, healthy }: SidecarStatus) => (healthy === false ? "failed" : family(status));
const isWell = (sidecar: SidecarStatus) => iconOf(sidecar) === "running";

/** The cell has one line, so trouble comes first. */
export function SidecarStates({ sidecars = [] }: { sidecars?: SidecarStatus[] }) {
    const sorted = [...sidecars.filter((s) => !isWell(s)), ...sidecars.filter(isWell)];
    return (
        <td className="one" title={sorted.map((s) => `${s.name} ${stateWord(s)}`).join(", ")}>
            {sorted.map((s) => (
                <span key={s.name}>
                    <Icon name={iconOf(s)} /> {s.name} <span className="dim">{stateWord(s)}</span>{" "}
                </span>
            ))}
        </td>
    );
}
