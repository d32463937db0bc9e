// What all pages have in common: the bar at the top, the heading, and where clicks lead.
import { useEffect, useRef, useState } from "react";
import { clock } from "../lib/format.js";
import { jobUrl, roleUrl } from "../lib/jobs.js";
import { useCluster, useLive } from "../lib/live.js";
import { go } from "../lib/route.js";
import { UPDATE_ACTIVE } from "../lib/states.js";
import { useUpdates } from "../lib/updates";
import { Icon, Logo } from "./icons.jsx";
import { User } from "./login";

const host = (url) => url?.replace(/^https?:\/\//, "").replace(/:\d+$/, "");

function Live() {
    const { live, since, hello } = useLive();
    const [isLate, setLate] = useState(false);
    useEffect(() => {
        setLate(false);
        const timer = setTimeout(() => setLate(!live), 1500); // a moment without the stream is no news
        return () => clearTimeout(timer);
    }, [live]);
    const isLeaderless = live && hello && !hello.leader;
    if (isLeaderless || (!live && isLate)) {
        return (
            <span className="live off" role="status">
                <Icon name="waiting" /> {isLeaderless ? "There is no leader" : `Reconnecting, as of ${clock(since)}`}
            </span>
        );
    }
    return (
        <span className="live" title={live ? "Changes appear immediately" : "Connecting"}>
            <i />
            Live <span className="opt">{hello?.leader && `· ${host(hello.leader)} leads`}</span>
        </span>
    );
}

function Find() {
    const input = useRef();
    useEffect(() => {
        const onKey = (e) => {
            if (e.key !== "/" || e.ctrlKey || e.metaKey || /^(INPUT|TEXTAREA)$/.test(e.target.tagName)) return;
            e.preventDefault();
            input.current.focus();
        };
        addEventListener("keydown", onKey);
        return () => removeEventListener("keydown", onKey);
    }, []);
    const onSubmit = (e) => {
        e.preventDefault();
        const text = input.current.value.trim();
        if (text) go(`/scheduler?view=find&q=${encodeURIComponent(text)}`);
    };
    return (
        <form className="find" role="search" onSubmit={onSubmit}>
            <svg viewBox="0 0 16 16" aria-hidden="true">
                <circle cx="7" cy="7" r="4.500" />
                <path d="m10.500 10.500 4 4" />
            </svg>
            <input
                ref={input}
                type="search"
                aria-label="Find a job, host or task"
                placeholder="Find a job, host or task"
            />
            <kbd>/</kbd>
        </form>
    );
}

const TABS = [
    ["cluster", "Cluster", "/scheduler"],
    ["jobs", "Jobs", "/scheduler?view=jobs"],
    ["updates", "Updates", "/updates"],
    ["agents", "Agents", "/scheduler?view=agents"],
    ["secrets", "Secrets", "/scheduler?view=secrets"],
    ["statistics", "Metrics", "/graphview"],
];

export function Top({ tab, cluster }) {
    const updating = useUpdates({ updateStatuses: UPDATE_ACTIVE }, 5000).data?.length;
    return (
        <>
            <a className="skip" href="#main">
                Skip to the content
            </a>
            <header className="top">
                <a className="brand" href="/scheduler">
                    <Logo />
                    <span className="one">{cluster || "Aurora"}</span>
                </a>
                <nav aria-label="Main">
                    {TABS.map(([name, text, url]) => (
                        <a key={name} href={url} aria-current={name === tab ? "page" : undefined}>
                            {text}
                            {name === "updates" && updating > 0 && (
                                <span className="badge" title={`${updating} in progress`}>
                                    {updating}
                                </span>
                            )}
                        </a>
                    ))}
                </nav>
                <Find />
                <Live />
                <User />
            </header>
        </>
    );
}

/** job: its parts become the way back. */
export function Crumbs({ role, job, isBelow }) {
    const cluster = useCluster();
    return (
        <nav className="crumb" aria-label="Breadcrumb">
            <a href="/scheduler">{cluster || "cluster"}</a>
            {(role || job) && <a href={roleUrl(role ?? job.role)}>{role ?? job.role}</a>}
            {job && <a href={`${roleUrl(job.role)}/${encodeURIComponent(job.environment)}`}>{job.environment}</a>}
            {isBelow && <a href={jobUrl(job)}>{job.name}</a>}
        </nav>
    );
}

/**
 * title also names the browser's tab.
 * @param {Record<string, import("react").ReactNode>} props
 */
export function Head({ crumbs, title, tag, answer, children, short }) {
    const tab = `${short ?? title} · ${useLive().hello?.cluster ?? "Aurora"}`;
    useEffect(() => {
        document.title = tab;
    }, [tab]);
    return (
        <div className="head">
            {crumbs}
            <h1>
                {title} {tag && <span className="tag">{tag}</span>}
            </h1>
            {answer && <p className="answer">{answer}</p>}
            {children}
        </div>
    );
}
