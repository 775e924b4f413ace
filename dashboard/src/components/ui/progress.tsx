// A progress bar with one or more colored parts.
import { number, percent } from "../../lib/format";
import type { Flow } from "../../lib/types";
import type { Tone } from "./badge";

interface ProgressProps {
    label: string;
    total: number;
    /** The size of each part by its color, from left to right. Screen readers get the first. */
    parts: Partial<Record<Tone, number>>;
}

export function Progress({ label, total, parts }: ProgressProps) {
    const share = (value: number) => (total > 0 ? Math.min(100, (100 * value) / total) : 0);
    const [progress = 0] = Object.values(parts);
    // Preact sets a style object through the DOM, which the Content Security Policy permits.
    return (
        <div
            class="progress"
            role="progressbar"
            aria-label={label}
            aria-valuenow={Math.floor(share(progress))}
        >
            {Object.entries(parts).map(([tone, value]) => (
                <div class={`tone-${tone}`} style={{ width: `${share(value)}%` }} />
            ))}
        </div>
    );
}

type Counts = Pick<Flow, "total" | "done" | "failed"> & { skipped?: number };

/** 2,499 of 2,500 would be rounded to "100%", which must mean that all are done. */
export function percentDone({ done, total }: Counts): string {
    return percent(done >= total ? 1 : Math.min(done / total, 0.999));
}

/** Also used for a Laravel batch. */
export function FlowProgress({ flow, noun = "Flow" }: { flow: Counts; noun?: string }) {
    const { total, done, failed, skipped = 0 } = flow;
    const parts = { success: done, danger: failed, neutral: skipped };
    return (
        <>
            <Progress label={`${noun} progress`} total={total} parts={parts} />
            <div class="detail">
                {number(done)} of {number(total)} done{failed > 0 && `, ${number(failed)} failed`}
            </div>
        </>
    );
}
