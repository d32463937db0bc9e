// The text of a form stays with its entry of the browser's history, so that Back and Forward bring it back.
import { useState } from "react";

export function useDraft<T>(name: string, initial: T): [T, (value: T) => void] {
    const [value, setValue] = useState<T>(() => history.state?.[name] ?? initial);
    const keep = (next: T) => {
        setValue(next);
        try {
            history.replaceState({ ...history.state, [name]: next }, "");
        } catch {
            // Browsers limit how often and how much a page may store there. The next key stores the text again.
        }
    };
    return [value, keep];
}
