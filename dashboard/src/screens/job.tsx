// The screen of one job: its error, arguments, result, steps, attempts and properties.
import { EyeOff } from "lucide-preact";
import { useEffect, useMemo } from "preact/hooks";
import { JobActions } from "../components/actions/job-actions";
import { PauseButton } from "../components/actions/limits";
import { UndoNotice } from "../components/actions/undo";
import { ArgumentList, Tags } from "../components/jobs/arguments";
import { HistoryCoverage, SUMMARY_OMISSIONS, useHistory } from "../components/jobs/history";
import { JobError } from "../components/jobs/job-error";
import { isSummary, JobProgress, shownState } from "../components/jobs/job-state";
import {
    explainRunning,
    explainWaiting,
    STEPS_PER_PAGE,
    StepsCard,
} from "../components/jobs/steps";
import { Timeline } from "../components/jobs/timeline";
import { StateBadge } from "../components/ui/badge";
import { Json, TextOrJson } from "../components/ui/code";
import { Name } from "../components/ui/name";
import { Card, CardFooter, PageHeader, Properties } from "../components/ui/page";
import { FlowProgress } from "../components/ui/progress";
import { Empty, Loaded, Notice } from "../components/ui/states";
import { Time, UpcomingTime } from "../components/ui/time";
import { serverInfo } from "../lib/api";
import { size } from "../lib/format";
import { phpProperties } from "../lib/php";
import { usePoll } from "../lib/poll";
import { flowLink, jobLink, jobListLink, link, queueLink, route } from "../lib/router";
import type { Job, Preview, StepList } from "../lib/types";
import { path } from "../lib/url";
import { useWatchedJob, type Sighting } from "../lib/watch-job";

const PREVIEW_INTERVAL_MS = 1000;

function ResultCard({ job }: { job: Job }) {
    return (
        <Card title="Result">
            {job.result_error ? (
                <p class="card-body muted">{job.result_error}</p>
            ) : (
                <TextOrJson label="Result" value={job.result} />
            )}
        </Card>
    );
}

/**
 * Shows the arguments above the raw payload. The payload is collapsed if it has nothing else, or if
 * it is an envelope: a framework's serialized job, with a copy of its arguments in `$arguments`.
 */
function ArgumentsCard({ job }: { job: Job }) {
    const properties = useMemo(() => phpProperties(job), [job.payload]);
    const hasEnvelope = "$arguments" in Object(job.payload);
    const hasMoreThanArguments =
        JSON.stringify(job.payload ?? {}) !== JSON.stringify(job.arguments);
    return (
        <Card title="Arguments">
            <ArgumentList job={job} />
            {job.payload_error ? (
                <p class="card-body muted">
                    {isSummary(job)
                        ? `The payload was not kept. ${SUMMARY_OMISSIONS}`
                        : job.payload_error}
                </p>
            ) : (
                <details open={hasMoreThanArguments && !hasEnvelope}>
                    <summary class="card-body muted">
                        {hasEnvelope ? "Envelope" : "Payload"}
                    </summary>
                    {properties !== undefined && (
                        <Json label="Properties as JSON" value={properties} />
                    )}
                    <Json label="Payload as JSON" value={job.payload} />
                </details>
            )}
        </Card>
    );
}

/** A job that waits for a single child job has the preview of that one. */
const mayHavePreview = ({ state, waiting_for }: Job) =>
    state === "reserved" || waiting_for?.kind === "call";

/** The partial result of a running step. */
function PreviewCard({ id }: { id: string }) {
    const value = usePoll<Preview>(path`jobs/${id}/preview`, {}, PREVIEW_INTERVAL_MS).data?.value;
    if (value === undefined || value === null) return null;
    return (
        <Card title="Preview">
            <TextOrJson label="Preview" value={value} followsEnd />
        </Card>
    );
}

/** An outdated job has left the store, and is shown as it was last loaded. */
type JobProps = { job: Job; isOutdated: boolean };

function PayloadAndResult({ job, isOutdated }: JobProps) {
    if (job.payload_hidden) {
        return (
            <Card title="Payload">
                <Empty icon={EyeOff} title="Payloads are hidden">
                    This dashboard is configured not to show payloads, arguments or error messages.
                </Empty>
            </Card>
        );
    }
    return (
        <>
            <ArgumentsCard job={job} />
            {!isOutdated && mayHavePreview(job) && <PreviewCard id={job.id} />}
            {(job.result !== null || job.result_error) && <ResultCard job={job} />}
        </>
    );
}

/** The first tag of a job in a Laravel batch is "batch:UUID". */
const laravelBatchId = ({ tags }: Job) => /^batch:([\w-]{36})$/.exec(tags[0] ?? "")?.[1];

/** A wait without a timeout has no due time. */
function dueTime({ state, waiting_for, available_at }: Job) {
    if (waiting_for) return waiting_for.due_at;
    return state === "delayed" ? available_at : null;
}

function Details({ job, isOutdated }: JobProps) {
    const dueAt = !isOutdated && dueTime(job);
    const runs = job.history.filter(({ worker }) => worker).length;
    const { queue, group, display_name: name } = job;
    const batch = serverInfo.value?.batches && laravelBatchId(job);
    return (
        <Card
            title="Details"
            aside={
                !isOutdated && (
                    <PauseButton label="Pause job type" queues={[queue]} target={{ name }} />
                )
            }
        >
            <Properties
                entries={[
                    ["Queue", <a href={queueLink(queue)}>{queue}</a>],
                    [
                        "Parent",
                        job.parent_id && <a href={jobLink(job.parent_id)}>View parent job</a>,
                    ],
                    ["Batch", batch && <a href={link(path`batches/${batch}`)}>View batch</a>],
                    [
                        "Rerun of",
                        job.rerun_of && <a href={jobLink(job.rerun_of)}>View earlier job</a>,
                    ],
                    [
                        "Job type",
                        <a href={link("jobs", { name })}>
                            <Name>{name}</Name>
                        </a>,
                    ],
                    ["Version", job.version !== 1 && job.version],
                    ["Group", group && <a href={link("jobs", { queue, group })}>{group}</a>],
                    ["Tags", job.tags.length > 0 && <Tags tags={job.tags} />],
                    ["Unique key", job.unique],
                    ["Priority", job.priority],
                    ["Deliveries", job.deliveries],
                    ["Failures", job.failures],
                    ["Crashes", job.crashes > 0 && job.crashes],
                    ["Releases", job.releases > 0 && job.releases],
                    ["Suspensions", job.suspensions > 0 && job.suspensions],
                    ["Interrupted runs", job.stalls > 0 && job.stalls],
                    ["Payload size", job.payload_size > 0 && size(job.payload_size)],
                    ["Enqueued", <Time at={job.enqueued_at} />],
                    ["Due", dueAt && <UpcomingTime at={dueAt} withDate />],
                    [
                        "Unblocked",
                        job.blocked_until && <UpcomingTime at={job.blocked_until} withDate />,
                    ],
                    ["Expires", job.kept_until && <UpcomingTime at={job.kept_until} withDate />],
                ]}
            />
            {(isSummary(job) || runs > job.deliveries) && (
                <CardFooter>
                    Deliveries and failures count only since the last manual retry, if there was
                    one.
                </CardFooter>
            )}
        </Card>
    );
}

/** The framework adapters set these options and context entries for their own use. */
const isInternal = (name: string) => name.startsWith("$") || name === "record_starts_from";

/** Shows a job's options or context. It omits the only list, the tags, which Details shows. */
function MapCard({ title, map }: { title: string; map: object | null }) {
    const entries = Object.entries(map ?? {}).filter(
        ([name, value]) => !isInternal(name) && !Array.isArray(value),
    );
    if (entries.length === 0) return null;
    return (
        <Card title={title}>
            <Properties entries={entries.map(([name, value]) => [name, String(value)])} />
        </Card>
    );
}

/**
 * A framework's job has a prefixed name, such as "laravel:SendInvoice". If the framework limits the
 * tries itself, the stored option is 0 (unlimited), which would mislead the user.
 */
function shownOptions({ name, display_name, options }: Job) {
    const frameworkCountsTries = name !== display_name && String(options?.tries) === "0";
    return frameworkCountsTries ? { ...options, tries: "counted by the framework" } : options;
}

function StateNotices({ job, steps }: { job: Job; steps?: StepList }) {
    return (
        <>
            {steps?.undo && <UndoNotice job={job} undo={steps.undo} />}
            {job.cancel_requested && steps?.undo?.state !== "undoing" && (
                <Notice tone="warning">This job has been asked to stop.</Notice>
            )}
            {job.state === "delayed" && steps?.waiting_for && (
                <Notice tone="info">{explainWaiting(steps.waiting_for)}</Notice>
            )}
            {steps?.running && <Notice tone="info">{explainRunning(steps.running)}</Notice>}
            {job.retry_refusal && <Notice tone="info">{job.retry_refusal}</Notice>}
        </>
    );
}

/** Leaves out what only a job in the store can have: steps in progress, and their buttons. */
const endedSteps = (list: StepList): StepList => ({
    ...list,
    running: null,
    steps: list.steps
        .filter(({ ended_at }) => ended_at)
        .map((step) => ({ ...step, can_retry_from: false })),
});

function Body({ job, steps, isOutdated }: JobProps & { steps?: StepList }) {
    return (
        <>
            {!isOutdated && <StateNotices job={job} steps={steps} />}
            {job.state === "dead" && job.last_error && (
                <Card title="Error" padded>
                    <JobError {...job.last_error} />
                </Card>
            )}
            <PayloadAndResult job={job} isOutdated={isOutdated} />
            {!!steps?.total && (
                <StepsCard list={isOutdated ? endedSteps(steps) : steps} job={job} />
            )}
            <div class="with-aside">
                <div class="stack">
                    {job.progress && (
                        <Card title="Progress" padded>
                            <JobProgress progress={job.progress} />
                        </Card>
                    )}
                    <Card title="Timeline">
                        <Timeline
                            job={job}
                            isUndone={steps?.undo?.state === "undone"}
                            isOutdated={isOutdated}
                        />
                    </Card>
                </div>
                <div class="stack">
                    <Details job={job} isOutdated={isOutdated} />
                    {job.flow && (
                        <Card
                            title="Flow"
                            aside={<a href={flowLink(job.flow.id)}>View flow</a>}
                            padded
                        >
                            <FlowProgress flow={job.flow} />
                        </Card>
                    )}
                    <MapCard title="Options" map={shownOptions(job)} />
                    <MapCard title="Context" map={job.context} />
                </div>
            </div>
        </>
    );
}

function NotFound() {
    return (
        <>
            No stored job has this id, and the history has no summary of it. The job may have
            finished or been deleted. <HistoryCoverage history={useHistory()} />
        </>
    );
}

/** It never says "Done", because a colleague may have deleted the job instead. */
function GoneNotice({ job, gone }: Sighting) {
    if (!gone) return null;
    const title = gone.isFinal
        ? "Finished or deleted; no summary was kept."
        : "No longer in the queue.";
    return (
        <Notice tone="info" title={title}>
            {!gone.isFinal && "If the job has finished, its summary will appear in a moment. "}
            {job && "This page shows the job as it was last seen."}
        </Notice>
    );
}

function JobPage({ id }: { id: string }) {
    const stepsPage = { after: route.value.query.after, limit: STEPS_PER_PAGE };
    const { sighting, stepList, isOutdated } = useWatchedJob(id, stepsPage);
    const job = sighting.data?.job;
    const hasSteps = stepList.data?.total || stepList.data?.undo;
    const steps = hasSteps ? stepList.data : undefined;
    // A missing job and an outage are already reported for the whole screen.
    const isReported = stepList.error?.status === 404 || stepList.error?.isOutage;

    // If the URL has an abbreviated id, this replaces it with the full one.
    useEffect(() => {
        if (job && job.id !== id) location.replace(jobLink(job.id));
    }, [job?.id]);

    return (
        <>
            <PageHeader
                title={job?.display_name || "Job"}
                subtitle={<code>{id}</code>}
                back={{
                    label: "Jobs",
                    href: jobListLink({ queue: job?.queue, state: job && shownState(job) }),
                }}
                badge={job && !isOutdated && <StateBadge state={shownState(job)} />}
            >
                {/* Which buttons apply depends on the steps, so those must be loaded first. */}
                {job && !isOutdated && (stepList.data || stepList.error) && (
                    <JobActions job={job} steps={steps} />
                )}
            </PageHeader>
            <Loaded resource={sighting} notFound={<NotFound />}>
                {(data) => (
                    <>
                        {stepList.error && !isReported && (
                            <Notice tone="danger">{stepList.error.message}</Notice>
                        )}
                        <GoneNotice {...data} />
                        {job && <Body job={job} steps={steps} isOutdated={isOutdated} />}
                    </>
                )}
            </Loaded>
        </>
    );
}

/** The key keeps what was last seen of one job from being shown for the next. */
export const JobScreen = ({ id }: { id: string }) => <JobPage key={id} id={id} />;
