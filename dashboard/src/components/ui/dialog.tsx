// Modal dialogs. A dialog is rendered outside the screen that opened it, so polling can neither
// remove it nor change the count that the user is about to confirm.
import { signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { settle } from "../../lib/settle";
import { readForm } from "./form";
import { Notice } from "./states";
import { showOutcome, showToast, type Outcome } from "./toast";

const current = signal<VNode | null>(null);

/** Shows a <Dialog>, or a component that renders one. */
export function openDialog(dialog: VNode) {
    current.value = dialog;
}

export function closeDialog() {
    current.value = null;
}

export const DialogHost = () => current.value;

interface DialogProps {
    title: string;
    submitLabel: string;
    dismissLabel?: string;
    destructive?: boolean;
    disabled?: boolean;
    /** Whether closing the dialog stops the action. */
    stoppable?: boolean;
    /**
     * Performs the action with the values of the dialog's fields, and returns its outcome.
     * `closed` is aborted when the user closes the dialog, which should stop a long action.
     */
    onSubmit: (values: Record<string, string>, closed: AbortSignal) => Promise<Outcome>;
    children: ComponentChildren;
}

/** A dialog can open with this button under the pointer, between the clicks of a double click. */
function ignoreSecondClick(event: MouseEvent) {
    if (event.detail > 1) event.preventDefault();
}

export function Dialog(props: DialogProps) {
    const { title, submitLabel, dismissLabel, destructive, disabled, onSubmit, children } = props;
    const element = useRef<HTMLDialogElement>(null);
    const [closed] = useState(() => new AbortController());
    const [busy, setBusy] = useState(false);
    const [error, setError] = useState("");

    useLayoutEffect(() => {
        element.current?.showModal();
        return () => closed.abort();
    }, []);

    async function submit(event: SubmitEvent) {
        const values = readForm(event);
        if (busy) return;
        setBusy(true);
        setError("");
        try {
            showOutcome(await onSubmit(values, closed.signal));
            element.current?.close();
        } catch (failure) {
            const { message } = failure as Error;
            if (closed.signal.aborted) showToast("danger", message);
            else setError(message);
        }
        setBusy(false);
        settle();
    }

    // After an attempt, "Cancel" or "Keep job" would promise that nothing has happened.
    const idleLabel = error ? "Close" : (dismissLabel ?? "Cancel");
    const busyLabel = props.stoppable ? "Stop" : "Close";
    return (
        <dialog ref={element} aria-labelledby="dialog-title" onClose={closeDialog}>
            <form class="stack" onSubmit={submit}>
                <h2 id="dialog-title">{title}</h2>
                {children}
                {error && <Notice tone="danger">{error}</Notice>}
                <div class="row dialog-buttons">
                    <button type="button" class="button" onClick={() => element.current?.close()}>
                        {busy ? busyLabel : idleLabel}
                    </button>
                    <button
                        class={`button ${destructive ? "destructive" : "primary"}`}
                        disabled={disabled}
                        aria-disabled={busy}
                        onClick={ignoreSecondClick}
                    >
                        {submitLabel}
                    </button>
                </div>
            </form>
        </dialog>
    );
}
