// Buttons that change something in the store. They are hidden if the server is read-only.
import { Pause, Play, type LucideIcon } from "lucide-preact";
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { serverInfo } from "../../lib/api";
import { refreshAll } from "../../lib/poll";
import { openDialog } from "./dialog";
import { showToast } from "./toast";

interface ButtonProps {
    label: string;
    icon?: LucideIcon;
    variant?: "primary" | "caution";
}

function ChangeButton(props: ButtonProps & { busy?: boolean; onClick: () => void }) {
    const { label, icon: Icon, variant = "", busy, onClick } = props;
    if (serverInfo.value?.read_only) return null;
    // A busy button uses aria-disabled, because a disabled one would lose the keyboard focus.
    return (
        <button
            type="button"
            class={`button ${variant}`}
            aria-disabled={busy || undefined}
            onClick={busy ? undefined : onClick}
        >
            {Icon && <Icon />}
            {label}
        </button>
    );
}

type Action = { run: () => Promise<ComponentChildren> };

/** Calls `run` without a confirmation, and shows the message that it returns. */
export function ActionButton({ run, ...button }: ButtonProps & Action) {
    const [busy, setBusy] = useState(false);

    async function click() {
        setBusy(true);
        try {
            const message = await run();
            if (message) showToast("success", message);
        } catch (error) {
            showToast("danger", (error as Error).message);
        }
        setBusy(false);
        refreshAll();
    }

    return <ChangeButton {...button} busy={busy} onClick={click} />;
}

export const PauseToggle = ({ paused, run }: Action & { paused: boolean }) => (
    <ActionButton label={paused ? "Resume" : "Pause"} icon={paused ? Play : Pause} run={run} />
);

export function DialogButton({ dialog, ...button }: ButtonProps & { dialog: VNode }) {
    return <ChangeButton {...button} onClick={() => openDialog(dialog)} />;
}
