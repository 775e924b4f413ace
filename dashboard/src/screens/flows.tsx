// The list of flows.
import { Workflow } from "lucide-preact";
import { StateBadge } from "../components/ui/badge";
import { ListScreen, type Page } from "../components/ui/list-screen";
import { Name } from "../components/ui/name";
import { FlowProgress } from "../components/ui/progress";
import { Empty } from "../components/ui/states";
import type { Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { get } from "../lib/api";
import { duration, label, NO_VALUE, secondsBetween } from "../lib/format";
import { flowLink } from "../lib/router";
import type { Flow, FlowList } from "../lib/types";

const COLUMNS: Column<Flow>[] = [
    {
        title: "Flow",
        kind: "text",
        cell: ({ id, name }) => (
            <>
                <a href={flowLink(id)}>
                    <Name>{name || "(no name)"}</Name>
                </a>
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
            finished_at ? duration(secondsBetween(created_at, finished_at)) : NO_VALUE,
    },
];

const PAGE_SIZE = 50;

/**
 * Loads the flows that are older than the one with the id `after`. With many queues, one request
 * reads only some of them, so this continues at each reply's `next_queue` and merges the replies.
 */
async function loadPage(queue?: string, after?: string): Promise<Page<Flow>> {
    const found: Flow[] = [];
    let hasMore = false;
    let from_queue: string | null = null;
    do {
        const part: FlowList = await get("flows", { queue, after, from_queue, limit: PAGE_SIZE });
        found.push(...part.flows);
        hasMore ||= part.next !== null;
        from_queue = part.next_queue;
    } while (from_queue);

    // Ids begin with the time of creation, so this puts the newest flows first.
    const rows = found.toSorted((a, b) => (a.id < b.id ? 1 : -1)).slice(0, PAGE_SIZE);
    const hasNextPage = hasMore || found.length > PAGE_SIZE;
    const lastId = rows.at(-1)?.id ?? null;
    return { rows, next: hasNextPage ? lastId : null };
}

export function FlowsScreen() {
    const empty = (
        <Empty icon={Workflow} title="No flows">
            Chains, batches and graphs of jobs appear here.
        </Empty>
    );
    return (
        <ListScreen
            label="Flows"
            columns={COLUMNS}
            rowKey={({ id }) => id}
            empty={empty}
            loadPage={loadPage}
        />
    );
}
