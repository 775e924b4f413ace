// The screen of dead jobs. They are grouped by name and error, so that all jobs with one cause can
// be retried or deleted together.
import { CircleCheck } from "lucide-preact";
import { BulkButton } from "../components/actions/bulk-actions";
import { PauseButton } from "../components/actions/limits";
import { reasonLabel } from "../components/jobs/job-state";
import { StateBadge } from "../components/ui/badge";
import { Filters, Tabs, useQueueFilter } from "../components/ui/form";
import { Name } from "../components/ui/name";
import { CardFooter, PageHeader } from "../components/ui/page";
import { Empty, LoadedCard, Notice } from "../components/ui/states";
import { Count, Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { get } from "../lib/api";
import { plural } from "../lib/format";
import { ONCE, useResource } from "../lib/poll";
import { link, linkWith, route } from "../lib/router";
import type { DeadGroup, DeadGroups } from "../lib/types";

const INTERVAL_MS = 10_000;
const MAX_GROUPS_SHOWN = 200;
const TABS = [
    { value: "", label: "Failed" },
    { value: "undo_failed", label: "Undo failed" },
    { value: "cancelled", label: "Cancelled" },
];

const jobNoun = () => (route.value.query.reason === "cancelled" ? "cancelled job" : "dead job");

/** Selects the jobs of one group, or of all groups on the screen. `key` identifies the group. */
function filterOf(group?: DeadGroup) {
    const { queue, reason } = route.value.query;
    return { state: "dead", queue, reason, name: group?.display_name, key: group?.key };
}

/**
 * One request groups only the newest dead jobs. After a click on "Count all", which puts scan=all
 * into the URL, this requests the older ones too and adds up their groups.
 */
async function loadGroups(stopped: AbortSignal): Promise<DeadGroups> {
    const { queue, reason, scan } = route.value.query;
    const groups = new Map<string, DeadGroup>();
    let page: DeadGroups | undefined;
    let scanned = 0;
    do {
        page = await get<DeadGroups>("dead/groups", { queue, reason, after: page?.next });
        scanned += page.scanned;
        for (const group of page.groups) {
            const earlier = groups.get(group.key);
            if (earlier) {
                earlier.count += group.count;
                earlier.queues = [...new Set([...earlier.queues, ...group.queues])];
            } else {
                groups.set(group.key, group);
            }
        }
    } while (scan && page.next && !stopped.aborted);
    return { ...page, scanned, groups: [...groups.values()].sort((a, b) => b.count - a.count) };
}

const COLUMNS: Column<DeadGroup>[] = [
    {
        title: "Job",
        kind: "text",
        cell: (group) => (
            <a href={link("jobs", filterOf(group))}>
                <Name>{group.display_name || "(no name)"}</Name>
            </a>
        ),
    },
    {
        title: "Error",
        kind: "text",
        cell: (group) => (
            <>
                {group.reason === "undo_failed" ? (
                    <>
                        <StateBadge state={group.reason} /> {group.error_class}
                    </>
                ) : (
                    <>
                        {group.undos_pending && <StateBadge state="undos_pending" />}
                        {group.undone && <StateBadge state="undone" />}{" "}
                        <Name>{group.error_class || reasonLabel(group.reason ?? "unknown")}</Name>
                    </>
                )}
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
        cell: (group) => (
            <>
                <PauseButton queues={group.queues} target={{ name: group.display_name }} />
                <BulkButton label="Retry" verb="Retry" filter={filterOf(group)} />
                {group.reason !== "undo_failed" && (
                    <BulkButton label="Delete" verb="Delete" filter={filterOf(group)} />
                )}
            </>
        ),
    },
];

function Groups({ result }: { result: DeadGroups }) {
    const { groups } = result;
    const { query } = route.value;
    return (
        <>
            <Table
                label="Dead job groups"
                columns={COLUMNS}
                rows={groups.slice(0, MAX_GROUPS_SHOWN)}
                rowKey={(group) => group.key}
                empty={
                    <Empty
                        icon={CircleCheck}
                        title={
                            query.reason === "undo_failed" ? "No failed undos" : `No ${jobNoun()}s`
                        }
                    >
                        {!query.reason &&
                            "A job appears here when it has failed and will not be retried."}
                    </Empty>
                }
            />
            {groups.length > 0 && (
                <CardFooter>
                    {plural(result.scanned, jobNoun())} in {plural(groups.length, "group")}
                    {groups.length > MAX_GROUPS_SHOWN &&
                        `; the largest ${MAX_GROUPS_SHOWN} are shown`}
                </CardFooter>
            )}
        </>
    );
}

export function DeadScreen() {
    const { query } = route.value;
    const currentUrl = linkWith({});
    const resource = useResource(currentUrl, loadGroups, query.scan ? ONCE : INTERVAL_MS);
    const result = resource.data;
    return (
        <>
            <PageHeader
                title="Dead jobs"
                subtitle="Grouped by name and error. Open a group to see its stack trace."
            >
                <Tabs label="Reason" param="reason" current={query.reason ?? ""} tabs={TABS} />
                <Filters filters={[useQueueFilter()]} />
                {result && result.groups.length > 0 && (
                    <>
                        <BulkButton verb="Retry" filter={filterOf()} />
                        {query.reason !== "undo_failed" && (
                            <BulkButton verb="Delete" filter={filterOf()} />
                        )}
                    </>
                )}
            </PageHeader>
            {result && !result.complete && (
                <Notice tone="info" title="Partial counts.">
                    Only the newest {plural(result.scanned, jobNoun())} were grouped.{" "}
                    <a href={linkWith({ scan: "all" })}>Count all</a>
                </Notice>
            )}
            <LoadedCard resource={resource}>{(data) => <Groups result={data} />}</LoadedCard>
        </>
    );
}
