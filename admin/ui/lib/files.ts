// Files and pages outside the web interface. A plain link lacks the login of the form, so the page fetches them.
import { loginHeaders, savedAuthorization } from "./credentials";

const KEPT_MS = 60000; // the browser has taken the file by then

async function fetchAsBlob(url: string) {
    const response = await fetch(url, { headers: loginHeaders(), redirect: "error" });
    if (!response.ok) throw new Error(response.headers.get("Aurora-Denial") ?? `Status ${response.status}`);

    const blobUrl = URL.createObjectURL(await response.blob());
    setTimeout(() => URL.revokeObjectURL(blobUrl), KEPT_MS);
    return blobUrl;
}

/** Saves the file under this name, or without a name shows it. */
export async function openFile(url: string, name?: string) {
    const href = savedAuthorization() ? await fetchAsBlob(url) : url;
    Object.assign(document.createElement("a"), name ? { href, download: name } : { href }).click();
}
