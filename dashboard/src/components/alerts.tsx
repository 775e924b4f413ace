// The notices above every screen that say why jobs are not running.
import { post } from "../lib/api";
import { criteria } from "../lib/format";
import { usePoll } from "../lib/poll";
import { link, queueLink } from "../lib/router";
import type { Overview, Pause } from "../lib/types";
import { path } from "../lib/url";
import { ActionButton } from "./action";
import { BulkButton } from "./bulk-actions";
import { targetOf } from "./limits";
import { Notice } from "./states";
import { Time } from "./time";

const INTERVAL_MS = 10_000;
const MAX_QUEUES = 10;

function PauseRow(pause: Pause) {
    const { queue, job: name, group, tag, arg, until } = pause;
    const filter = { queue, name, group, tag, arg };
    const resume = () => post(path`queues/${queue}/resume`, targetOf(pause)).then(() => "Resumed.");
    return (
        <li class="row" key={criteria(filter)}>
            <p>
                Paused in {queue}: <a href={link("jobs", filter)}>{criteria(targetOf(pause))}</a>
                {until && [". Resumes ", <Time at={until} />]}
            </p>
            <ActionButton label="Resume" run={resume} />
            <BulkButton
                label="Resume and retry"
                verb="Retry"
                filter={{ state: "dead", ...filter }}
                before={resume}
            />
        </li>
    );
}

export function Alerts() {
    const { unserved = [], pauses = [] } =
        usePoll<Overview>("overview", {}, INTERVAL_MS).data ?? {};
    return (
        <>
            {pauses.length > 0 && (
                <Notice tone="warning">
                    <ul class="pauses" aria-label="Pauses" tabIndex={0}>
                        {pauses.map(PauseRow)}
                    </ul>
                </Notice>
            )}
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
