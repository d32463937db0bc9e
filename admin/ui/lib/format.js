// Numbers, sizes, times and ranges in the words of the pages.
const digits = new Intl.NumberFormat("en-GB", { maximumFractionDigits: 1 });
const fraction = new Intl.NumberFormat("en-GB", { maximumFractionDigits: 3 });

export const number = (n) => (Math.abs(n) < 1 ? fraction : digits).format(n);
/** 100% only if it is all. */
export const percent = (part, whole) => (part >= whole ? 100 : Math.min(99, Math.round((100 * part) / whole))) + "%";

/** count(2, "instance") is "2 instances". */
export const count = (n, word, words = word + "s") => `${number(n)} ${n === 1 ? word : words}`;

export function megabytes(mb) {
    if (mb >= 1024 * 1024) return number(mb / 1024 / 1024) + " TB";
    if (mb >= 1024) return number(mb / 1024) + " GB";
    return number(mb) + " MB";
}

/** For what people compare: nothing is rounded. */
export const exactMegabytes = (mb) => (mb % 1024 === 0 ? megabytes(mb) : number(mb) + " MB");

const two = (n) => String(n).padStart(2, "0");
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

export function clock(ms, seconds = false) {
    const d = new Date(ms);
    return `${two(d.getHours())}:${two(d.getMinutes())}${seconds ? ":" + two(d.getSeconds()) : ""}`;
}

export function day(ms) {
    const d = new Date(ms);
    const year = d.getFullYear() === new Date().getFullYear() ? "" : ` ${d.getFullYear()}`;
    return `${d.getDate()} ${MONTHS[d.getMonth()]}${year}`;
}

/** The time of day for today, else the day. */
export const when = (ms) => (new Date(ms).toDateString() === new Date().toDateString() ? clock(ms) : day(ms));

/** With the time of day also for another day. */
export const moment = (ms) => (when(ms) === clock(ms) ? clock(ms) : `${when(ms)}, ${clock(ms)}`);

export function fullTime(ms) {
    const d = new Date(ms);
    return `${d.getDate()} ${MONTHS[d.getMonth()]} ${d.getFullYear()}, ${clock(ms, true)}`;
}

const UNITS = [
    ["d", 86400],
    ["h", 3600],
    ["min", 60],
    ["s", 1],
];

/** The two largest units: "4 min 31 s". With `rough` only the largest: "4 min". */
export function duration(ms, rough = false) {
    if (ms < 10000 && !rough) return `${Math.max(0, Math.round(ms / 100) / 10)} s`;
    let rest = Math.max(1, Math.round(ms / 1000));
    const parts = [];
    for (const [unit, seconds] of UNITS) {
        if (rest < seconds && !parts.length) continue;
        const n = Math.floor(rest / seconds);
        rest -= n * seconds;
        if (n) parts.push(`${n} ${unit}`);
        if (rough || parts.length === 2 || !n) break;
    }
    return parts.join(" ");
}

/** [0,1,2,5] is "0–2, 5". */
export function ranges(numbers) {
    const sorted = [...numbers].sort((a, b) => a - b);
    const out = [];
    for (let i = 0; i < sorted.length; i++) {
        const first = sorted[i];
        while (sorted[i + 1] === sorted[i] + 1) i++;
        out.push(sorted[i] === first ? `${first}` : `${first}–${sorted[i]}`);
    }
    return out.join(", ");
}

export const expand = (list) =>
    list.flatMap(({ first, last }) => Array.from({ length: last - first + 1 }, (_, i) => first + i));

/** Reads "17, 44, 80-85". Null: not a list of numbers. */
export function parseRanges(text) {
    const out = new Set();
    for (const part of text
        .split(",")
        .map((p) => p.trim())
        .filter(Boolean)) {
        const m = /^(\d{1,6})(?:\s*[-–]\s*(\d{1,6}))?$/.exec(part);
        if (!m || (m[2] && +m[2] < +m[1])) return null;
        for (let i = +m[1]; i <= +(m[2] ?? m[1]); i++) out.add(i);
    }
    return out.size ? [...out].sort((a, b) => a - b) : null;
}
