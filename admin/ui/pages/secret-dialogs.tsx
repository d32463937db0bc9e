// The dialogs that set and delete a stored secret.
import { useRef, useState } from "react";
import { useDenial } from "../lib/login";
import { hasStep, usePlan } from "../lib/plan";
import { secretArgument, secretKey, secretName, type Secret } from "../lib/secrets";
import { useSettled } from "../lib/settled";
import { Field } from "../parts/fields";
import { ConfirmPlan } from "../parts/planned";

const isExposed = () => !window.isSecureContext;

/** The dry run needs some value, and must not carry the real one while it is being typed. */
const ANY_VALUE = "-";

interface SetProps {
    cluster: string;
    role: string;
    name?: string;
    environment?: string;
    onNotes: (notes: string[]) => void;
}

/** With `name`, it gives that secret a new value. */
export function SetSecret({ cluster, role, name = "", environment = "", onNotes }: SetProps) {
    const [path, setPath] = useState({ role, name, environment });
    const [hasValue, setHasValue] = useState(false);
    const value = useRef<HTMLTextAreaElement>(null); // not state, which React would copy into the document
    const target = secretKey(useSettled(path));
    const denial = useDenial("setSecret", target.role && target.name ? target : undefined);
    const planned = usePlan("setSecret", target.role && target.name ? { ...target, value: ANY_VALUE } : null);
    const isSettled = secretName(target) === secretName(path);
    const old = hasStep(planned.plan, "STOP");

    async function run() {
        const response = await planned.run({ value: value.current?.value });
        onNotes((response as { details: { message: string }[] }).details.map((detail) => detail.message));
    }

    const field = (label: string, part: keyof typeof path) => (
        <Field
            label={label}
            name={part}
            value={path[part]}
            onText={(text) => setPath({ ...path, [part]: text.trim() })}
            data-first={part === (role ? "name" : "role") ? "" : undefined}
            autoComplete="off"
            spellCheck="false"
        />
    );

    return (
        <ConfirmPlan
            planned={planned}
            title={name ? `Give ${secretName(path)} a new value?` : "Set a secret"}
            steps={[
                ["done", "The value is stored encrypted, and is never shown again."],
                isExposed() && ["lost", "This page uses plain HTTP, so others on the network can read the value."],
            ]}
            command={`aurora secret set ${secretArgument(cluster, path)}`}
            keep={old ? "Keep the old value" : "Set nothing"}
            action={old ? "Replace the value" : "Set the secret"}
            isReady={isSettled && hasValue && !denial}
            isDanger={false}
            run={run}
        >
            {!name && (
                <div className="pair">
                    {field("Role", "role")}
                    {field("Environment, if only its jobs may have it", "environment")}
                </div>
            )}
            {!name && field("Name", "name")}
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
            {denial && !planned.rejection && (
                <p className="refused" role="alert">
                    {denial}
                </p>
            )}
        </ConfirmPlan>
    );
}

/** It forces the deletion, since the plan has shown which jobs use the secret. */
export function DeleteSecret({ cluster, secret }: { cluster: string; secret: Secret }) {
    const planned = usePlan("deleteSecret", { ...secretKey(secret), force: true });
    const force = planned.warnings.length > 0;
    return (
        <ConfirmPlan
            planned={planned}
            title={`Delete ${secretName(secret)}?`}
            typed={force ? secret.name : ""}
            command={`aurora secret delete ${force ? "--force " : ""}${secretArgument(cluster, secret)}`}
            keep="Keep the secret"
            action="Delete the secret"
            isDanger
        />
    );
}
