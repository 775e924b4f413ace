// After an action, the screen is reloaded, and other buttons can move under the pointer. They ignore
// clicks for a moment, so that the second half of a double click does not start another action.
import { signal } from "@preact/signals";
import { refreshAll } from "./poll";

const SETTLE_MS = 1000;

export const isSettling = signal(false);
let timer: number | undefined;

/** Call this when an action has ended, whatever its outcome. */
export function settle() {
    clearTimeout(timer);
    isSettling.value = true;
    timer = setTimeout(() => (isSettling.value = false), SETTLE_MS);
    refreshAll();
}
