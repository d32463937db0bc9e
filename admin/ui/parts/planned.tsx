// A plan of the scheduler as a list, and the dialog that shows one.
import type { ReactNode } from "react";
import type { JobKey } from "../lib/deploy";
import { count } from "../lib/format.js";
import { hasStep, type CallPlan, type Planned } from "../lib/plan";
import { Confirm } from "./dialog.jsx";
import { Icon } from "./icons.jsx";

type Row = [icon: string, what: ReactNode];

const ICONS = {
    HARM: "failed",
    STOP: "stopping",
    CANCEL: "killed",
    START: "starting",
    CHANGE: "starting",
    WAIT: "waiting",
    KEEP: "done",
};
const ORDER = Object.keys(ICONS);

/** The harms come first. */
export function planRows({ steps, omitted }: CallPlan): Row[] {
    const rows = [...steps]
        .sort((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind))
        .map(({ kind, text }): Row => [ICONS[kind], kind === "KEEP" || kind === "WAIT" ? text : <b key="what">{text}</b>]);
    if (omitted) rows.push(["waiting", `Not shown: ${count(omitted, "further step")}.`]);
    return rows;
}

export interface JobDialogProps {
    job: JobKey;
    cluster: string;
}

interface Props {
    planned: Planned;
    /** What is wrong with the dialog's own fields. */
    problem?: string;
    /** Rows that hold whatever the plan is. */
    steps?: unknown[];
    isReady?: boolean;
    run?: () => Promise<unknown>;
    children?: ReactNode;
    [prop: string]: unknown;
}

/** A Confirm whose button works only while it shows a plan, and only for that plan. */
export function ConfirmPlan({ planned, problem = "", steps = [], isReady = true, run, children, ...rest }: Props) {
    const { plan, warnings, rejection, isAsking } = planned;
    const obstacle = problem || rejection;
    const said = plan?.steps.map(({ text }) => text).join(" ") ?? "";
    return (
        <Confirm
            isDanger={hasStep(plan, "HARM", "STOP", "CANCEL")}
            {...rest}
            steps={[
                obstacle && ["failed", <b key="what">{obstacle}</b>],
                isAsking && ["waiting", "Asking the scheduler what this would do…"],
                ...(plan ? planRows(plan) : []),
                ...steps,
            ]}
            isReady={isReady && !!plan && !problem}
            run={run ?? (() => planned.run())}
        >
            {children}
            {warnings
                .filter((warning) => !said.includes(warning))
                .map((warning) => (
                    <p key={warning} className="refused" role="status">
                        <Icon name="waiting" /> {warning}
                    </p>
                ))}
        </Confirm>
    );
}

/** The option that a command needs for the same effect as the button. */
export const yesOption = ({ plan }: Planned) => (hasStep(plan, "HARM") ? " --yes" : "");
