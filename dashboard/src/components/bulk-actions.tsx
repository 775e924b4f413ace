// Acts on all jobs that match a filter, after a confirmation that shows the count of a dry run.
import { useEffect, useState } from "preact/hooks";
import { post } from "../lib/api";
import { criteria, number, plural } from "../lib/format";
import type { BulkResult } from "../lib/types";
import type { Params } from "../lib/url";
import { DialogButton } from "./action";
import { Dialog } from "./dialog";
import { Progress } from "./progress";
import { Notice } from "./states";

/** Maps each verb to its route, its past tense and its effect. */
const ACTIONS = {
    Retry: [
        "retry",
        "Retried",
        "The jobs will be enqueued again. An undone job begins again, and a failed undo is retried.",
    ],
    Run: ["retry", "Enqueued", "The jobs become due now. Limits and pauses still apply."],
    Cancel: [
        "cancel",
        "Cancelled",
        "Their pending undos and failure hooks will run. You can retry them later.",
    ],
    Stop: [
        "cancel",
        "Stopping",
        "The jobs will be killed, and their pending undos and failure hooks will run.",
    ],
    Delete: ["delete", "Deleted", "This is permanent. Running jobs must be stopped first."],
} as const;

interface BulkProps {
    verb: keyof typeof ACTIONS;
    filter: Params;
    /** Runs after the confirmation and before the action, even if no job matches. */
    before?: () => Promise<unknown>;
}

function BulkDialog({ verb, filter, before }: BulkProps) {
    const [action, past, effect] = ACTIONS[verb];
    const [counted, setCounted] = useState<BulkResult>();
    const [applied, setApplied] = useState<BulkResult>();
    const [error, setError] = useState<Error>();

    /** Repeats the request, which does a bounded amount of work, and reports the totals. */
    async function repeat(params: Params, stopped: AbortSignal, report: typeof setCounted) {
        let total: BulkResult | undefined;
        params = { ...filter, ...params, all: true, hard: verb === "Stop" || null };
        do {
            const page = await post<BulkResult>(`bulk/${action}`, params);
            page.affected += total?.affected ?? 0;
            page.skipped += total?.skipped ?? 0;
            page.skip_reason ??= total?.skip_reason ?? null;
            params = { ...params, after: page.next, until: page.until };
            report((total = page));
        } while (!total.complete && !stopped.aborted);
        return total;
    }

    useEffect(() => {
        const stopped = new AbortController();
        repeat({ dry_run: true }, stopped.signal, setCounted).catch(setError);
        return () => stopped.abort();
    }, []);

    async function submit(_values: unknown, closed: AbortSignal) {
        await before?.();
        const total = await repeat({ until: counted?.until }, closed, setApplied);
        const stopped = total.complete ? "" : " Stopped before the end.";
        const result = `${past} ${plural(total.affected, "job")}.${stopped}`;
        if (total.skipped > 0) {
            throw new Error(`${result} Skipped ${number(total.skipped)}: ${total.skip_reason}.`);
        }
        return result;
    }

    const count = counted?.affected ?? 0;
    const summary = `${verb} ${plural(count, "job")}`;
    return (
        <Dialog
            title={counted?.complete ? `${summary}?` : `Counting jobs: ${number(count)} so far…`}
            submitLabel={counted?.complete ? summary : verb}
            dismissLabel={action === "cancel" ? "Keep jobs" : undefined}
            destructive={action !== "retry"}
            disabled={!counted?.complete || (count === 0 && !before)}
            stoppable
            onSubmit={submit}
        >
            <p>
                This applies to all jobs with <strong>{criteria(filter)}</strong>.
            </p>
            <p class="muted">{effect} Jobs that arrive after this count are not affected.</p>
            {!!counted?.skipped && (
                <p>
                    {plural(counted.skipped, "matching job")} will be skipped: {counted.skip_reason}
                </p>
            )}
            {filter.search && (
                <Notice tone="warning">
                    A search can select jobs that only mention this text, and skips hidden values.
                </Notice>
            )}
            {applied && (
                <Progress
                    label={`${past} jobs`}
                    total={count}
                    parts={{ accent: applied.affected }}
                />
            )}
            {error && <Notice tone="danger">{error.message}</Notice>}
        </Dialog>
    );
}

export function BulkButton({ label, ...props }: BulkProps & { label?: string }) {
    return (
        <DialogButton
            label={label ?? `${props.verb} all`}
            variant={ACTIONS[props.verb][0] === "retry" ? undefined : "caution"}
            dialog={<BulkDialog {...props} />}
        />
    );
}
