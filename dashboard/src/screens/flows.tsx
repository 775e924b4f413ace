// The list of flows.
import { Workflow } from "lucide-preact";
import { FlowState } from "../components/jobs/flow-state";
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
    { title: "State", cell: (flow) => <FlowState flow={flow} /> },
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

/** How long a page keeps looking for flows among those of single child jobs, which are not listed. */
const TIME_LIMIT_MS = 1000;

/**
 * Loads some flows that are older than the id `after`. With many queues, one request reads only
 * some of them, so this continues at each reply's `next_queue` and merges the replies.
 */
async function loadPart(queue?: string, after?: string | null): Promise<Page<Flow>> {
    const found: Flow[] = [];
    // Ids begin with the time of creation. Older flows than this may be missing from some reply.
    let next = "";
    let from_queue: string | null = null;
    do {
        const reply: FlowList = await get("flows", { queue, after, from_queue, limit: PAGE_SIZE });
        found.push(...reply.flows);
        if (reply.next && reply.next > next) next = reply.next;
        from_queue = reply.next_queue;
    } while (from_queue);

    const rows = found.filter(({ id }) => id >= next).sort((a, b) => (a.id < b.id ? 1 : -1));
    return { rows, next: next || null };
}

async function loadPage(queue?: string, after?: string): Promise<Page<Flow>> {
    const deadline = performance.now() + TIME_LIMIT_MS;
    let { rows, next } = await loadPart(queue, after);
    while (next && rows.length < PAGE_SIZE && performance.now() < deadline) {
        const part = await loadPart(queue, next);
        rows = [...rows, ...part.rows];
        next = part.next;
    }
    if (rows.length <= PAGE_SIZE) return { rows, next };
    return { rows: rows.slice(0, PAGE_SIZE), next: rows[PAGE_SIZE - 1]!.id };
}

export function FlowsScreen() {
    const empty = (
        <Empty icon={Workflow} title="No flows">
            Chains, batches and graphs of jobs appear here. A single child job is on its parent's
            page.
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
