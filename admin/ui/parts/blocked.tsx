// In a dialog that stops instances: the choice to go ahead although the scheduler would wait.
import { useState } from "react";
import { Check } from "./fields";

const LABEL = "Stop instances even if their replacements cannot start";

export function useEvenIfBlocked() {
    const [isChecked, setChecked] = useState(false);

    /** `isBlocked`: the plan has an obstacle. */
    const choice = (isBlocked: boolean) =>
        (isBlocked || isChecked) && <Check label={LABEL} checked={isChecked} onCheck={setChecked} />;
    if (!isChecked) return { choice, fields: {}, option: "" };
    return { choice, fields: { evenIfBlocked: true }, option: " --even-if-blocked" };
}
