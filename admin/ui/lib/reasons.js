// Why tasks wait, in plain words.
const WORDS = [
    [/^Insufficient: CPU$/i, "not enough CPUs on one agent"],
    [/^Insufficient: RAM$/i, "not enough memory on one agent"],
    [/^Insufficient: disk$/i, "not enough disk on one agent"],
    [/^Insufficient: ports?$/i, "not enough free ports on one agent"],
    [/^Insufficient: (.*)$/i, "not enough $1 on one agent"],
    [/^Constraint not satisfied: (.*)$/i, "no free agent has the required $1"],
    [/^Limit not satisfied: (.*)$/i, "each $1 is at the job's limit"],
    [/^Host (.*) for maintenance$/i, "agents are in maintenance"],
];

function oneReason(text) {
    for (const [pattern, words] of WORDS) if (pattern.test(text)) return text.replace(pattern, words);
    return text;
}

/** "Insufficient: CPU, Insufficient: RAM" in words; nothing known yet gives null. */
export function explain(reason) {
    const parts = (reason ?? "")
        .replace(/^\[|\]$/g, "")
        .split(/,\s*(?=[A-Z])/)
        .filter(Boolean);
    return parts.length ? parts.map(oneReason).join(", and ") : null;
}

export const sentence = (text) => (text ? text[0].toUpperCase() + text.slice(1) : text);
