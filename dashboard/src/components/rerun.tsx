// The buttons that run a job again as a new job, and that retry it with edited arguments. If the
// server would refuse, the job's `rerun_refusal` or `edit_refusal` says why, and the dialog shows
// that instead of the form.
import { Pencil, Repeat } from "lucide-preact";
import { post } from "../lib/api";
import { jobLink, navigate } from "../lib/router";
import type { Job } from "../lib/types";
import { path } from "../lib/url";
import { DialogButton } from "./action";
import { Dialog } from "./dialog";
import { Field } from "./form";
import { Notice } from "./states";

const Refusal = ({ reason }: { reason: string }) => <Notice tone="warning">{reason}</Notice>;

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

export function RerunButton({ job }: { job: Job }) {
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
        <Dialog
            title="Run this job again?"
            submitLabel="Push new job"
            disabled={job.rerun_refusal !== null}
            onSubmit={rerun}
        >
            <p>A new job will repeat what this one did, and link to it.</p>
            {job.rerun_refusal ? (
                <Refusal reason={job.rerun_refusal} />
            ) : (
                <ArgumentsField job={job} />
            )}
        </Dialog>
    );
    return <DialogButton label="Run again" icon={Repeat} dialog={dialog} />;
}

/**
 * With `fresh`, the retry discards the saved results of the job's steps (see steps.tsx), because
 * they came from the old arguments.
 */
export function EditButton({ job, fresh }: { job: Job; fresh?: boolean }) {
    async function retry(values: Record<string, string>) {
        await post(path`jobs/${job.id}/retry`, { fresh: fresh || null }, bodyOf(job, values));
        return "Retried the job.";
    }
    const dialog = (
        <Dialog
            title="Retry with other arguments"
            submitLabel={fresh ? "Retry fresh" : "Retry"}
            disabled={job.edit_refusal !== null}
            onSubmit={retry}
        >
            <p>
                The job keeps its id and its attempts.
                {fresh && " Its steps will be discarded and run again. Nothing will be undone."}
            </p>
            {job.edit_refusal ? (
                <Refusal reason={job.edit_refusal} />
            ) : (
                <ArgumentsField job={job} />
            )}
        </Dialog>
    );
    return <DialogButton label="Edit and retry" icon={Pencil} dialog={dialog} />;
}
