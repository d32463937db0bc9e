// Views that show only the main part until the user asks for all.
import { useState } from "react";

/** [whether all is shown, the button that switches] */
export function useSwitch(more: string, fewer: string, className = "link") {
    const [showsAll, setShowsAll] = useState(false);
    const button = (
        <button className={className} onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? fewer : more}
        </button>
    );
    return [showsAll, button] as const;
}

/** [the rows to show, the button that switches]. There is no button for a list that is short anyway. */
export function useFew<Row>(rows: Row[], few: number, { most = Infinity, more = "", fewer = "Fewer" } = {}) {
    const [showsAll, button] = useSwitch(more || `All ${rows.length}`, fewer, "link small");
    return [rows.slice(0, showsAll ? most : few), rows.length > few && button] as const;
}
