// Builds URLs for both the router and the API.
import { hostApplication } from "./session";

export type Params = Record<string, string | number | boolean | null | undefined>;

/** Appends the parameters that are neither empty nor missing. */
export function withQuery(path: string, params: Params): string {
    const query = new URLSearchParams();
    for (const [name, value] of Object.entries(params)) {
        if (value != null && value !== "") query.set(name, String(value));
    }
    return query.size > 0 ? `${path}?${query.toString().replaceAll("+", "%20")}` : path;
}

/** Web servers and frameworks decode or reject "%2F" and "%5C", so those are encoded twice. */
const encodeSegment = (value: string) =>
    encodeURIComponent(hostApplication ? value.replace(/[%/\\]/g, encodeURIComponent) : value);

/**
 * Web servers refuse a segment such as ".env", and look for a file if the path ends like "a.php".
 * Browsers resolve "..". Other dots stay, so that names remain readable in the log of changes.
 */
const SPECIAL_DOTS = /(?<=\/)\.|\.(?=[^/]*$)/g;

/** A template tag that percent-encodes each value: path`queues/${name}/pause`. */
export function path(parts: TemplateStringsArray, ...values: string[]): string {
    const encoded = String.raw(parts, ...values.map(encodeSegment));
    return hostApplication ? encoded.replace(SPECIAL_DOTS, "%252E") : encoded;
}
