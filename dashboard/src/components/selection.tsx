// Buttons that retry, move, cancel or delete individual jobs, such as the selected rows of a list.
// They send one request per job. bulk-actions.tsx defines the actions and their texts.
import { post } from "../lib/api";
import { plural } from "../lib/format";
import type { JobSummary, State } from "../lib/types";
import { path } from "../lib/url";
import { DialogButton } from "./action";
import { actionParams, ACTIONS, dialogStyle, TargetQueueField, type Verb } from "./bulk-actions";
import { Dialog } from "./dialog";

const WAITING: State[] = ["ready", "delayed", "blocked"];

/** The states of the jobs to which each verb applies. */
const STATES: Record<Verb, State[]> = {
    Retry: ["dead"],
    Run: ["delayed"],
    Rerun: ["done"],
    Move: [...WAITING, "dead"],
    Cancel: WAITING,
    Stop: ["reserved"],
    Delete: [...WAITING, "done", "dead"],
};
const LABELS: Partial<Record<Verb, string>> = { Run: "Run now", Rerun: "Run again" };

interface SelectionProps {
    jobs: JobSummary[];
    /** Called after the action, even if it failed for some jobs. */
    onApplied?: () => void;
}

/** Applies to those of the jobs that are in a suitable state, and is hidden if there is none. */
export function SelectionButton({ verb, jobs, onApplied }: SelectionProps & { verb: Verb }) {
    const { route, resultVerb, effect, destructive } = ACTIONS[verb];
    const suitable = jobs.filter(({ state }) => STATES[verb].includes(state));
    // Submitting again after a failure must not repeat the action for the other jobs.
    const remaining = new Set(suitable.toSorted(byPushOrder));

    async function apply({ to }: Record<string, string>, closed: AbortSignal) {
        let firstError: Error | undefined;
        for (const job of remaining) {
            if (closed.aborted) break;
            try {
                await post(path`jobs/${job.id}/${route}`, { to, ...actionParams(verb) });
                remaining.delete(job);
            } catch (error) {
                firstError ??= error as Error;
            }
        }
        onApplied?.();
        const result = `${resultVerb} ${plural(suitable.length - remaining.size, "job")}.`;
        if (remaining.size === 0) return result;
        throw new Error(
            `${result} Skipped ${remaining.size}: ${firstError?.message ?? "stopped"}.`,
        );
    }

    if (suitable.length === 0) return null;
    const summary = `${verb} ${plural(suitable.length, "job")}`;
    const others = jobs.length - suitable.length;
    const dialog = (
        <Dialog title={`${summary}?`} submitLabel={summary} {...dialogStyle(verb)} onSubmit={apply}>
            {verb === "Move" && <TargetQueueField />}
            <p>{effect}</p>
            {others > 0 && (
                <p>This leaves out {plural(others, "selected job")} in another state.</p>
            )}
        </Dialog>
    );
    return (
        <DialogButton
            label={LABELS[verb] ?? verb}
            variant={destructive ? "caution" : undefined}
            dialog={dialog}
        />
    );
}

function byPushOrder(a: JobSummary, b: JobSummary): number {
    return `${a.enqueued_at} ${a.id}` < `${b.enqueued_at} ${b.id}` ? -1 : 1;
}

export function SelectionActions(props: SelectionProps) {
    return (
        <>
            {(Object.keys(STATES) as Verb[]).map((verb) => (
                <SelectionButton key={verb} verb={verb} {...props} />
            ))}
        </>
    );
}
