// Laravel's Bus::batch() batches. DashboardBatches.php in the Laravel package provides their API.
import { Boxes, CircleCheck } from "lucide-preact";
import { BulkButton } from "../components/actions/bulk-actions";
import { StateBadge } from "../components/ui/badge";
import { Card, PageHeader } from "../components/ui/page";
import { FlowProgress } from "../components/ui/progress";
import { Empty, Loaded, Notice } from "../components/ui/states";
import { Pager, Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { NO_VALUE, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { jobLink, link, route } from "../lib/router";
import type { Flow } from "../lib/types";
import { path } from "../lib/url";

/** Laravel does not know whether the jobs of an unfinished batch still exist. */
type Batch = Pick<
    Flow,
    "id" | "name" | "total" | "done" | "failed" | "created_at" | "finished_at"
> & {
    state: "unfinished" | "done" | "failed" | "cancelled";
};
type BatchList = { batches: Batch[]; next: string | null };
/** `chained` counts the jobs that follow a failed job in a chain, and so were never dispatched. */
type BatchDetails = Batch & {
    allows_failures: boolean;
    chained: number;
    failed_jobs: FailedJob[];
    next: string | null;
};
/** `is_dead` means that jobqueue has the job, and not only Laravel's table failed_jobs. */
type FailedJob = { id: string; name: string | null; error: string | null; is_dead: boolean };

const COLUMNS: Column<Batch>[] = [
    {
        title: "Batch",
        kind: "text",
        cell: ({ id, name }) => <a href={link(path`batches/${id}`)}>{name || id}</a>,
    },
    { title: "State", cell: ({ state }) => <StateBadge state={state} /> },
    { title: "Progress", kind: "text", cell: (row) => <FlowProgress flow={row} noun="Batch" /> },
    { title: "Created", cell: ({ created_at }) => <Time at={created_at} /> },
    { title: "Finished", cell: ({ finished_at }) => <Time at={finished_at} /> },
];

const FAILED_COLUMNS: Column<FailedJob>[] = [
    {
        title: "Job",
        kind: "text",
        cell: ({ id, name, is_dead }) =>
            is_dead ? <a href={jobLink(id)}>{name}</a> : (name ?? NO_VALUE),
    },
    { title: "Id", cell: ({ id }) => <code>{id}</code> },
    { title: "Error", kind: "text", cell: ({ error }) => error ?? "Retried or deleted" },
];

export function BatchesScreen() {
    const list = usePoll<BatchList>("batches", { after: route.value.query.after });
    return (
        <>
            <PageHeader title="Batches" />
            <Loaded resource={list}>
                {({ batches, next }) => (
                    <Card>
                        <Table
                            label="Batches"
                            columns={COLUMNS}
                            rows={batches}
                            rowKey={({ id }) => id}
                            empty={<Empty icon={Boxes} title="No batches" />}
                        />
                        <Pager next={next} />
                    </Card>
                )}
            </Loaded>
        </>
    );
}

/** The jobs on other pages may be dead too. The dialog counts them. */
const canRetry = ({ state, failed, failed_jobs }: BatchDetails) =>
    state !== "cancelled" &&
    (failed > failed_jobs.length || failed_jobs.some((job) => job.is_dead));

function Advice({ batch }: { batch: BatchDetails }) {
    const command = <code>php artisan queue:retry-batch {batch.id}</code>;
    if (batch.state === "cancelled") {
        if (batch.failed === 0) return null;
        return (
            <Notice tone="warning" title="The jobs of a cancelled batch cannot be retried here.">
                {!batch.allows_failures && "Without allowFailures(), a failure cancels the batch. "}
                A job that checks for the cancellation would count as done without working. Dispatch
                a new batch or, if the jobs do not check, run {command}.
            </Notice>
        );
    }
    return (
        <>
            {batch.chained > 0 && (
                <Notice tone="info">
                    Chains hold back {plural(batch.chained, "job")} until the failed jobs before
                    them have succeeded.
                </Notice>
            )}
            {batch.failed_jobs.some((job) => job.error && !job.is_dead) && (
                <Notice tone="info">
                    To retry the jobs in Laravel's failed_jobs table, run {command}.
                </Notice>
            )}
            {batch.state === "unfinished" && (
                <Notice tone="info">
                    Laravel waits for the remaining jobs, even if they were cancelled or deleted.
                    View jobs shows those that exist.
                </Notice>
            )}
        </>
    );
}

export function BatchScreen({ id }: { id: string }) {
    const tag = `batch:${id}`;
    const resource = usePoll<BatchDetails>(path`batches/${id}`, { after: route.value.query.after });
    return (
        <>
            <PageHeader
                title={resource.data?.name || "Batch"}
                subtitle={<code>{id}</code>}
                back={{ label: "Batches", href: link("batches") }}
                badge={resource.data && <StateBadge state={resource.data.state} />}
            >
                <a class="button" href={link("jobs", { tag })}>
                    View jobs
                </a>
                {resource.data && canRetry(resource.data) && (
                    <BulkButton
                        label="Retry failed jobs"
                        verb="Retry"
                        filter={{ state: "dead", tag }}
                    />
                )}
            </PageHeader>
            <Loaded resource={resource}>
                {(batch) => (
                    <>
                        <Advice batch={batch} />
                        <Card title="Progress" padded>
                            <FlowProgress flow={batch} noun="Batch" />
                        </Card>
                        <Card title="Failed jobs">
                            <Table
                                label="Failed jobs"
                                columns={FAILED_COLUMNS}
                                rows={batch.failed_jobs}
                                rowKey={(job) => job.id}
                                empty={<Empty icon={CircleCheck} title="No failed jobs" />}
                            />
                            <Pager next={batch.next} />
                        </Card>
                    </>
                )}
            </Loaded>
        </>
    );
}
