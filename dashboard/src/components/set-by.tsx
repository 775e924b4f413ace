// Says who set a pause or limit, when and why.
import type { Limit } from "../lib/types";
import { Time } from "./time";

export function SetBy({ set_by, set_at, note }: Pick<Limit, "set_by" | "set_at" | "note">) {
    if (!set_by) return null;
    return (
        <>
            Set by {set_by} <Time at={set_at} />
            {note ? `: ${note}` : "."}
        </>
    );
}
