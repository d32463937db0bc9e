// The page of stored secrets: which are there, which jobs use them, and can the leader decrypt them?
import { useState } from "react";
import { count, fullTime, moment, number } from "../lib/format.js";
import { jobName, jobUrl } from "../lib/jobs.js";
import { deployedScope, useLogin } from "../lib/login";
import { secretName, useSecrets, type Secret, type Secrets } from "../lib/secrets";
import { useDialog } from "../parts/actions.jsx";
import { Name, Notice, Panel, ReadError, Table } from "../parts/basics.jsx";
import { Filter } from "../parts/filter.jsx";
import { Crumbs, Head } from "../parts/frame.jsx";
import { Icon } from "../parts/icons.jsx";
import { AllowedButton, IfAllowed } from "../parts/login";
import { DeleteSecret, SetSecret } from "./secret-dialogs";

const JOBS_SHOWN = 3;
const ROWS_SHOWN = 200;

function answerOf(all: Secrets | null) {
    if (!all) return "\u00a0";
    const { secrets, keyId } = all;
    const unreadable = secrets.filter((secret) => !secret.readable).length;
    const share = `${number(unreadable)} of ${count(secrets.length, "secret")}`;
    if (unreadable) return <b>The leader can't decrypt {share}.</b>;
    if (!keyId) return "Stored secrets are off.";
    if (!secrets.length) return "No secret is stored.";

    const used = secrets.filter((secret) => secret.jobs.length).length;
    return (
        <>
            <b>{count(secrets.length, "stored secret")}</b>, {number(used)} in use. Values are never shown.
        </>
    );
}

function Users({ secret: { jobs, moreJobs } }: { secret: Secret }) {
    const [showsAll, setShowsAll] = useState(false);
    if (!jobs.length) return <span className="dim">No job</span>;
    const shown = showsAll ? jobs : jobs.slice(0, JOBS_SHOWN);
    return (
        <div className="names">
            {shown.map((job) => (
                <Name key={jobName(job)} text={`${job.environment}/${job.name}`} href={jobUrl(job)} />
            ))}
            {shown.length < jobs.length && (
                <div>
                    <button className="link small" onClick={() => setShowsAll(true)}>
                        {number(jobs.length - shown.length)} more
                    </button>
                </div>
            )}
            {showsAll && moreJobs && <span className="dim small">and others</span>}
        </div>
    );
}

interface RowProps {
    secret: Secret;
    onReplace?: (secret: Secret) => void;
    onDelete: (secret: Secret) => void;
}

type ButtonProps = { secret: Secret; method: string; verb: string; onPress?: (secret: Secret) => void };

/** Asks about a secret's environment only if its role does not decide, so that most users need one call for all rows. */
function SecretButton({ secret, method, verb, onPress }: ButtonProps) {
    const { role, environment } = secret;
    const { login } = useLogin({ role });
    const isDecided = !login?.user || login.methods.includes(method);
    return (
        <AllowedButton
            method={method}
            scope={isDecided ? { role } : { role, environment }}
            className="btn s"
            aria-label={`${verb} ${secretName(secret)}`}
            disabled={!onPress}
            onClick={() => onPress?.(secret)}
        >
            {verb}…
        </AllowedButton>
    );
}

const Row = ({ secret, onReplace, onDelete }: RowProps) => (
    <tr>
        <td className="full">
            <Name text={secretName(secret)} href={undefined} />
            {!secret.readable && (
                <p className="small t-failed">
                    <Icon name="failed" /> The key {secret.keyId} is missing
                </p>
            )}
        </td>
        <td className="full">
            <Users secret={secret} />
        </td>
        <td>
            <time dateTime={new Date(secret.changedMs).toISOString()} title={fullTime(secret.changedMs)}>
                {moment(secret.changedMs)}
            </time>
        </td>
        <td>{secret.user !== "UNSECURE" && <Name text={secret.user} href={undefined} />}</td>
        <td className="buttons full">
            <SecretButton secret={secret} method="setSecret" verb="Replace" onPress={onReplace} />
            <SecretButton secret={secret} method="deleteSecret" verb="Delete" onPress={onDelete} />
        </td>
    </tr>
);

/** Secrets that can't be decrypted come first. */
function SecretTable({ secrets, ...actions }: { secrets: Secret[] } & Omit<RowProps, "secret">) {
    const [filter, setFilter] = useState("");
    const found = secrets
        .filter((secret) => secretName(secret).toLowerCase().includes(filter.trim().toLowerCase()))
        .sort((a, b) => Number(a.readable) - Number(b.readable));
    return (
        <Panel
            title={count(found.length, "secret")}
            note={found.length > ROWS_SHOWN && `The first ${ROWS_SHOWN} are shown.`}
            right={<Filter value={filter} onChange={setFilter} label="Filter the secrets" placeholder="Filter" />}
        >
            <Table
                className="list"
                aria-label="Stored secrets"
                columns={{ Secret: "", "Used by": "", Set: "w120", By: "w120", Actions: "num w200" }}
            >
                {found.slice(0, ROWS_SHOWN).map((secret) => (
                    <Row key={secretName(secret)} secret={secret} {...actions} />
                ))}
            </Table>
        </Panel>
    );
}

function Advice({ all: { secrets, keyId } }: { all: Secrets }) {
    if (secrets.some((secret) => !secret.readable)) {
        return (
            <Notice icon="failed" title={keyId ? "A key is missing" : "The leading scheduler has no key"}>
                New tasks that use these secrets stay pending. Nothing is lost: give the schedulers the key
                with <code>-secrets_key_file</code>.
            </Notice>
        );
    }
    if (secrets.length) return null;
    return keyId ? (
        <Notice title="Set a secret, and name it in a job">
            With <code>{'secrets: {PASSWORD: db}'}</code>, a job finds its role's secret <code>db</code> in{" "}
            <code>$PASSWORD</code>. Files of <code>-secrets_dir</code> are not listed here.
        </Notice>
    ) : (
        <Notice title="The leading scheduler has no key">
            An operator turns stored secrets on with <code>-secrets_key_file</code>.
        </Notice>
    );
}

/** Without a filter that it may read, a token sees the secrets of the first role or environment that it may deploy. */
export function SecretsPage({ query }: { query: URLSearchParams }) {
    const role = query.get("role") ?? "";
    const environment = query.get("environment") ?? undefined;
    const { login, error } = useLogin({ role: role || undefined, environment });
    if (!login && !error) return <Head title="Secrets" answer={"\u00a0"} />;

    const own = login && !login.mayRead && !environment ? deployedScope(login, role) : undefined;
    return <SecretList role={own?.role ?? role} environment={own?.environment ?? environment} />;
}

function SecretList({ role, environment }: { role: string; environment?: string }) {
    const read = useSecrets(role, environment);
    const all = read.data as Secrets | null;
    const [notes, setNotes] = useState<string[]>([]);
    const [open, dialog] = useDialog();

    const onDone = read.reloadNow;
    const remove = (secret: Secret) => {
        setNotes([]);
        open(DeleteSecret, { secret, onDone });
    };
    const set = (path: Partial<Secret>) =>
        open(SetSecret, { ...path, onDone, onNotes: setNotes });

    return (
        <>
            <Head
                crumbs={<Crumbs role={role} job={undefined} isBelow={false} />}
                title="Secrets"
                tag={environment ? `${role}/${environment}` : role}
                short={undefined}
                answer={answerOf(all)}
            >
                <div className="acts">
                    <IfAllowed method={(login) => login.maySetSomeSecret}>
                        <button className="btn go" disabled={!all?.keyId} onClick={() => set({ role, environment })}>
                            Set a secret…
                        </button>
                    </IfAllowed>
                </div>
            </Head>
            <ReadError of={read} what="the secrets" />
            {notes.length > 0 && <Notice title="The secret is stored">{notes.join(" ")}</Notice>}
            {all && <Advice all={all} />}
            {all && all.secrets.length > 0 && (
                <SecretTable
                    secrets={all.secrets}
                    onReplace={all.keyId ? set : undefined}
                    onDelete={remove}
                />
            )}
            {dialog}
        </>
    );
}
