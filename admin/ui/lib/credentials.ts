// Keeps what the user has typed into the login form, for all tabs, until the browser closes.
//
// A cookie alone would be sent to every port of this host, where tasks listen. Local storage alone would outlast the
// browser. So a session cookie has a one-time pad, and local storage the login that is encrypted with it.
const KEY = `aurora-login-${location.protocol.slice(0, -1)}${location.port}`;
const BLOCK = 256; // the pad does not tell the length of a password

/** For a browser that stores nothing. */
let unstored = "";

const toBase64 = (bytes: Uint8Array) => btoa(String.fromCharCode(...bytes));
const fromBase64 = (text: string) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
const xor = (bytes: Uint8Array, pad: Uint8Array) => bytes.map((byte, i) => byte ^ pad[i]);

function setCookie(value: string) {
    document.cookie = `${KEY}=${value}; Path=/; SameSite=Lax${location.protocol === "https:" ? "; Secure" : ""}`;
}

function readStored(): string {
    try {
        const cookie = document.cookie.split("; ").find((entry) => entry.startsWith(`${KEY}=`)) ?? "";
        const bytes = xor(fromBase64(localStorage.getItem(KEY) ?? ""), fromBase64(cookie.slice(KEY.length + 1)));
        return /^((?:Basic|Bearer) [!-~]+) *$/.exec(String.fromCharCode(...bytes))?.[1] ?? "";
    } catch {
        return "";
    }
}

/** The value of the header Authorization, or "". */
export const savedAuthorization = () => readStored() || unstored;

/** A token needs no name. */
export function authorizationOf(name: string, password: string) {
    if (!name && /^[!-~]+$/.test(password.trim())) return `Bearer ${password.trim()}`;
    return `Basic ${toBase64(new TextEncoder().encode(`${name}:${password}`))}`;
}

export function saveAuthorization(value: string) {
    const bytes = new TextEncoder().encode(value.padEnd(Math.ceil(value.length / BLOCK) * BLOCK));
    const pad = crypto.getRandomValues(new Uint8Array(bytes.length));
    try {
        setCookie(toBase64(pad));
        localStorage.setItem(KEY, toBase64(xor(bytes, pad)));
    } catch {
        // The next line keeps the login for this page.
    }
    unstored = readStored() ? "" : value;
}

export function forgetAuthorization() {
    if (readStored()) localStorage.removeItem(KEY);
    setCookie("; Max-Age=0");
    unstored = "";
}

/** Calls back when another tab has logged in or out. */
export function watchAuthorization(onChange: (isLoggedIn: boolean) => void) {
    addEventListener("storage", (e) => e.key === KEY && onChange(!!e.newValue));
}

/** For each request. Aurora-Login keeps the scheduler from opening the browser's own password box. */
export function loginHeaders(authorization = savedAuthorization()): Record<string, string> {
    return { "Aurora-Login": "form", ...(authorization && { Authorization: authorization }) };
}
