// The screen of one flow: its progress, and its members as a graph and as a table.
import { Ban, RotateCcw } from "lucide-preact";
import { FlowGraph } from "../components/jobs/flow-graph";
import { DialogButton } from "../components/ui/action";
import { StateBadge } from "../components/ui/badge";
import { Dialog } from "../components/ui/dialog";
import { Name } from "../components/ui/name";
import { Card, PageHeader, Stats, type Stat } from "../components/ui/page";
import { FlowProgress } from "../components/ui/progress";
import { Loaded, Notice } from "../components/ui/states";
import { Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { post } from "../lib/api";
import {
    compact,
    duration,
    label,
    NO_VALUE,
    number,
    percent,
    plural,
    truncate,
} from "../lib/format";
import { usePoll } from "../lib/poll";
import { jobLink, link } from "../lib/router";
import type { ActionResult, Flow, FlowDetails, FlowMember } from "../lib/types";
import { path } from "../lib/url";

function RetryDialog({ flow }: { flow: Flow }) {
    async function retry() {
        const { affected } = await post<ActionResult>(path`flows/${flow.id}/retry`);
        return `Retried ${plural(affected, "job")}.`;
    }
    return (
        <Dialog
            title={`Retry ${plural(flow.dead, "dead job")}?`}
            submitLabel={`Retry ${plural(flow.dead, "job")}`}
            onSubmit={retry}
        >
            <p>
                The dead jobs of this flow will be enqueued again. Members that are done do not run
                again.
            </p>
        </Dialog>
    );
}

function CancelDialog({ flow }: { flow: Flow }) {
    async function cancel() {
        const { jobs } = await post<ActionResult>(path`flows/${flow.id}/cancel`);
        const pending = jobs[0]?.outcome === "requested";
        return `Cancelled the flow.${pending ? " Its running jobs have been asked to stop." : ""}`;
    }
    const jobs = flow.state === "unreadable" ? "all members" : plural(flow.pending, "pending job");
    return (
        <Dialog
            title="Cancel this flow?"
            submitLabel="Cancel flow"
            dismissLabel="Keep flow"
            destructive
            onSubmit={cancel}
        >
            <p>
                This cancels <strong>{jobs}</strong>. A cancelled flow cannot be resumed.
            </p>
        </Dialog>
    );
}

function flowStats(flow: Flow): Stat[] {
    return [
        { label: "Progress", value: percent(flow.total > 0 ? flow.done / flow.total : 1) },
        { label: "Members", value: compact(flow.total) },
        { label: "Done", value: compact(flow.done) },
        { label: "Pending", value: compact(flow.pending) },
        { label: "Failed", value: compact(flow.failed), tone: flow.failed > 0 && "danger" },
        { label: "Skipped", value: compact(flow.skipped) },
    ];
}

const COLUMNS: Column<FlowMember>[] = [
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
    { title: "State", cell: ({ state }) => <StateBadge state={state} /> },
    { title: "Run time", cell: ({ run_time }) => duration(run_time) },
    {
        title: "Depends on",
        kind: "text",
        cell: ({ after }) => truncate(after.join(", "), 200) || NO_VALUE,
    },
];

function Body({ flow }: { flow: FlowDetails }) {
    const { members } = flow;
    if (flow.state === "unreadable") {
        return (
            <Notice tone="info">
                This flow is damaged or was written by a later version. Its members wait until you
                upgrade or cancel it.
            </Notice>
        );
    }
    return (
        <>
            <Stats stats={flowStats(flow)} />
            {flow.failed_job_id && (
                <Notice tone="info">
                    Member <strong>{truncate(flow.failed_key ?? "", 60)}</strong> failed:{" "}
                    {truncate(flow.failed_error ?? "", 300)}{" "}
                    <a href={jobLink(flow.failed_job_id)}>View its job</a>
                </Notice>
            )}
            {!flow.members_complete && (
                <Notice tone="info">
                    Only {number(members.length)} of {plural(flow.total, "member")} are shown.
                </Notice>
            )}
            {members.length > 0 && (
                <>
                    <Card
                        title="Graph"
                        aside={
                            <div>
                                <FlowProgress flow={flow} />
                            </div>
                        }
                    >
                        <FlowGraph members={members} />
                    </Card>
                    <Card title="Members">
                        <Table
                            label="Members"
                            columns={COLUMNS}
                            rows={members}
                            rowKey={({ key }) => key}
                        />
                    </Card>
                </>
            )}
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
                badge={flow && <StateBadge state={flow.state} />}
                subtitle={
                    flow && (
                        <>
                            {label(flow.kind)} created <Time at={flow.created_at} /> ·{" "}
                            <code>{id}</code>
                        </>
                    )
                }
            >
                {flow && flow.dead > 0 && !["cancelled", "abandoned"].includes(flow.state) && (
                    <DialogButton
                        label="Retry dead jobs"
                        icon={RotateCcw}
                        variant="primary"
                        dialog={<RetryDialog flow={flow} />}
                    />
                )}
                {(flow?.state === "running" || flow?.state === "unreadable") && (
                    <DialogButton
                        label="Cancel flow"
                        icon={Ban}
                        variant="caution"
                        dialog={<CancelDialog flow={flow} />}
                    />
                )}
            </PageHeader>
            <Loaded resource={resource}>{(data) => <Body flow={data} />}</Loaded>
        </>
    );
}
