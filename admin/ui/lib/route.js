// Which page an address means, and moving between pages without loading the program again.
import { useSyncExternalStore } from "react";

const watchers = new Set();
let address = null; // to which the user has last moved

function changed() {
    address = location.pathname + location.search;
    watchers.forEach((w) => w());
}

export function go(url) {
    history.pushState(null, "", url);
    scrollTo(0, 0);
    changed();
}

/** For a page that keeps its state in its address. The page stays as it is. */
export const rewriteAddress = (url) => history.replaceState(history.state, "", url);

const watch = (w) => (watchers.add(w), () => watchers.delete(w));
export const useAddress = () => useSyncExternalStore(watch, () => address);

const PAGES = /^\/(scheduler|applications|updates|graphview)(\/|$)/;

function onClick(e) {
    const a = e.target.closest?.("a[href]");
    if (!a || e.defaultPrevented || e.button || e.ctrlKey || e.metaKey || e.shiftKey || e.altKey || a.target) return;
    const url = new URL(a.href);
    if (url.origin !== location.origin || !PAGES.test(url.pathname) || a.getAttribute("href").startsWith("#")) return;
    e.preventDefault();
    go(url.pathname + url.search);
}

export function startRoutes() {
    changed();
    addEventListener("popstate", changed);
    document.addEventListener("click", onClick);
}

function schedulerPage(parts, query) {
    const [role, environment, name, what, id] = parts;
    const job = { role, environment, name };
    if (!role) return { page: query.get("view") ?? "cluster" };
    if (!name) return { page: "role", role, environment };
    if (!what) return { page: "job", job };
    if (what === "update" && id) return { page: "update", job, id };
    if (what === "task" && id) return { page: "instance", job, taskId: id };
    if (/^\d+$/.test(what) && !id) return { page: "instance", job, instance: +what };
    return id ? { page: "nothing" } : { page: "update", job, id: what }; // as in Java Aurora up to 0.8
}

function pageOf({ pathname, searchParams }) {
    let first, rest;
    try {
        [first, ...rest] = pathname.split("/").filter(Boolean).map(decodeURIComponent);
    } catch {
        return { page: "nothing" };
    }

    if (first === "updates") return { page: "updates" };
    if (first === "graphview") return { page: "statistics" };
    if (first !== "applications") return schedulerPage(rest, searchParams);
    const [role, environment, name] = rest;
    return { page: rest.length === 3 ? "application" : "nothing", application: { role, environment, name } };
}

/** "/scheduler/ads/prod/bidder/17" is {page: "instance", job: {...}, instance: 17}. */
export function parseAddress(address) {
    const url = new URL(address, "http://here");
    return { ...pageOf(url), query: url.searchParams };
}
