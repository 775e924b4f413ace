// The names, groups, tags and arguments that fill a queue, as far as its next jobs show.
import { plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { link } from "../lib/router";
import type { JobList, JobSummary, Queue, QueueSummary } from "../lib/types";
import { argumentSelectors } from "./arguments";
import { Card, Properties } from "./page";

const INTERVAL_MS = 15_000;
const MIN_JOBS = 20;
const VALUES_SHOWN = 3;

export const dueJobs = ({ ready, blocked }: Queue | QueueSummary) => ready + blocked;

function Sample({ queue, state }: { queue: string; state: string }) {
    const list = usePoll<JobList>("jobs", { queue, state, limit: 200 }, INTERVAL_MS);
    const jobs = list.data?.jobs ?? [];

    function mostCommon(param: string, valuesOf: (job: JobSummary) => string | string[] | null) {
        const counts = new Map<string, number>();
        for (const value of jobs.flatMap((job) => valuesOf(job) || [])) {
            counts.set(value, (counts.get(value) ?? 0) + 1);
        }
        const top = [...counts].sort((a, b) => b[1] - a[1]).slice(0, VALUES_SHOWN);
        const lines = top.map(([value, count]) => (
            <div key={value}>
                <a href={link("jobs", { queue, state: "waiting", [param]: value })}>{value}</a>{" "}
                <span class="muted">({plural(count, "job")})</span>
            </div>
        ));
        return top.length > 0 && lines;
    }

    return (
        <Card
            title={`Waiting in ${queue}`}
            aside={`Most common among ${plural(jobs.length, "job")}`}
        >
            <Properties
                entries={[
                    ["Name", mostCommon("name", (job) => job.display_name)],
                    ["Group", mostCommon("group", (job) => job.group)],
                    ["Tag", mostCommon("tag", (job) => job.tags)],
                    ["Argument", mostCommon("arg", argumentSelectors)],
                ]}
            />
        </Card>
    );
}

export function BacklogCard({ queue }: { queue?: Queue | QueueSummary }) {
    if (!queue || dueJobs(queue) < MIN_JOBS) return null;
    return <Sample queue={queue.queue} state={queue.blocked > queue.ready ? "blocked" : "ready"} />;
}
