// Where a page goes on if its scheduler is gone for good: at the new leader, which the other schedulers know.
const PATIENCE_MS = 5000; // a restart is shorter
const PAUSE_MS = 2000;

/** The leader's address for this page: a page that came over TLS stays there. */
export function leaderOf(hello) {
    if (location.protocol !== "https:" || !hello?.leader) return hello?.leader;
    // A leader without HTTPS of its own has a proxy on the same port as this page.
    return hello.leaderHttps ?? new URL(`https://${new URL(hello.leader).hostname}:${location.port}`).origin;
}

/** What another scheduler says of the cluster; null if it does not answer. */
const hello = (scheduler) =>
    new Promise((resolve) => {
        const stream = new EventSource(`${scheduler}/api/v1/events?kind=host`);
        const end = (answer) => (stream.close(), resolve(answer));
        stream.addEventListener("hello", (e) => end(JSON.parse(e.data)));
        stream.onerror = () => end(null);
        setTimeout(end, PAUSE_MS, null);
    });

/** Calls go() with the address of the new leader. getState(): what the page knows of its own scheduler. */
export function watchElsewhere(getState, go) {
    const look = async () => {
        const { live, since, hello: last } = getState();
        if (live || !last || document.hidden || Date.now() - since < PATIENCE_MS) return;
        const reachable = last.others.filter((url) => url.startsWith(`${location.protocol}//`));
        const answers = await Promise.all(reachable.map(hello));
        const own = last.leads ? leaderOf(last) : location.origin; // which is still announced for a while
        const leader = answers.map(leaderOf).find((l) => l && l !== own);
        if (leader && !getState().live) go(leader);
    };
    setInterval(look, PAUSE_MS);
}
