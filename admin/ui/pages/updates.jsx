// Updates of all jobs: what is being changed now, and what was lately?
import { count, duration, fullTime, number, when } from "../lib/format.js";
import { jobName, updateUrl } from "../lib/jobs.js";
import { useNow } from "../lib/live.js";
import { UPDATE_ACTIVE, UPDATE_ENDED, updateIcon, updatePaused, updateWord } from "../lib/states.js";
import { userName } from "../lib/messages";
import { useUpdates } from "../lib/updates";
import { Name, Note, Panel, ReadError, Table } from "../parts/basics.jsx";
import { Head } from "../parts/frame.jsx";
import { Icon } from "../parts/icons.jsx";

const LIMIT = 100;
const COLUMNS = { Job: "w35", State: "", By: "w160 opt", Began: "num w100 opt" };

const UpdateTable = ({ updates, now, isActive }) => (
    <Table className="list" columns={{ ...COLUMNS, [isActive ? "For" : "Took"]: "num w120 opt" }}>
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
    </Table>
);

function answerFor(active, paused) {
    if (!active) return <b>No update is in progress.</b>;
    return (
        <>
            <b>{count(active, "update is", "updates are")} in progress</b>
            {paused > 0 && ` (${number(paused)} paused)`}.
        </>
    );
}

export function UpdatesPage() {
    const now = useNow();
    const active = useUpdates({ updateStatuses: UPDATE_ACTIVE, limit: LIMIT });
    const ended = useUpdates({ updateStatuses: [...UPDATE_ENDED], limit: LIMIT });
    const list = [...(active.data ?? [])].sort((a, b) => updatePaused(b.state.status) - updatePaused(a.state.status));
    const paused = list.filter((u) => updatePaused(u.state.status)).length;
    return (
        <>
            <Head title="Updates" answer={active.data ? answerFor(list.length, paused) : "\u00a0"} />
            <ReadError of={active} what="the updates" />
            {list.length > 0 && (
                <Panel title="In progress">
                    <UpdateTable updates={list} now={now} isActive />
                </Panel>
            )}
            {ended.data && (
                <Panel title="Recently completed">
                    {ended.data.length ? (
                        <UpdateTable updates={ended.data} now={now} />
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
