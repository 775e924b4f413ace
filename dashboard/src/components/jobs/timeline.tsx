// The history of a job, newest first: its current state, its attempts, and when it was enqueued.
import type { ComponentChildren } from "preact";
import { bytes, duration, plural, secondsBetween } from "../../lib/format";
import type { Attempt, Job } from "../../lib/types";
import { WorkerLinks } from "../actions/workers";
import { StateBadge, stateLabel, toneOf } from "../ui/badge";
import { Code } from "../ui/code";
import { Time } from "../ui/time";
import { JobError } from "./job-error";
import { explainState, isSummary } from "./job-state";

/** The store keeps this many attempts. If the history is full, earlier ones may be missing. */
const MAX_HISTORY = 10;

interface EntryProps {
    state: string;
    title: ComponentChildren;
    at?: string | null;
    children?: ComponentChildren;
}

function Entry({ state, title, at, children }: EntryProps) {
    return (
        <li class={`tone-${toneOf(state)}`}>
            <div class="row">
                {title}
                {at && <Time at={at} withDate />}
            </div>
            {children}
        </li>
    );
}

function Log({ log, log_dropped }: { log: string | null; log_dropped?: number }) {
    const note = log_dropped ? `[${plural(log_dropped, "earlier line")} not kept]\n` : "";
    return log ? <Code label="Log">{note + log}</Code> : null;
}

/** Cancelling a waiting job adds an entry to its history, although no worker has run it. */
const isCancellation = ({ outcome, worker }: Attempt) => outcome === "stopped" && !worker;

interface AttemptProps {
    attempt: Attempt;
    title: string;
    /** Replaces the outcome that the attempt itself has. */
    outcome: string;
    /** The error. */
    children: ComponentChildren;
}

function AttemptEntry({ attempt, title, outcome, children }: AttemptProps) {
    const { started, ended, worker, shared, cpu_time, peak_memory } = attempt;
    if (isCancellation(attempt)) {
        return <Entry state="cancelled" at={ended} title={<h3>Cancelled</h3>} />;
    }
    if (outcome === "edited") {
        return (
            <Entry state={outcome} at={ended ?? started} title={<h3>Edited</h3>}>
                <p class="muted">{attempt.message}</p>
            </Entry>
        );
    }
    return (
        <Entry
            state={outcome}
            at={ended ?? started}
            title={
                <>
                    <h3>{title}</h3>
                    <StateBadge state={outcome} />
                </>
            }
        >
            <p class="muted">
                Ran{started && ended && ` for ${duration(secondsBetween(started, ended))}`}
                {worker && [" on ", <WorkerLinks id={worker} />]}
                {cpu_time !== null && ` · CPU ${duration(cpu_time)}`}
                {peak_memory !== null && ` · peak memory ${bytes(peak_memory)}`}
            </p>
            {children}
            <Log {...attempt} />
            {shared && (
                <p class="muted">Another job in the same process may have caused the crash.</p>
            )}
        </Entry>
    );
}

/** An edit, or a run that was released or requeued by a shutdown, uses no try. */
function countsAsAttempt({ outcome }: Attempt) {
    return outcome !== "released" && outcome !== "stopped" && outcome !== "edited";
}

/** A dead job's screen already begins with the last stack trace, so the timeline omits it. */
function lastErrorToShow({ last_error, state }: Job): Job["last_error"] {
    if (last_error && state === "dead") return { ...last_error, location: null, trace: null };
    return last_error;
}

/** Says which attempts the history lacks, if any. */
function explainMissingAttempts(job: Job) {
    const { length } = job.history;
    // The counters cannot tell whether a summary lacks attempts, because a retry resets them.
    if (isSummary(job)) return "Only the last attempt is kept. The job may have run before.";
    if (job.state === "done" && length === 0) return "Its attempts are not kept.";
    return length >= MAX_HISTORY ? `Only the last ${MAX_HISTORY} attempts are kept.` : null;
}

interface TimelineProps {
    job: Job;
    /** All of the job's undos have run. */
    isUndone: boolean;
    /** The job has left the store, so its state is no longer current. */
    isOutdated: boolean;
}

export function Timeline({ job, isUndone, isOutdated }: TimelineProps) {
    const state = job.reason === "cancelled" ? "cancelled" : job.state;
    // The entry of the current state already shows the last cancellation.
    const history = job.history.filter(
        (attempt) =>
            !(state === "cancelled" && attempt === job.history.at(-1) && isCancellation(attempt)),
    );
    // The run that completes the undos is stored as failed, with the error that led to them.
    const undoRun = isUndone && job.state === "dead" ? history.at(-1) : undefined;
    const missingAttempts = explainMissingAttempts(job);

    /** Attempts can be numbered only if none is missing. */
    function titleOf(attempt: Attempt) {
        if (attempt === undoRun) return "Undo";
        if (!countsAsAttempt(attempt)) return "Run";
        if (missingAttempts) return "Attempt";
        return `Attempt ${history.filter(countsAsAttempt).indexOf(attempt) + 1}`;
    }

    const error = lastErrorToShow(job);
    const relatedTrace = job.last_error?.trace;
    const explanation = !isOutdated && explainState(job);
    // Only the last error has its complete message and stack trace. It is shown with its attempt.
    const attemptWithError = history.findLast(
        (attempt) => (attempt.class || attempt.message) && attempt.class === error?.class,
    );

    function errorOf(attempt: Attempt) {
        const shown = attempt === attemptWithError ? error : attempt;
        if (attempt !== undoRun) return <JobError {...shown} relatedTrace={relatedTrace} />;
        const cause = state === "cancelled" ? "was cancelled" : "had failed with the error above";
        return <p>The steps were undone, because the job {cause}.</p>;
    }

    return (
        <ol class="card-body timeline" aria-label="Attempts">
            <Entry
                state={isOutdated ? "unknown" : state}
                at={job.died_at}
                title={
                    <h3>
                        {isOutdated && "Last seen: "}
                        {stateLabel(state)}
                    </h3>
                }
            >
                {explanation && <p class="muted">{explanation}</p>}
                {job.state === "reserved" && job.reserved_by && (
                    <p class="muted">
                        On <WorkerLinks id={job.reserved_by} />
                    </p>
                )}
                {error && !attemptWithError && <JobError {...error} relatedTrace={relatedTrace} />}
                <Log log={job.log} />
            </Entry>
            {history
                .map((attempt, index) => (
                    <AttemptEntry
                        key={index}
                        attempt={attempt}
                        title={titleOf(attempt)}
                        outcome={attempt === undoRun ? "done" : (attempt.outcome ?? "unknown")}
                    >
                        {errorOf(attempt)}
                    </AttemptEntry>
                ))
                .reverse()}
            <Entry state="enqueued" at={job.enqueued_at} title={<h3>Enqueued</h3>}>
                {missingAttempts && <p class="muted">{missingAttempts}</p>}
            </Entry>
        </ol>
    );
}
