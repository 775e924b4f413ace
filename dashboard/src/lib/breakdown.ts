// Loads and adds up breakdowns.
import { get } from "./api";
import type { Filter } from "./filter";
import type { Breakdown, BreakdownValue } from "./types";

/** Adds up the breakdowns of two separate sets of jobs. The result has the cursor of `b`. */
export function mergeBreakdowns(a: Breakdown, b: Breakdown): Breakdown {
    const values = new Map<string, BreakdownValue>();
    for (const entry of [...a.values, ...b.values]) {
        const key = `${entry.field} ${entry.value}`;
        const { jobs = 0, bytes = 0 } = values.get(key) ?? {};
        values.set(key, { ...entry, jobs: jobs + entry.jobs, bytes: bytes + entry.bytes });
    }
    return {
        ...b,
        jobs: a.jobs + b.jobs,
        bytes: a.bytes + b.bytes,
        values: [...values.values()].sort((x, y) => y.jobs - x.jobs),
    };
}

/**
 * One request counts only some of the jobs, so this follows the cursor `next` for up to
 * `durationMs`. Before each further request, `showPartial` gets the counts so far.
 */
export async function loadBreakdown(
    filter: Filter,
    durationMs: number,
    stopped: AbortSignal,
    showPartial: (total: Breakdown) => void,
) {
    const deadline = performance.now() + durationMs;
    let total = await get<Breakdown>("breakdown", filter);
    while (total.next && performance.now() < deadline && !stopped.aborted) {
        showPartial(total);
        const part = await get<Breakdown>("breakdown", { ...filter, after: total.next });
        total = mergeBreakdowns(total, part);
    }
    return total;
}

/** Returns the values of one field, most common first. */
export const valuesOf = ({ values }: Breakdown, field: BreakdownValue["field"]) =>
    values.filter((entry) => entry.field === field);
