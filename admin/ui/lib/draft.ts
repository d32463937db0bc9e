// The text of a form stays with its entry of the browser's history, so that Back and Forward bring it back.
// The entry holds only a key: a browser ignores all navigation for a while if a page changes the entry too often.
import { useState } from "react";

/** Of the present entry. */
function keyOf(name: string): string {
    if (!history.state?.draft) history.replaceState({ ...history.state, draft: `${Date.now()}-${Math.random()}` }, "");
    return `draft ${history.state?.draft} ${name}`;
}

export function useDraft<T>(name: string, initial: T): [T, (value: T) => void] {
    const [key] = useState(() => keyOf(name));
    const [value, setValue] = useState<T>(() => JSON.parse(sessionStorage.getItem(key) ?? "null") ?? initial);
    const keep = (next: T) => {
        setValue(next);
        try {
            sessionStorage.setItem(key, JSON.stringify(next));
        } catch {
            // The tab's storage is full. The form still has its text, and Back must not bring an earlier one.
            sessionStorage.removeItem(key);
        }
    };
    return [value, keep];
}
