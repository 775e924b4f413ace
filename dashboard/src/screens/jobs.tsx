// Lists the jobs that match a filter, and acts on all of them.
import { Inbox, SearchX } from "lucide-preact";
import { DialogButton } from "../components/action";
import { BulkButton } from "../components/bulk-actions";
import { Filters, Tabs, useQueueFilter } from "../components/form";
import { JobError } from "../components/job-error";
import { JobTable } from "../components/job-table";
import { LimitDialog, PauseButton } from "../components/limits";
import { Card, PageHeader } from "../components/page";
import { Empty, LoadedCard, Notice } from "../components/states";
import { Pager } from "../components/table";
import { Time } from "../components/time";
import { get, serverInfo } from "../lib/api";
import { criteria, label, plural } from "../lib/format";
import { ONCE, usePoll, useResource } from "../lib/poll";
import { linkWith, route } from "../lib/router";
import type { Job, JobList, JobSummary, NewestJobs } from "../lib/types";
import { path, type Params } from "../lib/url";

const INTERVAL_MS = 5000;
const PAGE_SIZE = 50;
const SEARCH_MS = 3000;
const WAITING = ["waiting", "ready", "delayed", "retrying", "blocked"];
const STATES = [...WAITING, "reserved", "done", "dead", "cancelled"];
const TABS = [
    { value: "", label: "All" },
    ...STATES.map((value) => ({ value, label: label(value) })),
];

function NoJobs({ list, searching }: { list: JobList; searching: boolean }) {
    const { state } = route.value.query;
    if (!list.complete) return <Empty icon={SearchX} title="No matches so far" />;
    if (searching) return <Empty icon={SearchX} title="No jobs match" />;
    return (
        <Empty icon={Inbox} title={state ? `No ${state} jobs` : "No jobs"}>
            {state === "done" &&
                "The last 1,000 completed jobs of each queue are listed for 24 hours."}
        </Empty>
    );
}

function Newest() {
    const list = usePoll<NewestJobs>("newest", { queue: route.value.query.queue }, INTERVAL_MS);
    return (
        <>
            {list.data?.complete === false && (
                <Notice tone="info">
                    Newer jobs may be waiting behind a long backlog. Use the search to find one.
                </Notice>
            )}
            <LoadedCard resource={list}>
                {({ jobs }) => (
                    <>
                        <JobTable jobs={jobs} empty={<Empty icon={Inbox} title="No jobs" />} />
                        <Pager next={null}>
                            {jobs.length > 0 && "The newest jobs. Choose a state to see more."}
                        </Pager>
                    </>
                )}
            </LoadedCard>
        </>
    );
}

/** Returns the API's filter for the URL, which has ages in minutes. */
function readFilter() {
    const { state, queue, name, tag, arg, group, key, reason, search, signal, newer, older } =
        route.value.query;
    const ages = {
        newer_than: newer && Number(newer) * 60,
        older_than: older && Number(older) * 60,
    };
    const states = state === "cancelled" ? { state: "dead", reason: state } : { state, reason };
    return { ...states, queue, name, tag, arg, group, key, search, signal, ...ages };
}

type Filter = ReturnType<typeof readFilter>;

const isSearch = ({ state, reason, queue, ...rest }: Filter) => criteria(rest) !== "";

/** A request examines a bounded number of jobs, so it may take several to fill a page. */
async function loadPage(params: Params, stopped: AbortSignal) {
    const deadline = performance.now() + SEARCH_MS;
    let list = await get<JobList>("jobs", { ...params, limit: PAGE_SIZE });
    while (
        list.next &&
        list.jobs.length < PAGE_SIZE &&
        performance.now() < deadline &&
        !stopped.aborted
    ) {
        const limit = PAGE_SIZE - list.jobs.length;
        const part = await get<JobList>("jobs", { ...params, limit, after: list.next });
        part.jobs.unshift(...list.jobs);
        list = { ...part, scanned: list.scanned + part.scanned };
    }
    return list;
}

const TARGET_NOUNS: Record<string, string> = { job: "job type", arg: "argument" };

function Actions({ filter, jobs }: { filter: Filter; jobs: JobSummary[] }) {
    const { state, name, group, tag, arg } = filter;
    const queues = [...new Set(jobs.map((job) => job.queue))];
    const targets = Object.entries({ job: name, group, tag, arg }).filter(
        ([, value]) => value && jobs[0],
    );
    const orState = (fallback: string) => ({ ...filter, state: state || fallback });
    return (
        <div class="row">
            {targets.map(([kind, value]) => {
                const [noun, target] = [TARGET_NOUNS[kind] ?? kind, { [kind]: value }];
                return (
                    <>
                        <PauseButton label={`Pause ${noun}`} queues={queues} target={target} />
                        <DialogButton
                            label={`Limit ${noun}`}
                            dialog={
                                <LimitDialog
                                    queues={queues}
                                    limit={{ ...target, concurrency: 1 }}
                                />
                            }
                        />
                    </>
                );
            })}
            {(!state || state === "dead") && <BulkButton verb="Retry" filter={orState("dead")} />}
            {(state === "delayed" || state === "retrying") && (
                <BulkButton label="Run all now" verb="Run" filter={filter} />
            )}
            {(!state || WAITING.includes(state)) && (
                <BulkButton verb="Cancel" filter={orState("waiting")} />
            )}
            <BulkButton verb={state === "reserved" ? "Stop" : "Delete"} filter={orState("any")} />
        </div>
    );
}

function SharedError({ id }: { id: string }) {
    const job = usePoll<Job>(path`jobs/${id}`, {}, ONCE).data;
    return (
        <Card
            title="Error"
            aside={<a href={linkWith({ key: null })}>Include other errors</a>}
            padded
        >
            <JobError {...job?.last_error} />
        </Card>
    );
}

function Listing({ filter }: { filter: Filter }) {
    const { after } = route.value.query;
    const searching = isSearch(filter);
    // A search is not repeated automatically, because it reads many jobs.
    const list = useResource(
        linkWith({ after }),
        (stopped) => loadPage({ ...filter, after }, stopped),
        searching ? ONCE : INTERVAL_MS,
    );
    const jobs = list.data?.jobs ?? [];

    return (
        <>
            {/* Only the list can select by signal. */}
            {(jobs[0] || list.data?.next) && !filter.signal && (
                <Actions filter={filter} jobs={jobs} />
            )}
            {jobs[0] && filter.key && <SharedError id={jobs[0].id} />}
            {searching && list.data?.complete === false && (
                <Notice tone="info" title="Partial results.">
                    This page covers {plural(list.data.scanned, "job")}. More jobs may match;
                    continue the search below.
                </Notice>
            )}
            {list.data?.sampled_at && (
                <Notice tone="info">
                    This list skips the queues that had no such jobs{" "}
                    <Time at={list.data.sampled_at} />. Choose a queue to see all of its jobs.
                </Notice>
            )}
            <LoadedCard resource={list}>
                {(data) => (
                    <>
                        <JobTable
                            jobs={data.jobs}
                            empty={<NoJobs list={data} searching={searching} />}
                        />
                        <Pager
                            next={data.next}
                            nextLabel={searching ? "Continue search" : undefined}
                        >
                            {searching &&
                                `Searched ${plural(data.scanned, "job")} and found ${data.jobs.length}.`}
                        </Pager>
                    </>
                )}
            </LoadedCard>
        </>
    );
}

/** The fields that the overview also has. */
export function searchFilters() {
    const hidesPayloads = serverInfo.value?.hide_payloads;
    const fields = hidesPayloads ? "tag or group" : "tag, group, error or payload";
    const argument = {
        name: "arg",
        label: "Argument",
        placeholder: "Argument: name=value",
        pattern: "[^=]+=.+",
    };
    return [
        {
            name: "search",
            label: "Search jobs",
            placeholder: `Text in a job's id, name, ${fields}`,
        },
        ...(hidesPayloads ? [] : [argument]),
        { name: "tag", label: "Tag", placeholder: "Exact tag" },
        { name: "group", label: "Group", placeholder: "Exact group" },
    ];
}

function ageFilter(name: string, label: string) {
    return { name, label, placeholder: `${label} (minutes)`, pattern: "[0-9]+" };
}

export function JobsScreen() {
    const filter = readFilter();
    const state = filter.reason === "cancelled" ? filter.reason : (filter.state ?? "");
    const filters = [
        ...searchFilters(),
        { name: "name", label: "Job name", placeholder: "Exact name" },
        useQueueFilter(),
        ageFilter("newer", "Newer than"),
        ageFilter("older", "Older than"),
        { name: "signal", label: "Waiting for signal", placeholder: "Awaited signal, or *" },
    ];

    return (
        <>
            <PageHeader title="Jobs" subtitle={criteria(filter)}>
                <Tabs
                    label="Job state"
                    param="state"
                    current={state}
                    tabs={TABS}
                    reset={{ key: null, reason: null }}
                />
            </PageHeader>
            <Filters filters={filters} />
            {state || isSearch(filter) ? <Listing filter={filter} /> : <Newest />}
        </>
    );
}
