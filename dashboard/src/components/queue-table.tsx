// The table of queues, and the parts of it that a queue's own screen also uses.
import { Layers, Pause, Play } from "lucide-preact";
import { post, type ApiError } from "../lib/api";
import { duration } from "../lib/format";
import { link, queueLink } from "../lib/router";
import type { Queue, QueueList, QueueSummary } from "../lib/types";
import { path } from "../lib/url";
import { ActionButton, DialogButton } from "./action";
import { StateBadge, stateLabel } from "./badge";
import { Dialog, openDialog } from "./dialog";
import { PauseFields } from "./form";
import { Name } from "./name";
import { SetBy } from "./set-by";
import { Empty, Loading } from "./states";
import { Count, Table, type Column } from "./table";

function statusOf({ status, capacity, backlog, dead }: Queue | QueueSummary) {
    const isFull = capacity !== null && backlog + dead >= capacity;
    return isFull && status !== "paused" ? "full" : status;
}

export const QueueBadge = ({ queue }: { queue: Queue | QueueSummary }) => (
    <StateBadge state={statusOf(queue)} />
);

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
    const pause = (values: Record<string, string>) =>
        post(path`queues/${queue}/pause`, values).then(() => `Paused the queue ${queue}.`);

    async function resume() {
        try {
            await post(path`queues/${queue}/resume`);
        } catch (error) {
            // A conflict means that the pause of all queues still applies to this one.
            if ((error as ApiError).code !== "conflict") throw error;
            openDialog(<ResumeAllDialog queue={queue} />);
            return null;
        }
        return `Resumed the queue ${queue}.`;
    }

    if (paused) return <ActionButton label="Resume" icon={Play} run={resume} />;
    const dialog = (
        <Dialog title={`Pause the queue ${queue}?`} submitLabel="Pause" onSubmit={pause}>
            <p>Running jobs continue, and pushes are still accepted.</p>
            <PauseFields />
        </Dialog>
    );
    return <DialogButton label="Pause" icon={Pause} dialog={dialog} />;
}

function stateColumn(state: "ready" | "delayed" | "blocked" | "reserved"): Column<QueueSummary> {
    return {
        title: stateLabel(state),
        kind: "number",
        cell: (row) => (
            <Count value={row[state]} href={link("jobs", { queue: row.queue, state })} />
        ),
    };
}

const COLUMNS: Column<QueueSummary>[] = [
    {
        title: "Queue",
        kind: "text",
        cell: ({ queue, pause }) => (
            <>
                <a href={queueLink(queue)}>
                    <Name>{queue}</Name>
                </a>
                {pause && (
                    <div class="detail">
                        <SetBy {...pause} />
                    </div>
                )}
            </>
        ),
    },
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
    // The server has not finished its first count of the jobs.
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
