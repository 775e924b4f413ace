// A notification in the corner of the window that reports the outcome of the last action.
import { signal } from "@preact/signals";
import { X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { Notice } from "./states";

const VISIBLE_MS = 8000;

type Tone = "success" | "info" | "danger";

/** The message of an action that has not failed, but has not (yet) done all that was asked. */
class Neutral {
    constructor(readonly message: ComponentChildren) {}
}

export const neutral = (message: ComponentChildren) => new Neutral(message);

/** What an action reports. A plain message means that it has succeeded. */
export type Outcome = ComponentChildren | Neutral;

const current = signal<{ tone: Tone; message: ComponentChildren } | null>(null);
let timer: number | undefined;

const dismiss = () => (current.value = null);

/** An error stays until it is dismissed or replaced, or the user leaves its screen. */
export function showToast(tone: Tone, message: ComponentChildren) {
    clearTimeout(timer);
    current.value = { tone, message };
    if (tone !== "danger") timer = setTimeout(dismiss, VISIBLE_MS);
}

addEventListener("hashchange", () => {
    if (current.value?.tone === "danger") dismiss();
});

export function showOutcome(outcome: Outcome) {
    if (outcome instanceof Neutral) showToast("info", outcome.message);
    else if (outcome) showToast("success", outcome);
}

export function ToastHost() {
    const toast = current.value;
    const button = (
        <button aria-label="Dismiss" onClick={dismiss}>
            <X />
        </button>
    );
    return (
        <div class="toasts" role="status">
            {toast && (
                <Notice tone={toast.tone} action={button}>
                    {toast.message}
                </Notice>
            )}
        </div>
    );
}
