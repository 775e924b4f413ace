// The range in which a percentile lies: one bucket of a histogram of durations.
import { duration } from "./format";

/** In seconds. The last bucket has no end. */
export interface Range {
    from: number;
    to: number | null;
}

/** Rounds to the smallest unit that `duration` shows for this value. */
function roundForDisplay(seconds: number, round: (value: number) => number): number {
    if (seconds < 1) return seconds;
    if (seconds < 60) return round(seconds * 10) / 10;
    return seconds < 3600 ? round(seconds) : round(seconds / 60) * 60;
}

/** "1 s to 2.1 s". The bounds are rounded outwards, so the text contains the whole range. */
export function durationRange({ from, to }: Range): string {
    const start = duration(roundForDisplay(from, Math.floor));
    if (to === null) return `over ${start}`;
    const end = duration(roundForDisplay(to, Math.ceil));
    return from === 0 ? `up to ${end}` : `${start} to ${end}`;
}
