// The live workers and the jobs that they are running.
import { ServerOff } from "lucide-preact";
import { PauseDetails } from "../components/actions/pauses";
import {
    PauseWorkerButton,
    ResumeWorkerButton,
    StopWorkerButton,
} from "../components/actions/workers";
import { StateBadge } from "../components/ui/badge";
import { Name } from "../components/ui/name";
import { PageHeader } from "../components/ui/page";
import { Empty, LoadedCard } from "../components/ui/states";
import { Count, Pager, Table, type Column } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { bytes, NO_VALUE, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { jobLink, link, queueLink, route } from "../lib/router";
import type { Worker, WorkerList } from "../lib/types";
import { nounOf, splitId, type WorkerPause } from "../lib/workers";

export function RunningJobs({ jobs, reserved }: { jobs: Worker["jobs"]; reserved?: number }) {
    // A worker's heartbeat omits short jobs, so an empty list does not mean that it is idle.
    if (jobs.length === 0) return <span class="muted">{reserved ? "None reported" : "Idle"}</span>;
    return (
        <ul class="lines">
            {jobs.map(({ id, name, started_at }) => (
                <li key={id}>
                    <a href={jobLink(id)}>
                        <Name>{name ?? id}</Name>
                    </a>
                    {started_at && (
                        <span class="muted">
                            started <Time at={started_at} />
                        </span>
                    )}
                </li>
            ))}
        </ul>
    );
}

const pausesOf = (pauses: WorkerPause[], id: string) =>
    pauses.filter(({ workers }) => workers.some((worker) => worker.id === id));

/**
 * A worker without a `pid` is a "manual consumer": a loop outside jobqueue that reserves jobs, such
 * as Laravel's queue:work.
 */
const workerColumn = (pauses: WorkerPause[]): Column<Worker> => ({
    title: "Worker",
    kind: "text",
    cell: ({ id, name, host, pid, state, maintenance, started_at }) => (
        <>
            <strong>
                <Name>{name ?? host ?? "Manual consumer"}</Name>
            </strong>{" "}
            {state !== "running" && <StateBadge state={state} />}{" "}
            {maintenance && <StateBadge state="maintenance" />}
            <div class="detail">
                {host && name && `${host}, `}
                pid {pid || splitId(id).pid}
            </div>
            {started_at && (
                <div class="detail">
                    Started <Time at={started_at} />
                </div>
            )}
            <a class="id" href={link("jobs", { worker: id })} title="Show the jobs of this worker">
                {id}
            </a>
            {pausesOf(pauses, id).map((pause) => (
                <div class="explanation">
                    The {nounOf(pause.worker)} is paused. <PauseDetails pause={pause} />
                </div>
            ))}
        </>
    ),
});

const COLUMNS: Column<Worker>[] = [
    {
        title: "Queues",
        kind: "text",
        cell: ({ queues }) =>
            queues.map((queue, i) => (
                <>
                    {i > 0 && ", "}
                    <a href={queueLink(queue)}>
                        <Name>{queue}</Name>
                    </a>
                </>
            )),
    },
    { title: "Running jobs", kind: "text", cell: (worker) => <RunningJobs {...worker} /> },
    { title: "Fetched", kind: "number", cell: ({ reserved }) => <Count value={reserved} /> },
    {
        title: "Processes",
        kind: "number",
        cell: ({ processes, pid }) => processes || (pid ? "Inline" : NO_VALUE),
    },
    { title: "Memory", kind: "number", cell: ({ memory }) => bytes(memory) },
];

/** A row has two pause buttons: one for its worker, and one for all workers on the same host. */
function actionsColumn(pauses: WorkerPause[]): Column<Worker> {
    function pauseToggle(id: string, idOrHost: string) {
        const pause = pausesOf(pauses, id).find(
            ({ worker }) => nounOf(worker) === nounOf(idOrHost),
        );
        return pause ? (
            <ResumeWorkerButton pause={pause} />
        ) : (
            <PauseWorkerButton worker={idOrHost} />
        );
    }
    return {
        title: "Actions",
        kind: "actions",
        cell: ({ id, pid, state }) => (
            <div class="button-grid">
                <a class="button" href={link("jobs", { state: "dead", worker: id })}>
                    Failures
                </a>
                {pauseToggle(id, id)}
                {/* A framework's own worker lists no pid, and cannot be stopped from here. */}
                {pid > 0 && state !== "stopping" && <StopWorkerButton worker={id} />}
                {pauseToggle(id, splitId(id).host)}
            </div>
        ),
    };
}

export function WorkersScreen() {
    const list = usePoll<WorkerList>("workers", { after: route.value.query.after });
    const empty = (
        <Empty icon={ServerOff} title="No workers are running">
            Jobs wait in their queues until a worker starts.
        </Empty>
    );
    return (
        <>
            <PageHeader
                title="Workers"
                subtitle="Running jobs and memory are as of each worker's last heartbeat."
            />
            <LoadedCard resource={list}>
                {({ workers, pauses, total, next }) => (
                    <>
                        <Table
                            label="Workers"
                            columns={[workerColumn(pauses), ...COLUMNS, actionsColumn(pauses)]}
                            rows={workers}
                            rowKey={({ id }) => id}
                            empty={empty}
                        />
                        <Pager next={next}>{total > 0 && plural(total, "worker")}</Pager>
                    </>
                )}
            </LoadedCard>
        </>
    );
}
