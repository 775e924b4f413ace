// Lists and searches jobs. A request examines a bounded number of jobs, so a search may be partial.
import { Inbox, SearchX } from "lucide-preact";
import { Filters, Tabs, useQueueFilter } from "../components/form";
import { JobTable } from "../components/job-table";
import { Card, PageHeader } from "../components/page";
import { Empty, Loaded, Notice } from "../components/states";
import { Pager } from "../components/table";
import { Time } from "../components/time";
import { serverInfo } from "../lib/api";
import { label, plural } from "../lib/format";
import { ONCE, usePoll } from "../lib/poll";
import { route } from "../lib/router";
import type { JobList, NewestJobs } from "../lib/types";

const INTERVAL_MS = 5000;
const STATES = ["ready", "delayed", "blocked", "reserved", "done", "dead", "cancelled"];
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
            <Card>
                <Loaded resource={list}>
                    {({ jobs }) => (
                        <>
                            <JobTable jobs={jobs} empty={<Empty icon={Inbox} title="No jobs" />} />
                            <Pager next={null}>
                                {jobs.length > 0 && "The newest jobs. Choose a state to see more."}
                            </Pager>
                        </>
                    )}
                </Loaded>
            </Card>
        </>
    );
}

function Listing() {
    const { state = "", queue, search, group, signal, after } = route.value.query;
    const searching = Boolean(search || group || signal);
    // A search is not repeated automatically, because it reads many jobs.
    const list = usePoll<JobList>(
        "jobs",
        {
            [state === "cancelled" ? "reason" : "state"]: state,
            queue,
            search,
            group,
            signal,
            after,
        },
        searching ? ONCE : INTERVAL_MS,
    );

    return (
        <>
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
            <Card>
                <Loaded resource={list}>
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
                </Loaded>
            </Card>
        </>
    );
}

export function JobsScreen() {
    const { state = "", search, group, signal } = route.value.query;
    const fields = serverInfo.value?.hide_payloads ? "group or error" : "group, error or payload";
    const filters = [
        { name: "search", label: "Search jobs", placeholder: `Id, name, tag, ${fields}` },
        useQueueFilter(),
        { name: "group", label: "Group", placeholder: "All groups" },
        { name: "signal", label: "Waiting for signal", placeholder: "Awaited signal, or *" },
    ];

    return (
        <>
            <PageHeader title="Jobs">
                <Tabs label="Job state" param="state" current={state} tabs={TABS} />
            </PageHeader>
            <Filters filters={filters} />
            {state || search || group || signal ? <Listing /> : <Newest />}
        </>
    );
}
