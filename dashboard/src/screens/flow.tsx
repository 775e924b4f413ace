// The screen of one flow: its progress, its callbacks, and its members as a graph and as tables.
import { FlowActions } from "../components/actions/flow-actions";
import { FlowGraph } from "../components/jobs/flow-graph";
import { FlowState } from "../components/jobs/flow-state";
import { Badge, StateBadge } from "../components/ui/badge";
import { Name } from "../components/ui/name";
import { Card, CardFooter, PageHeader, Stats, type Stat } from "../components/ui/page";
import { FlowProgress, percentDone } from "../components/ui/progress";
import { Loaded, Notice } from "../components/ui/states";
import { Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { compact, duration, label, NO_VALUE, number, plural, truncate } from "../lib/format";
import { usePoll } from "../lib/poll";
import { jobLink, link } from "../lib/router";
import type { Flow, FlowDetails, FlowMember } from "../lib/types";
import { path } from "../lib/url";

function flowStats(flow: Flow): Stat[] {
    return [
        { label: "Progress", value: percentDone(flow) },
        { label: "Members", value: compact(flow.total) },
        { label: "Done", value: compact(flow.done) },
        { label: "Pending", value: compact(flow.pending) },
        { label: "Failed", value: compact(flow.failed), tone: flow.failed > 0 && "danger" },
        { label: "Skipped", value: compact(flow.skipped) },
    ];
}

function MemberState({ state }: FlowMember) {
    if (state === "failed") return <Badge tone="danger">Failed, job deleted</Badge>;
    if (state === "gone") return <Badge tone="neutral">Finished or deleted</Badge>;
    return <StateBadge state={state} />;
}

const COMMON_COLUMNS: Column<FlowMember>[] = [
    { title: "Key", kind: "text", cell: ({ key }) => <strong>{key}</strong> },
    {
        title: "Job",
        kind: "text",
        cell: ({ name, job_id }) =>
            job_id ? (
                <a href={jobLink(job_id)}>
                    <Name>{name ?? job_id}</Name>
                </a>
            ) : (
                (name ?? NO_VALUE)
            ),
    },
    { title: "State", cell: (member) => <MemberState {...member} /> },
];

const ERROR_COLUMNS: Column<FlowMember>[] = [
    ...COMMON_COLUMNS,
    { title: "Error", kind: "text", cell: ({ error_message }) => error_message ?? NO_VALUE },
];

const MEMBER_COLUMNS: Column<FlowMember>[] = [
    ...COMMON_COLUMNS,
    { title: "Run time", cell: ({ run_time }) => duration(run_time) },
    {
        title: "Depends on",
        kind: "text",
        cell: ({ after }) => truncate(after.join(", "), 200) || NO_VALUE,
    },
];

const hasFailed = ({ state }: FlowMember) => ["dead", "failed", "cancelled"].includes(state);

interface MemberCardProps {
    title: string;
    columns: Column<FlowMember>[];
    members: FlowMember[];
    note?: string | false;
}

function MemberCard({ title, columns, members, note }: MemberCardProps) {
    if (members.length === 0 && !note) return null;
    return (
        <Card title={title}>
            <Table
                label={title}
                columns={columns}
                rows={members}
                rowKey={({ position }) => `${position}`}
            />
            {note && <CardFooter>{note}</CardFooter>}
        </Card>
    );
}

function Body({ flow }: { flow: FlowDetails }) {
    if (flow.state === "unreadable") {
        return (
            <Notice tone="info">
                This flow is damaged or was written by a later version. Its members wait until you
                upgrade or cancel it.
            </Notice>
        );
    }
    const failed = flow.members.filter(hasFailed);
    const others = flow.members.filter((member) => !hasFailed(member));
    const isPartial = !flow.members_complete;
    const unlisted = isPartial ? flow.failed - failed.length : 0;
    const hasCancelled = failed.some(({ state }) => state === "cancelled");
    return (
        <>
            <Stats stats={flowStats(flow)} />
            {flow.retry_refusal && (
                <Notice tone="info" title="The dead jobs cannot be retried here.">
                    Reason: {flow.retry_refusal}.
                </Notice>
            )}
            <MemberCard
                title={hasCancelled ? "Failed and cancelled members" : "Failed members"}
                columns={ERROR_COLUMNS}
                members={failed}
                note={
                    unlisted > 0 &&
                    `Not listed: ${plural(unlisted, "failed member")}. ` +
                        (others.length > 0
                            ? "Their jobs were deleted."
                            : "The screen Dead jobs has those whose jobs still exist.")
                }
            />
            <MemberCard title="Callbacks" columns={ERROR_COLUMNS} members={flow.callbacks} />
            {isPartial && (
                <Notice tone="info">
                    Only {number(flow.members.length)} of {plural(flow.total, "member")} are shown.
                </Notice>
            )}
            {flow.members.length > 0 && (
                <Card
                    title="Graph"
                    aside={
                        <div>
                            <FlowProgress flow={flow} />
                        </div>
                    }
                >
                    <FlowGraph members={[...failed, ...others]} />
                </Card>
            )}
            <MemberCard
                title={failed.length > 0 ? "Other members" : "Members"}
                columns={MEMBER_COLUMNS}
                members={others}
            />
        </>
    );
}

export function FlowScreen({ id }: { id: string }) {
    const resource = usePoll<FlowDetails>(path`flows/${id}`);
    const flow = resource.data;
    return (
        <>
            <PageHeader
                title={flow?.name || "Flow"}
                back={{ label: "Flows", href: link("flows") }}
                badge={flow && <FlowState flow={flow} />}
                subtitle={
                    flow && (
                        <>
                            {label(flow.kind)} created <Time at={flow.created_at} /> ·{" "}
                            <code>{id}</code>
                        </>
                    )
                }
            >
                {flow?.parent_id && (
                    <a class="button" href={jobLink(flow.parent_id)}>
                        View parent job
                    </a>
                )}
                {flow && <FlowActions flow={flow} />}
            </PageHeader>
            <Loaded resource={resource}>{(data) => <Body flow={data} />}</Loaded>
        </>
    );
}
