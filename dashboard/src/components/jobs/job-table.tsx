// The table of jobs. A row opens its job, and each value in it filters the list.
import { ChevronRight } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { get, MAX_PAGE_SIZE } from "../../lib/api";
import { filterLink } from "../../lib/filter";
import { duration, plural, size, truncate } from "../../lib/format";
import { useShortcuts } from "../../lib/keys";
import { useResource } from "../../lib/poll";
import { jobLink, navigate } from "../../lib/router";
import type { JobSummary, WorkerList } from "../../lib/types";
import { WorkerLinks } from "../actions/workers";
import { StateBadge } from "../ui/badge";
import { Name } from "../ui/name";
import { Time, useNow } from "../ui/time";
import { ArgumentSummary, Tags } from "./arguments";
import { errorText, explainState, JobProgress, shownState } from "./job-state";

const WORKERS_INTERVAL_MS = 5000;
const UUID_SUFFIX_LENGTH = 8;
const MAX_ID_LENGTH = 16;
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** Shows the end of a UUID, because generated ones begin with the time and so look alike. */
const shortId = (id: string) =>
    UUID.test(id) ? id.slice(-UUID_SUFFIX_LENGTH) : truncate(id, MAX_ID_LENGTH);

/** Maps the ids of running jobs to their start times, which only the list of workers has. */
function useStartTimes(jobs: JobSummary[]) {
    const isNeeded = jobs.some(({ state }) => state === "reserved");
    async function load() {
        const workers = isNeeded
            ? (await get<WorkerList>("workers", { limit: MAX_PAGE_SIZE })).workers
            : [];
        return new Map(workers.flatMap(({ jobs }) => jobs).map((job) => [job.id, job.started_at]));
    }
    return useResource(String(isNeeded), load, WORKERS_INTERVAL_MS).data;
}

type RowProps = { job: JobSummary; startedAt?: string | null; asOf?: string };

function RunTime({ startedAt, asOf }: Omit<RowProps, "job">) {
    const now = useNow();
    // In a list that is not polled, a job that no worker reports may also have ended.
    if (!startedAt && asOf)
        return (
            <>
                When searched, <Time at={asOf} />
            </>
        );
    if (!startedAt) return <>Start not reported yet</>;
    const seconds = Math.floor((now - Date.parse(startedAt)) / 1000);
    return <>For {duration(Math.max(0, seconds))}</>;
}

function Status({ job, ...times }: RowProps) {
    const isRunning = job.state === "reserved";
    const failures = job.state === "dead" || job.state === "done" ? 0 : job.attempt - 1;
    const error = job.last_error && errorText(job.last_error.class, job.last_error.message);
    return (
        <>
            <div class="job-line">
                <StateBadge state={shownState(job)} />{" "}
                {isRunning ? <RunTime {...times} /> : explainState(job)}
                {failures > 0 && <span class="muted"> · {plural(failures, "failed attempt")}</span>}
                {job.worker && [<span class="muted"> · </span>, <WorkerLinks id={job.worker} />]}
            </div>
            {isRunning && job.progress && (
                <div class="job-progress">
                    <JobProgress progress={job.progress} />
                </div>
            )}
            {error && (
                <div class="detail error" title={error}>
                    {error}
                </div>
            )}
        </>
    );
}

function Row({ job, checkbox, ...times }: RowProps & { checkbox: ComponentChildren }) {
    const { id, display_name: name, queue, group } = job;

    function open({ target }: MouseEvent) {
        const isControl = (target as Element).closest("a, .job-select");
        const isSelectingText = !!getSelection()?.toString();
        if (!isControl && !isSelectingText) navigate(jobLink(id));
    }

    return (
        <tr onClick={open}>
            <td class="job-select">{checkbox}</td>
            <td class="job-name">
                <div class="job-line">
                    <a href={filterLink({ name })} title={`Show only the job type ${name}`}>
                        <Name>{name || "(no name)"}</Name>
                    </a>
                    <Tags tags={job.tags} />
                </div>
                <ArgumentSummary job={job} />
            </td>
            <td class="job-status">
                <Status job={job} {...times} />
            </td>
            <td class="job-queue">
                <a href={filterLink({ queue })} title={`Show only the queue ${queue}`}>
                    {queue}
                </a>
                {group && (
                    <a
                        class="detail"
                        href={filterLink({ group })}
                        title={`Show only the group ${group}`}
                    >
                        {group}
                    </a>
                )}
            </td>
            <td class="job-time">
                <Time at={job.enqueued_at} />
                <div class="detail" title="Payload size">
                    {size(job.payload_size)}
                </div>
            </td>
            <td class="job-open">
                <a href={jobLink(id)} aria-label={`Open job ${shortId(id)}`} title={id}>
                    <code>{shortId(id)}</code>
                    <ChevronRight />
                </a>
            </td>
        </tr>
    );
}

interface JobTableProps {
    jobs: JobSummary[];
    asOf?: string;
    selected: JobSummary[];
    onSelect: (jobs: JobSummary[]) => void;
}

export function JobTable({ jobs, asOf, selected, onSelect }: JobTableProps) {
    const body = useRef<HTMLTableSectionElement>(null);
    const startTimes = useStartTimes(jobs);
    const rows = () => [...body.current!.rows];
    const focusedIndex = () => rows().findIndex((row) => row.contains(document.activeElement));
    const focusRow = (index: number) =>
        rows()[index]?.querySelector<HTMLElement>(".job-open a")?.focus();

    function toggle(toggled?: JobSummary) {
        const willBeSelected = (job: JobSummary) =>
            job === toggled ? !selected.includes(job) : selected.includes(job);
        onSelect(jobs.filter(willBeSelected));
    }

    useShortcuts({
        j: () => focusRow(focusedIndex() + 1),
        k: () => focusRow(focusedIndex() - 1),
        x: () => toggle(jobs[focusedIndex()]),
        Escape: () => onSelect([]),
    });

    return (
        <div class="table-scroll">
            <table class="jobs" aria-label="Jobs">
                <thead>
                    <tr>
                        <td />
                        {["Job", "Status", "Queue", "Enqueued", "Id"].map((title) => (
                            <th scope="col">{title}</th>
                        ))}
                    </tr>
                </thead>
                <tbody ref={body}>
                    {jobs.map((job) => (
                        <Row
                            key={job.id}
                            job={job}
                            startedAt={startTimes?.get(job.id)}
                            asOf={asOf}
                            checkbox={
                                <label class="checkbox">
                                    <input
                                        type="checkbox"
                                        aria-label={`Select job ${job.id}`}
                                        checked={selected.includes(job)}
                                        onChange={() => toggle(job)}
                                    />
                                </label>
                            }
                        />
                    ))}
                </tbody>
            </table>
        </div>
    );
}
