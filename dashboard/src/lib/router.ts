// Routing by URL fragment, such as "#/jobs?state=dead". The server therefore serves a single page,
// which works under any path prefix. All filters are in the URL, so every view can be linked to.
import { signal } from "@preact/signals";
import { rememberJob } from "./known-jobs";
import { takeTokenFromUrl } from "./session";
import { withQuery, type Params } from "./url";

export interface Route {
    /** The first path segment, which is empty for the overview. */
    section: string;
    /** The second path segment: the name of a queue or job type, or the id of a job or flow. */
    item: string;
    query: Record<string, string | undefined>;
}

function decode(segment: string): string {
    try {
        return decodeURIComponent(segment);
    } catch {
        return segment;
    }
}

function readRoute(): Route {
    takeTokenFromUrl();
    // The fragment is #/SECTION/ITEM?QUERY, and each part is optional.
    const [, section = "", item = "", query = ""] =
        /^#\/([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
    return { section, item: decode(item), query: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = signal(readRoute());
addEventListener("hashchange", () => (route.value = readRoute()));

/** The parameters of the last job list, for as long as only the screens of jobs follow it. */
let jobListQuery: Route["query"] | undefined;
route.subscribe(({ section, item, query }) => {
    if (section !== "jobs") jobListQuery = undefined;
    else if (!item) jobListQuery = query;
});

export function link(section: string, query: Params = {}): string {
    return withQuery(`#/${section}`, query);
}

export const queueLink = (name: string) => link(`queues/${encodeURIComponent(name)}`);
export const jobTypeLink = (name: string) => link(`metrics/${encodeURIComponent(name)}`);
export const flowLink = (id: string) => link(`flows/${encodeURIComponent(id)}`);

/** Only the id of a job that exists or has existed may be passed. */
export function jobLink(id: string): string {
    rememberJob(id);
    return link(`jobs/${encodeURIComponent(id)}`);
}

/** Links to the job list from which the user came to a job's screen, or else to `fallback`. */
export const jobListLink = (fallback: Params) => link("jobs", jobListQuery ?? fallback);

/** Links to the current screen with changed parameters, by default at its first page. */
export function linkWith(changes: Params): string {
    const { section, item, query } = route.value;
    const path = item ? `${section}/${encodeURIComponent(item)}` : section;
    return link(path, { ...query, after: undefined, ...changes });
}

export function navigate(href: string) {
    location.hash = href;
}
