// Panels, names, bars and the other small parts of which the pages consist.
import { Fragment } from "react";
import { fullTime, when } from "../lib/format.js";
import { jobName, jobUrl } from "../lib/jobs.js";
import { Icon } from "./icons.jsx";

/** @param {{ className?: string, [prop: string]: import("react").ReactNode }} props */
export const Panel = ({ title, note, right, children, className = "", ...rest }) => (
    <section className={`panel ${className}`} {...rest}>
        {title && (
            <div className="ph">
                <h2>{title}</h2>
                {note && <span className="dim small">{note}</span>}
                {right && <div className="right">{right}</div>}
            </div>
        )}
        {children}
    </section>
);

/** `body`: further classes of the padded part. @param {Record<string, import("react").ReactNode>} props */
export const PaddedPanel = ({ body = "", children, ...panel }) => (
    <Panel {...panel}>
        <div className={`pb ${body}`}>{children}</div>
    </Panel>
);

/** A panel that is folded away until somebody wants it. */
export const Fold = ({ title, note, open = false, onToggle, children }) => (
    <section className="panel">
        <details open={open} onToggle={onToggle && ((e) => onToggle(e.currentTarget.open))}>
            <summary>
                <h2>{title}</h2>
                {note && <span className="dim small">{note}</span>}
            </summary>
            {children}
        </details>
    </section>
);

/** columns: {heading: the classes of its cell, or false to leave it out, ...}. `unseen` is only for screen readers. */
export const Heads = ({ columns, unseen }) => (
    <thead>
        <tr>
            {Object.entries(columns)
                .filter(([, className]) => className !== false)
                .map(([heading, className]) => (
                    <th key={heading} className={className}>
                        {heading === unseen ? <span className="sr">{heading}</span> : heading}
                    </th>
                ))}
        </tr>
    </thead>
);

/** The children are the rows. Without `columns` it has no head. @param {Record<string, unknown>} props */
export const Table = ({ columns, unseen, children, ...rest }) => (
    <table {...rest}>
        {columns && <Heads columns={columns} unseen={unseen} />}
        <tbody>{children}</tbody>
    </table>
);

const TAIL = 12;

/** A name that a user has chosen. When it is too long it loses its middle: the end tells names apart. */
export function Name({ text, href, className = "" }) {
    const Tag = href ? "a" : "span";
    const isLong = text.length > 2 * TAIL;
    return (
        <Tag className={`${isLong ? "nm" : "one"} ${className}`} href={href} title={text}>
            {isLong && <span>{text.slice(0, -TAIL)}</span>}
            {isLong ? <span>{text.slice(-TAIL)}</span> : text}
        </Tag>
    );
}

export const JobLink = ({ job, className }) => <Name text={jobName(job)} href={jobUrl(job)} className={className} />;

/** parts: [{value, className}], drawn from the left, with a gap of a pixel or so between them. */
export function Bar({ parts, whole, size = "" }) {
    let x = 0;
    return (
        <svg className={`bar ${size}`} viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
            {parts.map(({ value, className }, i) => {
                const width = whole ? Math.min(100 - x, (100 * value) / whole) : 0;
                const at = x;
                x += width;
                return (
                    width > 0 && (
                        <rect key={i} x={at} width={Math.max(0.4, width - 0.3)} height="1" className={className} />
                    )
                );
            })}
        </svg>
    );
}

export const Quota = ({ label, used, whole, text, isTight, size = "thin", colour = "f-accent" }) => (
    <div className="quota">
        {label}
        <span className="v">{isTight ? <b className="t-failed">{text}</b> : text}</span>
        <Bar size={size} whole={whole} parts={[{ value: used, className: colour }]} />
    </div>
);

/** options: [[value, label], ...] */
export const Choice = ({ label, options, value, onChange }) => (
    <div className="seg" role="group" aria-label={label}>
        {options.map(([v, text]) => (
            <button key={v} type="button" aria-pressed={v === value} onClick={() => onChange(v)}>
                {text}
            </button>
        ))}
    </div>
);

/** facts: [[name, value], ...]; those without a value are left out. */
export const FactsPanel = ({ facts, ...panel }) => (
    <PaddedPanel {...panel}>
        <dl className="facts">
            {facts
                .filter(([, value]) => value !== null && value !== undefined && value !== "" && value !== false)
                .map(([name, value]) => (
                    <Fragment key={name}>
                        <dt>{name}</dt>
                        <dd>{value}</dd>
                    </Fragment>
                ))}
        </dl>
    </PaddedPanel>
);

export const Joined = ({ parts, by }) => parts.flatMap((part, i) => [i > 0 && by, <span key={i}>{part}</span>]);

/** links: [[name, url], ...], to other sites. */
export const Links = ({ links, by }) => (
    <Joined parts={links.map(([name, url]) => <a href={url} rel="noreferrer">{name}</a>)} by={by} />
);

/** The answer of a page: its main sentence in bold, and then the rest. */
export const lead = (main, rest) => (
    <>
        <b>{main}</b> {rest}
    </>
);

export const Feed = ({ wide, children }) => <ul className={`feed ${wide ? "wide" : ""}`}>{children}</ul>;

export const FeedItem = ({ at, icon, why, children }) => (
    <li>
        <time dateTime={new Date(at).toISOString()} title={fullTime(at)}>
            {when(at)}
        </time>
        <Icon name={icon} />
        <div>
            <p>{children}</p>
            {why && <p className="why">{why}</p>}
        </div>
    </li>
);

/** What a page says when it has nothing to show, or could not read it. */
export const Note = ({ icon, title, children }) => (
    <div className="note" role={icon === "failed" ? "alert" : undefined}>
        {icon && <Icon name={icon} />}
        <div>
            <p>
                <b>{title}</b>
            </p>
            {children && <div className="dim">{children}</div>}
        </div>
    </div>
);

/** A Note in a panel of its own. */
export const Notice = ({ icon = "waiting", className = "", title, children }) => (
    <Panel className={className}>
        <Note {...{ icon, title, children }} />
    </Panel>
);

/** For panels: the error of a reading that has never worked, or nothing. */
export const ReadError = ({ of, what }) =>
    of.error && !of.data ? (
        <Note icon="failed" title={`Can't show ${what}`}>
            {of.error.message}{" "}
            <button className="btn s" onClick={of.reload}>
                Try again
            </button>
        </Note>
    ) : null;
