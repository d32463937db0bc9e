// Applications as rows, trouble first.
import { applicationUrl, runningSentence, servicesDown, type Application } from "../lib/applications";
import { isProduction, jobName } from "../lib/jobs.js";
import { isSafe } from "../lib/links.js";
import { Name, Panel, Table } from "./basics.jsx";
import { useFew } from "./few";
import { Icon } from "./icons.jsx";

const FEW = 12;
const FEW_ADDRESSES = 3;

/** [icon, word], the most urgent first. */
const STATES = {
    DOWN: ["failed", "Down"],
    RELEASE_FAILED: ["failed", "Release failed"],
    DEGRADED: ["waiting", "Degraded"],
    RELEASING: ["starting", "Releasing"],
    RUNNING: ["running", "Running"],
    STOPPED: ["killed", "Stopped"],
};
const ORDER = Object.keys(STATES);

export const downSentence = (names: string[]) => `No instance of ${names.join(", ")} is available.`;

export const Addresses = ({ urls }: { urls: string[] }) => (
    <div className="names">
        {urls.map((url) => (
            <Name key={url} text={url} href={isSafe(url) && !url.includes("*") ? url : undefined} />
        ))}
    </div>
);

interface Props {
    applications: Application[];
    status: Parameters<typeof servicesDown>[1];
}

export function ApplicationTable({ applications, status }: Props) {
    const rows = applications.map((app) => {
        const down = servicesDown(app, status);
        if (down.length) return { ...app, state: "DOWN" as const, summary: downSentence(down) };
        if (app.isDown) return { ...app, state: "DOWN" as const };
        return app.state === "RELEASE_FAILED" ? { ...app, summary: runningSentence(app, status) } : app;
    });
    rows.sort((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state) || +isProduction(b.key) - +isProduction(a.key));
    const [shown, toggle] = useFew(rows, FEW);
    if (!rows.length) return null;

    return (
        <Panel title="Applications" right={toggle}>
            <Table
                className="list"
                aria-label="Applications"
                columns={{ Application: "w280", Release: "w80", State: "", Addresses: "w30" }}
            >
                {shown.map(({ key, release, state, summary, addresses }) => {
                    const [icon, word] = STATES[state];
                    return (
                        <tr key={jobName(key)}>
                            <td>
                                <Name text={jobName(key)} href={applicationUrl(key)} className="strong" />
                            </td>
                            <td>
                                <span className="only-m">Release </span>
                                {release ?? "–"}
                            </td>
                            <td className="full">
                                <Icon name={icon} /> {icon === "failed" ? <b className="t-failed">{word}</b> : word}
                                {state !== "RUNNING" && <p className="dim small">{summary}</p>}
                            </td>
                            <td className="full">
                                <Addresses urls={addresses.slice(0, FEW_ADDRESSES)} />
                                {addresses.length > FEW_ADDRESSES && `and ${addresses.length - FEW_ADDRESSES} more`}
                            </td>
                        </tr>
                    );
                })}
            </Table>
        </Panel>
    );
}
