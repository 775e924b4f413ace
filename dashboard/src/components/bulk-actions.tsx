// Acts on all jobs that match a filter, after a confirmation that shows the count of a dry run.
import type { ComponentChildren } from "preact";
import { useEffect, useId, useState } from "preact/hooks";
import { post } from "../lib/api";
import type { Filter } from "../lib/filter";
import { criteria, number, plural } from "../lib/format";
import { ONCE, usePoll } from "../lib/poll";
import type { BulkResult, QueueList } from "../lib/types";
import type { Params } from "../lib/url";
import { DialogButton } from "./action";
import { Dialog } from "./dialog";
import { InputField } from "./form";
import { Progress } from "./progress";
import { Notice } from "./states";

const TYPING_PAUSE_MS = 600;

export type Verb = "Retry" | "Run" | "Rerun" | "Move" | "Cancel" | "Stop" | "Delete";
type Action = { route: string; past: string; effect: string; destructive?: true };

export const ACTIONS: Record<Verb, Action> = {
    Retry: {
        route: "retry",
        past: "Retried",
        effect: "The jobs will run again.",
    },
    Run: {
        route: "retry",
        past: "Enqueued",
        effect: "The jobs become due now. Limits and pauses still apply.",
    },
    Rerun: {
        route: "rerun",
        past: "Pushed",
        effect: "Each will be pushed as a new job, which repeats what the old one did.",
    },
    Move: {
        route: "move",
        past: "Moved",
        effect: "Moved jobs keep their ids, due times and order.",
    },
    Cancel: {
        route: "cancel",
        past: "Cancelled",
        effect: "Their pending undos and failure hooks will run. You can retry them later.",
        destructive: true,
    },
    Stop: {
        route: "cancel",
        past: "Stopping",
        effect: "The jobs will be killed, and their pending undos and failure hooks will run.",
        destructive: true,
    },
    Delete: {
        route: "delete",
        past: "Deleted",
        effect: "This is permanent. Running jobs must be stopped first.",
        destructive: true,
    },
};

export const dialogStyle = (verb: Verb) => ({
    dismissLabel: ACTIONS[verb].route === "cancel" ? "Keep jobs" : undefined,
    destructive: ACTIONS[verb].destructive,
    stoppable: true,
});

/** Selects both the jobs that wait for their next try and those that have none left. */
export const failedJobs = (filter: Filter): Filter[] => [
    ...(filter.key || filter.reason ? [] : [{ ...filter, state: "retrying" }]),
    { ...filter, state: "dead" },
];

/** Leaves out the jobs that died long ago, which have nothing to do with a current incident. */
export const recentlyFailedJobs = (filter: Filter): Filter[] =>
    failedJobs(filter).map((each) =>
        each.state === "dead" ? { ...each, newer_than: each.newer_than ?? "1d" } : each,
    );

export function TargetQueueField({ onChange }: { onChange?: (queue: string) => void }) {
    const listId = useId();
    const [target, setTarget] = useState("");
    const list = usePoll<QueueList>("queues", { search: target, limit: 200 }, ONCE).data;
    const served = list?.queues.filter((queue) => queue.served).map(({ queue }) => queue);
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
    /** Of the button. With `before`, the confirmation repeats it. */
    label?: string;
    verb: Exclude<Verb, "Rerun">;
    /** Several filters must select different jobs. */
    filter: Filter | Filter[];
    /** Runs after the confirmation and before the action, even if no job matches. */
    before?: (values: Record<string, string>) => Promise<unknown>;
    /** Describes what `before` does, and has its fields. */
    children?: ComponentChildren;
}

/** Repeats each request, which does a bounded amount of work, and reports the totals of each. */
async function repeat(
    verb: Verb,
    requests: Params[],
    stopped: AbortSignal,
    report: (totals: BulkResult[]) => void,
) {
    const totals: BulkResult[] = [];
    for (const [index, request] of requests.entries()) {
        let params: Params = { ...request, all: true, hard: verb === "Stop" || null };
        while (!totals[index]?.complete && !stopped.aborted) {
            const page = await post<BulkResult>(`bulk/${ACTIONS[verb].route}`, params);
            totals[index] = { ...page, ...sum([page, ...totals.slice(index)]) };
            params = { ...params, after: page.next, until: page.until };
            if (!stopped.aborted) report([...totals]);
        }
    }
    return totals;
}

const sum = (results: BulkResult[]) => ({
    affected: results.reduce((total, { affected }) => total + affected, 0),
    skipped: results.reduce((total, { skipped }) => total + skipped, 0),
    skip_reason: results.find(({ skip_reason }) => skip_reason)?.skip_reason ?? null,
});

function BulkDialog({ label, verb, filter, before, children }: BulkProps) {
    const { past, effect } = ACTIONS[verb];
    const filters = [filter].flat();
    const [to, setTo] = useState("");
    const [counted, setCounted] = useState<BulkResult[]>([]);
    const [applied, setApplied] = useState<BulkResult[]>();
    const [error, setError] = useState<Error>();
    const isComplete = (totals: BulkResult[]) => !!totals[filters.length - 1]?.complete;
    // Which jobs can be moved depends on the target, so each change of it counts them again.
    const needsTarget = verb === "Move" && !to;

    useEffect(() => {
        const stopped = new AbortController();
        const requests = filters.map((each) => ({ ...each, to, dry_run: true }));
        const count = () => repeat(verb, requests, stopped.signal, setCounted).catch(setError);
        if (!needsTarget) setTimeout(count, to ? TYPING_PAUSE_MS : 0);
        return () => stopped.abort();
    }, [to]);

    function changeTarget(queue: string) {
        setTo(queue);
        setCounted([]);
        setError(undefined);
    }

    async function submit(values: Record<string, string>, closed: AbortSignal) {
        await before?.(values);
        const requests = filters.map((each, i) => ({ ...each, to, until: counted[i]?.until }));
        const totals = await repeat(verb, requests, closed, setApplied);
        const { affected, skipped, skip_reason } = sum(totals);
        const stopped = isComplete(totals) ? "" : " Stopped before the end.";
        const result = `${past} ${plural(affected, "job")}.${stopped}`;
        if (skipped > 0) throw new Error(`${result} Skipped ${number(skipped)}: ${skip_reason}.`);
        return result;
    }

    const { affected: count, skipped, skip_reason } = sum(counted);
    const summary = `${before ? label : verb} ${plural(count, "job")}`;
    const progress = counted[0] ? `Counting jobs: ${number(count)} so far…` : `${verb} jobs`;
    return (
        <Dialog
            title={isComplete(counted) ? `${summary}?` : progress}
            submitLabel={isComplete(counted) ? summary : verb}
            disabled={!isComplete(counted) || (count === 0 && !before)}
            {...dialogStyle(verb)}
            onSubmit={submit}
        >
            {verb === "Move" && <TargetQueueField onChange={changeTarget} />}
            {children}
            {filters.map((each, i) => (
                <p>
                    {i === 0 ? "This applies" : "It also applies"} to all jobs with{" "}
                    <strong>{criteria(each)}</strong>
                    {filters[1] && counted[i] && ` (${number(counted[i].affected)})`}.
                </p>
            ))}
            <p class="muted">{effect} Jobs that arrive after this count are not affected.</p>
            {skipped > 0 && (
                <p>
                    {plural(skipped, "matching job")} will be skipped: {skip_reason}
                </p>
            )}
            {filters[0]?.search && (
                <Notice tone="warning">
                    A search can select jobs that only mention this text, and skips hidden values.
                </Notice>
            )}
            {applied && (
                <Progress
                    label={`${past} jobs`}
                    total={count}
                    parts={{ accent: sum(applied).affected }}
                />
            )}
            {error && <Notice tone="danger">{error.message}</Notice>}
        </Dialog>
    );
}

export function BulkButton(props: BulkProps) {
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
