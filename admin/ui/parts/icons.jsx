// The shapes of states. A colour is never the only sign.
const SHAPES = {
    running: <circle cx="6" cy="6" r="4.5" />,
    starting: (
        <path
            d="M6 1a5 5 0 1 1 0 10A5 5 0 0 1 6 1Zm0 1.6v6.8a3.4 3.4 0 0 0 0-6.8Z"
            fillRule="evenodd"
            transform="matrix(-1 0 0 1 12 0)"
        />
    ),
    waiting: (
        <>
            <path
                d="M6 .8a5.2 5.2 0 1 1 0 10.4A5.2 5.2 0 0 1 6 .8Zm0 1.7a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7Z"
                fillRule="evenodd"
            />
            <path d="M5.3 3.4h1.4v2.3l1.7 1-.7 1.2-2.4-1.4z" />
        </>
    ),
    stopping: <path d="M.8 2h10.4L6 11z" />,
    failed: (
        <path
            d="M2.5.5h7a2 2 0 0 1 2 2v7a2 2 0 0 1-2 2h-7a2 2 0 0 1-2-2v-7a2 2 0 0 1 2-2Zm1.9 2.7L3.2 4.4 4.8 6 3.2 7.6l1.2 1.2L6 7.2l1.6 1.6 1.2-1.2L7.2 6l1.6-1.6-1.2-1.2L6 4.8z"
            fillRule="evenodd"
        />
    ),
    lost: <path d="m6 0 6 6-6 6-6-6Zm-.8 2.8v3.8h1.6V2.8Zm0 4.8v1.6h1.6V7.6Z" fillRule="evenodd" />,
    done: <path d="M1 6.4 2.3 5l2.4 2.4L9.8 2 11 3.4l-6.3 6.7z" />,
    killed: <path d="M2 5h8v2H2z" />,
    paused: <path d="M2 1.5h3v9H2zm5 0h3v9H7z" />,
};
const COLOUR = { killed: "done" }; // the others are called like their shape

/** Drawn once a page; Icon refers to it. */
export const Shapes = () => (
    <svg width="0" height="0" className="sr" aria-hidden="true">
        {Object.entries(SHAPES).map(([name, shape]) => (
            <symbol key={name} id={`g-${name}`} viewBox="0 0 12 12">
                {shape}
            </symbol>
        ))}
    </svg>
);

/** Without a label the words beside it must say the state. */
export const Icon = ({ name, label = "" }) => (
    <>
        <svg className={`g c-${COLOUR[name] ?? name}`} aria-hidden="true">
            <use href={`#g-${name}`} />
        </svg>
        {label && <span className="sr">{label}</span>}
    </>
);

/** The legend of a chart. entries: [[icon, its meaning], ...] */
export const IconWords = ({ entries }) =>
    entries.map(([icon, meaning = icon]) => (
        <span key={meaning}>
            <Icon name={icon} /> {meaning}
        </span>
    ));

export const Logo = () => (
    <svg viewBox="0 0 20 20" aria-hidden="true">
        <path d="M2 18 6 7h3L5 18zM7.500 18 13.500 2h3l-6 16zM13 18l3-8h3l-3 8z" />
    </svg>
);
