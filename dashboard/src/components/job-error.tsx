// A job's error with its stack trace.
import type { Job } from "../lib/types";
import { Code } from "./code";

type JobErrorProps = Partial<NonNullable<Job["last_error"]>>;

export function JobError({ class: errorClass, message, location, trace }: JobErrorProps) {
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
                    {message}
                </p>
            )}
            {location && <code class="muted">at {location}</code>}
            {trace && <Code label="Stack trace">{trace}</Code>}
        </div>
    );
}
