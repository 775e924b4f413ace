// The list of queues.
import { Filters } from "../components/form";
import { SampleStatus } from "../components/metrics";
import { PageHeader } from "../components/page";
import { QueueTable, useQueues } from "../components/queue-table";
import { LoadedCard } from "../components/states";
import { Pager } from "../components/table";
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
