// Maps times to positions on an axis. The scale is linear, except that long idle periods are
// shortened, so that a step of 20 ms remains visible next to a wait of a day.

/** Times are in milliseconds. A period is idle unless a busy span covers it. */
export interface Span {
    start: number;
    end: number;
    isBusy: boolean;
}

/** Positions are fractions of the axis, from 0 to 1. */
export interface TimeScale {
    start: number;
    /** Accepts the start or end of a span. */
    position: (time: number) => number;
    /** The idle periods that were shortened. */
    breaks: { from: number; to: number }[];
    /** Returns the time since `start`, or null inside a break. */
    elapsedAt: (position: number) => number | null;
}

/** Keeps the store's latency between very short steps from counting as a long idle period. */
const MIN_BUSY_MS = 20;

const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

export function timeScale(spans: Span[]): TimeScale {
    const times = [...new Set(spans.flatMap(({ start, end }) => [start, end]))];
    times.sort((a, b) => a - b);
    const origin = times[0] ?? 0;
    const periods = times.slice(1).map((end, index) => {
        const start = times[index]!;
        const isBusy = spans.some((span) => span.isBusy && span.start <= start && span.end >= end);
        return { start, end, isBusy };
    });

    const lengthOf = ({ start, end }: Span) => end - start;
    const busy = Math.max(sum(periods.filter(({ isBusy }) => isBusy).map(lengthOf)), MIN_BUSY_MS);
    const isBreak = (period: Span) => !period.isBusy && lengthOf(period) > busy;
    // However many breaks there are, they take less than half of the axis.
    const breakWidth = busy / (periods.filter(isBreak).length + 2);
    const widthOf = (period: Span) => (isBreak(period) ? breakWidth : lengthOf(period));
    const total = sum(periods.map(widthOf));

    let offset = 0;
    const placed = periods.map((period) => {
        const from = offset / total;
        offset += widthOf(period);
        return { ...period, from, to: offset / total };
    });
    return {
        start: origin,
        position: (time) => placed.find(({ end }) => end === time)?.to ?? 0,
        breaks: placed.filter(isBreak),
        elapsedAt(position) {
            const period = placed.find(({ to }) => position <= to);
            if (position === 0) return 0;
            if (!period || (isBreak(period) && position < period.to)) return null;
            return Math.round(period.end - origin - (period.to - position) * total);
        },
    };
}
