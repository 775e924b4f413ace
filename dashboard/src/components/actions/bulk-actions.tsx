// Buttons such as "Retry all", which act on all jobs that match a filter. Each opens a dialog:
//
// 1. A dry run counts the jobs. Its reply identifies them, and has the cutoff time `until`.
// 2. The user confirms that count.
// 3. The action runs with both, so it spares the jobs that have arrived since.
//
// A retry skips the child jobs whose parents have failed, so the dialog retries those parents.
import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { MAX_PAGE_SIZE, serverInfo } from "../../lib/api";
import type { Filter } from "../../lib/filter";
import { describeFilter, number, plural } from "../../lib/format";
import { ONCE, usePoll } from "../../lib/poll";
import type { BulkResult, Job, QueueList } from "../../lib/types";
import type { Params } from "../../lib/url";
import { DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { InputField } from "../ui/form";
import { Progress } from "../ui/progress";
import { Notice } from "../ui/states";
import { neutral } from "../ui/toast";
import { retryEach, runRequests, sum } from "./bulk-requests";
import { describeRemainder } from "./job-request";

const TYPING_PAUSE_MS = 600;

export type Verb = "Retry" | "Run" | "Rerun" | "Move" | "Cancel" | "Stop" | "Delete";

interface Action {
    /** The last segment of the API's path. */
    route: string;
    /** Begins the message afterwards, as in "Retried 3 jobs." */
    resultVerb: string;
    /** Explains the action in its confirmation. */
    effect: string;
    destructive?: true;
}

export const ACTIONS: Record<Verb, Action> = {
    Retry: {
        route: "retry",
        resultVerb: "Retried",
        effect: "The jobs will run again.",
    },
    Run: {
        route: "retry",
        resultVerb: "Enqueued",
        effect: "The jobs become due now. Limits and pauses still apply.",
    },
    Rerun: {
        route: "rerun",
        resultVerb: "Pushed",
        effect: "Each will be pushed as a new job, which repeats what the old one did.",
    },
    Move: {
        route: "move",
        resultVerb: "Moved",
        effect: "Moved jobs keep their ids, due times and order.",
    },
    Cancel: {
        route: "cancel",
        resultVerb: "Cancelled",
        effect: "You can retry them later. Their pending undos and failure hooks will run, but not Laravel's failed().",
        destructive: true,
    },
    Stop: {
        route: "cancel",
        resultVerb: "Stopping",
        effect: "The jobs will be killed and kept as cancelled. Their pending undos will run.",
        destructive: true,
    },
    Delete: {
        route: "delete",
        resultVerb: "Deleted",
        effect: "This is permanent. Running jobs must be stopped first.",
        destructive: true,
    },
};

export const actionParams = (verb: Verb): Params => (verb === "Stop" ? { hard: true } : {});

/** Returns props for an action's Dialog. "Keep jobs" avoids two buttons that both say "Cancel". */
export const dialogStyle = (verb: Verb) => ({
    dismissLabel: ACTIONS[verb].route === "cancel" ? "Keep jobs" : undefined,
    destructive: ACTIONS[verb].destructive,
    stoppable: true,
});

/** The adapters mark the jobs of a framework's own chain or batch with `$no_rerun`. */
const mayBeMember = ({ flow_id, context, payload_hidden }: Job) =>
    flow_id || payload_hidden || "$no_rerun" in (context ?? {});

/**
 * Says what a cancellation or deletion means for other jobs and for a framework's records. `job` is
 * set if the action applies to only that one.
 */
export function SideEffects({ verb, job }: { verb: Verb; job?: Job }) {
    if (!ACTIONS[verb].destructive) return null;
    return (
        <>
            {(!job || mayBeMember(job)) && (
                <p class="muted">Chains, chords and batches wait for or end with their members.</p>
            )}
            {verb === "Delete" && serverInfo.value?.deletes_only_in_store && (
                <p class="muted">
                    Like <code>queue:clear</code>, this changes only the store, and not a
                    framework's failed jobs, results, unique locks or batches.
                </p>
            )}
        </>
    );
}

/** Redis Cluster cannot move a job atomically, because its queues are on different nodes. */
export const storeSupports = (verb: Verb) =>
    verb !== "Move" || serverInfo.value?.driver !== "redis-cluster";

/** Narrows a filter without a state to the jobs that wait for their next try or have none left. */
export const failedJobFilters = (filter: Filter): Filter[] =>
    filter.state ? [filter] : ["retrying", "dead"].map((state) => ({ ...filter, state }));

/** Leaves out the jobs that died long ago, which have nothing to do with a current incident. */
export const recentlyFailedJobFilters = (filter: Filter): Filter[] =>
    failedJobFilters(filter).map((each) =>
        each.state === "dead" && !each.newer_than && !each.older_than
            ? { ...each, newer_than: "1d" }
            : each,
    );

/** Asks for the queue to move jobs to, and suggests the queues that have a worker. */
export function TargetQueueField({ onChange }: { onChange?: (queue: string) => void }) {
    const listId = useId();
    const [target, setTarget] = useState("");
    const list = usePoll<QueueList>("queues", { search: target, limit: MAX_PAGE_SIZE }, ONCE).data;
    const served = list?.queues.filter((queue) => queue.workers).map(({ queue }) => queue);
    const isUnserved = target !== "" && served?.includes(target) === false;
    return (
        <>
            <InputField
                label="To queue"
                hint={
                    isUnserved ? "No worker is known to serve it." : "An existing or a new queue."
                }
                name="to"
                required
                autocomplete="off"
                autocapitalize="none"
                list={listId}
                onInput={({ currentTarget: { value } }) => {
                    setTarget(value);
                    onChange?.(value);
                }}
            />
            <datalist id={listId}>
                {served?.map((queue) => (
                    <option key={queue} value={queue} />
                ))}
            </datalist>
        </>
    );
}

interface BulkProps {
    /** The text of the button, by default "VERB all". With `before`, the dialog uses it too. */
    label?: string;
    verb: Exclude<Verb, "Rerun">;
    /** Job names must be full names. Several filters must not overlap: their counts are added. */
    filter: Filter | Filter[];
    /**
     * An additional action, such as the "Resume" of "Resume and retry". It gets the values of the
     * dialog's fields, and runs first, even if no job matches.
     */
    before?: (values: Record<string, string>) => Promise<unknown>;
    /** The text and form fields for `before`. */
    children?: ComponentChildren;
}

/** "3 jobs", "2 parent jobs" or "3 jobs and 2 parent jobs". */
function describeCounts(jobs: number, parents: number) {
    if (parents === 0) return plural(jobs, "job");
    return `${jobs > 0 ? `${plural(jobs, "job")} and ` : ""}${plural(parents, "parent job")}`;
}

/** Says how many jobs are skipped for a cause that the dialog has no remedy for, and why. */
function otherSkips(totals: BulkResult[], childJobs: number) {
    const { skipped, undone, other_skip_reason } = sum(totals);
    const count = skipped - undone - childJobs;
    return { count, reason: other_skip_reason ?? "a parent job has failed since the count" };
}

export function BeginAgainField({
    undone,
    onChange,
}: {
    undone: number;
    onChange: (on: boolean) => void;
}) {
    return (
        <Notice tone="warning">
            <p>
                For {plural(undone, "job")}, a retry would make undone steps take effect again, such
                as a charge that was refunded. It skips such jobs unless you choose otherwise.
            </p>
            <label class="checkbox">
                <input
                    type="checkbox"
                    onChange={(event) => onChange(event.currentTarget.checked)}
                />
                Begin undone jobs again
            </label>
        </Notice>
    );
}

function BulkDialog({ label, verb, filter, before, children }: BulkProps) {
    const { route, resultVerb, effect } = ACTIONS[verb];
    const filters = [filter].flat();
    const [targetQueue, setTargetQueue] = useState("");
    // How many undone jobs the user has chosen to begin again.
    const [begunAgain, setBegunAgain] = useState(0);
    const options = { ...actionParams(verb), to: targetQueue, begin_again: begunAgain > 0 || null };
    // The totals of the dry run, with one entry for each filter.
    const [counted, setCounted] = useState<BulkResult[]>([]);
    // The changed jobs, including those of attempts that an error has interrupted.
    const [changed, setChanged] = useState<number>();
    const changedSoFar = useRef(0);
    const wasInterrupted = useRef(false);
    const [error, setError] = useState<Error>();
    // The filters are handled in order, so a run is complete once the last one is.
    const isComplete = (totals: BulkResult[]) => !!totals[filters.length - 1]?.complete;
    const needsTarget = verb === "Move" && !targetQueue;

    // The dry run. Which jobs can be changed depends on the options, so new ones repeat it.
    useEffect(() => {
        const stopped = new AbortController();
        const requests = filters.map((each) => ({ ...each, ...options, dry_run: true }));
        const count = () =>
            runRequests(route, requests, stopped.signal, setCounted).catch(setError);
        if (!needsTarget) setTimeout(count, targetQueue ? TYPING_PAUSE_MS : 0);
        return () => stopped.abort();
    }, [targetQueue, begunAgain]);

    function forgetCount() {
        setCounted([]);
        setError(undefined);
    }

    function changeTarget(queue: string) {
        setTargetQueue(queue);
        forgetCount();
    }

    function changeBeginAgain(isOn: boolean) {
        setBegunAgain(isOn ? undone : 0);
        forgetCount();
    }

    async function apply(closed: AbortSignal) {
        const earlier = changedSoFar.current;
        const requests = filters.map((each) => ({ ...each, ...options }));
        function showProgress(totals: BulkResult[]) {
            changedSoFar.current = earlier + sum(totals).affected;
            setChanged(changedSoFar.current);
        }
        try {
            const totals = await runRequests(route, requests, closed, showProgress, counted);
            showProgress(totals);
            return totals;
        } catch (failure) {
            wasInterrupted.current = true;
            const progress = `at least ${number(changedSoFar.current)} of ${plural(count, "job")}`;
            throw new Error(
                `${resultVerb} ${progress} before an error. Confirm again to continue. ${(failure as Error).message}`,
            );
        }
    }

    async function submit(values: Record<string, string>, closed: AbortSignal) {
        await before?.(values);
        const totals = await apply(closed);
        const result = sum(totals);
        // A parent that has failed since the count was not confirmed.
        const handled = result.ancestors_to_retry.filter((id) => parents.has(id));
        const toRetry = new Set(handled);
        const { retried, error } = await retryEach(toRetry, closed);

        const skips = otherSkips(totals, handled.length);
        const problems = [
            skips.count > 0 && `Skipped ${number(skips.count)}: ${skips.reason}.`,
            retried < toRetry.size &&
                `Skipped ${plural(toRetry.size - retried, "parent job")}: ${error}.`,
        ].filter(Boolean);
        const missing = count - changedSoFar.current;
        const notes = [
            result.undone > 0 && `Skipped ${plural(result.undone, "undone job")}.`,
            !isComplete(totals) && "Stopped before the end.",
            isComplete(totals) &&
                problems.length === 0 &&
                missing > 0 &&
                `${number(missing)} no longer matched${wasInterrupted.current ? ", probably because the interrupted request had changed them" : ""}.`,
        ].filter(Boolean);
        const done = `${resultVerb} ${describeCounts(changedSoFar.current, retried)}.`;
        const message = [done + describeRemainder(result), ...notes, ...problems].join(" ");
        if (problems.length > 0) throw new Error(message);
        return notes.length > 0 ? neutral(message) : message;
    }

    const { affected: count, undone, ancestors_to_retry } = sum(counted);
    const childJobs = ancestors_to_retry.length;
    const parents = new Set(ancestors_to_retry);
    const skips = otherSkips(counted, childJobs);
    const summary = `${before ? label : verb} ${describeCounts(count, parents.size)}`;
    const titleWhileCounting =
        counted.length > 0 ? `Counting jobs: ${number(count)} so far…` : `${verb} jobs`;
    return (
        <Dialog
            title={isComplete(counted) ? `${summary}?` : titleWhileCounting}
            submitLabel={isComplete(counted) ? summary : verb}
            disabled={!isComplete(counted) || (count + parents.size === 0 && !before)}
            {...dialogStyle(verb)}
            onSubmit={submit}
        >
            {verb === "Move" && <TargetQueueField onChange={changeTarget} />}
            {children}
            {filters.map((each, i) => (
                <p>
                    {i === 0 ? "This applies" : "It also applies"} to all jobs with{" "}
                    <strong>{describeFilter(each)}</strong>
                    {filters.length > 1 && counted[i] && ` (${number(counted[i].affected)})`}.
                </p>
            ))}
            <p class="muted">
                {effect}{" "}
                {counted.some((each) => each.counted === null)
                    ? "Jobs that are pushed after this count are not affected, but older ones that come to match meanwhile are."
                    : "Only the counted jobs are affected."}{" "}
                This leaves out members of chains and graphs that are in no queue yet.
            </p>
            <SideEffects verb={verb} />
            {childJobs > 0 && (
                <p>
                    A child job whose failure has ended its parent runs again only through that
                    parent. For {plural(childJobs, "such job")}, this retries{" "}
                    <strong>{plural(parents.size, "parent job")}</strong>. Finished steps do not run
                    again, unless they were undone.
                </p>
            )}
            {undone + begunAgain > 0 && (
                <BeginAgainField undone={begunAgain || undone} onChange={changeBeginAgain} />
            )}
            {skips.count > 0 && (
                <p>
                    {plural(skips.count, "matching job")} will be skipped: {skips.reason}
                </p>
            )}
            {filters[0]?.search && (
                <Notice tone="warning">
                    A search can select jobs that only mention this text.
                </Notice>
            )}
            {changed !== undefined && (
                <div>
                    <Progress
                        label={`${resultVerb} jobs`}
                        total={count}
                        parts={{ accent: changed }}
                    />
                    <div class="detail">
                        {number(changed)} of {number(count)}
                    </div>
                </div>
            )}
            {error && <Notice tone="danger">{error.message}</Notice>}
        </Dialog>
    );
}

export function BulkButton(props: BulkProps) {
    if (!storeSupports(props.verb)) return null;
    return (
        <DialogButton
            label={props.label ?? `${props.verb} all`}
            variant={ACTIONS[props.verb].destructive && "caution"}
            dialog={<BulkDialog {...props} />}
        />
    );
}

export const MoveQueueButton = ({ queue }: { queue: string }) => (
    <BulkButton label="Move jobs" verb="Move" filter={{ state: "waiting", queue }} />
);
