// The first screen: totals and charts for all queues.
import { MetricsCharts, periodStats, PeriodTabs, useOverview } from "../components/metrics";
import { Card, PageHeader, Stats, type Stat } from "../components/page";
import { QueueTable } from "../components/queue-table";
import { SampleStatus } from "../components/sample";
import { Loaded, Loading, Notice } from "../components/states";
import { compact, duration } from "../lib/format";
import { usePoll } from "../lib/poll";
import { link } from "../lib/router";
import type { Overview, QueueList, WorkerList } from "../lib/types";

const QUEUES_SHOWN = 8;
const WORKERS_INTERVAL_MS = 10_000;

function currentStats({ totals }: Overview): Stat[] {
    const oldest = totals.oldest_ready_age;
    return [
        {
            label: "Backlog",
            value: compact(totals.backlog),
            note: oldest === null ? "no job is ready" : `oldest ${duration(oldest)}`,
            href: link("queues"),
        },
        {
            label: "Dead jobs",
            value: compact(totals.dead),
            note: totals.dead > 0 ? "Review and retry →" : "nothing to review",
            href: link("dead"),
            tone: totals.dead > 0 && "danger",
        },
    ];
}

/** Mounted only while jobs are ready, so that an idle store is not asked for its workers. */
function NoWorkersNotice() {
    const workers = usePoll<WorkerList>("workers", { limit: 1 }, WORKERS_INTERVAL_MS);
    if (workers.data?.total !== 0) return null;
    return (
        <Notice tone="warning" title="No workers are running.">
            Jobs will wait until a worker starts.
        </Notice>
    );
}

export function OverviewScreen() {
    const overview = useOverview();
    const queues = usePoll<QueueList>("queues", { limit: QUEUES_SHOWN });
    return (
        <>
            <PageHeader
                title="Overview"
                badge={<SampleStatus sampledAt={overview.data?.sampled_at} />}
            >
                <PeriodTabs />
            </PageHeader>
            <Loaded resource={overview}>
                {(data) =>
                    data.sampled_at === null ? (
                        <Loading />
                    ) : (
                        <>
                            {data.totals.ready > 0 && <NoWorkersNotice />}
                            <Stats stats={[...periodStats(data), ...currentStats(data)]} />
                            <MetricsCharts overview={data} />
                        </>
                    )
                }
            </Loaded>
            <Card
                title="Queues"
                aside={<a href={link("queues")}>View all {queues.data?.total || ""}</a>}
            >
                <Loaded resource={queues}>{(data) => <QueueTable list={data} />}</Loaded>
            </Card>
        </>
    );
}
