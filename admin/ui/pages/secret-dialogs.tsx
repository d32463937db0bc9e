// The dialogs that set and delete a stored secret.
import { useRef, useState } from "react";
import { call, callFull } from "../lib/api.js";
import { count } from "../lib/format.js";
import { jobName } from "../lib/jobs.js";
import { useDenial } from "../lib/login";
import { secretArgument, secretKey, secretName, type Secret } from "../lib/secrets";
import { useSettled } from "../lib/settled";
import { Confirm } from "../parts/dialog.jsx";

const isExposed = () => !window.isSecureContext;

function usersText({ jobs, moreJobs }: Secret) {
    if (jobs.length === 1) return jobName(jobs[0]);
    return (moreJobs ? "more than " : "") + count(jobs.length, "job");
}

interface SetProps {
    cluster: string;
    role: string;
    name?: string;
    environment?: string;
    stored: Secret[];
    onNotes: (notes: string[]) => void;
    onClose: (done: boolean) => void;
}

/** With `name`, it gives that secret a new value. */
export function SetSecret({ cluster, role, name = "", environment = "", stored, onNotes, onClose }: SetProps) {
    const [path, setPath] = useState({ role, name, environment });
    const [hasValue, setHasValue] = useState(false);
    const value = useRef<HTMLTextAreaElement>(null); // not state, which React would copy into the document
    const old = stored.find((secret) => secretName(secret) === secretName(path));
    const target = secretKey(useSettled(path));
    const denial = useDenial("setSecret", target.role && target.name ? target : undefined);

    async function run() {
        const response = await callFull("setSecret", { ...secretKey(path), value: value.current?.value });
        onNotes((response as { details: { message: string }[] }).details.map((detail) => detail.message));
    }

    const field = (label: string, part: keyof typeof path) => (
        <label>
            {label}
            <input
                name={part}
                value={path[part]}
                onChange={(e) => setPath({ ...path, [part]: e.target.value.trim() })}
                data-first={part === (role ? "name" : "role") ? "" : undefined}
                autoComplete="off"
                spellCheck="false"
            />
        </label>
    );

    return (
        <Confirm
            title={name ? `Give ${secretName(path)} a new value?` : "Set a secret"}
            steps={[
                old && ["stopping", <b key="what">This replaces the present value, which can't be brought back.</b>],
                ["done", "The value is stored encrypted, and is never shown again."],
                old?.jobs.length && [
                    "waiting",
                    `Running tasks of ${usersText(old)} keep the old value until they restart.`,
                ],
                isExposed() && ["lost", "This page uses plain HTTP, so others on the network can read the value."],
            ]}
            command={`aurora secret set ${secretArgument(cluster, path)}`}
            keep={old ? "Keep the old value" : "Set nothing"}
            action={old ? "Replace the value" : "Set the secret"}
            isReady={!!path.role && !!path.name && hasValue && !denial}
            run={run}
            onClose={onClose}
        >
            {!name && (
                <div className="pair">
                    {field("Role", "role")}
                    {field("Name", "name")}
                </div>
            )}
            {!name && field("Environment, if only its jobs may have the secret", "environment")}
            <label>
                Value
                <textarea
                    ref={value}
                    className="secret"
                    onChange={(e) => setHasValue(e.target.value !== "")}
                    data-first={name ? "" : undefined}
                    autoComplete="off"
                    autoCapitalize="off"
                    autoCorrect="off"
                    spellCheck="false"
                />
            </label>
            {denial && (
                <p className="refused" role="alert">
                    {denial}
                </p>
            )}
        </Confirm>
    );
}

interface DeleteProps {
    cluster: string;
    secret: Secret;
    onClose: (done: boolean) => void;
}

/** It forces the deletion only if it has shown that jobs use the secret. */
export function DeleteSecret({ cluster, secret, onClose }: DeleteProps) {
    const force = secret.jobs.length > 0;
    return (
        <Confirm
            title={`Delete ${secretName(secret)}?`}
            steps={[
                ["stopping", <b key="what">Its value can't be brought back.</b>],
                force && ["waiting", `New tasks of ${usersText(secret)} stay pending until it is set again.`],
                ["done", force ? "Running tasks keep their value." : "No job uses it."],
            ]}
            typed={force ? secret.name : ""}
            command={`aurora secret delete ${force ? "--force " : ""}${secretArgument(cluster, secret)}`}
            keep="Keep the secret"
            action="Delete the secret"
            isDanger
            run={() => call("deleteSecret", { ...secretKey(secret), force })}
            onClose={onClose}
        />
    );
}
