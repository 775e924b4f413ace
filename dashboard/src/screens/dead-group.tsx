// One group of dead jobs: the stack trace of the latest job, the bulk actions, and the jobs.
import { CircleCheck, SearchX } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { Badge } from "../components/badge";
import { BulkActions } from "../components/bulk-actions";
import { JobError } from "../components/job-error";
import { JobTable } from "../components/job-table";
import { Card, PageHeader } from "../components/page";
import { Empty, Loaded } from "../components/states";
import { Pager } from "../components/table";
import { Time } from "../components/time";
import { jobNoun, useDeadGroups } from "../lib/dead";
import { label, plural } from "../lib/format";
import { ONCE, usePoll } from "../lib/poll";
import { jobLink, link, linkWith, route } from "../lib/router";
import type { DeadGroup, Job, JobList } from "../lib/types";
import { path } from "../lib/url";

const PAGE_SIZE = 20;

function SampleError({ group }: { group: DeadGroup }) {
    // The job is not reloaded for each newer one, which would disturb someone reading the trace.
    const [id, setId] = useState(group.latest_id);
    const job = usePoll<Job>(path`jobs/${id}`, {}, ONCE);
    const isGone = job.error?.status === 404;
    useEffect(() => {
        if (isGone) setId(group.latest_id);
    }, [isGone, group.latest_id]);

    return (
        <Card title="Error" aside={<a href={jobLink(id)}>View this job</a>}>
            <Loaded resource={job}>
                {({ last_error, reason }) => (
                    <div class="card-body">
                        <JobError {...(last_error ?? { message: label(reason ?? "unknown") })} />
                    </div>
                )}
            </Loaded>
        </Card>
    );
}

function GroupJobs({ group }: { group: DeadGroup }) {
    const { queue, reason, after } = route.value.query;
    const list = usePoll<JobList>(
        "jobs",
        { state: "dead", key: group.key, queue, reason, after, limit: PAGE_SIZE },
        ONCE,
    );
    return (
        <Card title="Jobs">
            <Loaded resource={list}>
                {({ jobs, next }) => (
                    <>
                        <JobTable
                            jobs={jobs}
                            empty={<Empty icon={SearchX} title="No jobs on this page" />}
                        />
                        <Pager next={next} />
                    </>
                )}
            </Loaded>
        </Card>
    );
}

function NoGroup({ complete }: { complete: boolean }) {
    return (
        <Card>
            {complete ? (
                <Empty icon={CircleCheck} title="No dead jobs in this group">
                    They have been retried or deleted.
                </Empty>
            ) : (
                <Empty icon={SearchX} title="This group is not among the newest dead jobs">
                    <a href={linkWith({ scan: "all" })}>Search all dead jobs</a>
                </Empty>
            )}
        </Card>
    );
}

export function DeadGroupScreen({ groupKey }: { groupKey: string }) {
    const { queue, reason, scan: extent } = route.value.query;
    const resource = useDeadGroups({ queue, reason }, extent === "all");
    const scan = resource.data;
    const group = scan?.groups.find(({ key }) => key === groupKey);
    return (
        <>
            <PageHeader
                title={group?.display_name || "Dead jobs"}
                back={{ label: "Dead jobs", href: link("dead", { queue, reason, scan: extent }) }}
                badge={
                    group && (
                        <Badge tone="danger">
                            {!scan?.complete && "At least "}
                            {plural(group.count, jobNoun({ reason }))}
                        </Badge>
                    )
                }
                subtitle={
                    group && (
                        <>
                            The latest died <Time at={group.latest_at} /> in the queue {group.queue}
                            .
                        </>
                    )
                }
            >
                {scan && group && (
                    <BulkActions scan={scan} filter={{ queue, reason }} group={group} prominent />
                )}
            </PageHeader>
            <Loaded resource={resource}>
                {({ complete }) =>
                    group ? (
                        <>
                            <SampleError key={group.key} group={group} />
                            <GroupJobs group={group} />
                        </>
                    ) : (
                        <NoGroup complete={complete} />
                    )
                }
            </Loaded>
        </>
    );
}
