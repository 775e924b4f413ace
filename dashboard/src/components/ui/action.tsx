// Buttons that change something in the store. They are hidden if the server is read-only.
import { Pause, Play, type LucideIcon } from "lucide-preact";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { serverInfo } from "../../lib/api";
import { isSettling, settle } from "../../lib/settle";
import { openDialog } from "./dialog";
import { showOutcome, showToast, type Outcome } from "./toast";

interface ButtonProps {
    label: string;
    icon?: LucideIcon;
    variant?: "primary" | "caution";
}

function ChangeButton(props: ButtonProps & { busy?: boolean; onClick: () => void }) {
    const { label, icon: Icon, variant = "", onClick } = props;
    const busy = props.busy || isSettling.value;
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

type Action = { run: () => Promise<Outcome> };

/** Calls `run` without a confirmation, and shows the outcome that it returns. */
export function ActionButton({ run, ...button }: ButtonProps & Action) {
    const [busy, setBusy] = useState(false);

    async function click() {
        setBusy(true);
        try {
            showOutcome(await run());
        } catch (error) {
            showToast("danger", (error as Error).message);
        }
        setBusy(false);
        settle();
    }

    return <ChangeButton {...button} busy={busy} onClick={click} />;
}

export const PauseToggle = ({ paused, run }: Action & { paused: boolean }) => (
    <ActionButton label={paused ? "Resume" : "Pause"} icon={paused ? Play : Pause} run={run} />
);

export function DialogButton({ dialog, ...button }: ButtonProps & { dialog: VNode }) {
    return <ChangeButton {...button} onClick={() => openDialog(dialog)} />;
}
