// A notification in the corner of the window that reports the outcome of the last action.
import { signal } from "@preact/signals";
import { X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { Notice } from "./states";

const VISIBLE_MS = 8000;

const current = signal<{ tone: "success" | "danger"; message: ComponentChildren } | null>(null);
let timer: number | undefined;

const dismiss = () => (current.value = null);

/** Shows a notification. An error stays until it is dismissed or replaced. */
export function showToast(tone: "success" | "danger", message: ComponentChildren) {
    clearTimeout(timer);
    current.value = { tone, message };
    if (tone === "success") timer = setTimeout(dismiss, VISIBLE_MS);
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
