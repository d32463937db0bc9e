// The cluster's page as long as nothing has ever run: what do I do first?
import { useState } from "react";
import { hasUnlimitedCpus } from "../lib/agents";
import { looksLikeApplication } from "../lib/applications";
import { count, megabytes, number } from "../lib/format.js";
import { Choice, Name, PaddedPanel, Quota } from "../parts/basics.jsx";
import { Editor, Verdict } from "../parts/editor.jsx";
import { Head } from "../parts/frame.jsx";
import { Icon } from "../parts/icons.jsx";
import { MachinePanel } from "./cluster-machine";
import { Troubles } from "./cluster-troubles.jsx";
import { ReleaseForm } from "./release-form";
import { EXAMPLE, usePlan } from "./submit.jsx";

const EXAMPLES = {
    Hello: EXAMPLE,
    "Web server": `{
  "job": "www-data/prod/files",
  "command": "exec python3 -m http.server $PORT_http",
  "instances": 2,
  "cpus": 0.2,
  "ram": "64 MB",
  "ports": ["http"],
  "health": {"path": "/", "every": "5s"}
}`,
    "Cron job": `{
  "job": "www-data/prod/every-minute",
  "command": "date; df -h .",
  "cron": "* * * * *",
  "cpus": 0.1,
  "ram": "32 MB"
}`,
    "Run once": `{
  "job": "www-data/devel/once",
  "command": "echo began; sleep 10; echo done",
  "service": false,
  "cpus": 0.1,
  "ram": "32 MB"
}`,
};

function First({ onApplication }) {
    const [which, setWhich] = useState("Hello");
    const [text, setText] = useState(EXAMPLE);
    const { plan, error, canSend, send } = usePlan(text);
    const name = plan?.description.key.name ?? "it";
    const edit = (next) => (looksLikeApplication(next) ? onApplication(next) : setText(next));
    const choose = (example) => {
        setWhich(example);
        setText(EXAMPLES[example]);
    };
    return (
        <section className="panel">
            <div className="ph">
                <h2>Start from</h2>
                <Choice
                    label="Start from"
                    value={which}
                    onChange={choose}
                    options={Object.keys(EXAMPLES).map((e) => [e, e])}
                />
            </div>
            <div className="pb first">
                <Editor value={text} onChange={edit} label="The job file" />
                <div className="acts">
                    <button className="btn go" disabled={!canSend} onClick={send}>
                        Run {name}
                    </button>
                    <span className="dim small">Change what you like: the command runs in a shell</span>
                </div>
                {(error || plan?.warnings.length > 0) && <Verdict plan={plan} error={error} />}
            </div>
            <ol className="next">
                <li>
                    <b>It is placed</b>
                    <span>on an agent with enough free resources</span>
                </li>
                <li>
                    <b>It starts</b>
                    <span>in about a second</span>
                </li>
                <li>
                    <b>You see its output</b>
                    <span>on the page that opens</span>
                </li>
            </ol>
        </section>
    );
}

const freeCpus = (a) => (hasUnlimitedCpus(a) ? "" : `${number(a.total.cpus - a.used.cpus)} CPUs, `);
const free = (a) => `${freeCpus(a)}${megabytes(a.total.ramMb - a.used.ramMb)} unreserved`;

const Finding = ({ isWell, title, children }) => (
    <li>
        <Icon name={isWell ? "running" : "waiting"} />
        <p>
            <b>{title}</b>
            <br />
            <span className="dim">{children}</span>
        </p>
    </li>
);

function WhatYouHave({ cluster }) {
    const agents = cluster.agents.filter((a) => a.total);
    const current = cluster.replicas.filter((r) => r.reachable !== false && r.behind !== null && r.behind < 1000).length;
    const copies = count(cluster.replicas.length, "copy", "copies");
    return (
        <PaddedPanel title="What you have">
            <ul className="conseq">
                <Finding
                    isWell={agents.length > 0}
                    title={agents.length ? "The Mesos master responds" : "No agent has registered yet"}
                >
                    {count(agents.length, "agent")}, nothing runs on them
                </Finding>
                <Finding isWell title="This scheduler is the leader">
                    {cluster.scheduler}
                </Finding>
                <Finding isWell={current > 0} title="The replicated log is writable">
                    {current} of {copies} {current === 1 ? "is" : "are"} current.
                    {cluster.replicas.length < 3 && " To survive the loss of a machine, run 3 schedulers"}
                </Finding>
            </ul>
            {agents.slice(0, 4).map((a) => (
                <Quota
                    key={a.id}
                    label={<Name text={a.host} />}
                    used={a.used.cpus}
                    whole={a.total.cpus}
                    text={free(a)}
                />
            ))}
        </PaddedPanel>
    );
}

const Welcome = ({ cluster, volumes, troubles, now, onApplication }) => (
    <div className="narrow">
        <Head
            title="Run a first job"
            answer={
                troubles.length
                    ? "Nothing runs on the cluster yet, and it needs attention."
                    : "The cluster is ready, and nothing runs on it yet. This job says hello once a second."
            }
        />
        <Troubles troubles={troubles} now={now} />
        <div className="duo">
            <First onApplication={onApplication} />
            <WhatYouHave cluster={cluster} />
        </div>
        {cluster.oneServer && <MachinePanel agents={cluster.agents} volumes={volumes} />}
        <PaddedPanel title="Or from the command line">
            <pre className="log" tabIndex="0">
                {`curl -d '{"job": "www-data/prod/nap", "command": "sleep 600"}' ${location.origin}/api/v1/applyJob`}
            </pre>
        </PaddedPanel>
    </div>
);

export function EmptyPage(props) {
    const [file, setFile] = useState(""); // of an application
    return file ? <ReleaseForm file={file} /> : <Welcome {...props} onApplication={setFile} />;
}
