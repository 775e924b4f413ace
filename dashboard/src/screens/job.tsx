// One job: its steps, attempts, payload, result and properties.
import {
    Ban,
    EyeOff,
    OctagonX,
    Play,
    RefreshCcw,
    RotateCcw,
    Send,
    Trash2,
    Undo2,
} from "lucide-preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { ActionButton, DialogButton } from "../components/action";
import { ArgumentList } from "../components/arguments";
import { StateBadge } from "../components/badge";
import { Json } from "../components/code";
import { Dialog } from "../components/dialog";
import { HistoryReach, useHistory } from "../components/history";
import { JobError } from "../components/job-error";
import { JobProgress, shownState } from "../components/job-state";
import { PauseButton } from "../components/limits";
import { Name } from "../components/name";
import { Card, PageHeader, Properties } from "../components/page";
import { FlowProgress } from "../components/progress";
import { EditButton, RerunButton } from "../components/rerun";
import { SelectionButton } from "../components/selection";
import { Empty, Loaded, Notice } from "../components/states";
import {
    explainRunning,
    explainWaiting,
    SignalDialog,
    STEPS_PER_PAGE,
    StepsCard,
} from "../components/steps";
import { Tags } from "../components/tags";
import { Time } from "../components/time";
import { Timeline } from "../components/timeline";
import {
    BeginAgainDialog,
    PendingSteps,
    UndoDialog,
    UndoNotice,
    WILL_BE_UNDONE,
} from "../components/undo";
import { post, serverInfo } from "../lib/api";
import { size } from "../lib/format";
import { phpProperties } from "../lib/php";
import { ONCE, usePoll } from "../lib/poll";
import { flowLink, jobLink, link, navigate, queueLink, route } from "../lib/router";
import type { Cancelled, Job, StepList, Undo } from "../lib/types";
import { path } from "../lib/url";

const INTERVAL_MS = 2000;

type DialogProps = { job: Job; undo?: Undo | null };

function DeleteDialog({ job, undo }: DialogProps) {
    async function remove() {
        await post(path`jobs/${job.id}/delete`);
        navigate(link("jobs", { state: shownState(job) }));
        return "Deleted the job.";
    }
    if (undo?.pending) {
        return (
            <Dialog
                title="This job cannot be deleted"
                submitLabel="Delete job"
                dismissLabel="Keep job"
                destructive
                disabled
                onSubmit={remove}
            >
                <p>
                    These steps may still be in effect: <PendingSteps undo={undo} />. Deleting the
                    job would not undo them, so it must finish or be undone first. To delete it
                    anyway, use <code>jobqueue forget --without-undo</code>.
                </p>
            </Dialog>
        );
    }
    return (
        <Dialog title="Delete this job?" submitLabel="Delete job" destructive onSubmit={remove}>
            <p>
                The job <strong>{job.display_name}</strong> and its history will be deleted
                permanently.
            </p>
        </Dialog>
    );
}

function CancelDialog({ job }: { job: Job }) {
    async function cancel() {
        const { pending, undoing } = await post<Cancelled>(path`jobs/${job.id}/cancel`);
        if (undoing) return WILL_BE_UNDONE;
        return pending ? "Asked the running job to stop." : "Cancelled the job.";
    }
    return (
        <Dialog
            title="Cancel this job?"
            submitLabel="Cancel job"
            dismissLabel="Keep job"
            destructive
            onSubmit={cancel}
        >
            <p>
                The job <strong>{job.display_name}</strong> will not run. If it is running, it will
                be asked to stop.
            </p>
        </Dialog>
    );
}

function StopDialog({ job, undo }: DialogProps) {
    const stop = () =>
        post(path`jobs/${job.id}/cancel`, { hard: true }).then(() => "Stopping the job.");
    return (
        <Dialog title="Stop this job now?" submitLabel="Stop job" destructive onSubmit={stop}>
            <p>
                The job <strong>{job.display_name}</strong> will be interrupted, killed if it
                continues, and kept as cancelled. An inline worker or a framework's own worker, such
                as queue:work, cannot kill it.
            </p>
            {!!undo?.pending && (
                <p>
                    A worker will then undo <PendingSteps undo={undo} />.
                </p>
            )}
        </Dialog>
    );
}

function FreshRetryDialog({ job }: { job: Job }) {
    async function retry() {
        await post(path`jobs/${job.id}/retry`, { fresh: true });
        return "Retried the job from the beginning.";
    }
    return (
        <Dialog
            title="Retry from the beginning?"
            submitLabel="Retry fresh"
            destructive
            onSubmit={retry}
        >
            <p>
                The steps and signals of <strong>{job.display_name}</strong> will be discarded.
                Steps that have finished will run again, with the same idempotency keys. Nothing
                will be undone.
            </p>
        </Dialog>
    );
}

/** `steps` is undefined if the job has none. */
type JobProps = { job: Job; steps?: StepList };

const retryJob = (job: Job, message: string) => () =>
    post(path`jobs/${job.id}/retry`).then(() => message);

function LiveActions({ job, steps }: JobProps) {
    const undo = steps?.undo;
    const runNow = job.state === "delayed" && !steps?.waiting_for && (
        <ActionButton label="Run now" icon={Play} run={retryJob(job, "The job is due now.")} />
    );
    const stopNow = job.state === "reserved" && (
        <DialogButton
            label="Stop now"
            icon={OctagonX}
            variant="caution"
            dialog={<StopDialog job={job} undo={undo} />}
        />
    );
    // A step that ignores the cancellation can be stopped, but an undo cannot.
    if (undo?.state === "undoing")
        return (
            <>
                {runNow}
                {job.cancel_requested && stopNow}
            </>
        );
    return (
        <>
            {runNow}
            {job.retrying && runNow && !job.edit_refusal && <EditButton job={job} />}
            <DialogButton
                label="Send signal"
                icon={Send}
                dialog={<SignalDialog job={job} waiting={steps?.waiting_for} />}
            />
            <DialogButton
                label={undo ? "Cancel and undo" : "Cancel job"}
                icon={Ban}
                variant="caution"
                dialog={undo ? <UndoDialog job={job} undo={undo} /> : <CancelDialog job={job} />}
            />
            {stopNow}
        </>
    );
}

function DeadActions({ job, steps }: JobProps) {
    const undo = steps?.undo;
    if (undo?.state === "failed") {
        return (
            <ActionButton
                label="Continue undoing"
                icon={Undo2}
                variant="primary"
                run={retryJob(job, WILL_BE_UNDONE)}
            />
        );
    }
    if (undo?.state === "undone") {
        return (
            <DialogButton
                label="Begin again"
                icon={RefreshCcw}
                dialog={<BeginAgainDialog job={job} />}
            />
        );
    }
    return (
        <>
            <ActionButton
                label="Retry"
                icon={RotateCcw}
                variant="primary"
                run={retryJob(job, "Retried the job.")}
            />
            <EditButton job={job} fresh={steps?.can_retry_fresh} />
            {steps?.can_retry_fresh && (
                <DialogButton
                    label="Retry fresh"
                    icon={RefreshCcw}
                    dialog={<FreshRetryDialog job={job} />}
                />
            )}
            {undo && (
                <DialogButton
                    label="Undo"
                    icon={Undo2}
                    variant="caution"
                    dialog={<UndoDialog job={job} undo={undo} />}
                />
            )}
        </>
    );
}

function Actions(props: JobProps) {
    if (props.job.state === "done") return <RerunButton job={props.job} />;
    return props.job.state === "dead" ? <DeadActions {...props} /> : <LiveActions {...props} />;
}

type ValueProps = { title: string; value: unknown; error: string | null };

function ValueCard({ title, value, error }: ValueProps) {
    return (
        <Card title={title}>
            {error ? (
                <p class="card-body muted">{error}</p>
            ) : (
                <Json label={`${title} as JSON`} value={value} />
            )}
        </Card>
    );
}

/** The payload is folded if it is a framework's envelope, or has nothing but the arguments. */
function ArgumentsCard({ job }: { job: Job }) {
    const properties = useMemo(() => phpProperties(job), [job.payload]);
    const hasEnvelope = "$arguments" in Object(job.payload);
    const hasMore = JSON.stringify(job.payload ?? {}) !== JSON.stringify(job.arguments);
    return (
        <Card title="Arguments">
            <ArgumentList job={job} />
            {job.payload_error ? (
                <p class="card-body muted">{job.payload_error}</p>
            ) : (
                <details open={hasMore && !hasEnvelope}>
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

function UserData({ job }: { job: Job }) {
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
            {(job.result !== null || job.result_error) && (
                <ValueCard title="Result" value={job.result} error={job.result_error} />
            )}
        </>
    );
}

function Details({ job }: { job: Job }) {
    const { queue, group, display_name: name } = job;
    const batch = serverInfo.value?.batches && /^batch:([\w-]{36})$/.exec(job.tags[0] ?? "")?.[1];
    return (
        <Card
            title="Details"
            aside={<PauseButton label="Pause job type" queues={[queue]} target={{ name }} />}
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
                    ["Expired leases", job.stalls > 0 && job.stalls],
                    ["Payload size", job.payload_size > 0 && size(job.payload_size)],
                    ["Enqueued", <Time at={job.enqueued_at} />],
                    ["Unblocked", job.blocked_until && <Time at={job.blocked_until} />],
                    ["Expires", job.kept_until && <Time at={job.kept_until} />],
                ]}
            />
        </Card>
    );
}

/** Adapters set these for their own use. */
const isInternal = (name: string) => name.startsWith("$") || name === "record_starts_from";

/** The only list among the options is the tags, which the details show. */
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

function shownOptions({ name, display_name, options }: Job) {
    const isDelegated = name !== display_name && String(options?.tries) === "0";
    return isDelegated ? { ...options, tries: "counted by the framework" } : options;
}

function Body({ job, steps }: JobProps) {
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
            {job.state === "dead" && job.last_error && (
                <Card title="Error" padded>
                    <JobError {...job.last_error} />
                </Card>
            )}
            <UserData job={job} />
            {!!steps?.total && <StepsCard list={steps} job={job} />}
            <div class="with-aside">
                <div class="stack">
                    {job.progress && (
                        <Card title="Progress" padded>
                            <JobProgress progress={job.progress} />
                        </Card>
                    )}
                    <Card title="Timeline">
                        <Timeline job={job} />
                    </Card>
                </div>
                <div class="stack">
                    <Details job={job} />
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
            The job may have been deleted, or have finished too long ago.{" "}
            <HistoryReach history={useHistory()} />
        </>
    );
}

export function JobScreen({ id }: { id: string }) {
    const [doneId, setDoneId] = useState("");
    // A done job no longer changes, and each request for it may read much of the history.
    const intervalMs = doneId === id ? ONCE : INTERVAL_MS;
    const resource = usePoll<Job>(path`jobs/${id}`, {}, intervalMs);
    const job = resource.data;
    useEffect(() => setDoneId(job?.state === "done" ? id : ""), [job]);
    const list = usePoll<StepList>(
        path`jobs/${id}/steps`,
        { after: route.value.query.after, limit: STEPS_PER_PAGE },
        intervalMs,
    );
    // The address may have only a part of the id.
    useEffect(() => {
        if (job && job.id !== id) location.replace(jobLink(job.id));
    }, [job?.id]);
    const steps = list.data?.total || list.data?.undo ? list.data : undefined;
    return (
        <>
            <PageHeader
                title={job?.display_name || "Job"}
                subtitle={<code>{id}</code>}
                back={{
                    label: "Jobs",
                    href: link("jobs", { queue: job?.queue, state: job && shownState(job) }),
                }}
                badge={job && <StateBadge state={shownState(job)} />}
            >
                {/* What an action does depends on the undos, so it waits for the steps. */}
                {job && (list.data || list.error) && <Actions job={job} steps={steps} />}
                {job && <SelectionButton verb="Move" jobs={[job]} />}
                {job && job.state !== "reserved" && (
                    <DialogButton
                        label="Delete"
                        icon={Trash2}
                        variant="caution"
                        dialog={<DeleteDialog job={job} undo={steps?.undo} />}
                    />
                )}
            </PageHeader>
            <Loaded resource={resource} notFound={<NotFound />}>
                {(data) => (
                    <>
                        {list.error?.status !== 404 && list.error && !list.error.isOutage && (
                            <Notice tone="danger">{list.error.message}</Notice>
                        )}
                        <Body job={data} steps={steps} />
                    </>
                )}
            </Loaded>
        </>
    );
}
