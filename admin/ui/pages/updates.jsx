// Updates of all jobs: what is being changed now, and what was lately?
import { call } from "../lib/api.js";
import { count, duration, fullTime, number, when } from "../lib/format.js";
import { jobName, updateUrl } from "../lib/jobs.js";
import { useEvents, useNow, useRead } from "../lib/live.js";
import { UPDATE_ACTIVE, updateIcon, updatePaused, updateWord } from "../lib/states.js";
import { userName } from "../lib/messages";
import { Name, Note, Panel, ReadError } from "../parts/basics.jsx";
import { Head } from "../parts/frame.jsx";
import { Icon } from "../parts/icons.jsx";

const ENDED = ["ROLLED_FORWARD", "ROLLED_BACK", "ABORTED", "ERROR", "FAILED"];
const LIMIT = 100;

const Table = ({ updates, now, isActive }) => (
    <table className="list">
        <thead>
            <tr>
                <th className="w35">Job</th>
                <th>State</th>
                <th className="w160 opt">By</th>
                <th className="num w100 opt">Began</th>
                <th className="num w120 opt">{isActive ? "For" : "Took"}</th>
            </tr>
        </thead>
        <tbody>
            {updates.map(({ key, user, state }) => (
                <tr key={jobName(key.job) + key.id}>
                    <td>
                        <Name text={jobName(key.job)} href={updateUrl(key.job, key.id)} />
                    </td>
                    <td>
                        <Icon name={updateIcon(state.status)} /> {updateWord(state.status)}
                    </td>
                    <td className="opt dim">
                        <Name text={userName(user) || "–"} />
                    </td>
                    <td className="num opt dim" title={fullTime(state.createdTimestampMs)}>
                        {when(state.createdTimestampMs)}
                    </td>
                    <td className="num opt dim">
                        {duration((isActive ? now : state.lastModifiedTimestampMs) - state.createdTimestampMs)}
                    </td>
                </tr>
            ))}
        </tbody>
    </table>
);

const read = (updateStatuses) => async () =>
    (await call("getJobUpdateSummaries", { jobUpdateQuery: { updateStatuses, limit: LIMIT } })).updateSummaries ?? [];

export function UpdatesPage() {
    const now = useNow();
    const active = useRead(read(UPDATE_ACTIVE), [], 1000);
    const ended = useRead(read(ENDED), [], 1000);
    useEvents({ kinds: ["update"] }, (events) => {
        if (!events.some((e) => e.status)) return;
        active.reload();
        ended.reload();
    });
    const list = [...(active.data ?? [])].sort((a, b) => updatePaused(b.state.status) - updatePaused(a.state.status));
    const paused = list.filter((u) => updatePaused(u.state.status)).length;
    const answer =
        active.data &&
        (list.length ? (
            <>
                <b>
                    {count(list.length, "update")} {list.length === 1 ? "is" : "are"} in progress
                </b>
                {paused > 0 && ` (${number(paused)} paused)`}.
            </>
        ) : (
            <b>No update is in progress.</b>
        ));
    return (
        <>
            <Head title="Updates" answer={answer ?? "\u00a0"} />
            <ReadError of={active} what="the updates" />
            {list.length > 0 && (
                <Panel title="In progress">
                    <Table updates={list} now={now} isActive />
                </Panel>
            )}
            {ended.data && (
                <Panel title="Recently completed">
                    {ended.data.length ? (
                        <Table updates={ended.data} now={now} />
                    ) : (
                        <Note icon="done" title="No update has completed yet">
                            To change a job, press “Change…” on its page.
                        </Note>
                    )}
                </Panel>
            )}
        </>
    );
}
