// Lists of updates.
import { call } from "./api.js";
import type { JobKey } from "./deploy";
import { jobName } from "./jobs.js";
import { useEvents, useRead } from "./live.js";

/** The summaries that a JobUpdateQuery selects. They are read again when an update changes its status. */
export function useUpdates(query: { role?: string; jobKey?: JobKey }, pauseMs?: number) {
    const ask = async () => (await call("getJobUpdateSummaries", { jobUpdateQuery: query })).updateSummaries ?? [];
    const updates = useRead(ask, [query], pauseMs);
    const want = { kinds: ["update"], role: query.role, job: query.jobKey && jobName(query.jobKey) };
    useEvents(want, (events: { status?: string }[]) => events.some((e) => e.status) && updates.reload());
    return updates;
}
