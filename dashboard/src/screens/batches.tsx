// Laravel's Bus::batch() batches. DashboardBatches.php in the Laravel package provides their API.
import { Boxes, CircleCheck } from "lucide-preact";
import { BulkButton } from "../components/actions/bulk-actions";
import { StateBadge } from "../components/ui/badge";
import { Card, PageHeader } from "../components/ui/page";
import { FlowProgress } from "../components/ui/progress";
import { Empty, Loaded, Notice } from "../components/ui/states";
import { Pager, Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { usePoll } from "../lib/poll";
import { jobLink, link, route } from "../lib/router";
import type { Flow } from "../lib/types";
import { path } from "../lib/url";

type Batch = Pick<
    Flow,
    "id" | "name" | "state" | "total" | "done" | "failed" | "created_at" | "finished_at"
>;
type BatchList = { batches: Batch[]; next: string | null };
type BatchDetails = Batch & { failed_jobs: FailedJob[]; next: string | null };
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
        cell: ({ id, name, is_dead }) => (is_dead ? <a href={jobLink(id)}>{name}</a> : name),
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

const canRetry = ({ state, failed_jobs, next }: BatchDetails) =>
    state !== "cancelled" && (next !== null || failed_jobs.some((job) => job.is_dead));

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
                        {batch.failed_jobs.some((job) => job.error && !job.is_dead) && (
                            <Notice tone="info">
                                To retry the jobs in Laravel's failed_jobs table, run
                                queue:retry-batch.
                            </Notice>
                        )}
                        {batch.state === "cancelled" && (
                            <Notice tone="warning">
                                The jobs of a cancelled batch cannot be retried here, because those
                                that check for the cancellation would do nothing. Dispatch a new
                                batch, or run queue:retry-batch.
                            </Notice>
                        )}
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
