// The table of jobs, and the descriptions of a job's state that other screens also use.
import { Funnel } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { serverNow } from "../lib/api";
import { duration, label, number } from "../lib/format";
import { jobLink, link, queueLink } from "../lib/router";
import type { JobSummary } from "../lib/types";
import { ArgumentSummary } from "./arguments";
import { StateBadge } from "./badge";
import { Progress } from "./progress";
import { Table, type Column } from "./table";
import { Tags } from "./tags";
import { Time } from "./time";

const BLOCKED_BY = {
    group_concurrency: "its group's concurrency limit",
    group_rate: "its group's rate limit",
    name_concurrency: "its name's concurrency limit",
    name_rate: "its name's rate limit",
    tag_concurrency: "a tag's concurrency limit",
    tag_rate: "a tag's rate limit",
    arg_concurrency: "an argument's concurrency limit",
    arg_rate: "an argument's rate limit",
    queue_concurrency: "the queue's concurrency limit",
    queue_rate: "the queue's rate limit",
    ordered_retry: "the retry of an earlier job in its group",
    ordered_held: "a paused or limited job ahead of it in its group",
    paused: "a pause to end",
    turn: "its turn",
};

/** A wait without a timeout makes the job due in ten years, which is the longest delay. */
const NO_TIMEOUT_MS = 5 * 365 * 86_400_000;

const waitsWithoutTimeout = (job: JobSummary) =>
    job.suspensions > 0 && Date.parse(job.available_at ?? "") - serverNow() > NO_TIMEOUT_MS;

/** A cancelled job is stored as dead, but it has not failed. */
export const shownState = (job: JobSummary) =>
    job.reason === "cancelled" ? job.reason : job.state;

/** Explains why a job is in its state. Returns null if the state needs no explanation. */
export function explainState(job: JobSummary): ComponentChildren {
    switch (shownState(job)) {
        case "delayed":
            if (waitsWithoutTimeout(job)) return "Waiting for a signal or child jobs";
            return (
                <>
                    Due <Time at={job.available_at} />
                </>
            );
        case "blocked":
            return job.blocked_by && `Waiting for ${BLOCKED_BY[job.blocked_by]}`;
        case "done":
            return (
                job.finished_at && (
                    <>
                        Finished <Time at={job.finished_at} /> in {duration(job.run_time)}
                        {job.wait_time !== null && `, after waiting ${duration(job.wait_time)}`}
                        {job.attempt > 1 && ` (attempt ${job.attempt})`}
                    </>
                )
            );
        case "dead":
            if (job.reason === "undo_failed") return <StateBadge state={job.reason} />;
            return job.reason && label(job.reason);
        default:
            return null;
    }
}

export function errorText(errorClass: string | null, message: string | null): string {
    return [errorClass, message].filter(Boolean).join(": ");
}

export function JobProgress({ progress }: { progress: NonNullable<JobSummary["progress"]> }) {
    return (
        <>
            <Progress label="Job progress" total={100} parts={{ accent: progress.percent }} />
            <div class="detail">
                {number(progress.percent)}%{progress.note && ` · ${progress.note}`}
            </div>
        </>
    );
}

function details(job: JobSummary): ComponentChildren {
    if (job.state === "reserved" && job.progress) return <JobProgress progress={job.progress} />;
    const explanation = explainState(job);
    const error = job.last_error && errorText(job.last_error.class, job.last_error.message);
    return (
        <>
            {explanation}
            {error && <div class="detail">{error}</div>}
        </>
    );
}

const COLUMNS: Column<JobSummary>[] = [
    {
        title: "Job",
        kind: "text",
        cell: (job) => (
            <>
                <a href={jobLink(job.id)}>{job.display_name || "(no name)"}</a>{" "}
                <a href={link("jobs", { name: job.display_name })} title="All jobs with this name">
                    <Funnel />
                </a>
                <code class="id">{job.id}</code>
                <ArgumentSummary job={job} />
                <Tags tags={job.tags} />
            </>
        ),
    },
    { title: "State", cell: (job) => <StateBadge state={shownState(job)} /> },
    {
        title: "Queue",
        cell: (job) => (
            <div class="name">
                <div>
                    <a href={queueLink(job.queue)}>{job.queue}</a>
                </div>
                {job.group && (
                    <a class="detail" href={link("jobs", { group: job.group })}>
                        {job.group}
                    </a>
                )}
            </div>
        ),
    },
    { title: "Enqueued", cell: (job) => <Time at={job.enqueued_at} /> },
    { title: "Details", kind: "text", cell: details },
];

export function JobTable({ jobs, empty }: { jobs: JobSummary[]; empty: ComponentChildren }) {
    return (
        <Table label="Jobs" columns={COLUMNS} rows={jobs} rowKey={(job) => job.id} empty={empty} />
    );
}
