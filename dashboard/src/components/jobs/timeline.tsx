// The history of a job, newest first: its current state, its attempts, and when it was enqueued.
import type { ComponentChildren } from "preact";
import { bytes, duration, plural, secondsBetween } from "../../lib/format";
import type { Attempt, Job } from "../../lib/types";
import { WorkerLinks } from "../actions/workers";
import { StateBadge, stateLabel, toneOf } from "../ui/badge";
import { Code } from "../ui/code";
import { Time } from "../ui/time";
import { JobError } from "./job-error";
import { explainState } from "./job-state";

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

interface AttemptProps {
    attempt: Attempt;
    title: string;
    /** Replaces the shortened error that the attempt itself has. */
    fullError: Job["last_error"];
}

function AttemptEntry({ attempt, title, fullError }: AttemptProps) {
    const { started, ended, worker, shared, cpu_time, peak_memory } = attempt;
    const outcome = attempt.outcome ?? "unknown";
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
            <JobError {...(fullError ?? attempt)} />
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

export function Timeline({ job }: { job: Job }) {
    const { history } = job;

    // Of most done jobs, the store keeps only a summary with the last attempt. That shows as
    // fewer entries than runs. A run that released the job is not counted in `attempt`.
    const expectedEntries = Math.min(job.attempt + job.releases, MAX_HISTORY);
    const isSummary = job.state === "done" && history.length < expectedEntries;
    const isComplete = history.length < MAX_HISTORY && !isSummary;

    /** Attempts can be numbered only if none is missing. */
    function titleOf(attempt: Attempt) {
        if (!countsAsAttempt(attempt)) return "Run";
        if (!isComplete) return "Attempt";
        return `Attempt ${history.filter(countsAsAttempt).indexOf(attempt) + 1}`;
    }

    const error = lastErrorToShow(job);
    const explanation = explainState(job);
    // Only the last error has its complete message and stack trace. It is shown with its attempt.
    const errorIndex = history.findLastIndex(
        (attempt) => (attempt.class || attempt.message) && attempt.class === error?.class,
    );

    return (
        <ol class="card-body timeline" aria-label="Attempts">
            <Entry state={job.state} at={job.died_at} title={<h3>{stateLabel(job.state)}</h3>}>
                {explanation && <p class="muted">{explanation}</p>}
                {job.state === "reserved" && job.reserved_by && (
                    <p class="muted">
                        On <WorkerLinks id={job.reserved_by} />
                    </p>
                )}
                {error && errorIndex < 0 && <JobError {...error} />}
                <Log log={job.log} />
            </Entry>
            {history
                .map((attempt, index) => (
                    <AttemptEntry
                        key={index}
                        attempt={attempt}
                        title={titleOf(attempt)}
                        fullError={index === errorIndex ? error : null}
                    />
                ))
                .reverse()}
            <Entry state="enqueued" at={job.enqueued_at} title={<h3>Enqueued</h3>}>
                {!isComplete && (
                    <p class="muted">
                        Only the last {isSummary ? "attempt is" : `${MAX_HISTORY} attempts are`}{" "}
                        kept.
                    </p>
                )}
            </Entry>
        </ol>
    );
}
