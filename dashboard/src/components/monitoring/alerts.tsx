// Says why jobs are not running: the warnings above every screen, and the line about throttling.
import { useState } from "preact/hooks";
import { describeFilter, plural } from "../../lib/format";
import { usePoll, useResource } from "../../lib/poll";
import { link, queueLink } from "../../lib/router";
import { isHidden, selectorOf, targetOf } from "../../lib/rules";
import type { Overview, Pause } from "../../lib/types";
import { holdsWorkerOf, loadWorkerPauses, nounOf, type WorkerPause } from "../../lib/workers";
import { BulkButton, MoveQueueButton, recentlyFailedJobFilters } from "../actions/bulk-actions";
import { ensureResumed, jobsIn, PauseDetails, ResumeButton } from "../actions/pauses";
import { ResumeWorkerButton } from "../actions/workers";
import { Notice } from "../ui/states";

const INTERVAL_MS = 10_000;
/** Until a pause is known, the screens report its workers as missing. */
const WORKER_PAUSES_INTERVAL_MS = 4000;
/** More warnings would fill the screen of a phone. */
const ROWS_SHOWN = 2;

function PauseRow(pause: Pause, index: number) {
    const { queue, name, group, tag, arg } = pause;
    const filter = { queue, name, group, tag, arg };
    const subject = jobsIn(queue, selectorOf(pause));
    const details = [". ", <PauseDetails pause={pause} />];
    if (isHidden(pause)) {
        return (
            <li class="row" key={index}>
                <p>
                    Paused in {queue}: {arg}
                    {details}
                </p>
                <span>Use the command line to resume.</span>
            </li>
        );
    }
    return (
        <li class="row" key={describeFilter(filter)}>
            <p>
                Paused in {queue}:{" "}
                <a href={link("jobs", filter)}>{describeFilter(targetOf(pause))}</a>
                {details}
            </p>
            <ResumeButton subject={subject} seen={pause} />
            {/* A filter cannot select groups by a prefix such as shop:*. */}
            {!group?.endsWith("*") && (
                <BulkButton
                    label="Resume and retry"
                    verb="Retry"
                    filter={recentlyFailedJobFilters(filter)}
                    before={() => ensureResumed(subject, pause)}
                />
            )}
        </li>
    );
}

/** Throttling is routine and ends by itself, so it is not a warning. */
export function Throttling({ pauses }: { pauses: Pause[] }) {
    const throttled = pauses.filter((pause) => pause.throttled);
    const [first, ...others] = throttled;
    if (!first) return null;
    return (
        <details class="muted">
            <summary>
                Throttled by handlers: {describeFilter(targetOf(first))}
                {others.length > 0 && ` and ${others.length} more`}
            </summary>
            <ul class="alerts">{throttled.map(PauseRow)}</ul>
        </details>
    );
}

/** `stopped` are the queues whose jobs wait because of this pause. */
function WorkerPauseRow(pause: WorkerPause, stopped: string[]) {
    const { worker } = pause;
    return (
        <li class="row" key={worker}>
            <p>
                <a href={link("jobs", { worker })}>{worker}</a> is paused
                {stopped.length > 0 &&
                    `, and no other worker takes jobs from ${stopped.join(", ")}`}
                . <PauseDetails pause={pause} />
            </p>
            <ResumeWorkerButton pause={pause} />
        </li>
    );
}

function UnservedRow(queue: string) {
    return (
        <li class="row" key={queue}>
            <p>
                No worker is taking jobs from <a href={queueLink(queue)}>{queue}</a>. Start one, or
                move the jobs if the name is wrong.
            </p>
            <MoveQueueButton queue={queue} />
        </li>
    );
}

function MaintenanceRow(workers: number) {
    return (
        <li key="maintenance mode">
            The application is in maintenance mode, which keeps{" "}
            <a href={link("workers")}>{plural(workers, "worker")}</a> from taking jobs.
        </li>
    );
}

export function Alerts() {
    const [isExpanded, setExpanded] = useState(false);
    const overview = usePoll<Overview>("overview", {}, INTERVAL_MS).data;
    const { unserved = [], pauses = [], workers_in_maintenance: inMaintenance } = overview ?? {};
    const loaded = useResource("workers", loadWorkerPauses, WORKER_PAUSES_INTERVAL_MS).data ?? [];
    // The pause of a worker that has exited holds nothing, unlike that of a host.
    const workerPauses = loaded.filter(
        ({ worker, workers }) => workers.length > 0 || nounOf(worker) === "host",
    );
    const stoppedBy = (pause: WorkerPause) => unserved.filter((name) => holdsWorkerOf(pause, name));
    const explained = new Set(workerPauses.flatMap(stoppedBy));
    const workerRows = (stopsQueues: boolean) =>
        workerPauses
            .filter((pause) => stoppedBy(pause).length > 0 === stopsQueues)
            .map((pause) => WorkerPauseRow(pause, stoppedBy(pause)));
    // Deliberate pauses come last, so that they cannot hide a fault.
    const rows = [
        ...(inMaintenance ? [MaintenanceRow(inMaintenance)] : []),
        ...unserved.filter((queue) => !explained.has(queue)).map(UnservedRow),
        ...workerRows(true),
        ...pauses.filter((pause) => !pause.throttled).map(PauseRow),
        ...workerRows(false),
    ];
    if (rows.length === 0) return null;
    return (
        <Notice tone="warning">
            <ul class="alerts" aria-label="Warnings">
                {isExpanded ? rows : rows.slice(0, ROWS_SHOWN)}
                {rows.length > ROWS_SHOWN && (
                    <li>
                        <button
                            class="button"
                            aria-expanded={isExpanded}
                            onClick={() => setExpanded(!isExpanded)}
                        >
                            {isExpanded ? "Show fewer" : `Show all ${rows.length} warnings`}
                        </button>
                    </li>
                )}
            </ul>
        </Notice>
    );
}
