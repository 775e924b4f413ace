// The notices and dialogs for a job whose steps can be undone.
import { number } from "../../lib/format";
import type { Job, StepList, Undo } from "../../lib/types";
import { Dialog } from "../ui/dialog";
import { Notice } from "../ui/states";
import { neutral } from "../ui/toast";
import { SideEffects } from "./bulk-actions";
import { asSeen, postToJob, retryAsSeen, WILL_BE_UNDONE } from "./job-request";

/** Names the steps whose undos are pending, in the order in which they would be undone. */
export function PendingSteps({ undo: { steps, pending } }: { undo: Undo }) {
    return (
        <>
            <strong>{steps.join(", ")}</strong>
            {pending > steps.length && ` and ${number(pending - steps.length)} more`}
        </>
    );
}

export function UndoNotice({ job, undo }: { job: Job; undo: Undo }) {
    const steps = <PendingSteps undo={undo} />;
    switch (undo.state) {
        case "undoing":
            return (
                <Notice tone="warning" title="This job is being undone.">
                    {undo.pending > 0 && <>A worker has yet to undo {steps}. </>}
                    The job ends after its last undo.
                </Notice>
            );
        case "undone":
            return (
                <Notice tone="info" title="This job was undone.">
                    A retry begins again, and the undone steps get new idempotency keys.
                </Notice>
            );
        case "failed":
            return (
                <Notice tone="danger" title="An undo failed.">
                    These steps may still be in effect: {steps}. Fix the cause, then choose
                    “Continue undoing”.
                </Notice>
            );
        case "pending":
            if (job.state !== "dead") return null;
            return (
                <Notice tone="danger" title="This job has not been undone.">
                    These steps may still be in effect: {steps}. Fix the cause, then choose “Retry”
                    to continue the job, or “Undo” to undo them.
                </Notice>
            );
    }
}

export function UndoDialog({ job, steps, undo }: { job: Job; steps: StepList; undo: Undo }) {
    async function cancel() {
        // The fence of a job that has not ended keeps changing.
        const seen = job.state === "dead" ? asSeen(job) : {};
        const params = { ...seen, intent: "undo", final_steps: steps.final_steps };
        const { jobs } = await postToJob(job, "cancel", params);
        if (jobs[0]?.state !== "reserved") return WILL_BE_UNDONE;
        return neutral(
            "Requested the undo. The job is running, and its steps stay in effect if it commits or finishes first.",
        );
    }
    return (
        <Dialog
            title="Undo this job?"
            submitLabel="Undo job"
            dismissLabel="Keep job"
            destructive
            onSubmit={cancel}
        >
            <p>
                The job <strong>{job.display_name}</strong> will be cancelled, and a worker will
                undo <PendingSteps undo={undo} />. After that, the job can only begin again.
            </p>
            <SideEffects verb="Cancel" job={job} />
        </Dialog>
    );
}

export function BeginAgainDialog({ job }: { job: Job }) {
    const retry = () =>
        postToJob(job, "retry", retryAsSeen(job, "undone")).then(() => "The job will begin again.");
    return (
        <Dialog title="Begin this job again?" submitLabel="Begin again" onSubmit={retry}>
            <p>
                The steps of <strong>{job.display_name}</strong> will run again. Those that were
                undone get new idempotency keys, so they will take effect again.
            </p>
        </Dialog>
    );
}
