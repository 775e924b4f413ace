// The requests of an action on all jobs that match a filter. One request handles only some of the
// jobs, so they follow a cursor until it is complete.
import { post } from "../../lib/api";
import type { BulkResult } from "../../lib/types";
import { path, type Params } from "../../lib/url";

type Count = "affected" | "requested" | "not_due" | "skipped" | "undone";

/** The longest `counted` that a request can return to the server. */
const MAX_COUNTED_LENGTH = 32_000;

/** Returns null if the dry run has found too many jobs to name them. */
function joinCounted(results: BulkResult[]): string | null {
    const text = results.map(({ counted }) => counted).join("");
    const isWhole = results.every(({ counted }) => typeof counted === "string");
    return isWhole && text.length <= MAX_COUNTED_LENGTH ? text : null;
}

export function sum(results: BulkResult[]) {
    const total = (count: Count) => results.reduce((total, each) => total + each[count], 0);
    return {
        affected: total("affected"),
        requested: total("requested"),
        not_due: total("not_due"),
        skipped: total("skipped"),
        undone: total("undone"),
        counted: joinCounted(results),
        other_skip_reason:
            results.find((each) => each.other_skip_reason)?.other_skip_reason ?? null,
        ancestors_to_retry: results.flatMap(({ ancestors_to_retry }) => ancestors_to_retry),
    };
}

/**
 * Sends each request page by page, until it is complete or `stopped` is aborted. Returns one total
 * for each request that it began. `onProgress` gets the totals after every page.
 *
 * `dryRun` has the totals of the same requests' dry run, to whose jobs they are then restricted.
 */
export async function runRequests(
    route: string,
    requests: Params[],
    stopped: AbortSignal,
    onProgress: (totals: BulkResult[]) => void,
    dryRun: BulkResult[] = [],
) {
    const totals: BulkResult[] = [];
    for (const [index, request] of requests.entries()) {
        const { until, counted } = dryRun[index] ?? {};
        const body = typeof counted === "string" ? JSON.stringify(counted) : undefined;
        // Without `all`, the server refuses an empty filter.
        let params: Params = { ...request, all: true, exact_name: true, until };
        while (!totals[index]?.complete && !stopped.aborted) {
            const page = await post<BulkResult>(`bulk/${route}`, params, body);
            const earlier = totals[index];
            totals[index] = earlier ? { ...page, ...sum([page, earlier]) } : page;
            params = { ...params, after: page.next, until: page.until };
            if (!stopped.aborted) onProgress([...totals]);
        }
    }
    return totals;
}

/** Retries each dead job by its id. Returns how many were retried, and why the others were not. */
export async function retryEach(ids: Set<string>, stopped: AbortSignal) {
    let retried = 0;
    let error: string | undefined;
    for (const id of ids) {
        if (stopped.aborted) break;
        try {
            await post(path`jobs/${id}/retry`, { expected_state: "dead" });
            retried++;
        } catch (failure) {
            error ??= (failure as Error).message;
        }
    }
    return { retried, error: error ?? "stopped" };
}
