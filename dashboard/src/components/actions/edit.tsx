// The dialogs that run a job again or retry it, both of which can change its arguments.
import { useState } from "preact/hooks";
import { post } from "../../lib/api";
import { jobLink, navigate } from "../../lib/router";
import type { Job } from "../../lib/types";
import { path, type Params } from "../../lib/url";
import { Dialog } from "../ui/dialog";
import { Field } from "../ui/form";
import { describeRetry, newKey, postToJob } from "./job-request";

/**
 * Puts each argument on a line of its own. The JSON stays text, because parsing it would round large
 * integers and turn 1.0 into 1.
 */
function splitIntoLines(json: string): string {
    let depth = 0;
    return json.replace(/"(?:[^"\\]|\\.)*"|[[\]{},:]/g, (token) => {
        if (token === "{" || token === "[") return ++depth === 1 ? `${token}\n  ` : token;
        if (token === "}" || token === "]") return --depth === 0 ? `\n${token}` : token;
        if (token === ",") return depth === 1 ? ",\n  " : ", ";
        return token === ":" ? ": " : token;
    });
}

function OmittedArguments({ job, hidden }: { job: Job; hidden: boolean }) {
    const omitted = job.omitted_arguments.filter((each) => each.hidden === hidden);
    if (omitted.length === 0) return null;
    return (
        <p class="muted">
            {hidden ? "Hidden" : "Too long to show here"}, and kept unchanged:{" "}
            <strong>{omitted.map(({ name }) => name).join(", ")}</strong>.
            {!hidden && " To replace such a value, add it to the JSON."}
        </p>
    );
}

function ArgumentsField({ job }: { job: Job }) {
    if (job.editable_arguments === null) return null;
    const text = splitIntoLines(job.editable_arguments);
    return (
        <>
            <Field label="Arguments" hint="As JSON.">
                {(field) => (
                    <textarea
                        {...field}
                        name="arguments"
                        rows={8}
                        required
                        spellcheck={false}
                        defaultValue={text}
                    />
                )}
            </Field>
            <OmittedArguments job={job} hidden={false} />
            <OmittedArguments job={job} hidden />
        </>
    );
}

/** The arguments go into the body, which servers do not log. */
function bodyOf({ editable_arguments: original }: Job, values: Record<string, string>) {
    const isEdited = original !== null && values.arguments !== splitIntoLines(original);
    return isEdited ? JSON.stringify({ arguments: values.arguments }) : undefined;
}

export function RerunDialog({ job }: { job: Job }) {
    const [key] = useState(newKey);

    async function rerun(values: Record<string, string>) {
        const body = bodyOf(job, values);
        const { id } = await post<{ id: string }>(path`jobs/${job.id}/rerun`, { key }, body);
        navigate(jobLink(id));
        return "Pushed a new job.";
    }
    return (
        <Dialog title="Run this job again?" submitLabel="Push new job" onSubmit={rerun}>
            <p>A new job will repeat what this one did, and link to it.</p>
            <ArgumentsField job={job} />
        </Dialog>
    );
}

interface EditProps {
    job: Job;
    /** What the retry expects of the job. */
    expected: Params;
    /** The retry discards the job's steps, which ran with the old arguments. */
    fresh?: boolean;
}

export function EditDialog({ job, expected, fresh }: EditProps) {
    async function retry(values: Record<string, string>) {
        const params = { ...expected, fresh: fresh || null };
        return describeRetry(await postToJob(job, "retry", params, bodyOf(job, values)));
    }
    return (
        <Dialog
            title="Retry with other arguments"
            submitLabel={fresh ? "Retry fresh" : "Retry"}
            onSubmit={retry}
        >
            <p>
                The job keeps its id.
                {fresh && " Its steps will be discarded and run again. Nothing will be undone."}
            </p>
            <ArgumentsField job={job} />
        </Dialog>
    );
}
