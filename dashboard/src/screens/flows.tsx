// The list of flows: chains, batches and graphs of jobs.
import { Workflow } from "lucide-preact";
import { StateBadge } from "../components/badge";
import { Filters, useQueueFilter } from "../components/form";
import { Card, PageHeader } from "../components/page";
import { FlowProgress } from "../components/progress";
import { Empty, Loaded } from "../components/states";
import { Pager, Table, type Column } from "../components/table";
import { Time } from "../components/time";
import { get } from "../lib/api";
import { duration, label, NONE, secondsBetween } from "../lib/format";
import { useResource } from "../lib/poll";
import { flowLink, route } from "../lib/router";
import type { Flow, FlowList } from "../lib/types";

const COLUMNS: Column<Flow>[] = [
    {
        title: "Flow",
        kind: "text",
        cell: ({ id, name }) => (
            <>
                <a href={flowLink(id)}>{name || "(no name)"}</a>
                <code class="id">{id}</code>
            </>
        ),
    },
    { title: "State", cell: ({ state }) => <StateBadge state={state} /> },
    { title: "Kind", cell: ({ kind }) => label(kind) },
    { title: "Created", cell: ({ created_at }) => <Time at={created_at} /> },
    { title: "Progress", kind: "text", cell: (flow) => <FlowProgress flow={flow} /> },
    {
        title: "Duration",
        kind: "number",
        cell: ({ created_at, finished_at }) =>
            finished_at ? duration(secondsBetween(created_at, finished_at)) : NONE,
    },
];

const PAGE_SIZE = 50;

/** With many queues, one request reads only some of them, so this merges several replies. */
async function loadPage(queue?: string, after?: string) {
    const found: Flow[] = [];
    let hasMore = false;
    let from_queue: string | null = null;
    do {
        const part: FlowList = await get("flows", { queue, after, from_queue, limit: PAGE_SIZE });
        found.push(...part.flows);
        hasMore ||= part.next !== null;
        from_queue = part.next_queue;
    } while (from_queue);
    const flows = found.toSorted((a, b) => (a.id < b.id ? 1 : -1)).slice(0, PAGE_SIZE);
    return { flows, next: hasMore || found.length > PAGE_SIZE ? (flows.at(-1)?.id ?? null) : null };
}

export function FlowsScreen() {
    const { queue, after } = route.value.query;
    const list = useResource(`${queue},${after}`, () => loadPage(queue, after), 5000);
    const empty = (
        <Empty icon={Workflow} title="No flows">
            Chains, batches and graphs of jobs appear here.
        </Empty>
    );
    return (
        <>
            <PageHeader title="Flows">
                <Filters filters={[useQueueFilter()]} />
            </PageHeader>
            <Card>
                <Loaded resource={list}>
                    {({ flows, next }) => (
                        <>
                            <Table
                                label="Flows"
                                columns={COLUMNS}
                                rows={flows}
                                rowKey={({ id }) => id}
                                empty={empty}
                            />
                            <Pager next={next} />
                        </>
                    )}
                </Loaded>
            </Card>
        </>
    );
}
