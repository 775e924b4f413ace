// The links to a worker's jobs, and the buttons that pause, resume and stop a worker or a host.
import { MAX_PAGE_SIZE, post, type ApiError } from "../../lib/api";
import { filterLink, type Filter } from "../../lib/filter";
import { ONCE, usePoll } from "../../lib/poll";
import type { WorkerList } from "../../lib/types";
import { path } from "../../lib/url";
import { loadWorkerPauses, nounOf, splitId, type WorkerPause } from "../../lib/workers";
import { DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { Name } from "../ui/name";
import { BulkButton, recentlyFailedJobFilters } from "./bulk-actions";
import { report } from "./outcome";
import { pause, PauseFields, ResumeButton, type Pausable } from "./pauses";

export function WorkerLinks({ id }: { id: string }) {
    const { host, pid } = splitId(id);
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

const STILL_PAUSED = {
    worker: "The worker's own pause has ended, but its host is still paused. Click Resume host.",
    host: "The host's pause has ended, but a worker there is still paused. Click Resume worker.",
};
const HAS_EXITED = { changed: false, text: "The worker has already exited." };

const subjectOf = (worker: string): Pausable => ({
    title: worker,
    load: async () => (await loadWorkerPauses()).find((each) => each.worker === worker),
    send: (action, params) => post(path`workers/${worker}/${action}`, params),
    stillPaused: STILL_PAUSED[nounOf(worker)],
});

async function pauseWorker(worker: string, values: Record<string, string>) {
    try {
        return await pause(subjectOf(worker), values);
    } catch (error) {
        if ((error as ApiError).status !== 404) throw error;
        if (nounOf(worker) === "worker") return HAS_EXITED;
        // This is a failure, because the host's next workers will take jobs.
        throw new Error(`${worker} was not paused, because no worker is running there any more.`);
    }
}

function PauseForm({ worker }: WorkerProps) {
    return (
        <>
            <p>
                <strong>{worker}</strong> will finish its running jobs and take no others.
                {nounOf(worker) === "host" && " This includes workers that start there later."}
            </p>
            <PauseFields subjects={[subjectOf(worker)]} />
        </>
    );
}

export function PauseWorkerButton({ worker }: WorkerProps) {
    const dialog = (
        <Dialog
            title={`Pause this ${nounOf(worker)}?`}
            submitLabel="Pause"
            onSubmit={(values) => pauseWorker(worker, values).then(report)}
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
            before={(values) => pauseWorker(worker, values)}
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
        splitId(id).host === worker ||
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

export function ResumeWorkerButton({ pause: seen }: { pause: WorkerPause }) {
    const label = `Resume ${nounOf(seen.worker)}`;
    return <ResumeButton label={label} subject={subjectOf(seen.worker)} seen={seen} />;
}

export function StopWorkerButton({ worker }: WorkerProps) {
    async function stop() {
        try {
            await post(path`workers/${worker}/stop`);
        } catch (error) {
            if ((error as ApiError).status !== 404) throw error;
            return report(HAS_EXITED);
        }
        return "The worker is stopping.";
    }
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
