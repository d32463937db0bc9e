// The dialogs that abort a release and revert an application.
import { call } from "../lib/api.js";
import { applicationUrl, type Application, type Release } from "../lib/applications";
import { jobArgument } from "../lib/commands";
import { FROM_THE_UI } from "../lib/messages";
import { go } from "../lib/route.js";
import { useBlocked } from "../parts/blocked";
import { Confirm } from "../parts/dialog.jsx";
import { originText, valuesText } from "./release-panels";

interface Props {
    app: Application;
    release: Release;
    cluster: string;
    onClose: (done: boolean) => void;
}

/** Both name the release by its number, so they never act on one that has begun since the dialog opened. */
const argumentsFor = ({ application, number }: Release) => ({ application, number, message: FROM_THE_UI });

export function RevertApplication({ app, release, cluster, onClose }: Props) {
    const { number } = release;
    const { notice } = useBlocked("revertApplication", argumentsFor(release), { canWait: false });
    const run = async () => {
        await call("revertApplication", argumentsFor(release));
        go(applicationUrl(app.key));
    };
    return (
        <Confirm
            title={`Revert ${app.key.name} to release ${number}?`}
            steps={[
                ["starting", <b key="what">Services and cron jobs return to release {number}, as a new release.</b>],
                ["done", `Release ${number}: ${[originText(release), valuesText(release)].filter(Boolean).join(" · ")}`],
                app.activeRelease && ["stopping", `This ends release ${app.activeRelease}, which is in progress.`],
                ["killed", "No batch job runs, so migrations are not undone."],
            ]}
            command={`aurora app revert --to ${number} ${jobArgument(cluster, app.key)}`}
            keep="Change nothing"
            action={`Revert to release ${number}`}
            run={run}
            onClose={onClose}
        >
            {notice}
        </Confirm>
    );
}

function abortEffect({ state }: Release) {
    if (state === "QUEUED") return "It has not begun, so no job changes.";
    return "A batch job that it runs is stopped, and the services and cron jobs that it has changed are rolled back.";
}

export function AbortRelease({ app, release, cluster, onClose }: Props) {
    const run = async () => {
        const after: Release = (await call("abortRelease", argumentsFor(release))).release;
        if (after.state === "SUCCEEDED") throw new Error("Nothing changed: the release has already succeeded.");
    };
    const hasNext = app.queuedRelease && app.queuedRelease !== release.number;
    return (
        <Confirm
            title={`Abort release ${release.number} of ${app.key.name}?`}
            steps={[
                ["stopping", <b key="what">{abortEffect(release)}</b>],
                hasNext && ["waiting", `Release ${app.queuedRelease} is queued, and begins afterwards.`],
            ]}
            // The command would abort both the active and the queued release.
            command={!app.queuedRelease && `aurora app abort ${jobArgument(cluster, app.key)}`}
            keep="Let it go on"
            action={`Abort release ${release.number}`}
            isDanger
            run={run}
            onClose={onClose}
        />
    );
}
