// Routing by URL fragment, such as "#/jobs?state=dead". The server therefore serves a single page,
// which works under any path prefix. All filters are in the URL, so every view can be linked to.
import { signal } from "@preact/signals";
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

export function link(section: string, query: Params = {}): string {
    return withQuery(`#/${section}`, query);
}

export const queueLink = (name: string) => link(`queues/${encodeURIComponent(name)}`);
export const jobLink = (id: string) => link(`jobs/${encodeURIComponent(id)}`);
export const jobTypeLink = (name: string) => link(`metrics/${encodeURIComponent(name)}`);
export const flowLink = (id: string) => link(`flows/${encodeURIComponent(id)}`);

/** Links to the current screen with changed parameters, by default at its first page. */
export function linkWith(changes: Params): string {
    const { section, item, query } = route.value;
    const path = item ? `${section}/${encodeURIComponent(item)}` : section;
    return link(path, { ...query, after: undefined, ...changes });
}

export function navigate(href: string) {
    location.hash = href;
}
