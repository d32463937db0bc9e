// The form that submits a job: what would this change, and will it run?
import { useEffect, useState } from "react";
import { looksLikeApplication } from "../lib/applications";
import { applyJob, changesNothing, exportJob, planJob } from "../lib/deploy";
import { useDraft } from "../lib/draft";
import { jobName } from "../lib/jobs.js";
import { useRead } from "../lib/live.js";
import { useDenial } from "../lib/login";
import { go } from "../lib/route.js";
import { Note, PaddedPanel, Panel } from "../parts/basics.jsx";
import { Editor, OpenFile, Verdict, Warnings } from "../parts/editor.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { ReleaseForm } from "./release-form";
import { buttonText, changesExistingJob, PlanPanels, summaryText } from "./submit-plan";

const PAUSE_MS = 400; // after the last key

export const EXAMPLE = `{
  "job": "www-data/prod/hello",
  "command": "while true; do echo hello from $(hostname); sleep 1; done",
  "instances": 2,
  "cpus": 0.1,
  "ram": "32 MB"
}`;

/** The trial already runs the job of the example. */
const NEW_JOB = EXAMPLE.replace("prod/hello", "prod/example");

/**
 * Has the scheduler plan the text as it is typed. send() applies it with the revision of that plan, so it fails if the
 * job has changed since.
 */
export function usePlan(text) {
    const [result, setResult] = useState({ text: null });
    const [round, setRound] = useState(0);
    const [sent, setSent] = useState({});
    useEffect(() => {
        if (looksLikeApplication(text)) return; // the form of a release takes over
        let gone = false;
        const timer = setTimeout(async () => {
            const outcome = await planJob(text).then(
                (plan) => ({ plan }),
                (error) => ({ error: error.message }),
            );
            if (!gone) setResult({ text, round, ...outcome });
        }, PAUSE_MS);
        return () => {
            gone = true;
            clearTimeout(timer);
        };
    }, [text, round]);

    const { plan, error } = result.text === text && result.round === round ? result : {};
    const denial = useDenial("applyJob", plan?.description.key);
    const again = (failure) => {
        setSent({ text, error: failure });
        setRound((n) => n + 1);
    };
    const send = async () => {
        setSent({ busy: true });
        try {
            go(await applyJob(text, plan.revision));
        } catch (failure) {
            const isConflict = failure.code === "JOB_UPDATING_ERROR";
            again(isConflict ? "Nothing was submitted: the job changed after the preview was made." : failure.message);
        }
    };
    return {
        plan,
        error: error ?? denial ?? plan?.rejection ?? (sent.text === text ? sent.error : null),
        isInvalid: !!error,
        canSend: !!plan && !denial && !plan.rejection && !changesNothing(plan) && !sent.busy,
        send,
        again: () => again(null),
    };
}

/** query.job: the job to change, "role/env/name". */
export function SubmitPage({ query }) {
    const name = query.get("job");
    const [loads, setLoads] = useState(0);
    const reload = () => {
        history.replaceState(null, ""); // the draft
        setLoads(loads + 1);
    };
    return name ? <ChangePage key={`${name} ${loads}`} name={name} reload={reload} /> : <Form />;
}

function ChangePage({ name, reload }) {
    const { data, error } = useRead(() => exportJob(name), [name], 3600000);
    if (data) return <Form exported={data} reload={reload} />;
    return <Head title="Change a job" answer={error ? error.message : "\u00a0"} />;
}

function Form({ exported, reload }) {
    // `base` is the state of the job that the user has seen.
    const [{ text, base }, setDraft] = useDraft("job", { text: exported?.file ?? NEW_JOB, base: exported });
    const setText = (next) => setDraft({ text: next, base });
    const setBase = (next) => setDraft({ text, base: next });
    const { plan, error, isInvalid, canSend, send, again } = usePlan(text);
    const key = plan?.description.key;
    const exists = plan ? changesExistingJob(plan) : !!exported;
    const isOutdated = !!plan && jobName(key) === base?.name && plan.revision !== base.revision;
    const keepText = () => {
        setBase({ name: base.name, revision: plan.revision });
        again();
    };
    if (looksLikeApplication(text)) return <ReleaseForm file={text} />;
    return (
        <>
            <Head
                crumbs={<Crumbs job={key} isBelow={!!plan && exists} />}
                title={exists ? `Change ${key?.name ?? "a job"}` : "Submit a job"}
                answer={
                    <>
                        {plan && <b>{summaryText(plan)} </b>}
                        Nothing has been changed yet.
                    </>
                }
            >
                <div className="acts">
                    <button className="btn" onClick={again}>
                        Check again
                    </button>
                    <button className="btn go" disabled={!canSend || isOutdated} onClick={send}>
                        {plan ? buttonText(plan) : "Submit"}
                    </button>
                </div>
            </Head>
            <div className="half">
                <PaddedPanel title="Job" note="JSON or YAML, checked as you type" right={<OpenFile onText={setText} />}>
                    <Editor value={text} onChange={setText} rows={18} label="The job file" />
                    <Verdict plan={plan} error={error} />
                    <Warnings warnings={base?.warnings} />
                </PaddedPanel>
                <div className="stack">
                    {isOutdated && (
                        <Note icon="failed" title="The job has changed since you opened this form.">
                            <p>Your text may undo that change. The preview compares it with the current job.</p>
                            <p className="hint">
                                <button className="btn s" onClick={reload}>
                                    Load the current job
                                </button>
                                <button className="btn s" onClick={keepText}>
                                    Keep my text
                                </button>
                            </p>
                        </Note>
                    )}
                    {plan ? (
                        <PlanPanels plan={plan} />
                    ) : (
                        <Panel title="What would change">
                            <p className="pb dim">
                                {isInvalid ? "Fix the errors in the job file to see a preview." : "Planning…"}
                            </p>
                        </Panel>
                    )}
                </div>
            </div>
        </>
    );
}
