// The client of the JSON API, which libjobqueue/server/openapi.json describes. get() and post() add
// the credentials (see session.ts), and throw an ApiError for every kind of failure.
import { signal } from "@preact/signals";
import { parseReply } from "./json";
import { hostApplication, signOut, token } from "./session";
import type { Info } from "./types";
import { withQuery, type Params } from "./url";

const TIMEOUT_MS = 60_000;

/** These have no timeout, because one request can read all selected jobs to keep their order. */
const SLOW_ENDPOINTS = /^bulk\/(retry|move)/;

/** The `limit` of a request that wants as much of a list as one reply can hold. */
export const MAX_PAGE_SIZE = 200;

/** The browser's clock is corrected only beyond this, as the Date header has whole seconds. */
const MAX_CLOCK_ERROR_MS = 5000;
let clockOffsetMs = 0;

/** The server's version and settings. They are loaded before any screen is shown. */
export const serverInfo = signal<Info | null>(null);

export class ApiError extends Error {
    constructor(
        /** The server's error code, "denied" if the application refused, or "unreachable". */
        readonly code: string,
        message: string,
        readonly status = 0,
    ) {
        super(message);
    }

    /** Whether the error affects the whole dashboard and not only one request. */
    get isOutage(): boolean {
        return ["store_unavailable", "unreachable", "denied"].includes(this.code);
    }
}

/** Measures how far the browser's clock is off, so that times such as "3 s ago" stay right. */
function noteServerTime(response: Response) {
    const difference = Date.parse(response.headers.get("Date") ?? "") - Date.now();
    clockOffsetMs = Math.abs(difference) > MAX_CLOCK_ERROR_MS ? difference : 0;
}

/** Returns the current time by the server's clock, in milliseconds since the Unix epoch. */
export const serverNow = () => Date.now() + clockOffsetMs;

function headersFor(method: string): Record<string, string> {
    if (!hostApplication) return { Authorization: `Bearer ${token.peek()}` };
    const { csrfHeader, csrfToken } = hostApplication;
    return {
        // These mark the request as AJAX, so the user is not sent to this URL after a login.
        Accept: "application/json",
        "X-Requested-With": "XMLHttpRequest",
        ...(method === "POST" && csrfHeader && { [csrfHeader]: csrfToken }),
    };
}

/** Applications redirect to their login page or refuse. Laravel uses 419 for an old CSRF token. */
const isDenied = (response: Response) =>
    response.type === "opaqueredirect" || [401, 403, 419].includes(response.status);

async function request<T>(method: string, url: string, json?: string): Promise<T> {
    const sentToken = token.peek();
    let response: Response;
    try {
        // The URL is relative, so that the dashboard works under a path prefix.
        response = await fetch(`${hostApplication ? hostApplication.base : "."}/api/${url}`, {
            method,
            headers: { ...headersFor(method), ...(json && { "Content-Type": "application/json" }) },
            body: json,
            redirect: hostApplication ? "manual" : "follow",
            cache: "no-store",
            signal: SLOW_ENDPOINTS.test(url) ? null : AbortSignal.timeout(TIMEOUT_MS),
        });
    } catch {
        const doubt = method === "POST" ? " It may have received the request." : "";
        throw new ApiError("unreachable", `The server did not respond.${doubt}`);
    }
    // A late reply to an old token must not sign out a user who has entered a new one.
    if (response.status === 401 && sentToken === token.peek()) signOut({ rejected: true });

    noteServerTime(response);

    const body = await response
        .text()
        .then(parseReply)
        .catch(() => null);
    if (response.ok && body) return body as T;
    // A read-only dashboard also refuses a change with 403, although the session is valid.
    if (hostApplication && isDenied(response) && body?.error?.code !== "read_only") {
        const message = "Your session has expired, or you no longer have access. Reload the page.";
        throw new ApiError("denied", message, response.status);
    }
    throw new ApiError(
        body?.error?.code ?? "unreachable",
        body?.error?.message ?? `The reply was not valid (HTTP status ${response.status}).`,
        response.status,
    );
}

export const get = <T>(path: string, params: Params = {}) =>
    request<T>("GET", withQuery(path, params));

/** `params` go into the URL, which servers log. `json` is sent as the body. */
export const post = <T>(path: string, params: Params = {}, json?: string) =>
    request<T>("POST", withQuery(path, params), json);
