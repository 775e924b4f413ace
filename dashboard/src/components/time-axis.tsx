// The axis labels and the bars in the chart of a job's steps.
import { duration } from "../lib/format";
import type { Span, TimeScale } from "../lib/time-scale";

const TICKS = [0, 0.25, 0.5, 0.75, 1];

const extent = (from: number, to: number) => ({
    left: `${from * 100}%`,
    width: `${(to - from) * 100}%`,
});

/** Labels each tick with the elapsed time, unless it is in an axis break or equals the next. */
export function TimeAxis({ scale }: { scale: TimeScale }) {
    const labels = TICKS.map(scale.elapsedAt).map((ms) => ms !== null && duration(ms / 1000));
    return (
        <div class="time-axis" aria-hidden="true">
            {labels.map((text, index) => (
                <span>{text !== labels[index + 1] && text}</span>
            ))}
        </div>
    );
}

/** Like the axis, a bar is hidden from screen readers, which get the same times as text. */
export function TimeBar({ scale, span }: { scale: TimeScale; span: Span | null }) {
    return (
        <span class="time-track" aria-hidden="true">
            {scale.breaks.map(({ from, to }) => (
                <span class="time-break" style={extent(from, to)} />
            ))}
            {span && (
                <span
                    class={`time-bar ${span.isBusy ? "" : "idle"}`}
                    style={extent(scale.position(span.start), scale.position(span.end))}
                />
            )}
        </span>
    );
}
