// The panels of the page of the cluster.
import { useState } from "react";
import { get } from "../lib/api.js";
import { count, duration, megabytes, number } from "../lib/format.js";
import { agentUrl, jobName, roleUrl, updateUrl } from "../lib/jobs.js";
import { useEvents, useRead } from "../lib/live.js";
import { explain, lacks, sentence } from "../lib/reasons.js";
import { ENDED, family, updateIcon, updateWord, word } from "../lib/states.js";
import { byUser, plainMessage } from "../lib/messages";
import {
    Choice,
    Feed,
    FeedItem,
    JobLink,
    Name,
    PaddedPanel,
    Panel,
    Quota,
    ReadError,
    Table,
} from "../parts/basics.jsx";
import { TaskChart } from "../parts/chart.jsx";
import { useFew } from "../parts/few";
import { useHeld } from "../parts/held.jsx";
import { Icon } from "../parts/icons.jsx";
import { mostFree } from "./cluster-troubles.jsx";

const FAR_BEHIND = 1000; // entries of the log

export function TasksPanel() {
    const [hours, setHours] = useState(6);
    const history = useRead(() => get("/api/v1/history?points=1440"), []);
    useEvents({ kinds: ["task"] }, history.reload);
    return (
        <Panel
            title="Tasks"
            right={
                <Choice
                    label="Time range"
                    value={hours}
                    onChange={setHours}
                    options={[
                        [1, "1 h"],
                        [6, "6 h"],
                        [24, "24 h"],
                    ]}
                />
            }
        >
            <div className="pb">{history.data && <TaskChart history={history.data} hours={hours} />}</div>
            <ReadError of={history} what="the history" />
        </Panel>
    );
}

export function WaitingPanel({ waiting, now }) {
    const [shown, toggle] = useFew(waiting, 6, { most: 200, more: "All reasons", fewer: "Fewer reasons" });
    const tasks = waiting.reduce((sum, w) => sum + w.tasks, 0);
    if (!tasks) return null;
    return (
        <Panel title={`${count(tasks, "task")} ${tasks === 1 ? "waits" : "wait"}`} right={toggle}>
            <Table className="list" columns={{ Job: "w35", Tasks: "num w60", Why: "", Since: "num w80 opt" }}>
                {shown.map((w, i) => (
                    <tr key={jobName(w) + i}>
                        <td>
                            <JobLink job={w} />
                        </td>
                        <td className="num">{number(w.tasks)}</td>
                        <td className="full">
                            <Why w={w} />
                        </td>
                        <td className="num dim opt">{duration(now - w.since, true)}</td>
                    </tr>
                ))}
            </Table>
        </Panel>
    );
}

function Why({ w }) {
    const needs = lacks(w, "RAM") ? megabytes(w.needs.ramMb) : lacks(w, "CPUS") ? number(w.needs.cpus) : null;
    const most = mostFree(w);
    const text = explain(w) ?? "not tried yet";
    return (
        <>
            {sentence(text)}
            {needs && (
                <>
                    <br />
                    <span className="dim small">
                        needs {needs}
                        {most && `, ${most}`}
                    </span>
                </>
            )}
        </>
    );
}

const MODES = {
    DRAINING: ["stopping", "is being drained"],
    DRAINED: ["killed", "is drained"],
    SCHEDULED: ["waiting", "is due for maintenance"],
    NONE: ["done", "takes tasks"],
};
/** Tasks fail there as soon as they start. */
const TRUST = {
    DOUBTED: ["failed", "is suspect, since tasks fail there"],
    RESTS: ["failed", "is quarantined, since tasks fail there"],
    TRUSTED: ["done", "gets tasks again"],
};

function Change({ c }) {
    if (c.kind === "host") {
        const [icon, verb] = TRUST[c.trust] ?? MODES[c.mode] ?? ["done", "has changed"];
        return (
            <FeedItem at={c.at} icon={icon}>
                <a href={agentUrl(c.host)}>{c.host}</a>{" "}
                {c.count > 1 ? `${verb} (and ${count(c.count - 1, "other agent")})` : verb}
            </FeedItem>
        );
    }
    if (c.kind === "update") {
        return (
            <FeedItem at={c.at} icon={updateIcon(c.status)} why={byUser(c.user)}>
                <JobLink job={c} /> <a href={updateUrl(c, c.updateId)}>update {updateWord(c.status)}</a>
            </FeedItem>
        );
    }
    return (
        <FeedItem at={c.at} icon={family(c.status)} why={plainMessage(c.message)}>
            <JobLink job={c} /> {count(c.count, "task")} {word(c.status).toLowerCase()}
        </FeedItem>
    );
}

/** Steps on the way are no news, nor is what an update does to each instance. */
export const isNews = (c) =>
    c.kind !== "task" ||
    ((ENDED.has(c.status) || c.status === "PARTITIONED") && !/^Killed for job update/.test(c.message ?? ""));

export function Changes({ changes }) {
    const [held, hold, button] = useHeld(changes, (c) => `${c.at}${c.kind}${c.role}${c.name}${c.host}`);
    const [shown, toggle] = useFew(held, 8, { most: 50, more: "All" });
    return (
        <Panel title="Latest changes" {...hold} right={button || toggle}>
            <Feed>
                {shown.map((c, i) => (
                    <Change key={`${c.at}-${i}`} c={c} />
                ))}
            </Feed>
            {!shown.length && <p className="pb dim">Nothing has changed yet.</p>}
        </Panel>
    );
}

const TIGHT = 0.95;

export function Quotas({ roles }) {
    const withQuota = roles
        .filter((r) => r.quota?.cpus > 0)
        .sort((a, b) => b.used.cpus / b.quota.cpus - a.used.cpus / a.quota.cpus);
    if (!withQuota.length) return null;
    return (
        <PaddedPanel
            title="CPU quota by role"
            right={
                <a href="/scheduler?view=jobs" className="small">
                    All {count(roles.length, "role")}
                </a>
            }
        >
            {withQuota.slice(0, 5).map((r) => (
                <Quota
                    key={r.role}
                    label={<Name text={r.role} href={roleUrl(r.role)} />}
                    used={r.used.cpus}
                    whole={r.quota.cpus}
                    text={`${number(r.used.cpus)} of ${number(r.quota.cpus)}`}
                    isTight={r.used.cpus / r.quota.cpus > TIGHT}
                />
            ))}
        </PaddedPanel>
    );
}

const known = (n) => (n === null ? "–" : number(n));

function replicaIcon(r) {
    if (r.reachable === false || r.behind > FAR_BEHIND) return "stopping";
    return r.position === null ? "waiting" : "running";
}

export const Replicas = ({ replicas }) => (
    <Panel title="Replicated log" id="log">
        <Table columns={{ Scheduler: "", "Log entry": "num w100", Behind: "num w80" }}>
            {replicas.map((r) => (
                <tr key={r.address}>
                    <td>
                        <span className="flex">
                            <Icon
                                name={replicaIcon(r)}
                                label={r.position === null ? "not known" : undefined}
                            />
                            <Name text={r.address || location.host} />
                            {r.self && <span className="tag">leads</span>}
                            {r.reachable === false && <span className="tag">unreachable</span>}
                        </span>
                    </td>
                    <td className="num">{known(r.position)}</td>
                    <td className={`num ${r.behind > FAR_BEHIND ? "strong" : ""}`}>{known(r.behind)}</td>
                </tr>
            ))}
        </Table>
    </Panel>
);
