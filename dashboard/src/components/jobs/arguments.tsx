// A job's arguments and tags. Each value links to the jobs that have it.
import { filterLink } from "../../lib/filter";
import type { JobSummary } from "../../lib/types";
import { maskSecrets } from "../ui/code";
import { Name } from "../ui/name";
import { Properties } from "../ui/page";

/** The server truncates longer values, so a filter for one would find no jobs. */
const MAX_VALUE_BYTES = 128;
/** Stands for a credential, or with a digest for a text of a done job. */
const MASK = /^\(hidden( [0-9a-f]{8})?\)$/;
const ARGUMENTS_PER_ROW = 4;
const CHARACTERS_PER_ARGUMENT = 36;

type JobProps = { job: Pick<JobSummary, "arguments"> };

const entriesOf = ({ job }: JobProps) => Object.entries(job.arguments ?? {});
const textOf = (value: unknown) =>
    typeof value === "string" && value !== ""
        ? maskSecrets(value)
        : maskSecrets(JSON.stringify(value));

/** Whether a filter can find this value. "…" stands for the rest of a truncated list. */
function isSelectable(value: unknown): boolean {
    if (Array.isArray(value) || value === "" || value === "…") return false;
    if (typeof value === "string" && (MASK.test(value) || maskSecrets(value) !== value)) {
        return false;
    }
    return new TextEncoder().encode(textOf(value)).length <= MAX_VALUE_BYTES;
}

function Argument({ name, value, text }: { name: string; value: unknown; text: string }) {
    if (!isSelectable(value)) return <code>{text}</code>;
    return (
        <a href={filterLink({ arg: `${name}=${textOf(value)}` })}>
            <code>{text}</code>
        </a>
    );
}

function shorten(text: string): string {
    const characters = [...text];
    if (characters.length <= CHARACTERS_PER_ARGUMENT) return text;
    return `${characters.slice(0, CHARACTERS_PER_ARGUMENT).join("")}…`;
}

/** The first arguments, for a row of a list. */
export function ArgumentSummary(props: JobProps) {
    const entries = entriesOf(props);
    if (entries.length === 0) return null;
    return (
        <div class="row arguments job-line">
            {entries.slice(0, ARGUMENTS_PER_ROW).map(([name, value]) => (
                <Argument name={name} value={value} text={shorten(`${name}=${textOf(value)}`)} />
            ))}
            {entries.length > ARGUMENTS_PER_ROW && (
                <span class="detail">and {entries.length - ARGUMENTS_PER_ROW} more</span>
            )}
        </div>
    );
}

function Values({ name, value }: { name: string; value: unknown }) {
    const values = Array.isArray(value) && value.length > 0 ? value : [value];
    return (
        <div class="row arguments">
            {values.map((each) => (
                <Argument name={name} value={each} text={textOf(each)} />
            ))}
        </div>
    );
}

/** All arguments, for the job's own screen. */
export function ArgumentList(props: JobProps) {
    const entries = entriesOf(props);
    if (entries.length === 0) return <p class="card-body muted">No arguments to show.</p>;
    return (
        <Properties
            entries={entries.map(([name, value]) => [name, <Values name={name} value={value} />])}
        />
    );
}

export function Tags({ tags }: { tags: string[] }) {
    if (tags.length === 0) return null;
    return (
        <div class="row tags">
            {tags.map((tag) => (
                <a class="badge tone-neutral" href={filterLink({ tag })}>
                    <Name>{tag}</Name>
                </a>
            ))}
        </div>
    );
}
