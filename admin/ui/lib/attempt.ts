// The state of a button's action: whether it is under way, and why it has failed.
import { useState } from "react";

export function useAttempt() {
    const [state, setState] = useState<{ isBusy?: boolean; error?: string }>({});
    const attempt = async (action: () => Promise<unknown>) => {
        setState({ isBusy: true });
        try {
            await action();
            setState({});
        } catch (error) {
            setState({ error: (error as Error).message });
        }
    };
    return { ...state, attempt, forget: () => setState({}) };
}
