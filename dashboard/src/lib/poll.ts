// The hooks usePoll() and useResource(), which load a component's data (a resource) and keep it up
// to date. Polling stops while the tab is hidden, and the next request for a resource is sent only
// after the previous one has finished.
import { computed, signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { get, type ApiError } from "./api";
import { withQuery, type Params } from "./url";

const DEFAULT_INTERVAL_MS = 3000;
const RETRY_INTERVAL_MS = 5000;
/** By then, a short job that an action has started is done, and its summary is in the history. */
const SECOND_REFRESH_MS = 2000;

/** Pass this as the interval to load a resource once, and again only after an action. */
export const ONCE = Infinity;

/** The interval is at least this many times the duration of a request, to spare a slow store. */
const SLOW_REQUEST_FACTOR = 10;
const MAX_SLOW_INTERVAL_MS = 30_000;

/** `data` is the last successful reply, and remains available while `error` is set. */
export interface Resource<T> {
    data?: T;
    error?: ApiError;
    /** `data` is what has been loaded so far. */
    isPartial?: boolean;
}

/** Loads a resource. One that takes long can pass what it has so far to `showPartial`. */
type Loader<T> = (stopped: AbortSignal, showPartial: (data: T) => void) => Promise<T>;

/** Maps the `refresh` function of each resource on the screen to its current error. */
const activePolls = new Map<() => void, ApiError | undefined>();
const errors = signal<(ApiError | undefined)[]>([]);

/** Set while any resource on the screen cannot reach the server or the store. */
export const outage = computed(() => errors.value.find((error) => error?.isOutage));

let secondRefresh: number | undefined;

function refreshPolls() {
    for (const refresh of activePolls.keys()) refresh();
}

/** Reloads everything on the screen after an action: now, and again when workers have reacted. */
export function refreshAll() {
    refreshPolls();
    clearTimeout(secondRefresh);
    secondRefresh = setTimeout(refreshPolls, SECOND_REFRESH_MS);
}

/** Calls `load` repeatedly and reports each outcome. Returns a function that stops it. */
function startPolling<T>(
    load: Loader<T>,
    intervalMs: number,
    report: (resource: Resource<T>) => void,
) {
    const stopped = new AbortController();
    let resource: Resource<T> = {};
    let timer: number | undefined;
    let isLoading = false;
    // A reload was requested. It waits while a request is running or the tab is hidden.
    let isDue = false;

    function refresh() {
        isDue = true;
        void loadIfDue();
    }

    function showPartial(data: T) {
        if (!resource.data && !stopped.signal.aborted) report({ data, isPartial: true });
    }

    async function loadIfDue() {
        if (!isDue || isLoading || document.hidden) return;
        clearTimeout(timer);
        isDue = false;
        isLoading = true;
        const started = performance.now();
        resource = await load(stopped.signal, showPartial).then(
            (data) => ({ data }),
            (error: ApiError) => ({
                // The previous data stays on the screen, unless the resource no longer exists.
                data: error.status === 404 ? undefined : resource.data,
                error,
            }),
        );
        isLoading = false;
        if (stopped.signal.aborted) return;

        activePolls.set(refresh, resource.error);
        errors.value = [...activePolls.values()];
        report(resource);
        scheduleNext(performance.now() - started);
    }

    function scheduleNext(elapsedMs: number) {
        if (resource.error?.code === "denied") return; // Signing in again reloads the page.

        if (isDue) {
            void loadIfDue();
        } else if (resource.error?.isOutage) {
            timer = setTimeout(refresh, RETRY_INTERVAL_MS);
        } else if (intervalMs !== ONCE) {
            const slowIntervalMs = Math.min(elapsedMs * SLOW_REQUEST_FACTOR, MAX_SLOW_INTERVAL_MS);
            timer = setTimeout(refresh, Math.max(intervalMs, slowIntervalMs));
        }
    }

    activePolls.set(refresh, undefined);
    document.addEventListener("visibilitychange", loadIfDue);
    refresh();

    return () => {
        stopped.abort();
        clearTimeout(timer);
        document.removeEventListener("visibilitychange", loadIfDue);
        activePolls.delete(refresh);
        errors.value = [...activePolls.values()];
    };
}

/**
 * Polls `load` while the component is shown. `key` must change whenever `load` does. A change of
 * `reloadKey` loads the resource again at once, while its previous data stays on the screen.
 */
export function useResource<T>(
    key: string,
    load: Loader<T>,
    intervalMs = DEFAULT_INTERVAL_MS,
    reloadKey = "",
): Resource<T> {
    const [latest, setLatest] = useState<Resource<T> & { key?: string }>({});

    useEffect(
        () => startPolling(load, intervalMs, (resource) => setLatest({ ...resource, key })),
        [key, intervalMs, reloadKey],
    );
    // The data of an earlier key is never shown, because it would not match the filters.
    return latest.key === key ? latest : {};
}

export function usePoll<T>(
    path: string,
    params: Params = {},
    intervalMs = DEFAULT_INTERVAL_MS,
    reloadKey = "",
): Resource<T> {
    return useResource(withQuery(path, params), () => get<T>(path, params), intervalMs, reloadKey);
}
