// The buttons on a job's screen, such as Retry, Cancel and Delete, with their confirmations.
//
// `undo.pending` counts the undos that have yet to run, and `undo.state` is one of:
//
//     pending   The job can be undone, but that has not begun.
//     undoing   The job was cancelled or has failed, and a worker will run or is running its undos.
//     undone    All undos have run. The job is dead.
//     failed    An undo has failed for good. The job is dead.
import {
    Ban,
    CalendarClock,
    OctagonX,
    Pencil,
    Play,
    RefreshCcw,
    Repeat,
    RotateCcw,
    Send,
    Trash2,
    Undo2,
} from "lucide-preact";
import { jobListLink, navigate } from "../../lib/router";
import type { Job, StepList, Undo } from "../../lib/types";
import type { Params } from "../../lib/url";
import { shownState } from "../jobs/job-state";
import { ActionButton, DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { neutral } from "../ui/toast";
import { SideEffects } from "./bulk-actions";
import { EditDialog, RerunDialog } from "./edit";
import {
    asSeen,
    describeCancellation,
    describeRetry,
    postToJob,
    retryAsSeen,
    runNowAsSeen,
    WILL_BE_UNDONE,
} from "./job-request";
import { RescheduleDialog } from "./reschedule";
import { SelectionButton } from "./selection";
import { SignalDialog } from "./signal";
import { BeginAgainDialog, PendingSteps, UndoDialog } from "./undo";

type DialogProps = { job: Job; undo?: Undo | null };

function DeleteDialog({ job }: { job: Job }) {
    async function remove() {
        await postToJob(job, "delete", asSeen(job));
        navigate(jobListLink({ state: shownState(job) }));
        return "Deleted the job.";
    }
    return (
        <Dialog title="Delete this job?" submitLabel="Delete job" destructive onSubmit={remove}>
            <p>
                The job <strong>{job.display_name}</strong> and its history will be deleted
                permanently.
            </p>
            <SideEffects verb="Delete" job={job} />
        </Dialog>
    );
}

function CancelDialog({ job }: { job: Job }) {
    // It sends no fence: the job is to be cancelled even if it has run meanwhile.
    const cancel = () => postToJob(job, "cancel").then(describeCancellation);
    return (
        <Dialog
            title="Cancel this job?"
            submitLabel="Cancel job"
            dismissLabel="Keep job"
            destructive
            onSubmit={cancel}
        >
            <p>
                The job <strong>{job.display_name}</strong> will not run. If it is running, it will
                be asked to stop.
            </p>
            <SideEffects verb="Cancel" job={job} />
        </Dialog>
    );
}

function StopDialog({ job, undo }: DialogProps) {
    async function stop() {
        const result = await postToJob(job, "cancel", { hard: true });
        const isRunning = result.requested > 0 && result.jobs[0]?.state === "reserved";
        return isRunning ? neutral("Stopping the job.") : describeCancellation(result);
    }
    return (
        <Dialog title="Stop this job now?" submitLabel="Stop job" destructive onSubmit={stop}>
            <p>
                The job <strong>{job.display_name}</strong> will be interrupted, killed if it
                continues, and kept as cancelled. An inline worker or a framework's own worker, such
                as queue:work, cannot kill it.
            </p>
            {!!undo?.pending && (
                <p>
                    A worker will then undo <PendingSteps undo={undo} />.
                </p>
            )}
            <SideEffects verb="Stop" job={job} />
        </Dialog>
    );
}

function FreshRetryDialog({ job }: { job: Job }) {
    async function retry() {
        await postToJob(job, "retry", { ...retryAsSeen(job), fresh: true });
        return "Retried the job from the beginning.";
    }
    return (
        <Dialog
            title="Retry from the beginning?"
            submitLabel="Retry fresh"
            destructive
            onSubmit={retry}
        >
            <p>
                The steps and signals of <strong>{job.display_name}</strong> will be discarded.
                Steps that have finished will run again, with the same idempotency keys. Nothing
                will be undone.
            </p>
        </Dialog>
    );
}

function RerunButton({ job }: { job: Job }) {
    if (job.rerun_refusal) return null;
    return <DialogButton label="Run again" icon={Repeat} dialog={<RerunDialog job={job} />} />;
}

function EditButton(props: { job: Job; expected: Params; fresh?: boolean }) {
    if (props.job.edit_refusal) return null;
    return <DialogButton label="Edit and retry" icon={Pencil} dialog={<EditDialog {...props} />} />;
}

/** `steps` is undefined if the job has none. */
type JobProps = { job: Job; steps?: StepList };

function UnfinishedActions({ job, steps }: JobProps) {
    const undo = steps?.undo;
    // A job whose step sleeps or waits is "delayed" too, but has to finish that wait.
    const canRunNow = job.state === "delayed" && !steps?.waiting_for;
    // A job with steps or a unique key can be edited only when it is dead.
    const canEdit = job.retrying && canRunNow && !steps && !job.unique;
    const endDelay = () =>
        postToJob(job, "retry", runNowAsSeen(job)).then(() => "The job is due now.");
    const runNow = canRunNow && <ActionButton label="Run now" icon={Play} run={endDelay} />;
    const reschedule = job.state !== "reserved" && (
        <DialogButton
            label="Reschedule"
            icon={CalendarClock}
            dialog={<RescheduleDialog job={job} />}
        />
    );
    const stopNow = job.state === "reserved" && (
        <DialogButton
            label="Stop now"
            icon={OctagonX}
            variant="caution"
            dialog={<StopDialog job={job} undo={undo} />}
        />
    );

    // An undo cannot be stopped. While `cancel_requested` is set, however, the job may still be in
    // the step during which it was cancelled, and that step can be.
    if (undo?.state === "undoing") {
        return (
            <>
                {runNow}
                {reschedule}
                {job.cancel_requested && stopNow}
            </>
        );
    }

    return (
        <>
            {runNow}
            {reschedule}
            {canEdit && <EditButton job={job} expected={runNowAsSeen(job)} />}
            {!!steps?.open_waits.length && (
                <DialogButton
                    label="Send signal"
                    icon={Send}
                    dialog={<SignalDialog job={job} steps={steps} />}
                />
            )}
            <DialogButton
                label={undo ? "Cancel and undo" : "Cancel job"}
                icon={Ban}
                variant="caution"
                dialog={
                    undo ? (
                        <UndoDialog job={job} steps={steps} undo={undo} />
                    ) : (
                        <CancelDialog job={job} />
                    )
                }
            />
            {stopNow}
        </>
    );
}

function DeadActions({ job, steps }: JobProps) {
    const undo = steps?.undo;
    const expected = retryAsSeen(job, undo?.state);
    const retry = () => postToJob(job, "retry", expected);
    if (undo?.state === "failed") {
        return (
            <ActionButton
                label="Continue undoing"
                icon={Undo2}
                variant="primary"
                run={() => retry().then(() => WILL_BE_UNDONE)}
            />
        );
    }
    if (undo?.state === "undone") {
        if (job.retry_refusal) return null;
        return (
            <DialogButton
                label="Begin again"
                icon={RefreshCcw}
                dialog={<BeginAgainDialog job={job} />}
            />
        );
    }
    return (
        <>
            {!job.retry_refusal && (
                <ActionButton
                    label="Retry"
                    icon={RotateCcw}
                    variant="primary"
                    run={() => retry().then(describeRetry)}
                />
            )}
            {!undo?.pending && (!job.retry_refusal || steps?.can_retry_fresh) && (
                <EditButton job={job} expected={expected} fresh={steps?.can_retry_fresh} />
            )}
            {steps?.can_retry_fresh && (
                <DialogButton
                    label="Retry fresh"
                    icon={RefreshCcw}
                    dialog={<FreshRetryDialog job={job} />}
                />
            )}
            {undo && (
                <DialogButton
                    label="Undo"
                    icon={Undo2}
                    variant="caution"
                    dialog={<UndoDialog job={job} steps={steps} undo={undo} />}
                />
            )}
        </>
    );
}

export function JobActions(props: JobProps) {
    const { job, steps } = props;
    const hasChildJobs = steps?.steps.some(({ kind }) => kind === "call");
    return (
        <>
            {job.state === "done" && <RerunButton job={job} />}
            {job.state === "dead" && <DeadActions {...props} />}
            {job.state !== "done" && job.state !== "dead" && <UnfinishedActions {...props} />}
            {!hasChildJobs && <SelectionButton verb="Move" jobs={[job]} />}
            {job.state !== "reserved" && !steps?.undo?.pending && (
                <DialogButton
                    label="Delete"
                    icon={Trash2}
                    variant="caution"
                    dialog={<DeleteDialog job={job} />}
                />
            )}
        </>
    );
}
