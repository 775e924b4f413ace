// How the user is authenticated, which depends on who serves the dashboard:
//
// - `jobqueue serve` requires an access token. The page keeps it in sessionStorage, so it is
//   forgotten when the tab is closed.
// - A host application (Laravel, Symfony, Django) uses its own login. It passes the dashboard's
//   base URL and a CSRF token in <meta> elements.
import { signal } from "@preact/signals";

const meta = (name: string) =>
    document.querySelector<HTMLMetaElement>(`meta[name="${name}"]`)?.content;
const base = meta("jobqueue-base");

/** The settings from the host application, or null under `jobqueue serve`. */
export const hostApplication =
    base === undefined
        ? null
        : { base, csrfHeader: meta("csrf-header"), csrfToken: meta("csrf-token") ?? "" };

// Dashboards under different path prefixes share one sessionStorage, but not their tokens.
const STORAGE_KEY = `jobqueue.token:${location.pathname}`;

export const token = signal(sessionStorage.getItem(STORAGE_KEY));

/** Whether the user has to sign in again because the server refused the token. */
export const tokenRejected = signal(false);

export function signIn(value: string) {
    sessionStorage.setItem(STORAGE_KEY, value);
    tokenRejected.value = false;
    token.value = value;
}

export function signOut({ rejected = false } = {}) {
    sessionStorage.removeItem(STORAGE_KEY);
    tokenRejected.value = rejected;
    token.value = null;
}

/** Signs in with a "#token=..." fragment, and removes it from the address bar. */
export function takeTokenFromUrl() {
    if (hostApplication || !location.hash.startsWith("#token=")) return;
    // A token may contain "+", which URLSearchParams would turn into a space.
    const value = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B")).get("token");
    history.replaceState(null, "", "#/");
    if (value) signIn(value);
}
