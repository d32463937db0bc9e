// The extra instances of update.surge, below the job's own.
import type { JobKey } from "../lib/deploy";
import { instanceUrl } from "../lib/jobs.js";
import { family, word } from "../lib/states.js";
import { Icon } from "./icons.jsx";

interface Extra {
    number: number;
    status: string;
    isFailing: boolean;
}

export function Extras({ job, extras }: { job: JobKey; extras: Extra[] }) {
    if (!extras.length) return null;
    return (
        <p className="pf extras">
            <span className="dim">Extra, while instances are replaced:</span>
            {extras.map(({ number, status, isFailing }) => (
                <a key={number} href={instanceUrl(job, number)} title={word(status)}>
                    <Icon name={isFailing ? "failed" : family(status)} /> {number}
                </a>
            ))}
        </p>
    );
}
