// The dialog that answers a job's wait for a signal.
import type { Job, StepList } from "../../lib/types";
import { Dialog } from "../ui/dialog";
import { Field, InputField } from "../ui/form";
import { postToJob } from "./job-request";

/** The name of a single signal may itself contain the separator. */
const namesOf = ({ name, signals }: StepList["open_waits"][number]) =>
    signals === name ? [name] : signals.split(", ");

export function SignalDialog({ job, steps }: { job: Job; steps: StepList }) {
    const { open_waits: waits, fence } = steps;
    const titles = waits.map(({ title }) => title).join(", ");

    // The fence must be that of the steps, because the job was loaded at another moment.
    async function send({ name, value }: Record<string, string>) {
        await postToJob(job, "signal", { name, fence }, value?.trim());
        return "The wait is answered.";
    }
    return (
        <Dialog title="Send a signal" submitLabel="Send signal" onSubmit={send}>
            <p>
                This answers the wait of the step <strong>{titles}</strong>, and no later one.
            </p>
            <Field label="Name">
                {(field) => (
                    <select {...field} name="name">
                        {waits.flatMap(namesOf).map((name) => (
                            <option value={name}>{name}</option>
                        ))}
                    </select>
                )}
            </Field>
            <InputField
                label="Value"
                hint={'JSON, such as true, "yes" or {"by": "ada"}. Empty is null.'}
                name="value"
                autocomplete="off"
            />
        </Dialog>
    );
}
