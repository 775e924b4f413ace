// Maps times to positions on the axis of the chart of a job's steps. The scale is linear, except
// that long idle periods are shortened to axis breaks, so that a step of 20 ms remains visible next
// to a wait of a day.

/** A period of time, in milliseconds since the Unix epoch. */
export interface Span {
    start: number;
    end: number;
    /** True if a step or child jobs were in progress, and false if the job was only waiting. */
    isBusy: boolean;
}

/** Positions are fractions of the axis, from 0 to 1. */
export interface TimeScale {
    start: number;
    /** Returns the position of a time, which must be the start or end of one of the spans. */
    position: (time: number) => number;
    /** The idle periods that were shortened. */
    breaks: { from: number; to: number }[];
    /** Returns the time since `start`, or null inside a break. */
    elapsedAt: (position: number) => number | null;
}

/** Keeps the store's latency between very short steps from counting as a long idle period. */
const MIN_BUSY_MS = 20;

const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

const lengthOf = ({ start, end }: Span) => end - start;

/** Divides the axis at each of the sorted `times`. A period is busy if a busy span covers it. */
function periodsBetween(times: number[], spans: Span[]): Span[] {
    return times.slice(1).map((end, index) => {
        const start = times[index]!;
        const isBusy = spans.some((span) => span.isBusy && span.start <= start && span.end >= end);
        return { start, end, isBusy };
    });
}

/** Builds the scale that covers all spans, which may overlap. */
export function timeScale(spans: Span[]): TimeScale {
    const times = [...new Set(spans.flatMap(({ start, end }) => [start, end]))];
    times.sort((a, b) => a - b);
    const origin = times[0] ?? 0;
    const periods = periodsBetween(times, spans);

    // An idle period becomes a break if it is longer than all busy periods together.
    const busyMs = Math.max(sum(periods.filter(({ isBusy }) => isBusy).map(lengthOf)), MIN_BUSY_MS);
    const isBreak = (period: Span) => !period.isBusy && lengthOf(period) > busyMs;

    // Widths are in milliseconds. A narrower break could look shorter than a step that took less time.
    const widthOf = (period: Span) => (isBreak(period) ? busyMs : lengthOf(period));
    const totalWidth = sum(periods.map(widthOf));

    let offset = 0;
    const placed = periods.map((period) => {
        const from = offset / totalWidth;
        offset += widthOf(period);
        return { ...period, from, to: offset / totalWidth };
    });

    function elapsedAt(position: number) {
        if (position === 0) return 0;
        const period = placed.find(({ to }) => position <= to);
        if (!period) return null;
        if (isBreak(period) && position < period.to) return null;
        const msBeforeEnd = (period.to - position) * totalWidth;
        return Math.round(period.end - origin - msBeforeEnd);
    }

    return {
        start: origin,
        position: (time) => placed.find(({ end }) => end === time)?.to ?? 0,
        breaks: placed.filter(isBreak),
        elapsedAt,
    };
}
