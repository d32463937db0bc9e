// The panels of the page of a job.
import { useMemo, useState } from "react";
import { count, duration, expand, fullTime, moment, number, percent, ranges, when } from "../lib/format.js";
import { isUnhealthy, portsText } from "../lib/instances.js";
import { changeUrl, instanceUrl, taskUrl, updateUrl } from "../lib/jobs.js";
import { dashboard, taskLinks } from "../lib/links.js";
import { FAMILIES, family, updateEnded, updateIcon, updateWord, word } from "../lib/states.js";
import { useNow } from "../lib/live.js";
import { isFailure, outcomeText } from "../lib/task-history";
import { DAY_MS, lately } from "../lib/uptime.js";
import { byUser, plainMessage, userName } from "../lib/messages";
import { Choice, FactsPanel, Feed, FeedItem, Fold, lead, Links, Name, Panel } from "../parts/basics.jsx";
import { InstanceGrid } from "../parts/cells.jsx";
import { Extras } from "../parts/extras";
import { Icon } from "../parts/icons.jsx";
import { LongTable } from "../parts/longtable.jsx";
import { SettingsTable } from "../parts/settings";
import { IfAllowed } from "../parts/login";
import { SidecarStates } from "./job-sidecars";

const MOST_GROUPS = 3; // configurations side by side

/** `status`: the InstanceStatus, if the scheduler has listed this instance. */
const TaskRow = ({ job, i, status = {}, hasSidecars, onOpen }) => (
    <tr key={i.number}>
        <td>
            <a href={instanceUrl(job, i.number)}>{i.number}</a>
        </td>
        <td className="one" title={i.task.message}>
            <Icon name={i.state} />{" "}
            {isUnhealthy(i.task, i.verdict) ? "Unhealthy" : status.healthy ? "Healthy" : word(i.task.status)}
        </td>
        {hasSidecars && <SidecarStates sidecars={status.sidecars} />}
        <td className={`num dim ${hasSidecars ? "opt" : ""}`} title={fullTime(i.task.at)}>
            {when(i.task.at)}
        </td>
        <td className="opt">{i.task.host && <Name text={i.task.host} />}</td>
        <td className="one opt mid">{portsText(i.task.ports)}</td>
        <td className="num opt">{status.version}</td>
        <td className="num opt" title={plainMessage(status.lastExit?.message)}>
            {status.restarts}
        </td>
        <td className="num">
            <button className="link" onClick={() => onOpen(i)}>
                Output
            </button>
        </td>
    </tr>
);

const rank = Object.fromEntries(FAMILIES.map((f, i) => [f, i]));

export function InstancesPanel({ job, instances, extras, status, onOpen }) {
    const statuses = new Map(status?.instances.map((s) => [s.taskId, s]));
    const hasSidecars = !!status?.instances.some((s) => s.sidecars);
    const [view, setView] = useState("grid");
    const sorted = useMemo(
        () =>
            view === "table" ? [...instances].sort((a, b) => rank[a.state] - rank[b.state] || a.number - b.number) : [],
        [instances, view],
    );
    return (
        <Panel
            title={count(instances.length, "instance")}
            note={status?.perAgent && "one per agent"}
            right={
                <Choice
                    label="Show as"
                    value={view}
                    onChange={setView}
                    options={[
                        ["grid", "Grid"],
                        ["table", "Table"],
                    ]}
                />
            }
        >
            {view === "grid" ? (
                <div className="pb">
                    <InstanceGrid
                        items={instances}
                        urlOf={(i) => instanceUrl(job, i.number)}
                        onOpen={onOpen}
                        hint="Press one to see its output"
                    />
                </div>
            ) : (
                <LongTable
                    label="Instances, trouble first"
                    rows={sorted}
                    render={(i) => (
                        <TaskRow key={i.number} {...{ job, i, hasSidecars, onOpen }} status={statuses.get(i.task.id)} />
                    )}
                    unseen="Output"
                    columns={{
                        "No.": "w60",
                        State: "w120",
                        Sidecars: hasSidecars && "",
                        Since: `num w60 ${hasSidecars ? "opt" : ""}`,
                        Host: "opt",
                        Ports: "opt mid",
                        Version: "num w80 opt",
                        Restarts: "num w80 opt",
                        Output: "num w80",
                    }}
                />
            )}
            <Extras
                job={job}
                extras={extras.map((i) => ({ ...i, status: i.task.status, isFailing: i.state === "failed" }))}
            />
        </Panel>
    );
}

export function Configurations({ job, groups, isUpdating }) {
    const sorted = [...groups].sort((a, b) => expand(b.instances).length - expand(a.instances).length);
    const shown = sorted.slice(0, MOST_GROUPS);
    const heads = shown.map((g) => {
        const numbers = expand(g.instances);
        return (
            <>
                {count(numbers.length, "instance")} <span className="dim">({ranges(numbers)})</span>
            </>
        );
    });
    return (
        <Panel
            title={groups.length === 1 ? "Configuration" : `${groups.length} configurations are in use`}
            right={
                groups.length > 1 &&
                !isUpdating && (
                    <IfAllowed method="applyJob" scope={job}>
                        <a className="btn s" href={changeUrl(job)}>
                            Update all…
                        </a>
                    </IfAllowed>
                )
            }
        >
            <SettingsTable
                job={job}
                heads={heads}
                configs={shown.map((g) => g.config)}
                instances={shown.map((g) => g.instances[0].first)}
            />
            {groups.length > MOST_GROUPS && <p className="pf dim">And {groups.length - MOST_GROUPS} more.</p>}
        </Panel>
    );
}

/** The rows about a service's last day. */
function useLately(instances, ended, { origins }, isService) {
    const past = useMemo(
        () => (isService ? lately(instances, ended, origins) : null),
        [instances, ended, origins, isService],
    );
    if (!past) return [];
    const isWholeDay = past.since < Date.now() - DAY_MS + 60000;
    return [
        [isWholeDay ? "Last 24 hours" : `Since ${when(past.since)}`, `${Math.floor(1000 * past.part) / 10}% up`],
        ["Time pending", past.wait >= 0 && `${duration(past.wait)} (median)`],
    ];
}

const OVERLAPS = {
    KILL_EXISTING: "the old run is killed",
    CANCEL_NEW: "the new run is skipped",
    RUN_OVERLAP: "both run",
};

export function ServiceLevel({ job, instances, ended, config, summary, status, taskHistory }) {
    const now = Date.now();
    const restarts = ended.filter((t) => isFailure(t, taskHistory) && t.at > now - DAY_MS).length;
    const all = instances.length;
    const up = instances.filter((i) => i.task.status === "RUNNING" && !isUnhealthy(i.task, i.verdict)).length;
    const links = [["Dashboard", dashboard(job)], ...taskLinks(config?.taskLinks)].filter(([, url]) => url);
    const cron = summary?.job.cronSchedule;
    const past = useLately(instances, ended, taskHistory, !!config?.isService && !cron);
    return (
        <FactsPanel
            title={cron ? "Schedule" : config.isService ? "Service level" : "Batch job"}
            facts={[
                ["Schedule", cron],
                ["Time zone", cron && status?.timeZone],
                ["Next runs (your time)", cron && status?.nextRunsMs.map((ms) => <p key={ms}>{moment(ms)}</p>)],
                ["Each run", cron && count(summary.job.instanceCount, "instance")],
                ["If it overlaps", cron && OVERLAPS[summary.job.cronCollisionPolicy]],
                ["Up now", all > 0 && config.isService && lead(percent(up, all), `of ${number(all)}`)],
                ...past,
                ["Failed", restarts ? `${count(restarts, "time")} within a day` : !cron && "not within a day"],
                ["Owner", userName(config?.owner?.user)],
                ["Contact", config?.contactEmail],
                ["Links", links.length > 0 && <Links links={links} by=" · " />],
            ]}
        />
    );
}

export function Updates({ job, updates }) {
    const now = useNow(1000);
    const endOf = ({ status, lastModifiedTimestampMs }) => (updateEnded(status) ? lastModifiedTimestampMs : now);
    const list = updates.data ?? [];
    if (!list.length) return null;
    const isActive = list.some((u) => !updateEnded(u.state.status));
    return (
        <Fold title={count(list.length, "update")} open={isActive || list.length < 4}>
            <Feed wide>
                {list.slice(0, 20).map((u) => (
                    <FeedItem
                        key={u.key.id}
                        at={u.state.createdTimestampMs}
                        icon={updateIcon(u.state.status)}
                        why={duration(endOf(u.state) - u.state.createdTimestampMs)}
                    >
                        <a href={updateUrl(job, u.key.id)}>Update {updateWord(u.state.status)}</a>
                        {byUser(u.user)}
                    </FeedItem>
                ))}
            </Feed>
        </Fold>
    );
}

export const EndedTasks = ({ job, ended, taskHistory }) => (
    <Fold title={count(ended.length, "terminated task")} note={`latest: ${when(ended[0].at)}`}>
        <Feed wide>
            {ended.slice(0, 50).map((t) => (
                <FeedItem key={t.id} at={t.at} icon={family(t.status)} why={outcomeText(t, taskHistory)}>
                    <a href={taskUrl(job, t.id)}>
                        Instance {t.instance} {word(t.status).toLowerCase()}
                    </a>
                </FeedItem>
            ))}
        </Feed>
    </Fold>
);
