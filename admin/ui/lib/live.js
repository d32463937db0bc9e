// What the pages know of the event stream, which a worker holds open for all tabs. See worker.js.
import { useEffect, useRef, useState, useSyncExternalStore } from "react";
import { call, server } from "./api.js";
import { loginHeaders } from "./credentials";
import { leaderOf, watchElsewhere } from "./elsewhere.js";
import { wants } from "./event-stream";

let state = { live: false, since: Date.now(), hello: null, gap: 0 };
const watchers = new Set(); // of the state
const listeners = new Set(); // of events: {want, onEvents}
let port = null;

function open() {
    if (typeof SharedWorker === "undefined") return new Worker(WORKER_URL);
    return new SharedWorker(WORKER_URL).port;
}

/** One answer for the worker: the widest of what the parts of this page want, and the login. */
export function sendWants() {
    const all = [...listeners].map((l) => l.want);
    const same = (member) => (all.every((w) => w[member] === all[0]?.[member]) ? all[0]?.[member] : undefined);
    port?.postMessage({ want: { role: same("role"), job: same("job") }, headers: loginHeaders() });
}

function onMessage({ data }) {
    if (data.state) {
        state = data.state;
        followLeader();
        for (const w of watchers) w();
    }
    if (data.events) for (const l of listeners) deliver(l, data.events);
}

function deliver({ want, onEvents }, events) {
    const mine = events.filter((e) => wants(want, e));
    if (mine.length) onEvents(mine);
}

const goTo = (scheduler) => location.replace(scheduler + location.pathname + location.search);

/** Another scheduler leads now. Only it answers reads, and the page may ask no other host: go there. */
function followLeader() {
    const { hello } = state;
    const leader = leaderOf(hello);
    if (!leader || hello.leads || leader === location.origin) return;
    goTo(leader);
}

/** Repeats every useRead() of the page. */
export function readAllAgain() {
    state = { ...state, gap: state.gap + 1 };
    for (const w of watchers) w();
}

export function startLive() {
    port = open();
    port.onmessage = onMessage;
    sendWants();
    watchElsewhere(() => state, goTo);
    addEventListener("pagehide", () => port.postMessage({ bye: true }));
    addEventListener("pageshow", (e) => {
        if (!e.persisted) return;
        sendWants();
        readAllAgain();
    });
}

function watch(onChange) {
    watchers.add(onChange);
    return () => watchers.delete(onChange);
}

/** Resolves when the stream is open, so that what is read then misses nothing; or after a moment without one. */
function whenLive(ms) {
    if (state.live) return Promise.resolve();
    return new Promise((resolve) => {
        const stop = watch(() => state.live && done());
        const done = () => (stop(), resolve());
        setTimeout(done, ms);
    });
}

/** Nobody looks at a hidden tab: it reads again when it is shown. */
const whenVisible = () =>
    document.hidden && new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));

export const useLive = () => useSyncExternalStore(watch, () => state);

export const useCluster = () => useLive().hello?.cluster || server.clusterName || "";

/** Calls onEvents with arrays of events. want: {kinds, role, job}; job is "role/env/name". */
export function useEvents(want, onEvents) {
    const latest = useRef(onEvents);
    latest.current = onEvents;
    const key = JSON.stringify(want);
    useEffect(() => {
        const listener = { want: JSON.parse(key), onEvents: (events) => latest.current(events) };
        listeners.add(listener);
        sendWants();
        return () => {
            listeners.delete(listener);
            sendWants();
        };
    }, [key]);
}

// A cheap reading follows a change within a second. A costly one keeps its scheduler busy for a tenth of the time.
const LEAST_PAUSE_MS = 500;
const PAUSE_PER_COST = 10;

/** `costs` are the durations of the last readings. The least one counts, since a busy browser may delay any single one. */
const pauseAfter = (costs, mostMs) => Math.min(mostMs, Math.max(LEAST_PAUSE_MS, PAUSE_PER_COST * Math.min(...costs)));

const isFinal = (error) => ["INVALID_REQUEST", "AUTH_FAILED"].includes(error.code) || error.status === 401;

/**
 * Reads something and keeps it: {data, error, isRead, reload}. It is read again when the stream says that events were
 * missed, and by reload(). The pause between two readings follows their cost, and is at most `pauseMs`. A failed reading
 * keeps the data of the last one, unless the scheduler has said that it is gone, or that the user may not read it.
 */
export function useRead(read, deps, pauseMs = 1000) {
    const [result, setResult] = useState({ data: null, error: null, isRead: false });
    const { gap, live } = useLive();
    const job = useRef({});
    const key = JSON.stringify(deps);

    useEffect(() => {
        const mine = (job.current = { timer: null, busy: false, again: false, last: 0, costs: [0, 0, 0], gone: false });
        mine.run = async () => {
            mine.timer = null;
            mine.busy = true;
            mine.again = mine.isUrgent = false;
            let next;
            if (mine.last) await whenVisible();
            await whenLive(300);
            mine.began = Date.now();
            mine.changes = [];
            try {
                const data = await read();
                next = { data: mine.changes.reduce((d, change) => change(d), data), error: null, isRead: true };
            } catch (error) {
                next = { error: error instanceof TypeError ? new Error("The response is not valid.") : error };
                if (isFinal(error)) next.data = null;
            }
            mine.busy = false;
            mine.changes = null;
            mine.last = Date.now();
            mine.costs = [...mine.costs.slice(1), mine.last - mine.began];
            if (mine.gone) return;
            setResult((old) => ({ ...old, ...next }));
            if (mine.isUrgent) mine.run();
            else if (mine.again) mine.reload();
        };
        mine.reload = () => {
            const dueMs = mine.last + pauseAfter(mine.costs, pauseMs);
            if (mine.busy) mine.again = true;
            else if (!mine.timer) mine.timer = setTimeout(mine.run, Math.max(0, dueMs - Date.now()));
        };
        mine.reloadNow = () => {
            clearTimeout(mine.timer);
            mine.timer = null;
            if (mine.busy) mine.isUrgent = true;
            else mine.run();
        };
        mine.run();
        return () => {
            mine.gone = true;
            clearTimeout(mine.timer);
        };
    }, [key]);

    const seen = useRef(gap);
    useEffect(() => {
        const missed = gap !== seen.current || (live && job.current.began < state.since);
        seen.current = gap;
        if (missed) job.current.reload();
    }, [gap, live]);

    return {
        ...result,
        // An event can overtake a response that lacks it. So a change also applies to the read in progress, and must
        // be harmless if that has it already.
        setData: (change) => {
            job.current.changes?.push(change);
            setResult((old) => ({ ...old, data: change(old.data) }));
        },
        reload: () => job.current.reload(),
        reloadNow: () => job.current.reloadNow(), // without the pause, after the user's own action
    };
}

/** useRead() of a call, which is made anew when its arguments change. Without arguments, the data is null. */
export const useCall = (method, args, pauseMs = 1000) =>
    useRead(() => (args ? call(method, args) : null), [args], pauseMs);

/** The time, each `ms` anew. */
export function useNow(ms = 10000) {
    const [now, setNow] = useState(Date.now());
    useEffect(() => {
        const timer = setInterval(() => setNow(Date.now()), ms);
        return () => clearInterval(timer);
    }, [ms]);
    return now;
}

/** For what changes without an event: cron schedules, versions, and maintenance that Mesos announces. */
export function usePoll(reload, ms = 10000) {
    const latest = useRef(reload);
    latest.current = reload;
    useEffect(() => {
        const timer = setInterval(() => state.live && latest.current(), ms);
        return () => clearInterval(timer);
    }, [ms]);
}

/** Repeats a useRead() after each wanted event, and polls it too. Returns it. */
export function useFollowing(read, want, pollMs = 10000) {
    useEvents(want, read.reload);
    usePoll(read.reload, pollMs);
    return read;
}
