// The buttons that retry and cancel a flow.
import { Ban, RotateCcw } from "lucide-preact";
import { ApiError, get, post } from "../../lib/api";
import { number, plural } from "../../lib/format";
import type { ActionResult, Flow, FlowDetails } from "../../lib/types";
import { path } from "../../lib/url";
import { DialogButton } from "../ui/action";
import { Dialog } from "../ui/dialog";
import { neutral, type Outcome } from "../ui/toast";

function RetryDialog({ flow }: { flow: FlowDetails }) {
    // With `until`, a job that was retried meanwhile and has died again does not run a third time.
    async function retry() {
        const { until } = flow;
        const { affected } = await post<ActionResult>(path`flows/${flow.id}/retry`, { until });
        return `Retried ${plural(affected, "job")}.`;
    }
    return (
        <Dialog
            title={`Retry ${plural(flow.dead, "dead job")}?`}
            submitLabel={`Retry ${plural(flow.dead, "job")}`}
            onSubmit={retry}
        >
            <p>
                The dead members and callbacks of this flow will be enqueued again. Members that are
                done do not run again. A job that was undone begins again, so its steps take effect
                again.
            </p>
        </Dialog>
    );
}

function describeMembers(flow: Flow): string {
    const counts = (["done", "failed", "skipped", "pending"] as const)
        .filter((state) => flow[state] > 0)
        .map((state) => `${number(flow[state])} ${state}`);
    return counts.length > 0 ? ` Members: ${counts.join(", ")}.` : "";
}

async function cancelFlow(id: string): Promise<Outcome> {
    // The outcome is reported even if the flow cannot be read afterwards.
    const readFlow = () => get<Flow>(path`flows/${id}`).catch(() => null);
    let result: ActionResult;
    try {
        result = await post<ActionResult>(path`flows/${id}/cancel`);
    } catch (error) {
        const flow = error instanceof ApiError && error.status === 409 && (await readFlow());
        if (!flow) throw error;
        if (flow.state === "cancelled") {
            return neutral(`The flow was already cancelled.${describeMembers(flow)}`);
        }
        throw new Error(
            `Nothing was cancelled: the flow had already ended.${describeMembers(flow)}`,
        );
    }

    const flow = await readFlow();
    const members = flow ? describeMembers(flow) : "";
    const { state: stateBefore, outcome } = result.jobs[0]!;
    if (stateBefore === "cancelled") return neutral(`The flow was already cancelled.${members}`);
    return outcome === "requested"
        ? neutral(`Requested the cancellation. Running members may still complete.${members}`)
        : `Cancelled the flow.${members}`;
}

function CancelDialog({ flow }: { flow: FlowDetails }) {
    const jobs = flow.state === "unreadable" ? "all members" : plural(flow.pending, "pending job");
    return (
        <Dialog
            title="Cancel this flow?"
            submitLabel="Cancel flow"
            dismissLabel="Keep flow"
            destructive
            onSubmit={() => cancelFlow(flow.id)}
        >
            <p>
                This cancels <strong>{jobs}</strong>. Running ones are asked to stop. A cancelled
                flow cannot be resumed.
            </p>
        </Dialog>
    );
}

export function FlowActions({ flow }: { flow: FlowDetails }) {
    return (
        <>
            {flow.can_retry && (
                <DialogButton
                    label="Retry dead jobs"
                    icon={RotateCcw}
                    variant="primary"
                    dialog={<RetryDialog flow={flow} />}
                />
            )}
            {(flow.state === "running" || flow.state === "unreadable") && (
                <DialogButton
                    label="Cancel flow"
                    icon={Ban}
                    variant="caution"
                    dialog={<CancelDialog flow={flow} />}
                />
            )}
        </>
    );
}
