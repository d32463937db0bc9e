// One server: how full is the machine really, and what fills it?
import { clock, count, megabytes, percent } from "../lib/format.js";
import { diskConsumers, imagesOf, jobsUsing, sumOf, useMachine } from "../lib/machine";
import type { Consumer, Machine, VolumeUse } from "../lib/machine";
import { Name, Note, PaddedPanel, Panel, Quota } from "../parts/basics.jsx";
import { useSwitch } from "../parts/few";

const FEW = 5;
const TIGHT = 0.9;

type Amounts = Record<"ramMb" | "diskMb", number>;
type Format = (amount: number) => string;

interface Props {
    /** Of /api/v1/cluster, where `used` is what jobs have reserved. */
    agents: { used: Amounts; total?: Amounts }[];
    volumes?: VolumeUse[];
}

type ColumnProps = Props & { machine: Machine; showsAll: boolean };

const size: Format = (mb) => megabytes(mb < 10 ? +mb.toFixed(1) : Math.round(mb));

function Gauge({ title, used, whole, text }: { title: string; used: number; whole: number; text: string }) {
    const isTight = used / whole > TIGHT;
    const label = <Name text={title} href={undefined} className="strong" />;
    return <Quota {...{ label, used, whole, text, isTight }} size="tall" colour={isTight ? "f-failed" : "f-accent"} />;
}

function Reserved({ agents, resource }: Props & { resource: keyof Amounts }) {
    const sum = (which: "used" | "total") => size(sumOf(agents.map((agent) => agent[which]?.[resource] ?? 0)));
    return `Jobs have reserved ${sum("used")} of ${sum("total")}.`;
}

const List = ({ rows, text }: { rows: Consumer[]; text: Format }) => (
    <ul className="consumers">
        {rows.map(({ name, href, tag, amount }) => (
            <li key={`${name} ${tag}`}>
                <Name text={name} href={href} />
                {tag && <span className="tag">{tag}</span>}
                <span className="num">{text(amount)}</span>
            </li>
        ))}
    </ul>
);

/** The rows to show. They add up to `used`. */
function withRest(all: Consumer[], used: number, showsAll: boolean): Consumer[] {
    const total = (rows: Consumer[]) => sumOf(rows.map(({ amount }) => amount));
    const system = { name: "System and other", amount: Math.max(0, used - total(all)) };
    if (showsAll || all.length <= FEW + 1) return [...all, system];
    return [...all.slice(0, FEW), { name: `${all.length - FEW} smaller ones`, amount: total(all.slice(FEW)) }, system];
}

function Memory({ machine, agents, showsAll }: ColumnProps) {
    const { ramMb, ramTotalMb, swapMb } = machine;
    return (
        <div role="group" aria-label="Memory">
            <Gauge title="Memory" used={ramMb} whole={ramTotalMb} text={`${size(ramMb)} of ${size(ramTotalMb)} used`} />
            <p className="dim small">
                <Reserved agents={agents} resource="ramMb" /> {swapMb >= 1 && `${size(swapMb)} is in swap.`}
            </p>
            <List rows={withRest(jobsUsing(machine, "ramMb"), ramMb, showsAll)} text={size} />
        </div>
    );
}

function Disk({ machine, agents, volumes = [], showsAll }: ColumnProps) {
    const { disks, stored } = machine;
    const images = imagesOf(machine);
    const used = sumOf(disks.map((disk) => disk.usedMb));
    return (
        <div role="group" aria-label="Disk">
            {disks.map(({ path, usedMb, freeMb }) => (
                <Gauge
                    key={path}
                    title={disks.length > 1 ? `Disk of ${path}` : "Disk"}
                    used={usedMb}
                    whole={usedMb + freeMb}
                    text={`${size(usedMb)} used, ${size(freeMb)} free`}
                />
            ))}
            <p className="dim small">
                <Reserved agents={agents} resource="diskMb" />
                {!stored && " Images and shared directories are being measured."}
                {stored && !stored.complete && " Some images or shared directories could not be measured."}
            </p>
            <List rows={withRest(diskConsumers(machine, volumes), used, showsAll)} text={size} />
            {showsAll && images.length > 0 && (
                <>
                    <p className="dim small under">Each image, including the layers that it shares:</p>
                    <List rows={images} text={size} />
                </>
            )}
        </div>
    );
}

function Cpu({ machine, showsAll }: ColumnProps) {
    const { cpus, cpuTotal } = machine;
    const text = cpus === undefined ? "measuring…" : `${percent(cpus, cpuTotal)} of ${count(cpuTotal, "CPU")} used`;
    const share: Format = (amount) => `${((100 * amount) / cpuTotal).toFixed(1)}%`;
    return (
        <div role="group" aria-label="CPU">
            <Gauge title="CPU" used={cpus ?? 0} whole={cpuTotal} text={text} />
            <p className="dim small">In the last few seconds.</p>
            {cpus !== undefined && <List rows={withRest(jobsUsing(machine, "cpus"), cpus, showsAll)} text={share} />}
        </div>
    );
}

export function MachinePanel(props: Props) {
    const { value: machine, error } = useMachine();
    const [showsAll, toggle] = useSwitch("List everything", "Only the largest", "link small");
    if (!machine && !error) return null;
    if (!machine) {
        return (
            <Panel title="This server">
                <Note icon="failed" title="Can't show what the machine uses">
                    {error}
                </Note>
            </Panel>
        );
    }

    const note = error && `as of ${clock(machine.at)}: ${error}`;
    const column = { ...props, machine, showsAll };
    return (
        <PaddedPanel title="This server" note={note} right={toggle} body="machine">
            <Memory {...column} />
            <Disk {...column} />
            <Cpu {...column} />
        </PaddedPanel>
    );
}
