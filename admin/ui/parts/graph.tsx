// One curve with its title and scale, as a row of a <figure className="chart">.
import { Curve, Plot, roundUp } from "./chart.jsx";

const HEIGHT = 72;

interface Props<Point> {
    title: string;
    points: Point[];
    /** Undefined is a gap. */
    value: (p: Point) => number | undefined;
    className: string;
    /** The scale reaches at least this value. */
    least?: number;
    /** A dashed line. */
    limit?: (p: Point) => number | undefined;
}

/** A point's `x` goes from 0 at the left to 1 at the right. */
export function Graph<Point extends { x: number }>({ title, points, value, className, least = 1, limit }: Props<Point>) {
    const high = roundUp(Math.max(least, ...points.map((p) => Math.max(value(p) ?? 0, limit?.(p) ?? 0))));
    const scaled = (of: Props<Point>["value"]) => points.map((p) => [p.x, (of(p) ?? NaN) / high]);
    return (
        <>
            <div className="cap">
                {title}
                {limit && <span className="dim">The dashed line is its limit.</span>}
            </div>
            <Plot marks={[high, 0]} height={HEIGHT}>
                {limit && <Curve height={HEIGHT} className="ln limit" points={scaled(limit)} />}
                <Curve height={HEIGHT} className={className} points={scaled(value)} />
            </Plot>
        </>
    );
}
