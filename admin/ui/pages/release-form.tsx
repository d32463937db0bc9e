// The form that starts a release: what would it change, and in which order?
import { useState, type ReactNode } from "react";
import { call } from "../lib/api.js";
import { applicationUrl, findShortages, placeholdersOf, planRelease } from "../lib/applications";
import type { ApplicationDetails, ReleasePlan, ReleaseRequest } from "../lib/applications";
import { useAttempt } from "../lib/attempt";
import { useDraft } from "../lib/draft";
import { count } from "../lib/format.js";
import { jobName } from "../lib/jobs.js";
import { useFollowing, usePoll, useRead } from "../lib/live.js";
import { useDenial } from "../lib/login";
import { STARTED_FROM_THE_UI } from "../lib/messages";
import { PLAN_POLL_MS, withConsent } from "../lib/plan";
import { readPresentFile, type PresentFile } from "../lib/present-file";
import { go } from "../lib/route.js";
import { useSettled } from "../lib/settled";
import { PaddedPanel, Panel, ReadError } from "../parts/basics.jsx";
import { Editor, OpenFile, Verdict, Warnings } from "../parts/editor.jsx";
import { Check, Field, Hint } from "../parts/fields";
import { Head } from "../parts/frame.jsx";
import { planRows } from "../parts/planned";
import { Differences, Steps } from "./release-panels";

const OPTIONS = [
    ["keepInstances", "Keep the present numbers of instances"],
    ["prune", "Afterwards, stop the application's jobs that the file lacks"],
    ["adopt", "Take jobs over from other applications"],
] as const;

interface Outcome {
    request: ReleaseRequest;
    plan?: ReleasePlan;
    error?: string;
}

/** It has neither a plan nor an error until the scheduler has seen this very request. */
function usePlan(current: ReleaseRequest): Partial<Outcome> {
    const request = useSettled(current);
    const ask = () =>
        planRelease(request).then(
            async (plan) => ({ request, plan: { ...plan, warnings: [...plan.warnings, ...(await findShortages(plan))] } }),
            (error: Error) => ({ request, error: error.message.replace(/Add --bind (\S+)=VALUE/, "Give $1 a value") }),
        );
    const read = useRead(() => (request.file.trim() ? ask() : null), [request]);
    useFollowing(read, {}, PLAN_POLL_MS);
    const outcome = read.data as Outcome | null;
    return outcome && JSON.stringify(outcome.request) === JSON.stringify(current) ? outcome : {};
}

function planSentence({ origin, release }: ReleasePlan) {
    if (origin === "UNCHANGED") return `Release ${release.number} already matches this file.`;
    if (origin === "UNDER_WAY") return `Release ${release.number} is already deploying this file.`;
    return `This changes or runs ${count(release.jobs.filter((job) => job.action !== "NONE").length, "job")}.`;
}

/** The table of steps has the jobs, so this lists only what else the release ends or needs. */
function PlanNotes({ plan: { plan } }: { plan: ReleasePlan }) {
    const steps = plan?.steps.filter(({ kind }) => ["HARM", "CANCEL", "WAIT"].includes(kind)) ?? [];
    if (!plan || !steps.length) return null;
    return (
        <div className="pb">
            {planRows({ ...plan, steps }).map(([icon, what], i) => (
                <Hint key={i} icon={icon}>
                    {what}
                </Hint>
            ))}
        </div>
    );
}

/** `children` say where the file comes from. */
type FormProps = Partial<ReleaseRequest> & { children?: ReactNode };

export function ReleaseForm({ file = "", values = {}, keepInstances = false, children }: FormProps) {
    const [request, setRequest] = useDraft("release", { file, values, prune: false, adopt: false, keepInstances });
    const [message, setMessage] = useDraft("message", "");
    const sent = useAttempt();
    const { plan, error } = usePlan(request);
    const denial = useDenial("startRelease", plan?.release.application);
    const canStart = plan?.origin === "NEW" && !denial && !sent.isBusy;
    const set = (change: Partial<ReleaseRequest>) => {
        setRequest({ ...request, ...change });
        sent.forget();
    };
    const start = async () => {
        const args = { request: { ...request, message: message || STARTED_FROM_THE_UI } };
        const { release } = await call(withConsent("startRelease", plan?.plan), args);
        go(applicationUrl(release.application, release.number));
    };
    const answer = (
        <>
            {plan && <b>{planSentence(plan)} </b>}
            {plan?.origin === "UNCHANGED" && request.keepInstances && "Its numbers of instances are ignored. "}
            Nothing has been changed yet.
        </>
    );
    return (
        <>
            <Head title={plan ? `Release ${jobName(plan.release.application)}` : "New release"} answer={answer}>
                <div className="acts">
                    <button className="btn go" disabled={!canStart} onClick={() => sent.attempt(start)}>
                        Start the release
                    </button>
                </div>
            </Head>
            <div className="half">
                <Panel
                    title="Application"
                    note="JSON or YAML, checked as you type"
                    right={<OpenFile onText={(text: string) => set({ file: text })} />}
                >
                    {children}
                    <div className="pb">
                        <Editor
                            value={request.file}
                            onChange={(text: string) => set({ file: text })}
                            rows={18}
                            label="The job file"
                        />
                    </div>
                </Panel>
                <div className="stack loose">
                    <PaddedPanel title="Values and options" body="first">
                        {placeholdersOf(request.file).map((name) => (
                            <Field
                                key={name}
                                label={<code>{`{{${name}}}`}</code>}
                                name={`value-${name}`}
                                value={Object.hasOwn(request.values, name) ? request.values[name] : ""}
                                onText={(text) => set({ values: { ...request.values, [name]: text } })}
                                spellCheck="false"
                            />
                        ))}
                        <Field label="Message for the history" name="message" value={message} onText={setMessage} />
                        {OPTIONS.map(([option, text]) => (
                            <Check
                                key={option}
                                label={text}
                                name={option}
                                checked={request[option]}
                                onCheck={(isChecked) => set({ [option]: isChecked })}
                            />
                        ))}
                        {request.file.trim() ? (
                            <Verdict plan={plan} error={error ?? denial ?? sent.error} />
                        ) : (
                            <p className="dim">Open or paste the application's job file.</p>
                        )}
                    </PaddedPanel>
                    {plan?.origin === "NEW" && (
                        <>
                            <Panel title="In this order">
                                <Steps release={plan.release} />
                                <PlanNotes plan={plan} />
                            </Panel>
                            <Panel title="What would change" className="plan">
                                <Differences release={plan.release} heads={["Now", "After"]} />
                            </Panel>
                        </>
                    )}
                </div>
            </div>
        </>
    );
}

/** The form with the file of the release that runs, or before the first success with that of the last attempt. */
export function NextRelease({ app }: { app: ApplicationDetails }) {
    const [running] = useState(app.release); // when the form was opened
    const [number] = useState(running ?? app.releases[0].number);
    const read = useRead(() => readPresentFile(app.key, number, !!running), []);
    const present = read.data as PresentFile | null;
    usePoll(() => present || read.reload(), 2000);
    if (!present) {
        return (
            <>
                <Head title="New release" answer={"\u00a0"} />
                <ReadError of={read} what="the present file" />
            </>
        );
    }

    const warnings = [...present.warnings];
    if (app.release !== running)
        warnings.push(`Release ${app.release} has succeeded since then. This text may undo it.`);
    return (
        <ReleaseForm {...present}>
            <div className="pb">
                <p className="dim small">
                    The text began as {present.isExported ? "an export of the jobs" : "the file"} of release {number}.
                </p>
                <Warnings warnings={warnings} />
            </div>
        </ReleaseForm>
    );
}
