// A badge that says whether the sample on the screen is current.
import { relative } from "../lib/format";
import { outage } from "../lib/poll";
import { Badge } from "./badge";
import { useNow } from "./time";

const STALE_AFTER_MS = 60_000;

/** `sampledAt` is undefined while the screen loads, and null until the server has a sample. */
export function SampleStatus({ sampledAt }: { sampledAt: string | null | undefined }) {
    const now = useNow();
    if (sampledAt === undefined) return null;
    if (sampledAt === null) return <Badge tone="neutral">Waiting for the first sample</Badge>;

    if (outage.value) return <Badge tone="danger">Disconnected</Badge>;

    const at = Date.parse(sampledAt);
    const age = relative(sampledAt, Math.max(now, at));
    if (now - at > STALE_AFTER_MS) return <Badge tone="warning">Stale: sampled {age}</Badge>;
    return (
        <span title={`Sampled ${age}`}>
            <Badge tone="success">Live</Badge>
        </span>
    );
}
