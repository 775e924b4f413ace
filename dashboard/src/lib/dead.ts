// Counts, retries and deletes groups of dead jobs. The server does a bounded amount of work for
// each request, so these functions repeat the request until it is complete.
import { get, post } from "./api";
import { ONCE, useResource } from "./poll";
import type { BulkResult, DeadGroup, DeadGroups } from "./types";

const INTERVAL_MS = 10_000;

/** The key that stands for all groups. */
export const ALL_GROUPS = "all";

/** Without a reason, cancelled jobs are left out. */
export type DeadFilter = { queue?: string; reason?: string };

export const jobNoun = ({ reason }: DeadFilter) =>
    reason === "cancelled" ? "cancelled job" : "dead job";

export type BulkAction = "retry" | "delete";

function addPage(sum: DeadGroups, page: DeadGroups): DeadGroups {
    const groups = new Map<string, DeadGroup>(sum.groups.map((group) => [group.key, group]));
    for (const group of page.groups) {
        const earlier = groups.get(group.key);
        groups.set(group.key, earlier ? { ...earlier, count: earlier.count + group.count } : group);
    }
    return {
        ...page,
        groups: [...groups.values()].sort((a, b) => b.count - a.count),
        scanned: sum.scanned + page.scanned,
        until: sum.until ?? page.until,
    };
}

/** Continues a scan until it is complete or `stopped` is aborted. */
export async function finishScan(
    scan: DeadGroups,
    { queue, reason }: DeadFilter,
    stopped: AbortSignal,
    onProgress?: (scan: DeadGroups) => void,
): Promise<DeadGroups> {
    while (scan.next && !stopped.aborted) {
        scan = addPage(
            scan,
            await get<DeadGroups>("dead/groups", { queue, reason, after: scan.next }),
        );
        onProgress?.(scan);
    }
    return scan;
}

/** Polls the groups of the newest dead jobs, or with `scanAll` loads those of all jobs once. */
export function useDeadGroups({ queue, reason }: DeadFilter, scanAll: boolean) {
    async function load(stopped: AbortSignal) {
        const first = await get<DeadGroups>("dead/groups", { queue, reason });
        return scanAll ? finishScan(first, { queue, reason }, stopped) : first;
    }
    return useResource(`${scanAll}/${reason}/${queue}`, load, scanAll ? ONCE : INTERVAL_MS);
}

export function countJobs(scan: DeadGroups, key: string): number {
    return scan.groups
        .filter((group) => key === ALL_GROUPS || group.key === key)
        .reduce((sum, group) => sum + group.count, 0);
}

/** Applies `action` to the selected jobs until all are done or `stopped` is aborted. */
export async function applyToGroup(
    action: BulkAction,
    selection: DeadFilter & { key: string; until: string | null },
    stopped: AbortSignal,
    onProgress: (affected: number) => void,
) {
    const total = { affected: 0, skipped: 0 };
    let after: string | null = null;
    do {
        const page: BulkResult = await post(`dead/${action}`, { ...selection, after });
        total.affected += page.affected;
        total.skipped += page.skipped;
        after = page.next;
        onProgress(total.affected);
    } while (after && !stopped.aborted);
    return { ...total, complete: !after };
}
