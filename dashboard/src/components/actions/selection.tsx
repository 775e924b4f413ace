// Buttons that retry, move, cancel or delete individual jobs, such as the selected rows of a list.
// They send one request per job.
import { useState } from "preact/hooks";
import { get } from "../../lib/api";
import { plural } from "../../lib/format";
import { ONCE, useResource } from "../../lib/poll";
import type { ActionResult, Job, JobSummary, State } from "../../lib/types";
import { path, type Params } from "../../lib/url";
import { DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { neutral } from "../ui/toast";
import {
    actionParams,
    ACTIONS,
    BeginAgainField,
    dialogStyle,
    SideEffects,
    storeSupports,
    TargetQueueField,
    type Verb,
} from "./bulk-actions";
import {
    asSeen,
    describeRemainder,
    newKey,
    postToJob,
    retryAsSeen,
    runNowAsSeen,
} from "./job-request";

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

/** What the request for one job says about the operator's view of it. */
function expectationOf(verb: Verb, job: JobSummary, key: string): Params {
    switch (verb) {
        case "Retry":
            return retryAsSeen(job, job.undo_state);
        case "Run":
            return runNowAsSeen(job);
        case "Rerun":
            return { key };
        case "Move":
        case "Delete":
            return asSeen(job);
        case "Cancel":
        case "Stop":
            return {};
    }
}

interface DialogProps extends SelectionProps {
    verb: Verb;
    /** How many further jobs are selected, which the action cannot change. */
    others: number;
}

function SelectionDialog({ verb, jobs, others, onApplied }: DialogProps) {
    const { route, resultVerb, effect } = ACTIONS[verb];
    const [key] = useState(newKey);
    const [beginsAgain, setBeginsAgain] = useState(false);
    // Submitting again after a failure must not repeat the action for these jobs.
    const [replies] = useState(() => new Map<JobSummary, ActionResult>());
    const undone = jobs.filter((job) => verb === "Retry" && job.undo_state === "undone");
    const chosen = jobs.filter((job) => beginsAgain || !undone.includes(job));

    async function apply({ to }: Record<string, string>, closed: AbortSignal) {
        let firstError: Error | undefined;
        for (const job of chosen.toSorted(byPushOrder)) {
            if (closed.aborted) break;
            if (replies.has(job)) continue;
            const params = { to, ...actionParams(verb), ...expectationOf(verb, job, key) };
            try {
                replies.set(job, await postToJob(job, route, params));
            } catch (error) {
                firstError ??= error as Error;
            }
        }
        onApplied?.();
        const count = (field: "requested" | "not_due") =>
            [...replies.values()].filter((reply) => reply[field] > 0).length;
        const remainder = describeRemainder({
            requested: count("requested"),
            not_due: count("not_due"),
        });
        const result = `${resultVerb} ${plural(replies.size, "job")}.${remainder}`;
        const left = chosen.filter((job) => !replies.has(job)).length;
        if (left > 0)
            throw new Error(`${result} Skipped ${left}: ${firstError?.message ?? "stopped"}.`);
        if (chosen.length === jobs.length) return result;
        return neutral(`${result} Skipped ${plural(undone.length, "undone job")}.`);
    }

    const summary = `${verb} ${plural(chosen.length, "job")}`;
    return (
        <Dialog
            title={`${summary}?`}
            submitLabel={summary}
            disabled={chosen.length === 0}
            {...dialogStyle(verb)}
            onSubmit={apply}
        >
            {verb === "Move" && <TargetQueueField />}
            <p>{effect}</p>
            <SideEffects verb={verb} />
            {undone.length > 0 && (
                <BeginAgainField undone={undone.length} onChange={setBeginsAgain} />
            )}
            {others > 0 && (
                <p>This leaves out {plural(others, "selected job")} that it cannot change.</p>
            )}
        </Dialog>
    );
}

/** Applies to those of the jobs that the action can change, and is hidden if there is none. */
export function SelectionButton({ verb, jobs, onApplied }: SelectionProps & { verb: Verb }) {
    const suitable = jobs.filter((job) => canApply(verb, job));
    const others = jobs.length - suitable.length;
    if (suitable.length === 0) return null;
    return (
        <DialogButton
            label={LABELS[verb] ?? verb}
            variant={ACTIONS[verb].destructive && "caution"}
            dialog={
                <SelectionDialog
                    verb={verb}
                    jobs={suitable}
                    others={others}
                    onApplied={onApplied}
                />
            }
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
