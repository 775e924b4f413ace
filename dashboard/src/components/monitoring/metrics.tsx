// The period selector, sample status and charts, which the overview and a queue's screen share.
import { compact, duration, percent, plural, relative, secondsBetween } from "../../lib/format";
import { outage, usePoll } from "../../lib/poll";
import { durationRange, type Range } from "../../lib/range";
import { link, route } from "../../lib/router";
import type { Overview, Queue } from "../../lib/types";
import { Badge } from "../ui/badge";
import { Chart, type RangeSeries, type Series } from "../ui/chart";
import { Tabs } from "../ui/form";
import type { Stat } from "../ui/page";
import { useNow } from "../ui/time";

/** The values are those of the URL parameter `minutes`. */
const PERIODS = [
    { value: "60", label: "1 hour" },
    { value: "360", label: "6 hours" },
    { value: "1440", label: "24 hours" },
];

/** A rate per minute over less time than this would show more jobs than have run. */
const MIN_RATE_SECONDS = 60;
/** A chart keeps this many intervals even if the first ones have no data. */
const MIN_POINTS = 10;
const STALE_AFTER_MS = 60_000;

export function currentPeriod() {
    return PERIODS.find(({ value }) => value === route.value.query.minutes) ?? PERIODS[0]!;
}

export function PeriodTabs() {
    return <Tabs label="Period" param="minutes" current={currentPeriod().value} tabs={PERIODS} />;
}

/** Polls the totals and series of one queue, or of all queues, for the selected period. */
export function useOverview(queue?: string) {
    return usePoll<Overview>("overview", { minutes: currentPeriod().value, queue });
}

/** `sampledAt` is undefined while the screen loads, and null until the server has a sample. */
export function SampleStatus({ sampledAt }: { sampledAt: string | null | undefined }) {
    const now = useNow();
    if (sampledAt === undefined) return null;
    if (sampledAt === null) return <Badge tone="neutral">Waiting for the first sample</Badge>;

    if (outage.value) return <Badge tone="danger">Disconnected</Badge>;

    const at = Date.parse(sampledAt);
    const age = relative(sampledAt, Math.max(now, at));
    if (now - at > STALE_AFTER_MS) return <Badge tone="warning">Stale: sampled {age}</Badge>;
    return (
        <span title={`Sampled ${age}`}>
            <Badge tone="success">Live</Badge>
        </span>
    );
}

export function failureRate({ done, failed }: { done: number; failed: number }): number | null {
    return done + failed > 0 ? failed / (done + failed) : null;
}

function timeStat(name: string, mean: number | null, p95: Range | null): Stat {
    return {
        label: `${name} (mean)`,
        value: duration(mean),
        note: p95 ? `p95: ${durationRange(p95)}` : undefined,
    };
}

export function periodStats({ totals }: Overview): Stat[] {
    return [
        { label: "Jobs done", value: compact(totals.done), note: `in ${currentPeriod().label}` },
        {
            label: "Failure rate",
            value: percent(failureRate(totals) ?? 0),
            note: plural(totals.failed, "failed attempt"),
        },
        timeStat("Wait time", totals.wait_mean, totals.wait_p95),
        timeStat("Run time", totals.run_mean, totals.run_p95),
    ];
}

/** The server stops counting a queue's recently dead jobs here. */
const MAX_RECENTLY_DEAD = 1000;

export function deadStat(
    { dead, recently_dead: recent, recently_handed_over: handedOver }: Overview["totals"] | Queue,
    queue?: string,
): Stat {
    const count = `${compact(recent)}${recent >= MAX_RECENTLY_DEAD ? "+" : ""}`;
    const elsewhere = handedOver > 0 ? `, ${compact(handedOver)} handed over to the framework` : "";
    const hasFailures = dead + handedOver > 0;
    return {
        label: "Dead jobs",
        value: compact(dead),
        note: hasFailures ? `${count} in the last 15 min${elsewhere} →` : "nothing to review",
        href: link("dead", { queue }),
        tone: hasFailures && "danger",
    };
}

/** Drops the intervals before the first data, so that a short history fills the chart. */
function recordedPoints({ series }: Overview) {
    const first = series.findIndex(
        ({ done, failed, backlog }) => done + failed > 0 || backlog !== null,
    );
    return series.slice(Math.max(0, Math.min(first, series.length - MIN_POINTS)));
}

export function MetricsCharts({ overview }: { overview: Overview }) {
    const { step: intervalSeconds, series_end } = overview;
    const points = recordedPoints(overview);
    const times = points.map((point) => Date.parse(point.at) / 1000);

    // The last interval has not ended, so its count is divided by the time that has passed.
    const perMinute = (field: "done" | "failed") =>
        points.map((point) => {
            const seconds = Math.min(
                intervalSeconds,
                secondsBetween(point.at, series_end ?? point.at),
            );
            return seconds < MIN_RATE_SECONDS ? null : (60 * point[field]) / seconds;
        });
    const column = <K extends keyof Overview["series"][number]>(field: K) =>
        points.map((point) => point[field]);
    const timeChart = (title: string, kind: "wait" | "run") => {
        const mean: Series[] = [{ label: "Mean", tone: "success", values: column(`${kind}_mean`) }];
        const percentiles: RangeSeries[] = [
            { label: "p50", tone: "info", ranges: column(`${kind}_p50`) },
            { label: "p95", tone: "accent", ranges: column(`${kind}_p95`) },
            { label: "p99", tone: "warning", ranges: column(`${kind}_p99`) },
        ];
        return (
            <Chart
                title={title}
                times={times}
                series={mean}
                rangeSeries={percentiles}
                format={duration}
            />
        );
    };
    const throughput: Series[] = [
        { label: "Done", tone: "success", values: perMinute("done"), filled: true },
        { label: "Failed", tone: "danger", values: perMinute("failed"), filled: true },
    ];
    const failures: Series[] = [
        { label: "Failed attempts", tone: "danger", values: points.map(failureRate), filled: true },
    ];
    const backlog: Series[] = [
        { label: "Peak", tone: "accent", values: column("backlog"), filled: true },
    ];

    return (
        <div class="charts">
            <Chart
                title="Throughput per minute"
                times={times}
                series={throughput}
                format={compact}
            />
            <Chart title="Backlog" times={times} series={backlog} format={compact} />
            {timeChart("Wait time", "wait")}
            {timeChart("Run time", "run")}
            <Chart title="Failure rate" times={times} series={failures} format={percent} />
        </div>
    );
}
