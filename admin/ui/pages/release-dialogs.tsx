// The dialogs that abort a release and revert an application.
import { applicationUrl, type Application, type Release } from "../lib/applications";
import { jobArgument } from "../lib/commands";
import { FROM_THE_UI } from "../lib/messages";
import { usePlan } from "../lib/plan";
import { go } from "../lib/route.js";
import { ConfirmPlan, yesOption } from "../parts/planned";
import { originText, valuesText } from "./release-panels";

interface Props {
    app: Application;
    release: Release;
    cluster: string;
}

/** Both name the release by its number, so they never act on one that has begun since the dialog opened. */
const argumentsFor = ({ application, number }: Release) => ({ application, number, message: FROM_THE_UI });

export function RevertApplication({ app, release, cluster }: Props) {
    const { number } = release;
    const planned = usePlan("revertApplication", argumentsFor(release));
    const run = async () => {
        await planned.run();
        go(applicationUrl(app.key));
    };
    return (
        <ConfirmPlan
            planned={planned}
            title={`Revert ${app.key.name} to release ${number}?`}
            steps={[
                ["done", `Release ${number}: ${[originText(release), valuesText(release)].filter(Boolean).join(" · ")}`],
                ["killed", "No batch job runs, so migrations are not undone."],
            ]}
            command={`aurora app revert${yesOption(planned)} --to ${number} ${jobArgument(cluster, app.key)}`}
            keep="Change nothing"
            action={`Revert to release ${number}`}
            run={run}
        />
    );
}

export function AbortRelease({ app, release, cluster }: Props) {
    const planned = usePlan("abortRelease", argumentsFor(release));
    const run = async () => {
        const after: Release = (await planned.run()).result.releaseResult.release;
        if (after.state === "SUCCEEDED") throw new Error("Nothing changed: the release has already succeeded.");
    };
    return (
        <ConfirmPlan
            planned={planned}
            title={`Abort release ${release.number} of ${app.key.name}?`}
            // The command would abort both the active and the queued release.
            command={!app.queuedRelease && `aurora app abort${yesOption(planned)} ${jobArgument(cluster, app.key)}`}
            keep="Let it go on"
            action={`Abort release ${release.number}`}
            isDanger
            run={run}
        />
    );
}
