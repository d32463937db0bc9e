// One stream of events for all tabs of the browser, which opens only six connections to a host.
//
// A tab sends {want: {kinds, role, job}, headers} or {bye: true}. It gets {state}, at once and whenever it changes, and
// {events: [...]} with what it wants. The state is {live, since, hello, gap}: `gap` grows when events may have been missed.
import { readEvents, wants } from "./lib/event-stream";

const KINDS = ["task", "update", "host", "job"];
const SILENCE_MS = 40000;
const tabs = new Map(); // port -> what it wants
let source = null; // the AbortController of the stream
let headers = {}; // with the login
let retry = null;
let lastId = "";
let heard = 0; // when the server last showed a sign of life; it sends a ping when it has no other event
let retryMs = 500;
let state = { live: false, since: Date.now(), hello: null, gap: 0 };
let batch = [];

function setState(change) {
    if ("live" in change && change.live !== state.live) change.since = Date.now();
    state = { ...state, ...change };
    for (const port of tabs.keys()) port.postMessage({ state });
}

function flush() {
    const events = batch;
    batch = [];
    for (const [port, want] of tabs) {
        const mine = events.filter((e) => wants(want, e));
        if (mine.length) port.postMessage({ events: mine });
    }
}

function onEvent({ event: kind, data, id }) {
    if (kind === "hello") {
        retryMs = 500;
        // Without an id to resume from, what happened since the last connection is unknown.
        setState({ live: true, hello: JSON.parse(data), gap: state.gap + (lastId || !state.hello ? 0 : 1) });
    }
    if (kind === "leader") setState({ hello: JSON.parse(data) });
    if (kind === "reset") setState({ gap: state.gap + 1 });
    heard = Date.now();
    if (id) lastId = id;
    if (!KINDS.includes(kind)) return;

    if (!batch.length) setTimeout(flush, 50);
    batch.push({ kind, ...JSON.parse(data) });
}

function reconnect() {
    source?.abort();
    source = null;
    setState({ live: false });
    clearTimeout(retry);
    retry = setTimeout(connect, retryMs);
    retryMs = Math.min(retryMs * 2, 10000);
}

/** Nobody listens. The next tab reads the state anew, so that there is nothing to resume. */
function rest() {
    source?.abort();
    source = null;
    lastId = "";
    state = { ...state, live: false, hello: null };
}

async function connect() {
    if (source || !tabs.size) return;
    heard = Date.now();
    const own = (source = new AbortController());
    const path = "/api/v1/events" + (lastId ? `?lastEventId=${encodeURIComponent(lastId)}` : "");
    const options = { headers: { ...headers, Accept: "text/event-stream" }, cache: "no-store", signal: own.signal };
    const response = await fetch(path, options).catch(() => null);
    if (response?.ok) await readEvents(response.body, onEvent).catch(() => null);
    if (source === own) reconnect();
}

function attach(port) {
    port.onmessage = ({ data }) => {
        if (data.bye) {
            tabs.delete(port);
            if (!tabs.size) rest();
            return;
        }
        const isNew = !tabs.has(port);
        tabs.set(port, data.want);
        if (isNew) port.postMessage({ state });

        const hasOtherLogin = data.headers.Authorization !== headers.Authorization;
        headers = data.headers;
        if (hasOtherLogin && source) reconnect();
        connect();
    };
    port.start?.();
}

setInterval(() => {
    if (source && Date.now() - heard > SILENCE_MS) reconnect();
}, 5000);

self.onconnect = (e) => attach(e.ports[0]);
if (!("SharedWorkerGlobalScope" in self)) attach(self); // a browser without shared workers: one worker a tab
