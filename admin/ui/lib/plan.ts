// The scheduler's plan of a call. The types follow api.thrift. No page works out for itself what a call will do.
import { useRef } from "react";
import { callFull } from "./api.js";
import { useFollowing, useRead } from "./live.js";

/** Not every change has an event. */
export const PLAN_POLL_MS = 2000;
const PAUSE_MS = 300;
const WARNING = /^warning: /i;

export interface PlanStep {
    kind: "HARM" | "STOP" | "CANCEL" | "START" | "CHANGE" | "WAIT" | "KEEP";
    text: string;
}

export interface CallPlan {
    steps: PlanStep[];
    omitted: number;
    consent: string;
}

interface Outcome {
    key: string;
    plan?: CallPlan;
    warnings?: string[];
    rejection?: string;
}

export const warningsOf = (details: { message: string }[] = []) =>
    details.filter(({ message }) => WARNING.test(message)).map(({ message }) => message.replace(WARNING, ""));

/** The method, for a call that the scheduler rejects unless it still has this plan. */
export const withConsent = (method: string, plan?: CallPlan) =>
    plan ? `${method}?consent=${encodeURIComponent(plan.consent)}` : method;

export const hasStep = (plan: CallPlan | undefined, ...kinds: PlanStep["kind"][]) =>
    !!plan?.steps.some(({ kind }) => kinds.includes(kind));

/** Follows the dry run of the call, unless `args` is null. It has no outcome until the scheduler has seen these `args`. */
export function usePlan(method: string, args: object | null) {
    const key = JSON.stringify([method, args]);
    // A dry run beside or after the call would be rejected for what the call itself has done.
    const confirmed = useRef<Outcome | null>(null);
    const ask = async (): Promise<Outcome> => {
        if (!args) return { key };
        if (confirmed.current?.key === key) return confirmed.current;
        try {
            const { plan, details } = await callFull(`${method}?dryRun`, args);
            return { key, plan: plan ?? { steps: [], omitted: 0, consent: "" }, warnings: warningsOf(details) };
        } catch (error) {
            return { key, rejection: (error as Error).message };
        }
    };
    const read = useFollowing(useRead(ask, [key], PAUSE_MS), {}, PLAN_POLL_MS);
    const outcome = read.data as Outcome | null;
    const { plan, warnings = [], rejection } = outcome?.key === key ? outcome : ({} as Outcome);

    /** Makes the call. `extra` are arguments that do not change its plan. */
    const run = async (extra: object = {}) => {
        confirmed.current = outcome;
        try {
            return await callFull(withConsent(method, plan?.consent ? plan : undefined), { ...args, ...extra });
        } catch (error) {
            confirmed.current = null;
            read.reloadNow();
            throw error;
        }
    };
    return { plan, warnings, rejection, isAsking: !!args && !plan && !rejection, run };
}

export type Planned = ReturnType<typeof usePlan>;
