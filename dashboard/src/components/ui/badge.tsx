// Colored labels for the states of jobs, attempts, flows and findings.
import type { ComponentChildren } from "preact";
import { label } from "../../lib/format";

/** A set of matching colors; see theme.css. */
export type Tone = "neutral" | "success" | "danger" | "warning" | "info" | "accent";

const STATE_TONES: Record<string, Tone> = {
    ready: "info",
    note: "info",
    reserved: "accent",
    running: "accent",
    done: "success",
    active: "success",
    ok: "success",
    blocked: "warning",
    paused: "warning",
    host_paused: "warning",
    worker_paused: "warning",
    stopping: "warning",
    no_worker: "danger",
    maintenance: "warning",
    behind: "warning",
    unused: "info",
    retrying: "warning",
    held: "warning",
    lease_lost: "warning",
    abandoned: "warning",
    dead: "danger",
    failed: "danger",
    undo_failed: "danger",
    undos_pending: "danger",
    crashed: "danger",
    timed_out: "danger",
    exited: "danger",
    cleanup_failed: "danger",
    unknown_name: "danger",
    unsupported_version: "danger",
    full: "danger",
    overdue: "danger",
    unreadable: "danger",
    problem: "danger",
};

const LABELS: Record<string, string> = { ok: "OK", reserved: "Running" };

export const stateLabel = (state: string) => LABELS[state] ?? label(state);
export const toneOf = (state: string): Tone => STATE_TONES[state] ?? "neutral";

export function Badge({ tone, children }: { tone: Tone; children: ComponentChildren }) {
    return <span class={`badge tone-${tone}`}>{children}</span>;
}

export function StateBadge({ state }: { state: string }) {
    return <Badge tone={toneOf(state)}>{stateLabel(state)}</Badge>;
}
