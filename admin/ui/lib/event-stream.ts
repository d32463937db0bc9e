// Reads the scheduler's server-sent events. EventSource cannot do that, because it sends no header Authorization.
export interface StreamEvent {
    event: string;
    data: string;
    id?: string;
}

function parseEvent(block: string) {
    const fields = block.split("\n").map((line) => /^(\w+): (.*)$/s.exec(line)?.slice(1) ?? []);
    return Object.fromEntries(fields) as StreamEvent;
}

/** Returns at the end of the stream, and throws if it breaks. */
export async function readEvents(body: ReadableStream<Uint8Array>, onEvent: (e: StreamEvent) => void) {
    const [reader, decoder] = [body.getReader(), new TextDecoder()];
    let incomplete = "";
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
        const blocks = (incomplete + decoder.decode(piece.value, { stream: true })).split("\n\n");
        incomplete = blocks.pop() ?? "";
        for (const block of blocks) onEvent(parseEvent(block));
    }
}

/** Whether a tab or a part of a page wants this event. want: {kinds, role, job}; job is "role/env/name". */
export function wants(want: { kinds?: string[]; role?: string; job?: string }, e: Record<string, string>) {
    if (want.kinds && !want.kinds.includes(e.kind)) return false;
    if (want.role && e.role && e.role !== want.role) return false;
    return !want.job || !e.role || `${e.role}/${e.environment}/${e.name}` === want.job;
}
