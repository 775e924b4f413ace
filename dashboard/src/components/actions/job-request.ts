// Sends an action on one job together with what the operator saw of it, and words the replies. The
// server refuses the action if the job has moved on (rule F16).
import { post } from "../../lib/api";
import { number } from "../../lib/format";
import type { ActionResult, JobSummary, Undo } from "../../lib/types";
import { path, type Params } from "../../lib/url";
import { neutral, type Outcome } from "../ui/toast";

export const WILL_BE_UNDONE = "A worker will undo the job.";

export const postToJob = (job: JobSummary, action: string, params: Params = {}, json?: string) =>
    post<ActionResult>(path`jobs/${job.id}/${action}`, params, json);

/** A job moves between the waiting states by itself, so any of them will do. */
export function asSeen({ state, reason, fence }: JobSummary): Params {
    if (state === "done") return { expected_state: state }; // A summary has no fence.
    if (state !== "dead") return { expected_state: "waiting", fence };
    return { expected_state: reason === "cancelled" ? reason : state, fence };
}

const RETRY_INTENTS = {
    pending: "continue",
    undoing: "continue_undoing",
    failed: "continue_undoing",
    undone: "begin_again",
};

/**
 * The parameters of a retry, which does different things depending on the job's undos. A screen
 * loads those separately, so its button can be out of date although the job's fence is not.
 */
export function retryAsSeen(job: JobSummary, undo?: Undo["state"]): Params {
    return { ...asSeen(job), intent: RETRY_INTENTS[undo ?? "pending"] };
}

/** If the job has died meanwhile, the same request would retry it with all of its tries. */
export function runNowAsSeen(job: JobSummary): Params {
    return { ...asSeen(job), expected_state: "delayed" };
}

/** Makes an idempotency key. crypto.randomUUID() would need HTTPS. */
export const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/** Says what is still to happen after an action on several jobs, beginning with a space. */
export function describeRemainder(result: Pick<ActionResult, "requested" | "not_due">): string {
    const { requested, not_due } = result;
    if (requested > 0) return ` A worker must still stop or undo ${number(requested)} of them.`;
    return not_due > 0 ? ` The due time of ${number(not_due)} of them is still ahead.` : "";
}

export function describeRetry({ not_due }: ActionResult): Outcome {
    return not_due > 0 ? "Retried the job. It waits for its due time." : "Retried the job.";
}

export function describeCancellation({ jobs: [job], requested }: ActionResult): Outcome {
    if (requested === 0) return "Cancelled the job.";
    if (job?.state !== "reserved") return WILL_BE_UNDONE;
    return neutral("Requested the cancellation. The job is running, and may finish first.");
}
