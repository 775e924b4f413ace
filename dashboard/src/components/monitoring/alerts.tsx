// Says why jobs are not running: the warnings above every screen, and the line about throttling.
import { useState } from "preact/hooks";
import { post } from "../../lib/api";
import { describeFilter, plural } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { link, queueLink } from "../../lib/router";
import type { Overview, Pause, WorkerList } from "../../lib/types";
import { path } from "../../lib/url";
import { BulkButton, MoveQueueButton, recentlyFailedJobFilters } from "../actions/bulk-actions";
import { isHidden, SetBy, targetOf } from "../actions/limits";
import { ResumeWorkerButton } from "../actions/workers";
import { ActionButton } from "../ui/action";
import { Notice } from "../ui/states";
import { UpcomingTime } from "../ui/time";

const INTERVAL_MS = 10_000;
/** More warnings would fill the screen of a phone. */
const ROWS_SHOWN = 2;

function PauseRow(pause: Pause, index: number) {
    const { queue, name, group, tag, arg, until } = pause;
    const filter = { queue, name, group, tag, arg };
    const resume = () => post(path`queues/${queue}/resume`, targetOf(pause)).then(() => "Resumed.");
    const details = (
        <>
            {until && [". Resumes ", <UpcomingTime at={until} />]}. <SetBy {...pause} />
        </>
    );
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
            <ActionButton label="Resume" run={resume} />
            {/* A filter cannot select groups by a prefix such as shop:*. */}
            {!group?.endsWith("*") && (
                <BulkButton
                    label="Resume and retry"
                    verb="Retry"
                    filter={recentlyFailedJobFilters(filter)}
                    before={resume}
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

function WorkerPauseRow(pause: WorkerList["pauses"][number]) {
    const { worker } = pause;
    return (
        <li class="row" key={worker}>
            <p>
                <a href={link("jobs", { worker })}>{worker}</a> is paused. <SetBy {...pause} />
            </p>
            <ResumeWorkerButton worker={worker} />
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
    // Only the reply's list of pauses is needed, not its page of workers.
    const workers = usePoll<WorkerList>("workers", { limit: 1 }, INTERVAL_MS).data;
    // Deliberate pauses come last, so that they cannot hide a fault.
    const rows = [
        ...(inMaintenance ? [MaintenanceRow(inMaintenance)] : []),
        ...unserved.map(UnservedRow),
        ...pauses.filter((pause) => !pause.throttled).map(PauseRow),
        ...(workers?.pauses ?? []).map(WorkerPauseRow),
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
