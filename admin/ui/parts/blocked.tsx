// In a dialog that stops instances: what the scheduler would wait for, and the choice to go ahead regardless.
import { useState } from "react";
import { callFull } from "../lib/api.js";
import { useRead } from "../lib/live.js";
import { Icon } from "./icons.jsx";

const WARNING = /^warning: /i;

async function readWarnings(method: string, args: object) {
    const { details = [] } = (await callFull(`${method}?dryRun`, args)) as { details?: { message: string }[] };
    return details.filter(({ message }) => WARNING.test(message)).map(({ message }) => message.replace(WARNING, ""));
}

/**
 * Makes a dry run of the call, unless `args` is null. `canWait` is false for a method that always goes ahead;
 * `hasObstacle` is true if the dialog itself shows one.
 */
export function useBlocked(method: string, args: object | null, { canWait = true, hasObstacle = false }) {
    const [isChecked, setChecked] = useState(false);
    const read = useRead(async () => (args ? readWarnings(method, args) : []), [method, args]);
    const warnings = (read.data ?? []) as string[];
    const isBlocked = hasObstacle || warnings.length > 0;
    const hasChoice = canWait && isBlocked;
    const goesAhead = isBlocked && (isChecked || !canWait);

    const notice = (
        <>
            {warnings.map((warning) => (
                <p key={warning} className="refused" role="status">
                    <Icon name="waiting" /> {warning}
                </p>
            ))}
            {hasChoice && (
                <label className="check">
                    <input type="checkbox" checked={isChecked} onChange={(e) => setChecked(e.target.checked)} />
                    Stop instances even if their replacements cannot start
                </label>
            )}
        </>
    );
    if (!goesAhead) return { notice, fields: {}, option: "" };
    return { notice, fields: { evenIfBlocked: true }, option: " --even-if-blocked" };
}
