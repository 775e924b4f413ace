// Retries or deletes a group of dead jobs, after a confirmation that shows their exact number.
import { RotateCcw, Trash2 } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { ALL_GROUPS, applyToGroup, countJobs, finishScan, jobNoun } from "../lib/dead";
import type { BulkAction, DeadFilter } from "../lib/dead";
import { number, plural } from "../lib/format";
import type { DeadGroup, DeadGroups } from "../lib/types";
import { DialogButton } from "./action";
import { Dialog } from "./dialog";
import { JobError } from "./job-error";
import { Progress } from "./progress";
import { Notice } from "./states";

const WORDS = {
    retry: { verb: "Retry", past: "Retried", effect: "The jobs will be enqueued again." },
    delete: { verb: "Delete", past: "Deleted", effect: "The jobs will be deleted permanently." },
};

interface Selection {
    scan: DeadGroups;
    filter: DeadFilter;
    /** All dead jobs are selected if this is missing. */
    group?: DeadGroup;
}

/** Completes a partial scan, because the action also affects the jobs that it did not reach. */
function useCompleteScan({ scan: first, filter }: Selection) {
    const [scan, setScan] = useState(first);
    const [error, setError] = useState<Error>();
    useEffect(() => {
        const stopped = new AbortController();
        finishScan(first, filter, stopped.signal, setScan).catch(setError);
        return () => stopped.abort();
    }, []);
    return { scan, error };
}

function BulkDialog({ action, ...selection }: Selection & { action: BulkAction }) {
    const { group, filter } = selection;
    const { queue, reason } = filter;
    const { verb, past, effect } = WORDS[action];
    const { scan, error } = useCompleteScan(selection);
    const [affected, setAffected] = useState<number>();
    const key = group?.key ?? ALL_GROUPS;
    const count = countJobs(scan, key);

    async function submit(_values: unknown, closed: AbortSignal) {
        setAffected(0);
        const result = await applyToGroup(
            action,
            { key, queue, reason, until: scan.until },
            closed,
            setAffected,
        );
        const sentences = [`${past} ${plural(result.affected, "job")}.`];
        if (result.skipped > 0) {
            sentences.push(
                `Skipped ${number(result.skipped)}. Retry one on its own page to see why.`,
            );
        }
        if (!result.complete) sentences.push("Stopped before the end.");
        return sentences.join(" ");
    }

    return (
        <Dialog
            title={
                scan.complete
                    ? `${verb} ${plural(count, jobNoun(filter))}?`
                    : `Counting ${jobNoun(filter)}s: ${number(count)} so far…`
            }
            submitLabel={scan.complete ? `${verb} ${plural(count, "job")}` : verb}
            destructive={action === "delete"}
            disabled={!scan.complete}
            onSubmit={submit}
        >
            {group && (
                <div>
                    <strong>{group.display_name}</strong>
                    <JobError class={group.error_class} message={group.error_message} />
                </div>
            )}
            <p class="muted">
                This applies to {queue ? `the queue ${queue}` : "all queues"}. {effect} Jobs that
                died after this count are not affected.
            </p>
            {affected !== undefined && (
                <Progress
                    label={`${past} jobs`}
                    total={count}
                    parts={[{ value: affected, tone: "accent" }]}
                />
            )}
            {error && <Notice tone="danger">{error.message}</Notice>}
        </Dialog>
    );
}

/** `prominent` is for the buttons in a page's header, as opposed to those in a table row. */
export function BulkActions({ prominent, ...selection }: Selection & { prominent?: boolean }) {
    const suffix = prominent ? " all" : "";
    return (
        <>
            <DialogButton
                label={`Retry${suffix}`}
                icon={RotateCcw}
                variant={prominent ? "primary" : undefined}
                dialog={<BulkDialog action="retry" {...selection} />}
            />
            <DialogButton
                label={`Delete${suffix}`}
                icon={Trash2}
                variant="caution"
                dialog={<BulkDialog action="delete" {...selection} />}
            />
        </>
    );
}
