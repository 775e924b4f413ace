// The table of queues, and the parts of it that a queue's own screen also uses.
import { Layers, Pause, Play } from "lucide-preact";
import { get, MAX_PAGE_SIZE, post, type ApiError } from "../../lib/api";
import { timeToEmpty } from "../../lib/estimate";
import { NO_VALUE } from "../../lib/format";
import { useResource } from "../../lib/poll";
import { link, queueLink } from "../../lib/router";
import { currentOrder, sortRows } from "../../lib/sort";
import type { Queue, QueueList, QueueSummary } from "../../lib/types";
import { path } from "../../lib/url";
import { SetBy } from "../actions/limits";
import { oldestDue } from "../jobs/job-state";
import { ActionButton, DialogButton } from "../ui/action";
import { StateBadge, stateLabel } from "../ui/badge";
import { Dialog, openDialog } from "../ui/dialog";
import { PauseFields } from "../ui/form";
import { Name } from "../ui/name";
import { Empty, Loading } from "../ui/states";
import { Count, Table, type Column } from "../ui/table";

/** The default of `jobqueue status --max-age`. */
const BEHIND_AFTER_SECONDS = 300;

function statusOf({ status, capacity, backlog, dead, oldest_due_age }: Queue | QueueSummary) {
    if (status !== "paused" && capacity !== null && backlog + dead >= capacity) return "full";
    return status === "active" && (oldest_due_age ?? 0) > BEHIND_AFTER_SECONDS ? "behind" : status;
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

type CountedState = "ready" | "delayed" | "blocked" | "reserved";

const sortBy = (name: "queue" | CountedState | "dead" | "done" | "failed") => ({
    name,
    value: (row: QueueSummary) => row[name],
});

function stateColumn(state: CountedState): Column<QueueSummary> {
    return {
        title: stateLabel(state),
        sort: sortBy(state),
        kind: "number",
        cell: (row) => (
            <Count value={row[state]} href={link("jobs", { queue: row.queue, state })} />
        ),
    };
}

function Explained({ value, note }: { value: string; note: string }) {
    return (
        <>
            {value} {value !== NO_VALUE && <div class="explanation">{note}</div>}
        </>
    );
}

const COLUMNS: Column<QueueSummary>[] = [
    {
        title: "Queue",
        sort: sortBy("queue"),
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
    {
        title: "Status",
        sort: { name: "status", value: statusOf },
        cell: (row) => <QueueBadge queue={row} />,
    },
    ...(["ready", "delayed", "blocked", "reserved"] as const).map(stateColumn),
    {
        title: "Dead",
        sort: sortBy("dead"),
        kind: "number",
        cell: ({ queue, dead }) => <Count value={dead} href={link("dead", { queue })} danger />,
    },
    {
        title: "Oldest due",
        sort: { name: "oldest", value: (row) => row.oldest_due_age ?? -1 },
        kind: "number",
        cell: (row) => <Explained {...oldestDue(row)} />,
    },
    {
        title: "Empty in",
        sort: { name: "empty_in", value: (row) => timeToEmpty(row).seconds },
        kind: "number",
        cell: (row) => <Explained {...timeToEmpty(row)} />,
    },
    {
        title: "Done (1 h)",
        sort: sortBy("done"),
        kind: "number",
        cell: (row) => <Count value={row.done} />,
    },
    {
        title: "Failed (1 h)",
        sort: sortBy("failed"),
        kind: "number",
        cell: (row) => <Count value={row.failed} />,
    },
    { title: "Actions", kind: "actions", cell: (row) => <PauseQueueButton queue={row} /> },
];

/** Polls all matching queues, because the server lists them only by name. */
export function useQueues(search = "") {
    async function load(stopped: AbortSignal) {
        const params = { search, limit: MAX_PAGE_SIZE };
        const list = await get<QueueList>("queues", params);
        while (list.next && !stopped.aborted) {
            const page = await get<QueueList>("queues", { ...params, after: list.next });
            list.queues.push(...page.queues);
            list.next = page.next;
        }
        return list;
    }
    return useResource(search, load);
}

interface QueueTableProps {
    list: QueueList;
    /** The range of the sorted queues to show. */
    start?: number;
    end: number;
    filtered?: boolean;
}

export function QueueTable({ list, start, end, filtered }: QueueTableProps) {
    // The server has not finished its first count of the jobs.
    if (list.sampled_at === null) return <Loading />;
    const order = currentOrder(COLUMNS.flatMap(({ sort }) => sort ?? []));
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
            rows={sortRows(list.queues, order).slice(start, end)}
            order={order}
            rowKey={(row) => row.queue}
            empty={empty}
        />
    );
}
