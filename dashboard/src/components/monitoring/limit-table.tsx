// The table of a queue's limits.
import { Plus, SlidersHorizontal } from "lucide-preact";
import { duration, NO_VALUE, number } from "../../lib/format";
import { describeTarget, isHidden } from "../../lib/rules";
import type { Limit, Queue } from "../../lib/types";
import { LimitDialog, RemoveLimitDialog } from "../actions/limits";
import { SetBy } from "../actions/pauses";
import { DialogButton } from "../ui/action";
import { StateBadge } from "../ui/badge";
import { Card, CardFooter } from "../ui/page";
import { Empty } from "../ui/states";
import { Table, type Column } from "../ui/table";

function usage(text: string, used: number | null) {
    return (
        <>
            {text}
            {used !== null && <div class="detail">{number(used)} in use</div>}
        </>
    );
}

function yesOrNo(value: boolean | null) {
    if (value === null) return NO_VALUE;
    return value ? "Yes" : "No";
}

const COLUMNS: Column<Limit>[] = [
    {
        title: "Applies to",
        kind: "text",
        cell: (limit) => (
            <>
                <strong>{describeTarget(limit)}</strong>{" "}
                {limit.unreadable && <StateBadge state="unreadable" />}
                <div class="detail">
                    <SetBy {...limit} />
                </div>
            </>
        ),
    },
    {
        title: "Concurrency",
        cell: (limit) =>
            limit.concurrency ? usage(number(limit.concurrency), limit.concurrency_used) : NO_VALUE,
    },
    {
        title: "Rate",
        cell: ({ rate, per, rate_used }) =>
            rate ? usage(`${number(rate)} per ${duration(per)}`, rate_used) : NO_VALUE,
    },
    {
        title: "Quota",
        cell: ({ quota, per, quota_used }) =>
            quota ? usage(`${number(quota)} per ${duration(per)}`, quota_used) : NO_VALUE,
    },
    { title: "Weight", cell: ({ weight }) => weight ?? NO_VALUE },
    { title: "Ordered", cell: ({ ordered }) => yesOrNo(ordered) },
    {
        title: "Actions",
        kind: "actions",
        cell: (limit) =>
            isHidden(limit) ? (
                <span class="detail">Use the command line</span>
            ) : (
                <>
                    <DialogButton
                        label="Edit"
                        dialog={<LimitDialog queues={[limit.queue]} limit={limit} />}
                    />
                    <DialogButton
                        label="Remove"
                        variant="caution"
                        dialog={<RemoveLimitDialog limit={limit} />}
                    />
                </>
            ),
    },
];

export function LimitsCard({ queue: { queue, limits, limits_complete } }: { queue: Queue }) {
    return (
        <Card
            title="Limits"
            aside={
                <DialogButton
                    label="Add limit"
                    icon={Plus}
                    dialog={<LimitDialog queues={[queue]} />}
                />
            }
        >
            <Table
                label="Limits"
                columns={COLUMNS}
                rows={limits}
                rowKey={(limit) =>
                    isHidden(limit) ? String(limits.indexOf(limit)) : describeTarget(limit)
                }
                empty={
                    <Empty icon={SlidersHorizontal} title="No limits">
                        Jobs start as soon as a worker is free.
                    </Empty>
                }
            />
            {!limits_complete && (
                <CardFooter>Only the first {limits.length} limits are shown.</CardFooter>
            )}
        </Card>
    );
}
