// Compares two texts line by line, for files and scripts.
import { diffArrays } from "diff";

/** `skipped` stands for that many equal lines. */
export type DiffLine = { text: string; isChanged: boolean } | { skipped: number };

const CONTEXT = 2;
/** Of both texts together, between the first and the last change. If there are more, they all count as changed. */
const MAX_COMPARED_LINES = 2000;

/** For each line of `a` and of `b`, whether the other text lacks it. */
function changedLines(a: string[], b: string[]): [boolean[], boolean[]] {
    let start = 0;
    let [endA, endB] = [a.length, b.length];
    while (start < endA && start < endB && a[start] === b[start]) start++;
    for (; endA > start && endB > start && a[endA - 1] === b[endB - 1]; endB--) endA--;
    const inA = a.map((_, i) => i >= start && i < endA);
    const inB = b.map((_, j) => j >= start && j < endB);
    if (endA - start + endB - start > MAX_COMPARED_LINES) return [inA, inB];

    let [i, j] = [start, start];
    for (const { added, removed, value } of diffArrays(a.slice(start, endA), b.slice(start, endB))) {
        if (!added) inA.fill(Boolean(removed), i, (i += value.length));
        if (!removed) inB.fill(Boolean(added), j, (j += value.length));
    }
    return [inA, inB];
}

/** The lines of `text` that `other` lacks, and those around the places where either differs. */
export function diffLines(text: string, other: string): DiffLine[] {
    const [a, b] = [text.split("\n"), other.split("\n")];

    // Both sides of a comparison must keep the same lines, so both pass the texts in the same order.
    const [changed, changedInOther] = text > other ? changedLines(a, b) : changedLines(b, a).reverse();

    const shown = a.map(() => false);
    const show = (from: number, to: number) => shown.fill(true, Math.max(0, from - CONTEXT), to + CONTEXT);
    for (let i = 0, j = 0; i < a.length || j < b.length;) {
        if (changed[i]) show(i, ++i);
        else if (changedInOther[j++]) show(i, i);
        else i++;
    }

    const lines: DiffLine[] = [];
    for (const [i, line] of a.entries()) {
        const last = lines[lines.length - 1];
        if (shown[i]) lines.push({ text: line, isChanged: changed[i] });
        else if (last && "skipped" in last) last.skipped++;
        else lines.push({ skipped: 1 });
    }
    return lines;
}
