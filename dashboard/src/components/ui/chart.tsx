// A card with a time series chart, drawn by uPlot. The legend shows the values under the pointer.
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { clock, NO_VALUE, zonedClock } from "../../lib/format";
import { durationRange, type Range } from "../../lib/range";
import { theme } from "../../lib/theme";
import type { Tone } from "./badge";
import { Card } from "./page";

export interface Series {
    label: string;
    tone: Tone;
    values: (number | null)[];
    filled?: boolean;
}

/** Durations of which only the bounds are known. Each is drawn as a bar between its bounds. */
export interface RangeSeries {
    label: string;
    tone: Tone;
    ranges: (Range | null)[];
}

interface ChartProps {
    title: string;
    /** Seconds since the Unix epoch, one for each value of a series. */
    times: number[];
    series: Series[];
    rangeSeries?: RangeSeries[];
    format: (value: number) => string;
}

/** The possible distances between labels on the time axis, in seconds. */
const TIME_TICKS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * 60);

/** The value axis ends at this multiple of the highest value. */
const HEADROOM = 1.1;
const GRID_COLOR = "#8791a52e";
/** Appended to a line's #rrggbb color, this gives the translucent color of the area below it. */
const FILL_ALPHA = "22";
const RANGE_ALPHA = "55";
/** Keeps a range visible that is narrow, or has no end. */
const MIN_BAR_PX = 2;

/** Reads a series' color from theme.css, because a canvas cannot use CSS variables. */
function solidColor(container: HTMLElement, tone: Tone): string {
    const probe = container.appendChild(document.createElement("span"));
    probe.className = `tone-${tone}`;
    const color = getComputedStyle(probe).getPropertyValue("--tone-solid").trim();
    probe.remove();
    return color;
}

/** Returns the indexes of values that have no neighbor, which a line alone would not show. */
function isolatedPoints(plot: uPlot, seriesIndex: number): number[] {
    const values = Array.from(plot.data[seriesIndex] ?? []);
    return values.flatMap((value, i) =>
        value != null && values[i - 1] == null && values[i + 1] == null ? [i] : [],
    );
}

/** Estimates the width of the value axis. uPlot passes null before it has computed the labels. */
function axisWidth(labels: string[] | null): number {
    const marginPx = 22;
    const characterPx = 6.5;
    const minCharacters = 3;
    const lengths = (labels ?? []).map((label) => label.length);
    return marginPx + characterPx * Math.max(minCharacters, ...lengths);
}

/** uPlot gets the lines first, and then two columns for each range series: its starts and ends. */
function plotData({ times, series, rangeSeries = [] }: ChartProps): uPlot.AlignedData {
    const bounds = rangeSeries.flatMap(({ ranges }, n) => {
        // Bars on top of each other would mix to a color that the legend does not have.
        const drawn = ranges.map((range, i) =>
            range?.from === rangeSeries[n - 1]?.ranges[i]?.from ? null : range,
        );
        return [
            drawn.map((range) => range && range.from),
            drawn.map((range) => range && (range.to ?? range.from)),
        ];
    });
    return [times, ...series.map(({ values }) => values), ...bounds];
}

/** Draws the column of ends. uPlot's own bands would leave out a range that has no neighbor. */
function rangeBars(plot: uPlot, endsIndex: number): uPlot.Series.Paths {
    const times = plot.data[0];
    const width = plot.bbox.width / Math.max(1, times.length - 1);
    const fill = new Path2D();
    for (let i = 0; i < times.length; i++) {
        const from = plot.data[endsIndex - 1]?.[i];
        const to = plot.data[endsIndex]?.[i];
        if (from == null || to == null) continue;
        const bottom = plot.valToPos(from, "y", true);
        const height = Math.max(MIN_BAR_PX, bottom - plot.valToPos(to, "y", true));
        fill.rect(plot.valToPos(times[i]!, "x", true) - width / 2, bottom - height, width, height);
    }
    const clip = new Path2D();
    clip.rect(plot.bbox.left, plot.bbox.top, plot.bbox.width, plot.bbox.height);
    return { fill, clip };
}

function plotOptions(container: HTMLElement, props: ChartProps): uPlot.Options {
    const { series, rangeSeries = [], format } = props;
    const { color, fontFamily } = getComputedStyle(container);
    const axis = { stroke: color, font: `11px ${fontFamily}`, ticks: { show: false } };
    return {
        width: container.clientWidth,
        height: container.clientHeight,
        padding: [12, 16, 0, 0],
        legend: { show: false },
        cursor: { y: false, drag: { x: false }, sync: { key: "charts" } },
        scales: { y: { range: (_plot, _min, max) => [0, max ? max * HEADROOM : 1] } },
        axes: [
            {
                ...axis,
                size: 28,
                space: 60,
                grid: { show: false },
                values: (_plot, ticks) => ticks.map(clock),
                incrs: TIME_TICKS,
            },
            {
                ...axis,
                size: (_plot, labels) => axisWidth(labels),
                space: 28,
                grid: { stroke: GRID_COLOR, width: 1 },
                values: (_plot, ticks) => ticks.map(format),
            },
        ],
        series: [
            {}, // To uPlot, the times are the first series.
            ...series.map(({ tone, filled }) => {
                const stroke = solidColor(container, tone);
                return {
                    stroke,
                    width: 1.75,
                    fill: filled ? stroke + FILL_ALPHA : undefined,
                    points: { show: false, filter: isolatedPoints, size: 5, fill: stroke },
                };
            }),
            ...rangeSeries.flatMap(({ tone }) => [
                { show: false },
                {
                    paths: rangeBars,
                    fill: solidColor(container, tone) + RANGE_ALPHA,
                    points: { show: false },
                },
            ]),
        ],
    };
}

/** The last interval may have just begun and have no value yet. */
function latestIndex({ times, series }: ChartProps) {
    const hasValue = series.some(({ values }) => values.at(-1) != null);
    return times.length - (hasValue ? 1 : 2);
}

/** Shows the interval at `index`, which is under the pointer, or else the latest one. */
function Legend(props: ChartProps & { index: number | null }) {
    const { times, series, rangeSeries = [], format } = props;
    const index = props.index ?? latestIndex(props);
    const time = times[index];

    function entry<T>(label: string, tone: Tone, values: (T | null)[], show: (value: T) => string) {
        const value = values[index];
        return (
            <li key={label} class={`tone-${tone}`}>
                {label} <strong>{value == null ? NO_VALUE : show(value)}</strong>
            </li>
        );
    }

    return (
        <ul class={`row legend ${rangeSeries.length > 0 ? "with-ranges" : ""}`}>
            {time !== undefined && <li class="legend-time">{zonedClock(time)}</li>}
            {series.map(({ label, tone, values }) => entry(label, tone, values, format))}
            {rangeSeries.map(({ label, tone, ranges }) =>
                entry(label, tone, ranges, durationRange),
            )}
        </ul>
    );
}

export function Chart(props: ChartProps) {
    const { title, times, series, rangeSeries, format } = props;
    const container = useRef<HTMLDivElement>(null);
    const plot = useRef<uPlot>(null);
    const [index, setIndex] = useState<number | null>(null);
    const data = plotData(props);
    const peak = Math.max(0, ...series.flatMap(({ values }) => values.map((value) => value ?? 0)));

    // The colors are drawn into the canvas, so a change of the theme creates the plot again.
    useEffect(() => {
        const element = container.current!;
        const hooks = { setCursor: [({ cursor }: uPlot) => setIndex(cursor.idx ?? null)] };
        const created = new uPlot({ ...plotOptions(element, props), hooks }, data, element);
        const observer = new ResizeObserver(() =>
            created.setSize({ width: element.clientWidth, height: element.clientHeight }),
        );
        observer.observe(element);
        plot.current = created;
        return () => {
            observer.disconnect();
            created.destroy();
        };
    }, [theme.value]);

    useEffect(() => plot.current?.setData(data), [times, series, rangeSeries]);

    return (
        <Card title={title} aside={<Legend {...props} index={index} />}>
            <div
                ref={container}
                class="chart"
                role="img"
                aria-label={`${title} chart. The highest ${rangeSeries ? "mean" : "value"} is ${format(peak)}.`}
            />
        </Card>
    );
}
