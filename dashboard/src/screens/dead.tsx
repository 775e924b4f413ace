// Dead jobs, grouped by name and error.
import { CircleCheck } from "lucide-preact";
import { BulkActions } from "../components/bulk-actions";
import { Filters, useQueueFilter } from "../components/form";
import { Card, PageHeader } from "../components/page";
import { Empty, Loaded, Notice } from "../components/states";
import { Count, Pager, Table, type Column } from "../components/table";
import { Time } from "../components/time";
import { useDeadGroups } from "../lib/dead";
import { label, plural } from "../lib/format";
import { link, linkWith, route } from "../lib/router";
import type { DeadGroup, DeadGroups } from "../lib/types";
import { path } from "../lib/url";

const MAX_GROUPS_SHOWN = 200;

function columns(scan: DeadGroups): Column<DeadGroup>[] {
    const { query } = route.value;
    return [
        {
            title: "Job",
            kind: "text",
            cell: (group) => (
                <a href={link(path`dead/${group.key}`, query)}>
                    {group.display_name || "(no name)"}
                </a>
            ),
        },
        {
            title: "Error",
            kind: "text",
            cell: (group) => (
                <>
                    {group.error_class || label(group.reason ?? "unknown")}
                    <div class="detail">{group.error_message}</div>
                </>
            ),
        },
        { title: "Jobs", kind: "number", cell: (group) => <Count value={group.count} danger /> },
        { title: "Latest", cell: (group) => <Time at={group.latest_at} /> },
        {
            title: "Actions",
            kind: "actions",
            cell: (group) => <BulkActions scan={scan} queue={query.queue} group={group} />,
        },
    ];
}

function Groups({ scan }: { scan: DeadGroups }) {
    const { groups } = scan;
    return (
        <>
            <Table
                label="Dead job groups"
                columns={columns(scan)}
                rows={groups.slice(0, MAX_GROUPS_SHOWN)}
                rowKey={(group) => group.key}
                empty={
                    <Empty icon={CircleCheck} title="No dead jobs">
                        A job appears here when it has failed and will not be retried.
                    </Empty>
                }
            />
            {groups.length > 0 && (
                <Pager next={null}>
                    {plural(scan.scanned, "dead job")} in {plural(groups.length, "group")}
                    {groups.length > MAX_GROUPS_SHOWN &&
                        `; the largest ${MAX_GROUPS_SHOWN} are shown`}
                </Pager>
            )}
        </>
    );
}

export function DeadScreen() {
    const { queue, scan: extent } = route.value.query;
    const resource = useDeadGroups(queue, extent === "all");
    const scan = resource.data;
    return (
        <>
            <PageHeader
                title="Dead jobs"
                subtitle="Grouped by name and error. Open a group to see its stack trace."
            >
                <Filters filters={[useQueueFilter()]} />
                {scan && scan.groups.length > 0 && (
                    <BulkActions scan={scan} queue={queue} prominent />
                )}
            </PageHeader>
            {scan && !scan.complete && (
                <Notice tone="info" title="Partial counts.">
                    Only the newest {plural(scan.scanned, "dead job")} were grouped.{" "}
                    <a href={linkWith({ scan: "all" })}>Count all</a>
                </Notice>
            )}
            <Card>
                <Loaded resource={resource}>{(data) => <Groups scan={data} />}</Loaded>
            </Card>
        </>
    );
}
