// The first screen: totals and charts for all queues.
import { BacklogCard } from "../components/jobs/breakdown";
import { SearchBox } from "../components/jobs/search";
import { Throttling } from "../components/monitoring/alerts";
import { FailingCard } from "../components/monitoring/failing";
import {
    deadStat,
    MetricsCharts,
    periodStats,
    PeriodTabs,
    SampleStatus,
    useOverview,
} from "../components/monitoring/metrics";
import { describeOldestDue } from "../components/monitoring/oldest-due";
import { QueueTable, useQueues } from "../components/monitoring/queue-table";
import { Card, PageHeader, Stats, type Stat } from "../components/ui/page";
import { Loaded, Loading } from "../components/ui/states";
import { MAX_PAGE_SIZE } from "../lib/api";
import { countDueJobs } from "../lib/estimate";
import { compact } from "../lib/format";
import { usePoll } from "../lib/poll";
import { link, queueLink, route } from "../lib/router";
import type { Overview, WorkerList } from "../lib/types";
import { RunningJobs } from "./workers";

const JOBS_SHOWN = 5;
const QUEUES_SHOWN = 8;
const WORKERS_INTERVAL_MS = 5000;

function currentStats({ totals }: Overview): Stat[] {
    const queue = totals.oldest_due_queue;
    const { value, note } = describeOldestDue(totals, queue);
    return [
        {
            label: "Backlog",
            value: compact(totals.backlog),
            // A blocked job may only be waiting for its group's turn, so it is not set apart.
            note: `${compact(totals.ready + totals.blocked)} due`,
            href: link("jobs", { state: "waiting" }),
        },
        {
            label: "Oldest due",
            value,
            note: queue ? `in ${queue}, ${note}` : note,
            href: queue ? queueLink(queue) : undefined,
        },
        deadStat(totals),
    ];
}

/** Workers report the jobs that were running at their last heartbeat. */
function LongestRunning() {
    const { data } = usePoll<WorkerList>("workers", { limit: MAX_PAGE_SIZE }, WORKERS_INTERVAL_MS);
    const jobs = (data?.workers ?? [])
        .flatMap((worker) => worker.jobs.filter((job) => job.started_at))
        .sort((a, b) => a.started_at!.localeCompare(b.started_at!));
    if (jobs.length === 0) return null;
    return (
        <Card
            title="Longest running jobs"
            aside={<a href={link("workers")}>View workers</a>}
            padded
        >
            <RunningJobs jobs={jobs.slice(0, JOBS_SHOWN)} />
            <p class="muted">As of the workers' last heartbeat.</p>
        </Card>
    );
}

export function OverviewScreen() {
    const overview = useOverview();
    const queues = useQueues();
    const fullest = queues.data?.queues.toSorted((a, b) => countDueJobs(b) - countDueJobs(a))[0];
    return (
        <>
            <PageHeader
                title="Overview"
                badge={<SampleStatus sampledAt={overview.data?.sampled_at} />}
            >
                <a class="button" href={link("metrics", { sort: "peak_memory" })}>
                    Most memory
                </a>
                <a class="button" href={link("jobs", { larger_than: "50kB" })}>
                    Large payloads
                </a>
                <PeriodTabs />
            </PageHeader>
            <SearchBox />
            <FailingCard />
            <Loaded resource={overview}>
                {(data) =>
                    data.sampled_at === null ? (
                        <Loading />
                    ) : (
                        <>
                            <Stats stats={[...periodStats(data), ...currentStats(data)]} />
                            <Throttling pauses={data.pauses} />
                            {data.totals.reserved > 0 && <LongestRunning />}
                            <BacklogCard queue={fullest} />
                            <MetricsCharts overview={data} />
                        </>
                    )
                }
            </Loaded>
            <Card
                title="Queues"
                aside={
                    <a href={link("queues", { sort: route.value.query.sort })}>
                        View all {queues.data?.total || ""}
                    </a>
                }
            >
                <Loaded resource={queues}>
                    {(data) => <QueueTable list={data} end={QUEUES_SHOWN} />}
                </Loaded>
            </Card>
        </>
    );
}
