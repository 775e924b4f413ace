// The screen with the charts of one job type (all jobs of one name): attempts, failures, run time.
import { currentPeriod, failureRate, PeriodTabs } from "../components/monitoring/metrics";
import { Chart, type Series } from "../components/ui/chart";
import { Filters, useQueueFilter } from "../components/ui/form";
import { PageHeader } from "../components/ui/page";
import { Loaded } from "../components/ui/states";
import { compact, duration, percent } from "../lib/format";
import { usePoll } from "../lib/poll";
import { link, route } from "../lib/router";
import type { NameSeries } from "../lib/types";

const INTERVAL_MS = 10_000;

function Charts({ points, step }: NameSeries) {
    const times = points.map(({ at }) => Date.parse(at) / 1000);
    const attempts: Series[] = [
        { label: "Done", tone: "success", values: points.map(({ done }) => done), filled: true },
        {
            label: "Failed",
            tone: "danger",
            values: points.map(({ failed }) => failed),
            filled: true,
        },
    ];
    const failures: Series[] = [
        { label: "Failed attempts", tone: "danger", values: points.map(failureRate), filled: true },
    ];
    const runTime: Series[] = [
        { label: "Mean", tone: "info", values: points.map(({ run_mean }) => run_mean) },
    ];
    return (
        <div class="stack">
            <Chart
                title={`Attempts per ${duration(step)}`}
                times={times}
                series={attempts}
                format={compact}
            />
            <Chart title="Failure rate" times={times} series={failures} format={percent} />
            <Chart title="Run time" times={times} series={runTime} format={duration} />
        </div>
    );
}

export function JobTypeScreen({ name }: { name: string }) {
    const { queue } = route.value.query;
    const minutes = currentPeriod().value;
    const series = usePoll<NameSeries>("names/series", { name, queue, minutes }, INTERVAL_MS);
    const filters = [useQueueFilter()];
    return (
        <>
            <PageHeader
                title={name}
                subtitle={queue ? `In the queue ${queue}` : "In all queues"}
                back={{ label: "Job metrics", href: link("metrics", { queue, minutes }) }}
            >
                <a class="button" href={link("jobs", { name, queue })}>
                    View jobs
                </a>
                <PeriodTabs />
            </PageHeader>
            <Filters filters={filters} />
            <Loaded resource={series}>{(data) => <Charts {...data} />}</Loaded>
        </>
    );
}
