// The table of a queue's limits, and the dialogs that limit or pause some of its jobs.
// doc/guides/limits.md explains the options.
import { Plus, SlidersHorizontal } from "lucide-preact";
import { useState } from "preact/hooks";
import { post } from "../../lib/api";
import { describeFilter, duration, NO_VALUE, number } from "../../lib/format";
import type { Limit, Queue } from "../../lib/types";
import { path, type Params } from "../../lib/url";
import { DialogButton } from "../ui/action";
import { StateBadge } from "../ui/badge";
import { Dialog } from "../ui/dialog";
import { Field, InputField, NoteField, NumberField, PauseFields } from "../ui/form";
import { Card, CardFooter } from "../ui/page";
import { Empty } from "../ui/states";
import { Table, type Column } from "../ui/table";
import { Time } from "../ui/time";

/** The jobs that a limit or pause applies to. An empty target is the whole queue. */
type Target = Partial<Pick<Limit, "name" | "group" | "tag" | "arg">>;

interface PauseButtonProps {
    queues: string[];
    target: Target;
    label?: string;
}

/** Picks the target out of a larger object, such as a limit. */
export const targetOf = ({ name, group, tag, arg }: Target) => ({
    name,
    group,
    tag,
    arg,
});
/** The server neither shows nor accepts the value of such a target's argument. */
export const isHidden = ({ arg }: Target) => Boolean(arg?.endsWith("=(hidden)"));
const describe = (target: Target) => describeFilter(targetOf(target)) || "the whole queue";

const postToQueues = (queues: string[], action: string, params: Params) =>
    Promise.all(queues.map((queue) => post(path`queues/${queue}/${action}`, params)));

export function SetBy({ set_by, set_at, note }: Pick<Limit, "set_by" | "set_at" | "note">) {
    if (!set_by) return null;
    return (
        <>
            Set by {set_by} <Time at={set_at} />
            {note ? `: ${note}` : "."}
        </>
    );
}

/** Pauses the target in each of the queues. The button is hidden if the target is empty. */
export function PauseButton({ queues, target, label = "Pause" }: PauseButtonProps) {
    async function pause(values: Record<string, string>) {
        await postToQueues(queues, "pause", { ...target, ...values });
        return `Paused ${describe(target)}.`;
    }
    const dialog = (
        <Dialog title={`Pause ${describe(target)}?`} submitLabel="Pause" onSubmit={pause}>
            <p>
                These jobs will wait in <strong>{queues.join(", ")}</strong>. Running jobs continue.
            </p>
            <PauseFields />
        </Dialog>
    );
    const isWholeQueue = !describeFilter(target);
    return isWholeQueue ? null : <DialogButton label={label} dialog={dialog} />;
}

const GroupFields = ({ limit }: { limit?: Partial<Limit> }) => (
    <>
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
    </>
);

/** Edits `limit` or, without one, adds a limit for a group or for the whole queue. */
export function LimitDialog({ queues, limit }: { queues: string[]; limit?: Partial<Limit> }) {
    const [group, setGroup] = useState(limit?.group);
    const isWholeQueue = !group && !describeFilter(targetOf(limit ?? {}));

    async function save(values: Record<string, string>) {
        await postToQueues(queues, "limit", { ...targetOf(limit ?? {}), ...values });
        return "Saved the limit.";
    }

    const title = limit ? `Limit ${describe(limit)}` : "Add limit";
    return (
        <Dialog title={title} submitLabel="Save limit" onSubmit={save}>
            <p>This replaces any limit for the same jobs in {queues.join(", ")}.</p>
            {!limit && (
                <InputField
                    label="Group"
                    hint="A group, or a prefix such as shop:*. Leave it empty for the whole queue."
                    name="group"
                    onInput={(event) => setGroup(event.currentTarget.value)}
                />
            )}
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
                {group && <GroupFields limit={limit} />}
            </div>
            {isWholeQueue && (
                <NumberField
                    name="quota"
                    label="Quota"
                    hint="What the jobs of one period may cost together."
                    value={limit?.quota}
                />
            )}
            <NoteField value={limit?.note} />
        </Dialog>
    );
}

function RemoveDialog({ limit }: { limit: Limit }) {
    async function remove() {
        await post(path`queues/${limit.queue}/remove-limit`, targetOf(limit));
        return "Removed the limit.";
    }

    return (
        <Dialog title="Remove this limit?" submitLabel="Remove limit" destructive onSubmit={remove}>
            <p>
                Jobs that wait for the limit of <strong>{describe(limit)}</strong> may start
                immediately.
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
                <strong>{describe(limit)}</strong>{" "}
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
                    dialog={<LimitDialog queues={[queue]} />}
                />
            }
        >
            <Table
                label="Limits"
                columns={COLUMNS}
                rows={limits}
                rowKey={(limit) =>
                    isHidden(limit) ? String(limits.indexOf(limit)) : describe(limit)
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
