// Tells the user how far back completed jobs can be found. The store keeps a summary of each in its
// history, and evicts a queue's oldest summaries when they exceed the option history_size.
import { absolute } from "../lib/format";
import { usePoll } from "../lib/poll";
import type { History } from "../lib/types";
import { Time } from "./time";

const INTERVAL_MS = 10_000;

export const useHistory = (queue?: string | null) =>
    usePoll<History>("history", { queue }, INTERVAL_MS).data;

export function HistoryCoverage({ history }: { history?: History }) {
    if (!history?.oldest_at) return null;
    const { oldest_at, evicted_until, evicted_queue } = history;
    return (
        <>
            The history of done jobs reaches back to {absolute(oldest_at)} (<Time at={oldest_at} />
            ).
            {evicted_until &&
                ` That of the queue ${evicted_queue} is full, and begins at ${absolute(evicted_until)}. Raise history_size to keep more.`}
        </>
    );
}
