// Shows a breakdown, which reveals, for example, that one customer fills a queue.
import { valuesOf } from "../../lib/breakdown";
import { countDueJobs } from "../../lib/estimate";
import type { Filter } from "../../lib/filter";
import { compact, plural, size } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { link } from "../../lib/router";
import type { Breakdown, BreakdownValue, Queue, QueueSummary } from "../../lib/types";
import { Name } from "../ui/name";
import { Card } from "../ui/page";

/** The rows of a column. A few are often used up by values that all jobs share, like a locale. */
const VALUES_SHOWN = 6;
/** A value is shown only if more than this fraction of the jobs have it. */
const MIN_SHARE = 0.05;
const LARGE_PAYLOAD_BYTES = 10_000;
const TITLES = {
    name: "Job type",
    arg: "Argument",
    tag: "Tag",
    group: "Group",
    error: "Error",
    worker: "Host",
    queue: "Queue",
};

interface BreakdownProps {
    breakdown: Breakdown;
    filter: Filter;
}

function termsOf({ field, value, text }: BreakdownValue, { state }: Filter): Filter {
    if (field !== "error") return { [field]: value };
    // Only dead jobs can be selected by their exact error. Others are searched for its class.
    if (state === "dead") return { key: value };
    const [errorClass] = text.split(": ");
    return { search: errorClass };
}

interface ColumnProps extends BreakdownProps {
    title: string;
    values: BreakdownValue[];
    measure: "jobs" | "bytes";
}

function Column({ title, values, measure, breakdown, filter }: ColumnProps) {
    if (values.length === 0) return null;
    return (
        <div>
            <h3>{title}</h3>
            <ul aria-label={title}>
                {values.slice(0, VALUES_SHOWN).map((entry) => (
                    <li
                        key={entry.value}
                        style={{ "--share": `${(100 * entry[measure]) / breakdown[measure]}%` }}
                    >
                        <a href={link("jobs", { ...filter, ...termsOf(entry, filter) })}>
                            <Name>{entry.text}</Name>
                        </a>
                        {measure === "jobs" ? compact(entry.jobs) : size(entry.bytes)}
                    </li>
                ))}
            </ul>
        </div>
    );
}

export function BreakdownColumns(props: BreakdownProps) {
    const { breakdown, filter } = props;
    const large = valuesOf(breakdown, "name")
        .filter(({ bytes, jobs }) => bytes / jobs >= LARGE_PAYLOAD_BYTES)
        .sort((a, b) => b.bytes - a.bytes);

    function isWorthShowing({ field, value, jobs }: BreakdownValue) {
        const isCommon = jobs > Math.max(1, MIN_SHARE * breakdown.jobs);
        const isInFilter = value === filter[field === "error" ? "key" : field];
        return isCommon && !isInFilter;
    }

    return (
        <div class="breakdown">
            {Object.entries(TITLES).map(([field, title]) => (
                <Column
                    {...props}
                    title={title}
                    values={valuesOf(breakdown, field as keyof typeof TITLES).filter(
                        isWorthShowing,
                    )}
                    measure="jobs"
                />
            ))}
            <Column {...props} title="Large payloads" values={large} measure="bytes" />
        </div>
    );
}

/** "Most common among the first 1,000 jobs". */
export const describeBreakdown = ({ jobs, complete }: Breakdown, noun = "job") =>
    `Most common among ${complete ? "" : "the first "}${plural(jobs, noun)}`;

const BACKLOG_INTERVAL_MS = 15_000;
const MIN_BACKLOG = 20;

function Backlog({ queue, state }: { queue: string; state: string }) {
    const { data } = usePoll<Breakdown>("breakdown", { queue, state }, BACKLOG_INTERVAL_MS);
    if (!data) return null;
    return (
        <Card title={`Waiting in ${queue}`} aside={describeBreakdown(data)}>
            <BreakdownColumns breakdown={data} filter={{ queue, state: "waiting" }} />
        </Card>
    );
}

/**
 * Shows what fills a queue, if it has a backlog. It examines the ready jobs or those that a limit
 * or pause blocks, whichever are more.
 */
export function BacklogCard({ queue }: { queue?: Queue | QueueSummary }) {
    if (!queue || countDueJobs(queue) < MIN_BACKLOG) return null;
    return (
        <Backlog queue={queue.queue} state={queue.blocked > queue.ready ? "blocked" : "ready"} />
    );
}
