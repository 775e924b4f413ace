// Keyboard shortcuts.
import { useLayoutEffect } from "preact/hooks";

/** Calls a key's handler, unless the user is typing or a dialog is open. */
export function useShortcuts(handlers: Record<string, () => void>) {
    function onKeyDown(event: KeyboardEvent) {
        const handler = handlers[event.key];
        const target = event.target as Element;
        if (!handler || event.ctrlKey || event.metaKey || event.altKey) return;
        if (target.closest("dialog, select, textarea, input:not([type=checkbox])")) return;
        event.preventDefault();
        handler();
    }

    useLayoutEffect(() => {
        document.addEventListener("keydown", onKeyDown);
        return () => document.removeEventListener("keydown", onKeyDown);
    });
}
