// In a dialog that stops instances: the choice to go ahead although the scheduler would wait.
import { useState } from "react";

export function useEvenIfBlocked() {
    const [isChecked, setChecked] = useState(false);

    /** `isBlocked`: the plan has an obstacle. */
    const choice = (isBlocked: boolean) =>
        (isBlocked || isChecked) && (
            <label className="check">
                <input type="checkbox" checked={isChecked} onChange={(e) => setChecked(e.target.checked)} />
                Stop instances even if their replacements cannot start
            </label>
        );
    if (!isChecked) return { choice, fields: {}, option: "" };
    return { choice, fields: { evenIfBlocked: true }, option: " --even-if-blocked" };
}
