// The links to a worker's jobs, and the buttons that pause, resume and stop a worker or a host.
import { MAX_PAGE_SIZE, post } from "../../lib/api";
import { filterLink, type Filter } from "../../lib/filter";
import { ONCE, usePoll } from "../../lib/poll";
import type { WorkerList } from "../../lib/types";
import { path } from "../../lib/url";
import { ActionButton, DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { PauseFields } from "../ui/form";
import { Name } from "../ui/name";
import { BulkButton, recentlyFailedJobFilters } from "./bulk-actions";

/** A worker's id is HOST:PID:RANDOM. */
const WORKER_ID = /^(.+):(\d+):[0-9a-f]{12}$/;

/**
 * Reads the host from the id, because workers such as Laravel's queue:work report it only there.
 */
export const hostOf = (id: string) => WORKER_ID.exec(id)?.[1] ?? id;

export function WorkerLinks({ id }: { id: string }) {
    const [, host = id, pid] = WORKER_ID.exec(id) ?? [];
    return (
        <span class="worker">
            <a href={filterLink({ worker: host })} title="Show the jobs of this host">
                <Name>{host}</Name>
            </a>
            {pid && (
                <a href={filterLink({ worker: id })} title="Show the jobs of this worker">
                    :{pid}
                </a>
            )}
        </span>
    );
}

/** `worker` is a worker's id or a host. */
type WorkerProps = { worker: string };

const nounOf = (worker: string) => (WORKER_ID.test(worker) ? "worker" : "host");

const pause = (worker: string, { ttl, note }: Record<string, string>) =>
    post(path`workers/${worker}/pause`, { ttl, note }).then(() => `Paused ${worker}.`);

function PauseForm({ worker }: WorkerProps) {
    return (
        <>
            <p>
                <strong>{worker}</strong> will finish its running jobs and take no others.
                {nounOf(worker) === "host" && " This includes workers that start there later."}
            </p>
            <PauseFields />
        </>
    );
}

export function PauseWorkerButton({ worker }: WorkerProps) {
    const dialog = (
        <Dialog
            title={`Pause this ${nounOf(worker)}?`}
            submitLabel="Pause"
            onSubmit={(values) => pause(worker, values)}
        >
            <PauseForm worker={worker} />
        </Dialog>
    );
    return <DialogButton label={`Pause ${nounOf(worker)}`} dialog={dialog} />;
}

/** The remedy for a bad host: the jobs that failed there run elsewhere. */
function PauseAndRetryButton({ filter }: { filter: WorkerProps }) {
    const { worker } = filter;
    return (
        <BulkButton
            label={`Pause ${nounOf(worker)} and retry`}
            verb="Retry"
            filter={recentlyFailedJobFilters(filter)}
            before={(values) => pause(worker, values)}
        >
            <PauseForm worker={worker} />
        </BulkButton>
    );
}

/** The buttons for a list of one worker's or host's jobs. Only a live one can be paused. */
export function WorkerFilterButtons({ filter }: { filter: Filter & WorkerProps }) {
    const { worker, state } = filter;
    const list = usePoll<WorkerList>("workers", { limit: MAX_PAGE_SIZE }, ONCE).data;
    const matches = (id: string) =>
        hostOf(id) === worker ||
        id.endsWith(worker) ||
        (worker.includes(":") && id.startsWith(worker));
    if (!list?.next && !list?.workers.some(({ id }) => matches(id))) return null;
    return (
        <>
            {(!state || state === "dead" || state === "retrying") && (
                <PauseAndRetryButton filter={filter} />
            )}
            <PauseWorkerButton worker={worker} />
        </>
    );
}

export function ResumeWorkerButton({ worker }: WorkerProps) {
    const resume = () => post(path`workers/${worker}/resume`).then(() => `Resumed ${worker}.`);
    return <ActionButton label={`Resume ${nounOf(worker)}`} run={resume} />;
}

export function StopWorkerButton({ worker }: WorkerProps) {
    const stop = () => post(path`workers/${worker}/stop`).then(() => "The worker is stopping.");
    const dialog = (
        <Dialog title="Shut down this worker?" submitLabel="Shut down" destructive onSubmit={stop}>
            <p>
                <strong>{worker}</strong> will finish its running jobs and exit. A process manager
                may start it again. To keep jobs away from its host, pause the host instead.
            </p>
        </Dialog>
    );
    return <DialogButton label="Shut down" variant="caution" dialog={dialog} />;
}
