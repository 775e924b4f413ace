// The buttons that run a job again as a new job, and that retry it with edited arguments. If the
// server would refuse, which the job's `rerun_refusal` or `edit_refusal` says, there is no button.
import { Pencil, Repeat } from "lucide-preact";
import { post } from "../lib/api";
import { jobLink, navigate } from "../lib/router";
import type { Job } from "../lib/types";
import { path } from "../lib/url";
import { DialogButton } from "./action";
import { Dialog } from "./dialog";
import { Field } from "./form";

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
export function EditButton({ job, fresh }: { job: Job; fresh?: boolean }) {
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
