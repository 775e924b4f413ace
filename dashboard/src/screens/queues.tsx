// The list of queues.
import { Filters } from "../components/form";
import { PageHeader } from "../components/page";
import { QueueTable } from "../components/queue-table";
import { SampleStatus } from "../components/sample-status";
import { LoadedCard } from "../components/states";
import { Pager } from "../components/table";
import { plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { route } from "../lib/router";
import type { QueueList } from "../lib/types";

export function QueuesScreen() {
    const { search, after } = route.value.query;
    const list = usePoll<QueueList>("queues", { search, after });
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
                        <QueueTable list={data} filtered={!!search} />
                        <Pager next={data.next}>
                            {data.total > 0 && plural(data.total, "queue")}
                        </Pager>
                    </>
                )}
            </LoadedCard>
        </>
    );
}
