// The expressions of /graphview, as in the original: numbers, names of statistics, + - * / from left to right without
// precedence, parentheses, and functions. rate(var) and rate(window, var) are per second, over a number of samples.
const FUNCTIONS = {
    abs: Math.abs,
    ceil: Math.ceil,
    floor: Math.floor,
    round: Math.round,
    sqrt: Math.sqrt,
    log: Math.log,
};
const OPERATORS = { "+": (a, b) => a + b, "-": (a, b) => a - b, "*": (a, b) => a * b, "/": (a, b) => a / b };

/** names: a Set of known statistics, which may contain characters that are operators. */
export function parseExpression(text, names = new Set()) {
    let at = 0;
    const vars = new Set();
    const fail = (why) => {
        throw new Error(`${why} at “${text.slice(at, at + 20) || "the end"}”`);
    };
    const skip = () => {
        while (/\s/.test(text[at] ?? "")) at++;
    };
    const accept = (c) => {
        skip();
        if (text[at] !== c) return false;
        at++;
        return true;
    };
    const expect = (c) => accept(c) || fail(`"${c}" is missing`);

    function rate(args) {
        if (!args.length || args.length > 2) fail("rate takes one or two arguments");
        const window = args.length === 2 ? args[0].constant : 1;
        if (!(window >= 1)) fail("The window of rate must be a number");
        const arg = args[args.length - 1];
        // Each row is compared with the one `window` rows before it, or the first.
        return {
            of: (rows, i) => {
                const j = Math.max(0, i - Math.floor(window));
                const ms = rows[i].time - rows[j].time;
                return ms ? (1000 * (arg.of(rows, i) - arg.of(rows, j))) / ms : 0;
            },
        };
    }

    function callOf(name) {
        const args = [sum()];
        while (accept(",")) args.push(sum());
        expect(")");
        if (name === "rate") return rate(args);
        const f = FUNCTIONS[name] ?? fail(`There is no function ${name}`);
        if (args.length !== 1) fail(`${name} takes one argument`);
        return { of: (rows, i) => f(args[0].of(rows, i)) };
    }

    /** The longest known name that begins here, else letters, digits and the like. */
    function nameHere() {
        const rest = text.slice(at);
        const word = /^[\w.]+/.exec(rest)?.[0] ?? "";
        let best = word;
        if (/[-/]/.test(rest[word.length] ?? ""))
            for (const n of names) if (n.length > best.length && rest.startsWith(n)) best = n;
        return best;
    }

    function operand() {
        if (accept("(")) {
            const inner = sum();
            expect(")");
            return { of: inner.of };
        }
        const n = /^\d+(\.\d*)?(e[-+]?\d+)?(?![\w])|^\.\d+/i.exec(text.slice(at));
        if (n) {
            at += n[0].length;
            return { constant: +n[0], of: () => +n[0] };
        }
        const name = nameHere();
        if (!name) fail("An operand is missing");
        at += name.length;
        if (accept("(")) return callOf(name);
        if (names.size && !names.has(name) && name !== "time") fail(`There is no metric ${name}`);
        if (name !== "time") vars.add(name);
        return { of: (rows, i) => rows[i][name] };
    }

    function sum() {
        let left = operand();
        for (;;) {
            skip();
            const op = OPERATORS[text[at]];
            if (!op) return left;
            at++;
            const [a, b] = [left, operand()];
            left = { of: (rows, i) => op(a.of(rows, i), b.of(rows, i)) };
        }
    }

    const whole = sum();
    if (at < text.length) fail("An operator is missing");
    return { text, vars: [...vars], of: whole.of };
}
