// A page of jobs below a toolbar, which acts on the selected jobs or else on all that match.
import { Fragment, type ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { isSearch, WAITING_TABS, type Filter } from "../lib/filter";
import type { JobSummary } from "../lib/types";
import { DialogButton } from "./action";
import { BulkButton, failedJobFilters } from "./bulk-actions";
import { JobTable } from "./job-table";
import { LimitDialog, PauseButton } from "./limits";
import { SelectionActions } from "./selection";
import { PauseAndRetryButton, PauseWorkerButton } from "./workers";

const TARGET_NOUNS: Record<string, string> = { name: "job type", arg: "argument" };

interface FilterProps {
    filter: Filter;
    /** The queues that are known to have matching jobs. A pause or limit is set in each. */
    queues: string[];
}

/** Offers to pause or limit each job name, group, tag and argument that the filter has. */
function PauseAndLimitButtons({ filter: { name, group, tag, arg }, queues }: FilterProps) {
    const targets = Object.entries({ name, group, tag, arg }).filter(([, value]) => value);
    return (
        <>
            {targets.map(([kind, value]) => {
                const noun = TARGET_NOUNS[kind] ?? kind;
                const target = { [kind]: value };
                const dialog = (
                    <LimitDialog queues={queues} limit={{ ...target, concurrency: 1 }} />
                );
                return (
                    <Fragment key={kind}>
                        <PauseButton label={`Pause ${noun}`} queues={queues} target={target} />
                        <DialogButton label={`Limit ${noun}`} dialog={dialog} />
                    </Fragment>
                );
            })}
        </>
    );
}

/** The buttons that act on all matching jobs. Which ones appear depends on the selected state. */
function FilterActions({ filter, queues }: FilterProps) {
    const { state, worker } = filter;
    const withDefaultState = (fallback: string) => ({ ...filter, state: state || fallback });
    const selectsEverything = !state && !filter.queue && !isSearch(filter);
    // The API's bulk actions do not support the term `signal`.
    if (selectsEverything || filter.signal) return null;

    return (
        <>
            {worker && <PauseAndRetryButton filter={{ ...filter, worker }} />}
            {worker && <PauseWorkerButton worker={worker} />}
            {queues.length > 0 && <PauseAndLimitButtons filter={filter} queues={queues} />}
            {!state && <BulkButton verb="Retry" filter={failedJobFilters(filter)} />}
            {state === "dead" && <BulkButton verb="Retry" filter={filter} />}
            {(state === "delayed" || state === "retrying") && (
                <BulkButton label="Run all now" verb="Run" filter={filter} />
            )}
            {state !== "running" && state !== "done" && (
                <BulkButton verb="Move" filter={withDefaultState("waiting")} />
            )}
            {(!state || WAITING_TABS.includes(state)) && (
                <BulkButton verb="Cancel" filter={withDefaultState("waiting")} />
            )}
            <BulkButton
                verb={state === "running" ? "Stop" : "Delete"}
                filter={withDefaultState("any")}
            />
        </>
    );
}

interface JobListProps extends FilterProps {
    jobs: JobSummary[];
    /** Whether later pages may have jobs. */
    hasMore: boolean;
    empty: ComponentChildren;
}

export function JobList({ jobs: latest, hasMore, empty, filter, queues }: JobListProps) {
    // The rows stay as they are while some are selected, so that polling does not move them.
    const [frozen, setFrozen] = useState<{ jobs: JobSummary[]; selected: JobSummary[] }>();
    const { jobs, selected } = frozen ?? { jobs: latest, selected: [] };
    const select = (chosen: JobSummary[]) =>
        setFrozen(chosen.length > 0 ? { jobs, selected: chosen } : undefined);

    if (jobs.length === 0 && !hasMore) return <>{empty}</>;
    return (
        <>
            <div class="row toolbar">
                <label class="checkbox">
                    <input
                        type="checkbox"
                        checked={!!frozen}
                        indeterminate={!!frozen && selected.length < jobs.length}
                        onChange={() => select(frozen ? [] : jobs)}
                    />
                    {frozen ? `${selected.length} selected` : "Select page"}
                </label>
                {frozen ? (
                    <SelectionActions jobs={selected} onApplied={() => select([])} />
                ) : (
                    <FilterActions
                        filter={filter}
                        queues={[...new Set([...queues, ...jobs.map(({ queue }) => queue)])]}
                    />
                )}
            </div>
            {jobs.length > 0 ? (
                <JobTable jobs={jobs} selected={selected} onSelect={select} />
            ) : (
                empty
            )}
        </>
    );
}
