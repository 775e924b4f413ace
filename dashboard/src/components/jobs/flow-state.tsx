// The state of a flow. It covers only the members, so a dead callback gets a badge of its own.
import { plural } from "../../lib/format";
import type { Flow } from "../../lib/types";
import { Badge, StateBadge } from "../ui/badge";

export function FlowState({ flow }: { flow: Pick<Flow, "state" | "dead_callbacks"> }) {
    const { state, dead_callbacks: dead = 0 } = flow;
    return (
        <span class="row">
            <StateBadge state={state} />
            {dead > 0 && <Badge tone="danger">{plural(dead, "dead callback")}</Badge>}
        </span>
    );
}
