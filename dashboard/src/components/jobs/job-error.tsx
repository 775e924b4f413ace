// A job's error with its stack trace, in which the frames of libraries are collapsed.
import { plural } from "../../lib/format";
import { parseTrace, type TraceSection } from "../../lib/trace";
import type { Job } from "../../lib/types";
import { Code } from "../ui/code";

interface JobErrorProps extends Partial<NonNullable<Job["last_error"]>> {
    /** If there is no `trace`, the paths in the message are shortened like those of this one. */
    relatedTrace?: string | null;
}

function Section({ kind, entries, libraries }: TraceSection) {
    if (kind !== "library") return <div class={kind}>{entries.join("\n")}</div>;
    return (
        <details class="muted">
            <summary>
                {plural(entries.length, "library frame")}
                {libraries.size > 0 && `: ${[...libraries].join(", ")}`}
            </summary>
            {entries.join("\n")}
        </details>
    );
}

export function JobError(props: JobErrorProps) {
    const { class: errorClass, message, location, trace, relatedTrace } = props;
    const { sections, shorten } = parseTrace(trace || relatedTrace || "");
    return (
        <div class="job-error">
            {(errorClass || message) && (
                <p>
                    {errorClass && (
                        <span class="danger">
                            {errorClass}
                            {message && ": "}
                        </span>
                    )}
                    <span title={message ?? ""}>{shorten(message ?? "")}</span>
                </p>
            )}
            {location && !message?.includes(location) && (
                <code title={location}>at {shorten(location)}</code>
            )}
            {trace && <Code label="Stack trace">{sections.map(Section)}</Code>}
        </div>
    );
}
