// Tells the user how far back completed jobs can be found. The store keeps a summary of each in its
// history, and evicts the largest queue's oldest summaries when the history is full.
import { absolute } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import type { History } from "../../lib/types";
import { Time } from "../ui/time";

const INTERVAL_MS = 5000;

export const useHistory = (queue?: string | null, reloadKey?: string) =>
    usePoll<History>("history", { queue }, INTERVAL_MS, reloadKey).data;

/** What rule P6 leaves out of a summary, apart from the texts. */
export const SUMMARY_OMISSIONS =
    "A summary has no credentials, codes or texts over 128 bytes. If the arguments exceed 2 KiB, some are left out, and lists end after 32 values.";

export function HistoryCoverage({ history }: { history?: History }) {
    if (!history?.oldest_at) return null;
    const { oldest_at, evicted_until, evicted_queue, limited_by } = history;
    const limit = limited_by === "maxmemory" ? "Redis's maxmemory" : limited_by;
    return (
        <>
            The history of done jobs reaches back to {absolute(oldest_at)} (<Time at={oldest_at} />
            ).
            {evicted_until &&
                ` Those of the queue ${evicted_queue} up to ${absolute(evicted_until)} were evicted. Raise ${limit} to keep more.`}
        </>
    );
}
