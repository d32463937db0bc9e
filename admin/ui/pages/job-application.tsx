// The application that a job belongs to.
import { applicationUrl, useApplications } from "../lib/applications";
import type { JobKey } from "../lib/deploy";
import { Name, PaddedPanel } from "../parts/basics.jsx";

export function ApplicationPanel({ job }: { job: JobKey }) {
    const [app] = useApplications(job.role, job);
    if (!app) return null;
    return (
        <PaddedPanel title="Application" body="names">
            <Name text={app.key.name} href={applicationUrl(app.key)} className="strong" />
            <p className="dim">{app.summary}</p>
        </PaddedPanel>
    );
}
