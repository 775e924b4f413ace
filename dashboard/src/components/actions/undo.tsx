// The notices and dialogs for a job whose steps can be undone.
import { post } from "../../lib/api";
import { number } from "../../lib/format";
import type { Job, Undo } from "../../lib/types";
import { path } from "../../lib/url";
import { Dialog } from "../ui/dialog";
import { Notice } from "../ui/states";
import { SideEffects } from "./bulk-actions";

export const WILL_BE_UNDONE = "A worker will undo the job.";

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

export function UndoDialog({ job, undo }: { job: Job; undo: Undo }) {
    const cancel = () => post(path`jobs/${job.id}/cancel`).then(() => WILL_BE_UNDONE);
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
            <SideEffects verb="Cancel" />
        </Dialog>
    );
}

export function BeginAgainDialog({ job }: { job: Job }) {
    const retry = () => post(path`jobs/${job.id}/retry`).then(() => "The job will begin again.");
    return (
        <Dialog title="Begin this job again?" submitLabel="Begin again" onSubmit={retry}>
            <p>
                The steps of <strong>{job.display_name}</strong> will run again. Those that were
                undone get new idempotency keys, so they will take effect again.
            </p>
        </Dialog>
    );
}
