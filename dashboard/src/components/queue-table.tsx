// The table of queues, and the parts of it that a queue's own screen also uses.
import { Layers } from "lucide-preact";
import { post, type ApiError } from "../lib/api";
import { duration, label } from "../lib/format";
import { link, queueLink } from "../lib/router";
import type { Queue, QueueList, QueueSummary } from "../lib/types";
import { path } from "../lib/url";
import { PauseToggle } from "./action";
import { StateBadge } from "./badge";
import { Dialog, openDialog } from "./dialog";
import { Empty, Loading } from "./states";
import { Count, Table, type Column } from "./table";

export function QueueBadge({ queue }: { queue: Queue | QueueSummary }) {
    const isFull = queue.capacity !== null && queue.backlog >= queue.capacity;
    return <StateBadge state={queue.paused ? "paused" : isFull ? "full" : "active"} />;
}

function ResumeAllDialog({ queue }: { queue: string }) {
    const resume = () =>
        post(path`queues/${queue}/resume`, { all: true }).then(() => "Resumed the queues.");
    return (
        <Dialog title="All queues are paused" submitLabel="Resume all" onSubmit={resume}>
            <p>This resumes every queue that has not been paused individually.</p>
        </Dialog>
    );
}

export function PauseQueueButton({ queue: { queue, paused } }: { queue: Queue | QueueSummary }) {
    async function toggle() {
        try {
            await post(path`queues/${queue}/${paused ? "resume" : "pause"}`);
        } catch (error) {
            if ((error as ApiError).code !== "conflict") throw error;
            openDialog(<ResumeAllDialog queue={queue} />);
            return null;
        }
        return `${paused ? "Resumed" : "Paused"} the queue ${queue}.`;
    }
    return <PauseToggle paused={paused} run={toggle} />;
}

function stateColumn(state: "ready" | "delayed" | "blocked" | "reserved"): Column<QueueSummary> {
    return {
        title: label(state),
        kind: "number",
        cell: (row) => (
            <Count value={row[state]} href={link("jobs", { queue: row.queue, state })} />
        ),
    };
}

const COLUMNS: Column<QueueSummary>[] = [
    { title: "Queue", kind: "text", cell: ({ queue }) => <a href={queueLink(queue)}>{queue}</a> },
    { title: "Status", cell: (row) => <QueueBadge queue={row} /> },
    ...(["ready", "delayed", "blocked", "reserved"] as const).map(stateColumn),
    {
        title: "Dead",
        kind: "number",
        cell: ({ queue, dead }) => <Count value={dead} href={link("dead", { queue })} danger />,
    },
    { title: "Oldest ready", kind: "number", cell: (row) => duration(row.oldest_ready_age) },
    { title: "Done (1 h)", kind: "number", cell: (row) => <Count value={row.done} /> },
    { title: "Failed (1 h)", kind: "number", cell: (row) => <Count value={row.failed} /> },
    { title: "Actions", kind: "actions", cell: (row) => <PauseQueueButton queue={row} /> },
];

export function QueueTable({ list, filtered }: { list: QueueList; filtered?: boolean }) {
    if (list.sampled_at === null) return <Loading />;
    const empty = filtered ? (
        <Empty icon={Layers} title="No queues match" />
    ) : (
        <Empty icon={Layers} title="No queues yet">
            A queue appears when a job is pushed to it.
        </Empty>
    );
    return (
        <Table
            label="Queues"
            columns={COLUMNS}
            rows={list.queues}
            rowKey={(row) => row.queue}
            empty={empty}
        />
    );
}
