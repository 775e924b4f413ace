// The dialog that gives a waiting job another priority or due time.
import { serverNow } from "../../lib/api";
import { number, plural } from "../../lib/format";
import type { ActionResult, Job } from "../../lib/types";
import { Dialog } from "../ui/dialog";
import { InputField } from "../ui/form";
import { Time } from "../ui/time";
import { asSeen, postToJob } from "./job-request";

function describeResult({ children = 0, skipped_children: refused = 0 }: ActionResult) {
    if (children + refused === 0) return "Rescheduled the job.";
    const refusals = refused > 0 ? `, and ${number(refused)} refused it` : "";
    return `Rescheduled the job. ${plural(children, "child job")} took the priority${refusals}.`;
}

const TimeFields = ({ job }: { job: Job }) => (
    <>
        {job.available_at && (
            <p>
                Due <Time at={job.available_at} withDate />
            </p>
        )}
        <InputField
            label="Delay"
            hint="From now, such as 30m, 2h or 1d. With 0, the job is due now."
            name="delay"
            pattern="0|.*[a-z]"
            title="0, or a number and a unit, such as 30m"
            autocomplete="off"
            autocapitalize="none"
        />
        <InputField
            label="Time"
            hint={`Instead of a delay, in the time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}. Leave both empty to keep the job's time.`}
            type="datetime-local"
            name="at"
            max="9999-12-31T00:00"
        />
    </>
);

/** The server would take a past time as "now", so a mistyped year would run the job at once. */
function futureTime(localTime: string): string {
    const time = new Date(localTime);
    if (time.getTime() > serverNow()) return time.toISOString();
    throw new Error("That time has passed. To make the job due now, enter the delay 0.");
}

export function RescheduleDialog({ job }: { job: Job }) {
    async function reschedule({ priority, delay, at }: Record<string, string>) {
        const hasPriority = Number(priority) !== job.priority;
        if (!hasPriority && !delay && !at) throw new Error("Change the priority or the time.");
        const params = {
            priority: hasPriority ? priority : null,
            delay,
            at: at && futureTime(at),
            // A time is meant for this wait, and not for the backoff of a later attempt.
            ...((delay || at) && asSeen(job)),
        };
        return describeResult(await postToJob(job, "reschedule", params));
    }
    return (
        <Dialog title="Reschedule this job" submitLabel="Reschedule" onSubmit={reschedule}>
            <InputField
                label="Priority"
                hint="From 0 to 9. A higher one runs first."
                type="number"
                name="priority"
                min={0}
                max={9}
                required
                defaultValue={String(job.priority)}
            />
            {job.waiting_for ? (
                <p class="muted">
                    The job's step decides when it continues.
                    {job.waiting_for.kind === "call" &&
                        " Its waiting child jobs get the priority too."}
                </p>
            ) : (
                <TimeFields job={job} />
            )}
            {job.group && (
                <p class="muted">
                    The job still waits for the turn of its group <strong>{job.group}</strong>. To
                    serve a group sooner, give it a higher weight.
                </p>
            )}
        </Dialog>
    );
}
