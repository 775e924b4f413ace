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
import { post } from "../../lib/api";
import { jobLink, link, navigate } from "../../lib/router";
import type { ActionResult, Job, StepList, Undo } from "../../lib/types";
import { path } from "../../lib/url";
import { shownState } from "../jobs/job-state";
import { SignalDialog } from "../jobs/steps";
import { ActionButton, DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { Field } from "../ui/form";
import { SideEffects } from "./bulk-actions";
import { RescheduleDialog } from "./reschedule";
import { SelectionButton } from "./selection";
import { BeginAgainDialog, PendingSteps, UndoDialog, WILL_BE_UNDONE } from "./undo";

type DialogProps = { job: Job; undo?: Undo | null };

function DeleteDialog({ job }: { job: Job }) {
    async function remove() {
        await post(path`jobs/${job.id}/delete`);
        navigate(link("jobs", { state: shownState(job) }));
        return "Deleted the job.";
    }
    return (
        <Dialog title="Delete this job?" submitLabel="Delete job" destructive onSubmit={remove}>
            <p>
                The job <strong>{job.display_name}</strong> and its history will be deleted
                permanently.
            </p>
            <SideEffects verb="Delete" />
        </Dialog>
    );
}

function CancelDialog({ job }: { job: Job }) {
    async function cancel() {
        const { jobs } = await post<ActionResult>(path`jobs/${job.id}/cancel`);
        return jobs[0]?.outcome === "requested"
            ? `Cancelling the job (${jobs[0].reason}).`
            : "Cancelled the job.";
    }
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
            <SideEffects verb="Cancel" />
        </Dialog>
    );
}

function StopDialog({ job, undo }: DialogProps) {
    const stop = () =>
        post(path`jobs/${job.id}/cancel`, { hard: true }).then(() => "Stopping the job.");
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
            <SideEffects verb="Stop" />
        </Dialog>
    );
}

function FreshRetryDialog({ job }: { job: Job }) {
    async function retry() {
        await post(path`jobs/${job.id}/retry`, { fresh: true });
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

/** The JSON stays text, because parsing it would round large integers and turn 1.0 into 1. */
function ArgumentsField({ job }: { job: Job }) {
    if (job.editable_arguments === null) return null;
    return (
        <Field label="Arguments" hint="As JSON.">
            {(field) => (
                <textarea
                    {...field}
                    name="arguments"
                    rows={8}
                    required
                    spellcheck={false}
                    defaultValue={job.editable_arguments!}
                />
            )}
        </Field>
    );
}

/** The arguments go into the body, which servers do not log. */
function bodyOf(job: Job, values: Record<string, string>) {
    const isEdited = "arguments" in values && values.arguments !== job.editable_arguments;
    return isEdited ? JSON.stringify({ arguments: values.arguments }) : undefined;
}

function RerunButton({ job }: { job: Job }) {
    if (job.rerun_refusal) return null;

    async function rerun(values: Record<string, string>) {
        const { id } = await post<{ id: string }>(
            path`jobs/${job.id}/rerun`,
            {},
            bodyOf(job, values),
        );
        navigate(jobLink(id));
        return "Pushed a new job.";
    }
    const dialog = (
        <Dialog title="Run this job again?" submitLabel="Push new job" onSubmit={rerun}>
            <p>A new job will repeat what this one did, and link to it.</p>
            <ArgumentsField job={job} />
        </Dialog>
    );
    return <DialogButton label="Run again" icon={Repeat} dialog={dialog} />;
}

/** With `fresh`, the retry discards the job's steps, which ran with the old arguments. */
function EditButton({ job, fresh }: { job: Job; fresh?: boolean }) {
    if (job.edit_refusal) return null;

    async function retry(values: Record<string, string>) {
        await post(path`jobs/${job.id}/retry`, { fresh: fresh || null }, bodyOf(job, values));
        return "Retried the job.";
    }
    const dialog = (
        <Dialog
            title="Retry with other arguments"
            submitLabel={fresh ? "Retry fresh" : "Retry"}
            onSubmit={retry}
        >
            <p>
                The job keeps its id and its attempts.
                {fresh && " Its steps will be discarded and run again. Nothing will be undone."}
            </p>
            <ArgumentsField job={job} />
        </Dialog>
    );
    return <DialogButton label="Edit and retry" icon={Pencil} dialog={dialog} />;
}

/** `steps` is undefined if the job has none. */
type JobProps = { job: Job; steps?: StepList };

const retryJob = (job: Job, message: string) => () =>
    post(path`jobs/${job.id}/retry`).then(() => message);

function UnfinishedActions({ job, steps }: JobProps) {
    const undo = steps?.undo;
    // A job whose step sleeps or waits is "delayed" too, but has to finish that wait.
    const canRunNow = job.state === "delayed" && !steps?.waiting_for;
    // A job with steps or a unique key can be edited only when it is dead.
    const canEdit = job.retrying && canRunNow && !steps && !job.unique;
    const runNow = canRunNow && (
        <ActionButton label="Run now" icon={Play} run={retryJob(job, "The job is due now.")} />
    );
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
            {canEdit && <EditButton job={job} />}
            {steps && (
                <DialogButton
                    label="Send signal"
                    icon={Send}
                    dialog={<SignalDialog job={job} waiting={steps.waiting_for} />}
                />
            )}
            <DialogButton
                label={undo ? "Cancel and undo" : "Cancel job"}
                icon={Ban}
                variant="caution"
                dialog={undo ? <UndoDialog job={job} undo={undo} /> : <CancelDialog job={job} />}
            />
            {stopNow}
        </>
    );
}

function DeadActions({ job, steps }: JobProps) {
    const undo = steps?.undo;
    if (undo?.state === "failed") {
        return (
            <ActionButton
                label="Continue undoing"
                icon={Undo2}
                variant="primary"
                run={retryJob(job, WILL_BE_UNDONE)}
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
                    run={retryJob(job, "Retried the job.")}
                />
            )}
            {!undo?.pending && (!job.retry_refusal || steps?.can_retry_fresh) && (
                <EditButton job={job} fresh={steps?.can_retry_fresh} />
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
                    dialog={<UndoDialog job={job} undo={undo} />}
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
