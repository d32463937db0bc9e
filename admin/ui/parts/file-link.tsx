// A link to a file or page that needs the user's login.
import { useState, type ComponentProps, type MouseEvent } from "react";
import { savedAuthorization } from "../lib/credentials";
import { openFile } from "../lib/files";

export function FileLink({ children, ...link }: ComponentProps<"a"> & { href: string }) {
    const [progress, setProgress] = useState("");
    const onClick = (e: MouseEvent) => {
        if (!savedAuthorization()) return;
        e.preventDefault();
        setProgress("loading…");
        openFile(link.href, link.download).then(
            () => setProgress(""),
            (error: Error) => setProgress(error.message),
        );
    };
    return (
        <a {...link} onClick={onClick}>
            {children}
            {progress && ` (${progress})`}
        </a>
    );
}
