// The schedules and their next runs.
import { CalendarClock, Zap } from "lucide-preact";
import { useState } from "preact/hooks";
import { newKey } from "../components/actions/job-request";
import { DialogButton, PauseToggle } from "../components/ui/action";
import { StateBadge } from "../components/ui/badge";
import { Dialog } from "../components/ui/dialog";
import { ListScreen, type Page } from "../components/ui/list-screen";
import { Name } from "../components/ui/name";
import { Empty } from "../components/ui/states";
import type { Column } from "../components/ui/table";
import { Time, UpcomingTime } from "../components/ui/time";
import { neutral } from "../components/ui/toast";
import { get, post, serverNow } from "../lib/api";
import { absolute, absoluteIn, exactDuration, number } from "../lib/format";
import { jobLink } from "../lib/router";
import type { Schedule, ScheduleList, ScheduleRun } from "../lib/types";
import { path } from "../lib/url";

/** A schedule is "held" while workers cannot push its job for one of these reasons. */
const HELD_REASONS = {
    queue_paused: "The queue is paused",
    queue_full: "The queue is full",
    not_declared: "No worker declares it",
    unknown_timezone: "Unknown time zone",
    moving: "Moving to another queue",
    unreadable: "Damaged, or written by a later version",
};

/** Workers push the job within about a second, but the data on the screen can be older. */
const OVERDUE_AFTER_MS = 15_000;

function stateOf({ paused, held, next_run_at }: Schedule) {
    if (paused) return "paused";
    if (held) return "held";
    const isLate = next_run_at && serverNow() - Date.parse(next_run_at) > OVERDUE_AFTER_MS;
    return isLate ? "overdue" : "active";
}

function Status({ schedule }: { schedule: Schedule }) {
    const { held, queue } = schedule;
    const state = stateOf(schedule);
    return (
        <>
            <StateBadge state={state} />
            {held && <div class="detail">{HELD_REASONS[held]}</div>}
            {state === "overdue" && <div class="detail">Needs a worker on the queue {queue}</div>}
        </>
    );
}

/** The times are in the zone of the cron expression, so that they can be checked against it. */
function NextRuns({
    schedule: { next_run_at, next_runs, cron, timezone },
}: {
    schedule: Schedule;
}) {
    const format = (at: string) => (cron ? absoluteIn(timezone ?? "UTC", at) : absolute(at));
    if (!next_run_at || next_runs.length === 0) return <UpcomingTime at={next_run_at} />;
    return (
        <details>
            <summary>
                <UpcomingTime at={next_run_at} />
                <div class="detail">{format(next_run_at)}</div>
            </summary>
            <ol class="muted" aria-label="Next runs">
                {next_runs.map((at) => (
                    <li key={at}>{format(at)}</li>
                ))}
            </ol>
        </details>
    );
}

function RunDialog({ schedule: { name, job, queue } }: { schedule: Schedule }) {
    const [key] = useState(newKey);

    async function run() {
        const { id, pushed } = await post<ScheduleRun>(path`schedules/${name}/run`, { key });
        const view = <a href={jobLink(id)}>View job</a>;
        if (!pushed)
            return neutral(<>Nothing was pushed, because an earlier job still exists. {view}</>);
        return (
            <>
                Pushed the job of {name}. {view}
            </>
        );
    }
    return (
        <Dialog title="Run this schedule now?" submitLabel="Push job" onSubmit={run}>
            <p>
                This pushes one <strong>{job}</strong> to the queue <strong>{queue}</strong>. It is
                an extra run, so the last and next run of <strong>{name}</strong> stay as they are.
            </p>
        </Dialog>
    );
}

function Actions({ schedule }: { schedule: Schedule }) {
    const { name, paused, held } = schedule;
    if (held === "unreadable") return null;

    async function toggle() {
        await post(path`schedules/${name}/${paused ? "resume" : "pause"}`);
        return `${paused ? "Resumed" : "Paused"} the schedule ${name}.`;
    }

    return (
        <>
            <DialogButton label="Run now" icon={Zap} dialog={<RunDialog schedule={schedule} />} />
            <PauseToggle paused={paused} run={toggle} />
        </>
    );
}

const COLUMNS: Column<Schedule>[] = [
    {
        title: "Schedule",
        kind: "text",
        cell: ({ name, job, queue }) => (
            <>
                <strong>
                    <Name>{name}</Name>
                </strong>
                <div class="detail">
                    Pushes {job} to {queue}
                </div>
            </>
        ),
    },
    { title: "Status", cell: (schedule) => <Status schedule={schedule} /> },
    {
        title: "Timing",
        cell: ({ cron, timezone, every }) =>
            cron ? (
                <>
                    <code>{cron}</code>
                    <div class="detail">{timezone}</div>
                </>
            ) : (
                every && `Every ${exactDuration(every)}`
            ),
    },
    { title: "Next run", cell: (schedule) => <NextRuns schedule={schedule} /> },
    { title: "Last scheduled run", cell: ({ last_run_at }) => <Time at={last_run_at} /> },
    { title: "Skipped runs", kind: "number", cell: ({ skipped_runs }) => number(skipped_runs) },
    { title: "Actions", kind: "actions", cell: (schedule) => <Actions schedule={schedule} /> },
];

const PAGE_SIZE = 50;

/** With many queues, the server stops before a page is full, so this asks for the rest. */
async function loadPage(queue?: string, after?: string): Promise<Page<Schedule>> {
    const list: Page<Schedule> = { rows: [], next: after ?? null };
    do {
        const limit = PAGE_SIZE - list.rows.length;
        const part = await get<ScheduleList>("schedules", { queue, after: list.next, limit });
        list.rows.push(...part.schedules);
        list.next = part.next;
    } while (list.next && list.rows.length < PAGE_SIZE);
    return list;
}

export function SchedulesScreen() {
    const empty = (
        <Empty icon={CalendarClock} title="No schedules">
            A schedule pushes a job at an interval or by a cron expression.
        </Empty>
    );
    return (
        <ListScreen
            label="Schedules"
            columns={COLUMNS}
            rowKey={({ name }) => name}
            empty={empty}
            loadPage={loadPage}
        />
    );
}
