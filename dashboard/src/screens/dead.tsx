// Dead jobs, grouped by name and error.
import { CircleCheck } from "lucide-preact";
import { BulkActions } from "../components/bulk-actions";
import { Filters, Tabs, useQueueFilter } from "../components/form";
import { Card, PageHeader } from "../components/page";
import { Empty, Loaded, Notice } from "../components/states";
import { Count, Pager, Table, type Column } from "../components/table";
import { Time } from "../components/time";
import { jobNoun, useDeadGroups } from "../lib/dead";
import { label, plural } from "../lib/format";
import { link, linkWith, route } from "../lib/router";
import type { DeadGroup, DeadGroups } from "../lib/types";
import { path } from "../lib/url";

const MAX_GROUPS_SHOWN = 200;
const TABS = [
    { value: "", label: "Failed" },
    { value: "cancelled", label: "Cancelled" },
];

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
        {
            title: "Jobs",
            kind: "number",
            cell: (group) => <Count value={group.count} danger={group.reason !== "cancelled"} />,
        },
        { title: "Latest", cell: (group) => <Time at={group.latest_at} /> },
        {
            title: "Actions",
            kind: "actions",
            cell: (group) => <BulkActions scan={scan} filter={query} group={group} />,
        },
    ];
}

function Groups({ scan }: { scan: DeadGroups }) {
    const { groups } = scan;
    const { query } = route.value;
    return (
        <>
            <Table
                label="Dead job groups"
                columns={columns(scan)}
                rows={groups.slice(0, MAX_GROUPS_SHOWN)}
                rowKey={(group) => group.key}
                empty={
                    <Empty icon={CircleCheck} title={`No ${jobNoun(query)}s`}>
                        {!query.reason &&
                            "A job appears here when it has failed and will not be retried."}
                    </Empty>
                }
            />
            {groups.length > 0 && (
                <Pager next={null}>
                    {plural(scan.scanned, jobNoun(query))} in {plural(groups.length, "group")}
                    {groups.length > MAX_GROUPS_SHOWN &&
                        `; the largest ${MAX_GROUPS_SHOWN} are shown`}
                </Pager>
            )}
        </>
    );
}

export function DeadScreen() {
    const { query } = route.value;
    const resource = useDeadGroups(query, query.scan === "all");
    const scan = resource.data;
    return (
        <>
            <PageHeader
                title="Dead jobs"
                subtitle="Grouped by name and error. Open a group to see its stack trace."
            >
                <Tabs label="Reason" param="reason" current={query.reason ?? ""} tabs={TABS} />
                <Filters filters={[useQueueFilter()]} />
                {scan && scan.groups.length > 0 && (
                    <BulkActions scan={scan} filter={query} prominent />
                )}
            </PageHeader>
            {scan && !scan.complete && (
                <Notice tone="info" title="Partial counts.">
                    Only the newest {plural(scan.scanned, jobNoun(query))} were grouped.{" "}
                    <a href={linkWith({ scan: "all" })}>Count all</a>
                </Notice>
            )}
            <Card>
                <Loaded resource={resource}>{(data) => <Groups scan={data} />}</Loaded>
            </Card>
        </>
    );
}
