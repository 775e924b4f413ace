// Buttons that retry, move, cancel or delete individual jobs, such as the selected rows of a list.
// They send one request per job.
import { get, post } from "../../lib/api";
import { plural } from "../../lib/format";
import { ONCE, useResource } from "../../lib/poll";
import type { Job, JobSummary, State } from "../../lib/types";
import { path } from "../../lib/url";
import { DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import {
    actionParams,
    ACTIONS,
    dialogStyle,
    SideEffects,
    storeSupports,
    TargetQueueField,
    type Verb,
} from "./bulk-actions";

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

/** Whether the action can change the job, as far as its row in a list tells. */
export function canApply(verb: Verb, job: JobSummary): boolean {
    const { state, flow_id, reason } = job;
    if (job.waiting_for && verb === "Run") return false;
    if (flow_id && (verb === "Move" || verb === "Rerun")) return false;
    if (reason === "undo_failed" && verb === "Delete") return false;
    return storeSupports(verb) && STATES[verb].includes(state);
}

interface SelectionProps {
    jobs: JobSummary[];
    /** Called after the action, even if it failed for some jobs. */
    onApplied?: () => void;
}

/** Applies to those of the jobs that the action can change, and is hidden if there is none. */
export function SelectionButton({ verb, jobs, onApplied }: SelectionProps & { verb: Verb }) {
    const { route, resultVerb, effect, destructive } = ACTIONS[verb];
    const suitable = jobs.filter((job) => canApply(verb, job));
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
            <SideEffects verb={verb} />
            {others > 0 && (
                <p>This leaves out {plural(others, "selected job")} that it cannot change.</p>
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

/** A list does not say whether a done job's payload was kept, so this asks for each job. */
function useCanRerunAny(jobs: JobSummary[]) {
    const candidates = jobs.filter((job) => canApply("Rerun", job));
    async function load(stopped: AbortSignal) {
        for (const { id, queue } of candidates) {
            if (stopped.aborted) break;
            const job = await get<Job>(path`jobs/${id}`, { queue });
            if (!job.rerun_refusal) return true;
        }
        return false;
    }
    return useResource(candidates.map(({ id }) => id).join(), load, ONCE).data;
}

export function SelectionActions(props: SelectionProps) {
    const canRerun = useCanRerunAny(props.jobs);
    const verbs = (Object.keys(STATES) as Verb[]).filter((verb) => verb !== "Rerun" || canRerun);
    return (
        <>
            {verbs.map((verb) => (
                <SelectionButton key={verb} verb={verb} {...props} />
            ))}
        </>
    );
}
