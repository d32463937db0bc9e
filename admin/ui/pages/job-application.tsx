// The application that a job belongs to.
import { applicationUrl, useApplications } from "../lib/applications";
import type { JobKey } from "../lib/deploy";
import { Name, Panel } from "../parts/basics.jsx";

export function ApplicationPanel({ job }: { job: JobKey }) {
    const [app] = useApplications(job.role, job);
    if (!app) return null;
    return (
        <Panel title="Application">
            <div className="pb names">
                <Name text={app.key.name} href={applicationUrl(app.key)} className="strong" />
                <p className="dim">{app.summary}</p>
            </div>
        </Panel>
    );
}
