// The concurrency and rate limits of a queue and its groups, with the dialogs that change them.
import { Plus, SlidersHorizontal } from "lucide-preact";
import { post } from "../lib/api";
import { duration, NONE, number } from "../lib/format";
import type { Limit, Queue } from "../lib/types";
import { path } from "../lib/url";
import { DialogButton } from "./action";
import { StateBadge } from "./badge";
import { Dialog } from "./dialog";
import { Field, NumberField } from "./form";
import { Card } from "./page";
import { Empty } from "./states";
import { Pager, Table, type Column } from "./table";

function LimitDialog({ queue, limit }: { queue: string; limit?: Limit }) {
    async function save(values: Record<string, string>) {
        await post(path`queues/${queue}/limit`, values);
        return "Saved the limit.";
    }

    return (
        <Dialog title={limit ? "Edit limit" : "Add limit"} submitLabel="Save limit" onSubmit={save}>
            <Field
                label="Group"
                hint="A group, or a prefix such as shop:*. Leave it empty for the whole queue. An existing limit for it is replaced."
            >
                {(field) => (
                    <input
                        {...field}
                        name="group"
                        defaultValue={limit?.group ?? ""}
                        readOnly={!!limit}
                    />
                )}
            </Field>
            <NumberField
                name="concurrency"
                label="Concurrency"
                hint="Jobs that may run at the same time."
                value={limit?.concurrency}
            />
            <div class="field-pair">
                <NumberField
                    name="rate"
                    label="Rate"
                    hint="Jobs that may start per period."
                    value={limit?.rate}
                />
                <NumberField
                    name="per"
                    label="Period"
                    hint="In seconds."
                    value={limit?.per}
                    min={0}
                    step="any"
                />
                <NumberField
                    name="weight"
                    label="Weight"
                    hint="A group's share of the workers."
                    value={limit?.weight}
                />
                <Field label="Ordered" hint="Runs a group's jobs one by one.">
                    {(field) => (
                        <select {...field} name="ordered">
                            <option value="">Not set</option>
                            <option value="true" selected={limit?.ordered === true}>
                                Yes
                            </option>
                            <option value="false" selected={limit?.ordered === false}>
                                No
                            </option>
                        </select>
                    )}
                </Field>
            </div>
        </Dialog>
    );
}

function RemoveDialog({ limit: { queue, group } }: { limit: Limit }) {
    async function remove() {
        await post(path`queues/${queue}/remove-limit`, { group });
        return "Removed the limit.";
    }

    return (
        <Dialog title="Remove this limit?" submitLabel="Remove limit" destructive onSubmit={remove}>
            <p>
                Jobs that wait for the limit of <strong>{group ?? "the whole queue"}</strong> may
                start immediately.
            </p>
        </Dialog>
    );
}

function usage(text: string, used: number | null) {
    return (
        <>
            {text}
            {used !== null && <div class="detail">{number(used)} in use</div>}
        </>
    );
}

const COLUMNS: Column<Limit>[] = [
    {
        title: "Applies to",
        kind: "text",
        cell: ({ group, unreadable }) => (
            <>
                <strong>{group ?? "Whole queue"}</strong>{" "}
                {unreadable && <StateBadge state="unreadable" />}
            </>
        ),
    },
    {
        title: "Concurrency",
        cell: (limit) =>
            limit.concurrency ? usage(number(limit.concurrency), limit.concurrency_used) : NONE,
    },
    {
        title: "Rate",
        cell: ({ rate, per, rate_used }) =>
            rate ? usage(`${number(rate)} per ${duration(per)}`, rate_used) : NONE,
    },
    { title: "Weight", cell: ({ weight }) => weight ?? NONE },
    { title: "Ordered", cell: ({ ordered }) => (ordered === null ? NONE : ordered ? "Yes" : "No") },
    {
        title: "Actions",
        kind: "actions",
        cell: (limit) => (
            <>
                <DialogButton
                    label="Edit"
                    dialog={<LimitDialog queue={limit.queue} limit={limit} />}
                />
                <DialogButton
                    label="Remove"
                    variant="caution"
                    dialog={<RemoveDialog limit={limit} />}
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
                    dialog={<LimitDialog queue={queue} />}
                />
            }
        >
            <Table
                label="Limits"
                columns={COLUMNS}
                rows={limits}
                rowKey={(limit) => limit.group ?? ""}
                empty={
                    <Empty icon={SlidersHorizontal} title="No limits">
                        Jobs start as soon as a worker is free.
                    </Empty>
                }
            />
            {!limits_complete && (
                <Pager next={null}>Only the first {limits.length} limits are shown.</Pager>
            )}
        </Card>
    );
}
