// Describes the oldest due job of a queue, or of all queues.
import { NO_VALUE } from "../../lib/format";
import type { Queue } from "../../lib/types";
import { pausedKindFor } from "../../lib/workers";
import { oldestDue } from "../jobs/job-state";

type Counts = Pick<Queue, "ready" | "blocked" | "oldest_due_age" | "waiting_for">;

/** `queue` is the queue of that job. */
export function describeOldestDue(counts: Counts, queue: string | null) {
    if (counts.oldest_due_age === null && counts.ready + counts.blocked === 0)
        return { value: NO_VALUE, note: "no job is due" };
    const { value, note } = oldestDue(counts);
    const paused = counts.waiting_for === "no_worker" && queue && pausedKindFor(queue);
    return { value, note: paused ? `waits for a paused ${paused}` : note };
}
