// Throughput, failures and run times for each job name.
import { Timer } from "lucide-preact";
import { PauseButton } from "../components/actions/limits";
import { currentPeriod, failureRate, PeriodTabs } from "../components/monitoring/metrics";
import { Filters, Tabs, useQueueFilter } from "../components/ui/form";
import { Name } from "../components/ui/name";
import { Card, CardFooter, PageHeader } from "../components/ui/page";
import { Empty, Loaded } from "../components/ui/states";
import { Count, Table, type Column } from "../components/ui/table";
import { bytes, duration, NO_VALUE, number, percent, plural, roughDuration } from "../lib/format";
import { usePoll } from "../lib/poll";
import { jobTypeLink, queueLink, route } from "../lib/router";
import type { NameList, NameMetrics } from "../lib/types";
import { withQuery } from "../lib/url";

const INTERVAL_MS = 10_000;
const ORDERS = [
    { value: "run_mean", label: "Slowest" },
    { value: "run_total", label: "Most time" },
    { value: "done", label: "Most done" },
    { value: "failed", label: "Most failed" },
    { value: "cpu_time", label: "Most CPU" },
    { value: "peak_memory", label: "Most memory" },
];

function columns(periodSeconds: number): Column<NameMetrics>[] {
    const { minutes } = route.value.query;
    return [
        {
            title: "Job",
            kind: "text",
            cell: ({ display_name: name, queue }) =>
                name === null ? (
                    "(other names)"
                ) : (
                    <a href={withQuery(jobTypeLink(name), { queue, minutes })}>
                        <Name>{name}</Name>
                    </a>
                ),
        },
        {
            title: "Queue",
            cell: ({ queue }) => (
                <a href={withQuery(queueLink(queue), { minutes })}>
                    <Name>{queue}</Name>
                </a>
            ),
        },
        { title: "Done", kind: "number", cell: (row) => <Count value={row.done} /> },
        {
            title: "Per minute",
            kind: "number",
            cell: (row) => number((60 * row.done) / periodSeconds),
        },
        { title: "Failed", kind: "number", cell: (row) => <Count value={row.failed} danger /> },
        {
            title: "Failure rate",
            kind: "number",
            cell: (row) => {
                const rate = failureRate(row);
                return rate === null ? NO_VALUE : percent(rate);
            },
        },
        { title: "Mean", kind: "number", cell: (row) => duration(row.run_mean) },
        { title: "Longest", kind: "number", cell: (row) => duration(row.run_max) },
        { title: "Total time", kind: "number", cell: (row) => duration(row.run_total) },
        { title: "CPU", kind: "number", cell: (row) => duration(row.cpu_time) },
        { title: "Peak memory", kind: "number", cell: (row) => bytes(row.peak_memory) },
        {
            title: "Actions",
            kind: "actions",
            cell: (row) => <PauseButton queues={[row.queue]} target={{ name: row.display_name }} />,
        },
    ];
}

export function MetricsScreen() {
    const { queue, sort = "run_mean" } = route.value.query;
    const period = currentPeriod();
    const list = usePoll<NameList>("names", { minutes: period.value, queue, sort }, INTERVAL_MS);
    const filters = [useQueueFilter()];
    return (
        <>
            <PageHeader title="Job metrics">
                <Tabs label="Order" param="sort" current={sort} tabs={ORDERS} />
                <PeriodTabs />
            </PageHeader>
            <Filters filters={filters} />
            <Loaded resource={list}>
                {({ names, total, span }) => (
                    <Card
                        title={`The last ${roughDuration(span)}`}
                        aside={<span class="muted">Counted in intervals of 10 minutes</span>}
                    >
                        <Table
                            label="Job names"
                            columns={columns(span)}
                            rows={names}
                            rowKey={(row) => `${row.queue},${row.name ?? ""}`}
                            empty={<Empty icon={Timer} title={`No jobs ran in ${period.label}`} />}
                        />
                        {total > names.length && (
                            <CardFooter>
                                The first {names.length} of {plural(total, "name")}.
                            </CardFooter>
                        )}
                    </Card>
                )}
            </Loaded>
        </>
    );
}
