// One queue: its counts, limits and charts, and the actions that change it.
import { Gauge, Trash2 } from "lucide-preact";
import { MoveQueueButton, SideEffects } from "../components/actions/bulk-actions";
import { LimitsCard, SetBy } from "../components/actions/limits";
import { BacklogCard } from "../components/jobs/breakdown";
import { oldestDue } from "../components/jobs/job-state";
import {
    deadStat,
    MetricsCharts,
    PeriodTabs,
    SampleStatus,
    useOverview,
} from "../components/monitoring/metrics";
import { PauseQueueButton, QueueBadge } from "../components/monitoring/queue-table";
import { DialogButton } from "../components/ui/action";
import { stateLabel } from "../components/ui/badge";
import { Dialog } from "../components/ui/dialog";
import { NumberField } from "../components/ui/form";
import { PageHeader, Stats, type Stat } from "../components/ui/page";
import { Loaded } from "../components/ui/states";
import { post } from "../lib/api";
import { timeToEmpty } from "../lib/estimate";
import { compact, number, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { link } from "../lib/router";
import type { Cleared, Queue } from "../lib/types";
import { path } from "../lib/url";

const waitingJobs = (queue: Queue) => queue.ready + queue.delayed + queue.blocked;

function ClearDialog({ queue }: { queue: Queue }) {
    const jobs = plural(waitingJobs(queue), "job");

    async function clear(_values: unknown, closed: AbortSignal) {
        let deleted = 0;
        let reply: Cleared;
        do {
            reply = await post<Cleared>(path`queues/${queue.queue}/clear`);
            deleted += reply.deleted;
        } while (!reply.complete && !closed.aborted);
        return `Deleted ${plural(deleted, "job")}.${reply.complete ? "" : " Stopped before the end."}`;
    }

    return (
        <Dialog
            title={`Clear the queue ${queue.queue}?`}
            submitLabel={`Delete ${jobs}`}
            destructive
            stoppable
            onSubmit={clear}
        >
            <p>
                This permanently deletes <strong>{jobs}</strong> ({number(queue.ready)} ready,{" "}
                {number(queue.delayed)} delayed and {number(queue.blocked)} blocked), and any that
                are pushed in the meantime. Running and dead jobs are kept.
            </p>
            <SideEffects verb="Delete" />
        </Dialog>
    );
}

function CapacityDialog({ queue: { queue, capacity } }: { queue: Queue }) {
    async function save({ value }: Record<string, string>) {
        await post(path`queues/${queue}/capacity`, { value: value || 0 });
        return Number(value)
            ? `Set the capacity to ${plural(Number(value), "job")}.`
            : "Removed the capacity.";
    }

    return (
        <Dialog title="Set capacity" submitLabel="Save capacity" onSubmit={save}>
            <NumberField
                name="value"
                label="Capacity"
                hint="Pushes are refused while the queue has this many jobs, including dead ones. Leave it empty for no limit."
                value={capacity}
                min={0}
            />
        </Dialog>
    );
}

function queueStats(queue: Queue): Stat[] {
    const stateStat = (
        state: "ready" | "delayed" | "blocked" | "reserved" | "cancelled",
        note: string,
    ): Stat => ({
        label: stateLabel(state),
        value: compact(queue[state]),
        note,
        href: link("jobs", { queue: queue.queue, state }),
    });
    return [
        {
            label: "Backlog",
            value: compact(queue.backlog),
            note: queue.capacity ? `capacity ${number(queue.capacity)}` : "unlimited capacity",
        },
        { label: "Oldest due", ...oldestDue(queue) },
        { label: "Empty in", ...timeToEmpty(queue) },
        deadStat(queue, queue.queue),
        stateStat("ready", "waiting for a worker"),
        stateStat("delayed", "due later"),
        stateStat("blocked", "waiting for a limit or pause"),
        stateStat("reserved", "or prefetched by a worker"),
        ...(queue.cancelled > 0 ? [stateStat("cancelled", "will not run")] : []),
    ];
}

function History({ name }: { name: string }) {
    const overview = useOverview(name);
    return (
        <>
            <div class="page-header">
                <div class="row">
                    <h2>History</h2>
                    <SampleStatus sampledAt={overview.data?.sampled_at} />
                </div>
                <PeriodTabs />
            </div>
            <Loaded resource={overview}>{(data) => <MetricsCharts overview={data} />}</Loaded>
        </>
    );
}

export function QueueScreen({ name }: { name: string }) {
    const resource = usePoll<Queue>(path`queues/${name}`);
    const queue = resource.data;
    return (
        <>
            <PageHeader
                title={name}
                subtitle={queue?.pause && <SetBy {...queue.pause} />}
                back={{ label: "Queues", href: link("queues") }}
                badge={queue && <QueueBadge queue={queue} />}
            >
                {queue && (
                    <>
                        <PauseQueueButton queue={queue} />
                        {waitingJobs(queue) > 0 && <MoveQueueButton queue={name} />}
                        <DialogButton
                            label="Set capacity"
                            icon={Gauge}
                            dialog={<CapacityDialog queue={queue} />}
                        />
                        {waitingJobs(queue) > 0 && (
                            <DialogButton
                                label="Clear"
                                icon={Trash2}
                                variant="caution"
                                dialog={<ClearDialog queue={queue} />}
                            />
                        )}
                    </>
                )}
            </PageHeader>
            <Loaded resource={resource}>
                {(data) => (
                    <>
                        <Stats stats={queueStats(data)} />
                        <BacklogCard queue={data} />
                        <LimitsCard queue={data} />
                        <History name={name} />
                    </>
                )}
            </Loaded>
        </>
    );
}
