// The result of a change that someone else may have made already, or that concerns several queues.
import { neutral } from "../ui/toast";

export interface Result {
    changed: boolean;
    text: string;
}

/** Turns a result into the outcome of a button or dialog. */
export const report = ({ changed, text }: Result) => (changed ? text : neutral(text));

/** Makes a change in each queue. An error also says what was done in the other queues. */
export async function changeEach(queues: string[], change: (queue: string) => Promise<Result>) {
    const results = await Promise.allSettled(queues.map(change));
    const done = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    const errors = results.flatMap((result, i) => {
        if (result.status === "fulfilled") return [];
        const { message } = result.reason as Error;
        return done.length > 0 ? `Failed in ${queues[i]}: ${message}` : message;
    });
    const text = [...done.map((outcome) => outcome.text), ...new Set(errors)].join(" ");
    if (errors.length > 0) throw new Error(text);
    return report({ changed: done.some(({ changed }) => changed), text });
}
