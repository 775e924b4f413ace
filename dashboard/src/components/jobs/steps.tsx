// The card "Steps" on a job's screen, which draws each step as a bar on a time axis.
//
// A step's `state` is what was last stored, and its `status` is what it is doing now. For example,
// if a job died in a step, the state is still "running", but the status is "unfinished".
import { ChevronRight } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { absolute, duration, number } from "../../lib/format";
import { flowLink, route } from "../../lib/router";
import { timeScale, type Span, type TimeScale } from "../../lib/time-scale";
import type { Job, Step, StepList } from "../../lib/types";
import { postToJob, retryAsSeen } from "../actions/job-request";
import { DialogButton } from "../ui/action";
import { Badge, StateBadge, toneOf } from "../ui/badge";
import { Json } from "../ui/code";
import { Dialog } from "../ui/dialog";
import { Card } from "../ui/page";
import { Notice } from "../ui/states";
import { Pager } from "../ui/table";
import { Time, UpcomingTime, useNow } from "../ui/time";
import { errorText } from "./job-state";

type Waiting = NonNullable<StepList["waiting_for"]>;
type Running = NonNullable<StepList["running"]>;

export const STEPS_PER_PAGE = 50;
const TICKS = [0, 0.25, 0.5, 0.75, 1];

const KINDS = {
    function: "Step",
    sleep: "Sleep",
    wait: "Wait for a signal",
    call: "Call",
    commit: "Point of no return",
    undo: "Undo",
    signal: "Signal",
};

/** Says what a suspended job is waiting for. `signals` has the names that a wait accepts. */
export function explainWaiting({ name, kind, signals, due_at }: Waiting): ComponentChildren {
    const subject = <strong>{signals.replaceAll(", ", " or ") || name}</strong>;
    if (kind === "call") return <>Waiting for the child jobs of {subject}.</>;
    if (kind === "sleep") {
        return (
            <>
                Waiting for the sleep {subject}, which ends <UpcomingTime at={due_at} />.
            </>
        );
    }
    if (!due_at) return <>Waiting for the signal {subject}, without a timeout.</>;
    return (
        <>
            Waiting for the signal {subject}. The wait times out <UpcomingTime at={due_at} />.
        </>
    );
}

/** Says which step a running job is in. `step` is null until its worker has reported that. */
export function explainRunning({ step, is_undo, since }: Running): ComponentChildren {
    if (step === null) {
        return (
            <>
                The job is running, and stored its last step <Time at={since} />. Its worker has not
                reported a later one.
            </>
        );
    }
    return (
        <>
            Running the {is_undo ? "undo of" : "step"} <strong>{step}</strong>, which started{" "}
            <Time at={since} />.
        </>
    );
}

/** A name can repeat in a loop, which gives the titles "send", "send #2" and so on. */
function titleOf({ name, occurrence, kind }: Step): string {
    const title = occurrence > 0 ? `${name} #${occurrence + 1}` : name;
    return kind === "undo" ? `Undo ${title}` : title;
}

const isInProgress = ({ status }: Step) => ["running", "waiting", "retrying"].includes(status);

/** Returns the period of a step's bar. It has no length if the job left the step unfinished. */
function spanOf(step: Step, now: number): Span | null {
    if (!step.started_at) return null;
    const start = Date.parse(step.started_at);
    const end = isInProgress(step) ? now : Date.parse(step.ended_at ?? step.started_at);
    // The axis shortens only sleeps, waits for signals, backoffs and the gaps between steps.
    const isBusy = ["function", "undo", "call"].includes(step.kind) && step.status !== "retrying";
    return { start, end: Math.max(start, end), isBusy };
}

const formatDuration = ({ start, end }: Span) =>
    end > start ? duration((end - start) / 1000) : "<1 ms";

const extent = (from: number, to: number) => ({
    left: `${from * 100}%`,
    width: `${(to - from) * 100}%`,
});

/** Labels each tick with the elapsed time, unless it is in an axis break or equals the next. */
function TimeAxis({ scale }: { scale: TimeScale }) {
    const labels = TICKS.map(scale.elapsedAt).map((ms) => ms !== null && duration(ms / 1000));
    return (
        <div class="time-axis" aria-hidden="true">
            {labels.map((text, index) => (
                <span>{text !== labels[index + 1] && text}</span>
            ))}
        </div>
    );
}

/** Like the axis, a bar is hidden from screen readers, which get the same times as text. */
function TimeBar({ scale, span }: { scale: TimeScale; span: Span | null }) {
    return (
        <span class="time-track" aria-hidden="true">
            {scale.breaks.map(({ from, to }) => (
                <span class="time-break" style={extent(from, to)} />
            ))}
            {span && (
                <span
                    class={`time-bar ${span.isBusy ? "" : "idle"}`}
                    style={extent(scale.position(span.start), scale.position(span.end))}
                />
            )}
        </span>
    );
}

function RetryDialog({ step, job, title }: { step: Step; job: Job; title: string }) {
    async function retry() {
        const from = `${step.name} #${step.occurrence + 1}`;
        await postToJob(job, "retry", { ...retryAsSeen(job), step: from });
        return `Retried the job from ${title}.`;
    }
    return (
        <Dialog title={`Retry from ${title}?`} submitLabel="Retry" destructive onSubmit={retry}>
            <p>
                This step and those after it will run again, with the same idempotency keys. Earlier
                steps will not, and nothing will be undone.
            </p>
        </Dialog>
    );
}

type StepProps = { step: Step; job: Job };

function StepDetails({ step, job }: StepProps) {
    const title = titleOf(step);
    // The value of a step that has not ended is the progress that it has saved.
    const hasCheckpoint = step.state === "running" && step.value !== null;
    return (
        <div class="step-details">
            <p class="muted">
                {KINDS[step.kind]}
                {step.started_at && ` · ${absolute(step.started_at)}`}
                {step.status === "retrying" && [" · next try ", <UpcomingTime at={step.due_at} />]}
                {step.key && [" · idempotency key ", <code>{step.key}</code>]}
                {hasCheckpoint && " · last checkpoint:"}
            </p>
            {step.value_error && <p class="muted">{step.value_error}</p>}
            {step.value !== null && <Json label={`Value of ${title}`} value={step.value} />}
            <div class="row">
                {step.flow_id && (
                    <a class="button" href={flowLink(step.flow_id)}>
                        View child jobs
                    </a>
                )}
                {step.can_retry_from && (
                    <DialogButton
                        label="Retry from here"
                        dialog={<RetryDialog step={step} job={job} title={title} />}
                    />
                )}
            </div>
        </div>
    );
}

interface EntryProps extends StepProps {
    scale: TimeScale;
    span: Span | null;
    /** The job is neither dead nor being undone. */
    isHealthy: boolean;
}

function StepEntry({ step, job, scale, span, isHealthy }: EntryProps) {
    const error = errorText(step.error_class, step.error_message);
    const hasDuration = step.kind !== "signal" && step.status !== "unfinished";
    const status = step.undone && step.status === "done" ? "undone" : step.status;
    const tone = step.kind === "undo" && status === "done" ? "info" : toneOf(status);
    return (
        <li class={`tone-${tone}`}>
            <details>
                <summary class="step-row">
                    <ChevronRight />
                    <span class="row">
                        <strong>{titleOf(step)}</strong>
                        <StateBadge state={status} />
                        {step.has_pending_undo && (
                            <Badge tone={isHealthy ? "neutral" : "warning"}>
                                {isHealthy ? "Can be undone" : "Undo pending"}
                            </Badge>
                        )}
                    </span>
                    <span class="step-duration">{hasDuration && span && formatDuration(span)}</span>
                    <TimeBar scale={scale} span={span} />
                </summary>
                <StepDetails step={step} job={job} />
            </details>
            {error && <p class="step-details job-error danger">{error}</p>}
        </li>
    );
}

/** The time since the last stored step of a running job whose current step is not known. */
function unreportedSpan({ running, next }: StepList, now: number): Span | null {
    const isLastPage = !next;
    if (!running || running.step !== null || !isLastPage) return null;
    const start = Date.parse(running.since);
    return { start, end: Math.max(start, now), isBusy: false };
}

/** The cursor of a page of steps is the index of its first step. */
function StepsPager({ list: { steps, next, total } }: { list: StepList }) {
    const first = Number(route.value.query.after ?? 0);
    const lastPageStart = Math.floor((total - 1) / STEPS_PER_PAGE) * STEPS_PER_PAGE;
    // The second page needs no "Previous page", because Pager shows "First page".
    const previous = first > STEPS_PER_PAGE ? String(first - STEPS_PER_PAGE) : null;
    const isPartOfList = steps.length > 0 && steps.length < total;
    return (
        <Pager previous={previous} next={next} last={next && String(lastPageStart)}>
            {isPartOfList &&
                `${number(first + 1)}–${number(first + steps.length)} of ${number(total)}`}
        </Pager>
    );
}

/** The axis covers the steps of the current page. */
export function StepsCard({ list, job }: { list: StepList; job: Job }) {
    const now = useNow();
    const spans = list.steps.map((step) => spanOf(step, now));
    const unreported = unreportedSpan(list, now);
    const scale = timeScale([...spans, unreported].filter((span) => span !== null));
    const hasBars = scale.start > 0;
    return (
        <Card title="Steps" aside={<span class="muted">{number(list.total)}</span>}>
            <div class="card-body steps">
                {job.state === "dead" && list.final_steps > 0 && (
                    <Notice tone="warning">
                        The steps before the job's point of no return stay in effect. They cannot be
                        undone.
                    </Notice>
                )}
                <div class="step-row">
                    <TimeAxis scale={scale} />
                </div>
                <ol aria-label="Steps">
                    {list.steps.map((step, index) => (
                        <StepEntry
                            key={`${step.kind} ${step.occurrence} ${step.name}`}
                            step={step}
                            job={job}
                            scale={scale}
                            isHealthy={job.state !== "dead" && list.undo?.state !== "undoing"}
                            span={spans[index] ?? null}
                        />
                    ))}
                    {unreported && (
                        <li class="step-row tone-accent">
                            <span class="row muted">Since the last stored step</span>
                            <span class="step-duration">{formatDuration(unreported)}</span>
                            <TimeBar scale={scale} span={unreported} />
                        </li>
                    )}
                </ol>
                {hasBars && (
                    <p class="muted">
                        The axis starts at {absolute(new Date(scale.start).toISOString())}.
                        {scale.breaks.length > 0 && " Hatched periods are shortened."}
                    </p>
                )}
            </div>
            <StepsPager list={list} />
        </Card>
    );
}
