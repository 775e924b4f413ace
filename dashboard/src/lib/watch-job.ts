// Polls a job and its steps for the job's screen (rule X2).
//
// The store deletes a job when it is done, and its summary reaches the history up to a second
// later, or never. In between, the server cannot tell it from a job that did not exist.
import { useEffect, useRef, useState } from "preact/hooks";
import { get, type ApiError } from "./api";
import { isKnownJob, rememberJob } from "./known-jobs";
import { ONCE, usePoll, useResource } from "./poll";
import type { Job, StepList } from "./types";
import { path, type Params } from "./url";

const INTERVAL_MS = 2000;
const SUMMARY_WAIT_MS = 10_000;

export interface Sighting {
    /** The job as it was last loaded. Missing if it left the store before that. */
    job?: Job;
    /** Set once the job has left the store. With `isFinal`, no summary is expected any more. */
    gone?: { since: number; isFinal: boolean };
}

async function findJob(id: string, previous: Sighting): Promise<Sighting> {
    const now = performance.now();
    try {
        const job = await get<Job>(path`jobs/${id}`);
        rememberJob(job.id);
        return { job };
    } catch (error) {
        if ((error as ApiError).status !== 404 || !isKnownJob(id)) throw error;
        const since = previous.gone?.since ?? now;
        return { job: previous.job, gone: { since, isFinal: now - since >= SUMMARY_WAIT_MS } };
    }
}

/** Polling ends once the job cannot change, because each request would read the history. */
const isSettled = ({ job, gone }: Sighting) => (gone ? gone.isFinal : job?.state === "done");

/** The calling component needs the job's id as its key. */
export function useWatchedJob(id: string, stepsPage: Params) {
    const [intervalMs, setIntervalMs] = useState(INTERVAL_MS);
    const latest = useRef<Sighting>({});
    const load = async () => (latest.current = await findJob(id, latest.current));
    const sighting = useResource(id, load, intervalMs);
    useEffect(() => {
        if (sighting.data) setIntervalMs(isSettled(sighting.data) ? ONCE : INTERVAL_MS);
    }, [sighting.data]);

    const stepList = usePoll<StepList>(path`jobs/${id}/steps`, stepsPage, intervalMs);
    // The steps leave the store with their job. They stay on the screen until it shows the summary.
    const latestSteps = useRef<StepList | undefined>(undefined);
    const { job, gone } = sighting.data ?? {};
    const hasLostSteps = (!!gone || stepList.error?.status === 404) && job?.state !== "done";
    if (!hasLostSteps) latestSteps.current = stepList.data;

    return {
        sighting,
        stepList: { ...stepList, data: latestSteps.current },
        /** The job and its steps are shown as they were, and no action can change them. */
        isOutdated: !!gone || hasLostSteps,
    };
}
