// The page of an application: which release runs, does the next one go well, and how do I go back?
import { useState, type ReactNode } from "react";
import {
    applicationUrl,
    getRelease,
    hasRecovered,
    revertOffer,
    runningSentence,
    servicesDown,
    useApplication,
} from "../lib/applications";
import type { ApplicationDetails, Release } from "../lib/applications";
import type { JobKey } from "../lib/deploy";
import { count } from "../lib/format.js";
import { jobUrl } from "../lib/jobs.js";
import { useRead } from "../lib/live.js";
import { useMay } from "../lib/login";
import { plainMessage } from "../lib/messages";
import { useClusterStatus } from "../lib/status";
import { ActionBar } from "../parts/action-bar";
import { useDialog } from "../parts/actions.jsx";
import { Addresses, downSentence } from "../parts/applications";
import { JobsBackups } from "../parts/backups";
import { Name, Note, PaddedPanel, Panel, ReadError } from "../parts/basics.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { HistoryPanel } from "../parts/history";
import { Icon } from "../parts/icons.jsx";
import { AbortRelease, RevertApplication } from "./release-dialogs";
import { NextRelease } from "./release-form";
import { Differences, originText, Progress, RELEASE_STATES, valuesText } from "./release-panels";

const JOB_ICONS: Record<string, string | undefined> = {
    RUNNING: "running",
    WAITING: "waiting",
    FAILING: "failed",
    FAILED: "failed",
    STOPPED: "killed",
};

function Jobs({ app, down }: { app: ApplicationDetails; down: string[] }) {
    const isDown = (key: JobKey) => down.includes(key.name);
    const jobs = [...app.jobs].sort((a, b) => +isDown(b.key) - +isDown(a.key));
    return (
        <Panel title={count(jobs.length, "job")}>
            <ul className="versions" aria-label="Jobs">
                {jobs.map(({ key, state, reason, release, note }) => (
                    <li key={key.name}>
                        <div className="flex">
                            <Icon name={isDown(key) ? "failed" : (JOB_ICONS[state] ?? "done")} />
                            <Name text={key.name} href={jobUrl(key)} className="strong" />
                            {release && <span className="tag">release {release}</span>}
                        </div>
                        <div className={`small ${isDown(key) ? "t-failed" : "dim"}`}>
                            {plainMessage(reason)} {note && <b className="t-waiting">{note}</b>}
                        </div>
                    </li>
                ))}
            </ul>
        </Panel>
    );
}

function StoredDifferences({ release: { application, number, replaces } }: { release: Release }) {
    const read = useRead(() => getRelease(application, number, true), [number, replaces]);
    if (!read.data) return <ReadError of={read} what="the differences" />;
    return <Differences release={read.data} heads={[replaces ? `Release ${replaces}` : "Before", `Release ${number}`]} />;
}

function ReleaseRow({ app, release, children }: { app: ApplicationDetails; release: Release; children: ReactNode }) {
    const { number, state, replaces } = release;
    const [isOpen, setOpen] = useState(replaces > 0 && release === app.releases[0]);
    const [icon, word] = RELEASE_STATES[state];
    const canCompare = !replaces || app.releases.some((other) => other.number === replaces);
    return (
        <li>
            <p>
                <Icon name={icon} />
                <a className="strong" href={applicationUrl(app.key, number)}>
                    Release {number}
                </a>
                {number === app.release && <span className="tag">current</span>}
                {state !== "SUCCEEDED" && <span className={`t-${icon}`}>{word}</span>}
                <span className="dim">{originText(release)}</span>
                <code>{valuesText(release)}</code>
                {children}
            </p>
            {canCompare && (
                <details open={isOpen} onToggle={(e) => setOpen(e.currentTarget.open)}>
                    <summary>{replaces ? `Differences from release ${replaces}` : "Its settings"}</summary>
                    {isOpen && <StoredDifferences release={release} />}
                </details>
            )}
        </li>
    );
}

function abortObstacle({ state, revertsTo }: Release) {
    if (revertsTo) return "a revert cannot be aborted";
    return state === "ROLLING_BACK" && "the release is being rolled back";
}

export function ApplicationPage({ application, query }: { application: JobKey; query: URLSearchParams }) {
    const wanted = Number(query.get("release"));
    const read = useApplication(application, wanted);
    const status = useClusterStatus(application.role);
    const scope = { role: application.role, environment: application.environment };
    const may = useMay(scope);
    const [open, dialog] = useDialog();
    const head = {
        crumbs: <Crumbs role={undefined} job={application} isBelow={false} />,
        title: application.name,
        tag: "application",
    };
    if (!read.data) {
        return (
            <>
                <Head {...head} answer={"\u00a0"} />
                <ReadError of={read} what="the application" />
            </>
        );
    }

    const { app, release } = read.data;
    const numbered = (number?: number) => app.releases.find((other) => other.number === number);
    if (query.has("new")) return <NextRelease app={app} />;

    const ask = (which: unknown, about?: Release) => () =>
        open(which, { app, release: about, onDone: read.reloadNow });
    const [active, target] = [numbered(app.activeRelease), numbered(revertOffer(app))];
    const down = servicesDown(app, status);
    const hasFailed = app.state === "RELEASE_FAILED";

    // After a rollback, "Revert" would look like the cure. Offer it only to a user who has opened an earlier release.
    const offersRevert = !hasRecovered(app, status);
    const canRevertTo = ({ state, number }: Release) =>
        state === "SUCCEEDED" && number !== app.release && (offersRevert || number === wanted);

    // The panel of the release has the reason for its failure.
    const summary = release.failure ? app.summary.replace(` ${release.failure.reason}`, "") : app.summary;
    const answer = (
        <>
            {down.length > 0 && <b className="t-failed">{downSentence(down)}</b>}{" "}
            <b>{hasFailed ? runningSentence(app, status) : app.summary}</b> {hasFailed && summary}
            {!offersRevert && " To go further back, open an earlier release in the list."}
        </>
    );
    return (
        <>
            <Head {...head} answer={answer}>
                <ActionBar
                    scope={scope}
                    actions={[
                        !!active && {
                            label: "Abort…",
                            method: "abortRelease",
                            className: "warn",
                            obstacle: abortObstacle(active),
                            onClick: ask(AbortRelease, active),
                        },
                        offersRevert && {
                            label: target ? `Revert to ${target.number}…` : "Revert…",
                            method: "revertApplication",
                            obstacle: !target && "choose a release in the list, if another one has succeeded",
                            onClick: ask(RevertApplication, target),
                        },
                        {
                            label: "New release…",
                            method: "startRelease",
                            className: "go",
                            href: `${applicationUrl(app.key)}?new`,
                        },
                    ]}
                />
            </Head>
            {wanted > 0 && wanted !== release.number && (
                <Note icon="waiting" title={`Release ${wanted} is not in the history`}>
                    This page shows release {release.number}.
                </Note>
            )}
            <div className="cols">
                <div className="stack">
                    {wanted === release.number && canRevertTo(release) && may("revertApplication") && (
                        <div className="acts">
                            <button className="btn" onClick={ask(RevertApplication, release)}>
                                Go back to this release…
                            </button>
                        </div>
                    )}
                    <Progress release={release} />
                    {app.jobs.length > 0 && <HistoryPanel jobs={app.jobs.map((job) => job.key)} />}
                    <Panel title="Releases">
                        <ul className="versions">
                            {app.releases.map((r) => (
                                <ReleaseRow key={r.number} app={app} release={r}>
                                    {canRevertTo(r) && may("revertApplication") && (
                                        <button className="btn s" onClick={ask(RevertApplication, r)}>
                                            Revert to {r.number}…
                                        </button>
                                    )}
                                    {r.state === "QUEUED" && !abortObstacle(r) && may("abortRelease") && (
                                        <button className="btn s" onClick={ask(AbortRelease, r)}>
                                            Abort {r.number}…
                                        </button>
                                    )}
                                </ReleaseRow>
                            ))}
                        </ul>
                    </Panel>
                </div>
                <div className="stack loose">
                    {app.addresses.length > 0 && (
                        <PaddedPanel title="Addresses">
                            <Addresses urls={app.addresses} />
                        </PaddedPanel>
                    )}
                    <Jobs app={app} down={down} />
                    <JobsBackups jobs={app.jobs.map((job) => job.key)} />
                </div>
            </div>
            {dialog}
        </>
    );
}
