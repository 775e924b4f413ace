// The overview's card "Failing now": the job types that have failed recently, with their last error
// and the hosts on which jobs failed.
import { get } from "../../lib/api";
import { mergeBreakdowns, valuesOf } from "../../lib/breakdown";
import { duration, number, plural } from "../../lib/format";
import { usePoll, useResource } from "../../lib/poll";
import { jobLink, jobTypeLink, link } from "../../lib/router";
import type { Breakdown, FailingList, FailingName, NameSeries } from "../../lib/types";
import { withQuery } from "../../lib/url";
import { BulkButton, recentlyFailedJobFilters } from "../actions/bulk-actions";
import { PauseButton } from "../actions/limits";
import { errorText } from "../jobs/job-state";
import { Name } from "../ui/name";
import { Card, CardFooter } from "../ui/page";
import { Table, type Column } from "../ui/table";
import { Time } from "../ui/time";

const INTERVAL_MS = 5000;
const DETAILS_INTERVAL_MS = 30_000;
const NAMES_SHOWN = 5;
const HOSTS_SHOWN = 5;

/** A trend shows the last three hours of a six-hour series, which has a point per ten minutes. */
const TREND_POINTS = 18;
const SERIES_MINUTES = 360;

/** Draws the done and failed attempts of each interval as stacked bars. */
function Trend({ name, queue }: { name: string; queue: string }) {
    const params = { name, queue, minutes: SERIES_MINUTES };
    const { data } = usePoll<NameSeries>("names/series", params, DETAILS_INTERVAL_MS);
    const points = data?.points.slice(-TREND_POINTS) ?? [];
    const peak = Math.max(1, ...points.map(({ done, failed }) => done + failed));
    const height = (count: number) => ({ height: `${(100 * count) / peak}%` });
    return (
        <a
            class="trend"
            href={withQuery(jobTypeLink(name), { queue, minutes: SERIES_MINUTES })}
            aria-label={`Charts of ${name}`}
        >
            {points.map(({ done, failed }) => (
                <span>
                    <span class="tone-danger" style={height(failed)} />
                    <span class="tone-success" style={height(done)} />
                </span>
            ))}
        </a>
    );
}

function Actions({ name, queue }: { name: string; queue: string }) {
    return (
        <>
            <PauseButton queues={[queue]} target={{ name }} />
            <BulkButton
                label="Retry now"
                verb="Retry"
                filter={recentlyFailedJobFilters({ queue, name })}
            />
        </>
    );
}

const COLUMNS: Column<FailingName>[] = [
    {
        title: "Job type",
        kind: "text",
        cell: ({ display_name: name, queue }) => (
            <>
                <a href={link("jobs", { queue, name })}>
                    <Name>{name ?? "(other names)"}</Name>
                </a>
                <div class="detail">in {queue}</div>
            </>
        ),
    },
    {
        title: "Last error",
        kind: "text",
        cell: ({ job_id, error_class, error_message }) => (
            <a class="detail error" href={job_id ? jobLink(job_id) : undefined}>
                {errorText(error_class, error_message) || "No error was recorded"}
            </a>
        ),
    },
    {
        title: "Failed",
        kind: "number",
        cell: ({ failed, done }) => `${number(failed)} of ${number(failed + done)}`,
    },
    { title: "Latest", cell: (row) => <Time at={row.last_failed_at} /> },
    {
        title: "Last 3 hours",
        cell: ({ display_name: name, queue }) => name && <Trend name={name} queue={queue} />,
    },
    {
        title: "Actions",
        kind: "actions",
        cell: ({ display_name: name, queue }) => name && <Actions name={name} queue={queue} />,
    },
];

async function loadHosts() {
    const [retrying, dead] = await Promise.all([
        get<Breakdown>("breakdown", { state: "retrying" }),
        get<Breakdown>("breakdown", { state: "dead", newer_than: "1h" }),
    ]);
    return valuesOf(mergeBreakdowns(retrying, dead), "worker").slice(0, HOSTS_SHOWN);
}

function Hosts() {
    const hosts = useResource("hosts", loadHosts, DETAILS_INTERVAL_MS).data ?? [];
    if (hosts.length === 0) return null;
    return (
        <CardFooter>
            Recently failed on{" "}
            {hosts.map(({ value: worker, jobs }, index) => [
                index > 0 && ", ",
                <a href={link("jobs", { worker })}>{worker}</a>,
                ` (${plural(jobs, "job")})`,
            ])}
        </CardFooter>
    );
}

export function FailingCard() {
    const { data } = usePoll<FailingList>("failing", {}, INTERVAL_MS);
    if (!data?.names.length) return null;
    const { names, span: seconds } = data;
    const wholeMinutes = Math.round(seconds / 60);
    const aside =
        names.length > NAMES_SHOWN ? (
            <a href={link("metrics", { sort: "failed" })}>View all {names.length} job types</a>
        ) : (
            `Attempts in the last ${duration(60 * wholeMinutes)}`
        );
    return (
        <Card title="Failing now" aside={aside}>
            <Table
                label="Failing job types"
                columns={COLUMNS}
                rows={names.slice(0, NAMES_SHOWN)}
                rowKey={({ queue, name }) => `${queue},${name}`}
            />
            <Hosts />
        </Card>
    );
}
