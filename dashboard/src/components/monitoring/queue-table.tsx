// The table of queues, and the parts of it that a queue's own screen also uses.
import { Layers, Pause, Play } from "lucide-preact";
import { get, MAX_PAGE_SIZE, post } from "../../lib/api";
import { timeToEmpty } from "../../lib/estimate";
import { NO_VALUE } from "../../lib/format";
import { useResource } from "../../lib/poll";
import { link, queueLink } from "../../lib/router";
import { currentOrder, sortRows } from "../../lib/sort";
import type { Queue, QueueList, QueueSummary } from "../../lib/types";
import { path } from "../../lib/url";
import { pausedKindFor } from "../../lib/workers";
import { report } from "../actions/outcome";
import { jobsIn, pause, PauseDetails, PauseFields, ResumeButton } from "../actions/pauses";
import { DialogButton } from "../ui/action";
import { StateBadge, stateLabel } from "../ui/badge";
import { Dialog } from "../ui/dialog";
import { Name } from "../ui/name";
import { Empty, Loading } from "../ui/states";
import { Count, Table, type Column } from "../ui/table";
import { describeOldestDue } from "./oldest-due";

/** The default of `jobqueue status --max-age`. */
const BEHIND_AFTER_SECONDS = 300;

function statusOf(summary: Queue | QueueSummary) {
    const { queue, status, capacity, backlog, dead, oldest_due_age } = summary;
    if (status !== "paused" && capacity !== null && backlog + dead >= capacity) return "full";
    const paused = status === "no_worker" && pausedKindFor(queue);
    if (paused) return `${paused}_paused`;
    return status === "active" && (oldest_due_age ?? 0) > BEHIND_AFTER_SECONDS ? "behind" : status;
}

export const QueueBadge = ({ queue }: { queue: Queue | QueueSummary }) => (
    <StateBadge state={statusOf(queue)} />
);

function ResumeAllDialog({ queue }: { queue: string }) {
    const resume = () =>
        post(path`queues/${queue}/resume`, { all: true }).then(
            () => "The pause of all queues has ended.",
        );
    return (
        <Dialog title="All queues are paused" submitLabel="Resume all" onSubmit={resume}>
            <p>This resumes every queue that has not been paused individually.</p>
        </Dialog>
    );
}

export function PauseQueueButton({ queue: summary }: { queue: Queue | QueueSummary }) {
    const { queue, paused } = summary;
    const subject = { ...jobsIn(queue, {}), stillPaused: "All queues are still paused." };
    if (paused) {
        return (
            <ResumeButton
                icon={Play}
                subject={subject}
                seen={summary.pause}
                stillPausedDialog={<ResumeAllDialog queue={queue} />}
            />
        );
    }
    const dialog = (
        <Dialog
            title={`Pause the queue ${queue}?`}
            submitLabel="Pause"
            onSubmit={(values) => pause(subject, values).then(report)}
        >
            <p>Running jobs continue, and pushes are still accepted.</p>
            <PauseFields subjects={[subject]} />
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
        cell: ({ queue, pause: current }) => (
            <>
                <a href={queueLink(queue)}>
                    <Name>{queue}</Name>
                </a>
                {current && (
                    <div class="detail">
                        <PauseDetails pause={current} />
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
        cell: (row) => <Explained {...describeOldestDue(row, row.queue)} />,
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
