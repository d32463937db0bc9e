// The files in the sandbox of a task.
import { useState } from "react";
import { get, type ApiError } from "../lib/api.js";
import { openFile } from "../lib/files";
import { fullTime, megabytes, moment, number } from "../lib/format.js";
import { useRead } from "../lib/live.js";
import { outputUrl, sandboxOf } from "../lib/output.js";
import { Fold, Name, Table } from "../parts/basics.jsx";

const MAX_ROWS = 500;

interface Entry {
    name: string;
    folder: boolean;
    size: number;
    at: number;
}

function sizeText(bytes: number) {
    if (bytes < 1024) return `${number(bytes)} B`;
    return bytes < 1024 * 1024 ? `${number(bytes / 1024)} KB` : megabytes(bytes / 1024 / 1024);
}

const directoriesFirst = (a: Entry, b: Entry) =>
    Number(b.folder) - Number(a.folder) || a.name.localeCompare(b.name, "en", { numeric: true });

interface ListingProps {
    sandbox: object;
    path: string[];
    onOpen: (path: string[]) => void;
}

function Listing({ sandbox, path, onOpen }: ListingProps) {
    const read = useRead(() => get(outputUrl("files", { ...sandbox, path: path.join("/") })), []);
    const [filter, setFilter] = useState("");
    const [refusal, setRefusal] = useState("");
    const error = refusal || (read.error as Error | null)?.message;
    const all = (read.data ?? []) as Entry[];
    const entries = all.filter(({ name }) => name.includes(filter)).sort(directoriesFirst);

    // A browser reports a denied download without the reason, so one byte is read first. A link to a directory, such as
    // `shared`, is listed as a file.
    const download = async (name: string, url: string) => {
        const file = [...path, name].join("/");
        try {
            await get(outputUrl("output", { ...sandbox, file, offset: 0, length: 1 }));
            setRefusal("");
            await openFile(url, name);
        } catch (failure) {
            const isRefused = (failure as ApiError).status === 403;
            const listing = !isRefused && (await get(outputUrl("files", { ...sandbox, path: file })).catch(() => null));
            if (listing) onOpen([...path, name]);
            else setRefusal(`${file}: ${(failure as ApiError).message}`);
        }
    };
    const row = ({ name, folder, size, at }: Entry) => {
        const file = [...path, name].join("/");
        const url = outputUrl("download", { ...sandbox, file, offset: 0, skip: 1 });
        return (
            <tr key={name}>
                <td className="one">
                    {folder ? (
                        <button className="link strong" onClick={() => onOpen([...path, name])}>
                            {name}/
                        </button>
                    ) : (
                        <a
                            href={url}
                            download={name}
                            onClick={(e) => {
                                e.preventDefault();
                                download(name, url);
                            }}
                        >
                            <Name text={name} href={undefined} />
                        </a>
                    )}
                </td>
                <td className="num dim opt" title={fullTime(at)}>
                    {moment(at)}
                </td>
                <td className="num">{!folder && sizeText(size)}</td>
            </tr>
        );
    };
    return (
        <>
            {error && (
                <p className="pf t-failed" role="alert">
                    {error}
                </p>
            )}
            {entries.length > 0 && (
                <Table aria-label="Files" columns={{ Name: "", Modified: "num w120 opt", Size: "num w100" }}>
                    {entries.slice(0, MAX_ROWS).map(row)}
                </Table>
            )}
            <p className="pf dim">
                {read.isRead && !all.length && "The directory is empty. "}
                {entries.length > MAX_ROWS && `And ${number(entries.length - MAX_ROWS)} more. `}
                {all.length > MAX_ROWS && (
                    <input
                        aria-label="Filter by name"
                        placeholder="Filter by name"
                        onChange={(e) => setFilter(e.target.value)}
                    />
                )}{" "}
                <button className="link" onClick={read.reload}>
                    Refresh
                </button>
            </p>
        </>
    );
}

/** Each sidecar has a sandbox of its own. Nothing is read before the panel is opened. */
export function Files({ taskId, sidecars }: { taskId: string; sidecars: string[] }) {
    const [isOpen, setOpen] = useState(false);
    const [sidecar, setSidecar] = useState("");
    const [path, setPath] = useState<string[]>([]);
    return (
        <Fold title="Files" note="in the sandbox; press one to download it" onToggle={setOpen}>
            {isOpen && (
                <>
                    <nav className="path" aria-label="Directory">
                        {sidecars.length > 0 && (
                            <select
                                aria-label="Sandbox"
                                value={sidecar}
                                onChange={(e) => {
                                    setSidecar(e.target.value);
                                    setPath([]);
                                }}
                            >
                                <option value="">Main process</option>
                                {sidecars.map((name) => (
                                    <option key={name} value={name}>
                                        Sidecar {name}
                                    </option>
                                ))}
                            </select>
                        )}
                        {["sandbox", ...path].map((name, depth) => (
                            <button key={depth} className="link" onClick={() => setPath(path.slice(0, depth))}>
                                {name}/
                            </button>
                        ))}
                    </nav>
                    <Listing
                        key={[sidecar, ...path].join("/")}
                        sandbox={sandboxOf(taskId, sidecar)}
                        path={path}
                        onOpen={setPath}
                    />
                </>
            )}
        </Fold>
    );
}
