// The notices above every screen that say why jobs are not running.
import { usePoll } from "../lib/poll";
import { queueLink } from "../lib/router";
import type { Overview } from "../lib/types";
import { Notice } from "./states";

const INTERVAL_MS = 10_000;
const MAX_QUEUES = 10;

export function Alerts() {
    const { unserved = [] } = usePoll<Overview>("overview", {}, INTERVAL_MS).data ?? {};
    return (
        <>
            {unserved.length > 0 && (
                <Notice tone="warning" title="No worker is taking jobs from:">
                    {unserved
                        .slice(0, MAX_QUEUES)
                        .map((queue, i) => [i > 0 && ", ", <a href={queueLink(queue)}>{queue}</a>])}
                    {unserved.length > MAX_QUEUES && " and others"}. Start a worker for each queue,
                    or check the queue's name.
                </Notice>
            )}
        </>
    );
}
