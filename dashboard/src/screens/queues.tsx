// The list of queues.
import { SampleStatus } from "../components/monitoring/metrics";
import { QueueTable, useQueues } from "../components/monitoring/queue-table";
import { Filters } from "../components/ui/form";
import { PageHeader } from "../components/ui/page";
import { LoadedCard } from "../components/ui/states";
import { Pager } from "../components/ui/table";
import { plural } from "../lib/format";
import { route } from "../lib/router";

const PAGE_SIZE = 50;

export function QueuesScreen() {
    const { search, after } = route.value.query;
    const list = useQueues(search);
    const start = Number(after) || 0;
    const end = start + PAGE_SIZE;
    return (
        <>
            <PageHeader title="Queues" badge={<SampleStatus sampledAt={list.data?.sampled_at} />}>
                <Filters
                    filters={[
                        { name: "search", label: "Search queues", placeholder: "Queue name" },
                    ]}
                />
            </PageHeader>
            <LoadedCard resource={list}>
                {(data) => (
                    <>
                        <QueueTable list={data} start={start} end={end} filtered={!!search} />
                        <Pager next={end < data.total ? String(end) : null}>
                            {data.total > 0 && plural(data.total, "queue")}
                        </Pager>
                    </>
                )}
            </LoadedCard>
        </>
    );
}
