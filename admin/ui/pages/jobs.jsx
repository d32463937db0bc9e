// All jobs of the cluster, and what the field at the top has found.
import { count } from "../lib/format.js";
import { jobKey, taskUrl } from "../lib/jobs.js";
import { useCall } from "../lib/live.js";
import { word } from "../lib/states.js";
import { Name, Panel, ReadError } from "../parts/basics.jsx";
import { Head } from "../parts/frame.jsx";
import { attentionText, JobTable } from "../parts/jobtable.jsx";
import { SubmitButton } from "../parts/login";
import { AgentTable } from "./agents.jsx";
import { useJobs } from "./role.jsx";

export function JobsPage() {
    const { jobs, summaries } = useJobs("");
    const roles = new Set(jobs?.map((j) => j.s.job.key.role)).size;
    const answer = jobs && (
        <>
            <b>{attentionText(jobs)}</b>. The cluster has {count(jobs.length, "job")} in {count(roles, "role")}.
        </>
    );
    return (
        <>
            <Head title="Jobs" answer={answer ?? "\u00a0"}>
                <div className="acts">
                    <SubmitButton />
                </div>
            </Head>
            <ReadError of={summaries} what="the jobs" />
            {jobs && <JobTable jobs={jobs} hasRole />}
        </>
    );
}

/** query.q: what is sought: a part of a job's name, a host, or the id of a task. */
export function FindPage({ query }) {
    const text = query.get("q") ?? "";
    const { jobs, summaries } = useJobs("");
    const found = useCall("getTasksWithoutConfigs", { query: { taskIds: [text], limit: 5 } }, 60000);
    return (
        <>
            <Head title={`Find “${text}”`} />
            <ReadError of={summaries} what="the jobs" />
            {found.data?.tasks?.map((t) => (
                <Panel key={t.assignedTask.taskId} title="Task">
                    <p className="pb">
                        <Name
                            text={t.assignedTask.taskId}
                            href={taskUrl(jobKey(t.assignedTask.task.job), t.assignedTask.taskId)}
                        />{" "}
                        {word(t.status)}
                    </p>
                </Panel>
            ))}
            {jobs && <JobTable key={text} jobs={jobs} hasRole first={text} />}
            <AgentTable key={"a" + text} first={text} />
        </>
    );
}
