// Workers' ids, and the pauses of workers and hosts.
import { signal } from "@preact/signals";
import { get } from "./api";
import type { WorkerList } from "./types";

export type WorkerPause = WorkerList["pauses"][number];

/** A worker's id is HOST:PID:RANDOM. */
const WORKER_ID = /^(.+):(\d+):[0-9a-f]{12}$/;

/** Workers such as Laravel's queue:work report their pid only here. A host has no `pid`. */
export function splitId(idOrHost: string): { host: string; pid?: string } {
    const [, host = idOrHost, pid] = WORKER_ID.exec(idOrHost) ?? [];
    return { host, pid };
}

export const nounOf = (idOrHost: string) => (splitId(idOrHost).pid ? "worker" : "host");

/** The warnings above every screen keep this up to date. */
export const workerPauses = signal<WorkerPause[]>([]);

export async function loadWorkerPauses() {
    // Only the reply's list of pauses is needed, not its page of workers.
    const { pauses } = await get<WorkerList>("workers", { limit: 1 });
    workerPauses.value = pauses;
    return pauses;
}

export const holdsWorkerOf = (pause: WorkerPause, queue: string) =>
    pause.workers.some(({ queues }) => queues.includes(queue));

/** Returns "host" or "worker" if one that serves the queue is paused. The server counts neither. */
export function pausedKindFor(queue: string) {
    const pause = workerPauses.value.find((each) => holdsWorkerOf(each, queue));
    return pause && nounOf(pause.worker);
}
