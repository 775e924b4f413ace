// A page of jobs below a toolbar, which acts on the selected jobs or else on all that match.
import { Fragment, type ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { isSearch, WAITING_TABS, type Filter } from "../../lib/filter";
import type { JobSummary } from "../../lib/types";
import { BulkButton, failedJobFilters, type Verb } from "../actions/bulk-actions";
import { LimitDialog, PauseButton } from "../actions/limits";
import { canApply, SelectionActions } from "../actions/selection";
import { WorkerFilterButtons } from "../actions/workers";
import { DialogButton } from "../ui/action";
import { JobTable } from "./job-table";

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
                const dialog = <LimitDialog queues={queues} limit={target} />;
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

interface ListedJobs extends FilterProps {
    jobs: JobSummary[];
    /** Whether `jobs` are all that match the filter. */
    isComplete: boolean;
    /** The number of matching jobs on each tab, if all have been counted. */
    counts?: Record<string, number>;
}

/** Spells out what the list took the filter to mean, so that an action cannot read it otherwise. */
function asListed(filter: Filter, job: JobSummary): Filter {
    const isShortName = filter.name && filter.name !== job.name;
    return { ...filter, name: isShortName ? job.display_name : filter.name };
}

/** The buttons that act on all matching jobs. One that is known to change none is left out. */
function FilterActions({ filter, queues, jobs, isComplete, counts }: ListedJobs) {
    const { state, worker } = filter;
    const selectsEverything = !state && !filter.queue && !isSearch(filter);
    // The API's bulk actions do not support the term `signal`.
    if (selectsEverything || filter.signal) return null;

    // On the tab "All", most actions apply to the jobs of one other tab.
    const within = (tab: string) => ({ ...filter, state: state || tab });
    const mayHave = (tab: string) => (state ? state === tab : counts?.[tab] !== 0);
    const mayChange = (verb: Verb) => !isComplete || jobs.some((job) => canApply(verb, job));
    const hasWaiting = WAITING_TABS.some(mayHave);
    const hasFailed = mayHave("dead") || (!state && mayHave("retrying"));

    return (
        <>
            {worker && <WorkerFilterButtons filter={{ ...filter, worker }} />}
            <PauseAndLimitButtons filter={filter} queues={queues} />
            {hasFailed && (mayChange("Retry") || mayChange("Run")) && (
                <BulkButton verb="Retry" filter={failedJobFilters(filter)} />
            )}
            {(state === "delayed" || state === "retrying") && mayChange("Run") && (
                <BulkButton label="Run all now" verb="Run" filter={filter} />
            )}
            {(hasWaiting || state === "dead") && mayChange("Move") && (
                <BulkButton verb="Move" filter={within("waiting")} />
            )}
            {hasWaiting && mayChange("Cancel") && (
                <BulkButton verb="Cancel" filter={within("waiting")} />
            )}
            {state === "running" && <BulkButton verb="Stop" filter={filter} />}
            {state !== "running" && mayChange("Delete") && (
                <BulkButton verb="Delete" filter={within("any")} />
            )}
        </>
    );
}

interface JobListProps extends ListedJobs {
    /** Whether later pages may have jobs. */
    hasMore: boolean;
    /** When the jobs were loaded, if they are not polled. */
    asOf?: string;
    empty: ComponentChildren;
}

export function JobList(props: JobListProps) {
    const { jobs: latest, hasMore, asOf, empty, filter, queues, ...list } = props;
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
                    jobs[0] && (
                        <FilterActions
                            {...list}
                            jobs={jobs}
                            filter={asListed(filter, jobs[0])}
                            queues={[...new Set([...queues, ...jobs.map(({ queue }) => queue)])]}
                        />
                    )
                )}
            </div>
            {jobs.length > 0 ? (
                <JobTable jobs={jobs} asOf={asOf} selected={selected} onSelect={select} />
            ) : (
                empty
            )}
        </>
    );
}
