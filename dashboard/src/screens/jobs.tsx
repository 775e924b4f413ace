// The screen "Jobs". It lists the matching jobs or, if there is no filter beyond a queue, the
// newest.
//
// A filter by more than state and queue is a search. The server must then read the jobs one by one,
// so the counts and the list arrive in parts. A search can need two breakdowns: one of all states,
// which gives the tabs their counts, and one of the current tab, which is displayed.
//
// Two terms of a filter select among the dead jobs, and so imply a state: `reason` says why they
// died, and `key` identifies one error.
import { ChartLine, Inbox, SearchX } from "lucide-preact";
import { useState } from "preact/hooks";
import { BreakdownColumns, describeBreakdown } from "../components/jobs/breakdown";
import { HistoryCoverage, useHistory } from "../components/jobs/history";
import { JobError } from "../components/jobs/job-error";
import { JobList } from "../components/jobs/job-list";
import { SearchBox } from "../components/jobs/search";
import { Tabs } from "../components/ui/form";
import { Card, CardFooter, PageHeader } from "../components/ui/page";
import { Empty, LoadedCard, Notice } from "../components/ui/states";
import { Pager } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { get } from "../lib/api";
import { loadBreakdown, valuesOf } from "../lib/breakdown";
import { isSearch, readFilter, tabOf, WAITING_TABS, type Filter } from "../lib/filter";
import { compact, label, plural } from "../lib/format";
import { ONCE, usePoll, useResource } from "../lib/poll";
import { jobLink, jobTypeLink, linkWith, route } from "../lib/router";
import type { Breakdown, History, Job, JobPage, NewestJobs, Overview } from "../lib/types";
import { path, withQuery, type Params } from "../lib/url";

const INTERVAL_MS = 5000;
const BREAKDOWN_INTERVAL_MS = 15_000;
const PAGE_SIZE = 50;
/** How long a search keeps requesting parts of its list. */
const LIST_TIME_LIMIT_MS = 60_000;
/** How long a search keeps requesting parts of its counts. */
const COUNT_TIME_LIMIT_MS = 10_000;
const MIN_BREAKDOWN_JOBS = 10;
/** Looking up an unknown id reads the whole history, so ordinary words are only searched. */
const LOOKS_LIKE_ID = /^(?=.*\d)[\w~:.-]{16,}$/;
const ALL_TAB = "";
const STATE_TABS = [ALL_TAB, ...WAITING_TABS, "running", "done", "dead", "cancelled"];

/** A search is not repeated automatically, because it reads many jobs. */
const intervalOf = (filter: Filter, intervalMs: number) => (isSearch(filter) ? ONCE : intervalMs);

const selectsState = (filter: Filter) => !!(filter.state || filter.reason || filter.key);
const showsNewest = (filter: Filter) => !selectsState(filter) && !isSearch(filter);

interface BreakdownOptions {
    /** If false, nothing is loaded. A hook cannot be called conditionally. */
    enabled: boolean;
    /** The user has clicked "Count all", so no time limit applies. */
    countAll: boolean;
}

function useBreakdown(filter: Filter, { enabled, countAll }: BreakdownOptions) {
    async function load(stopped: AbortSignal, showPartial: (total: Breakdown) => void) {
        if (!enabled) return undefined;
        // Without a search every job matches, so one request gives a large enough sample.
        const timeLimitMs = isSearch(filter) ? COUNT_TIME_LIMIT_MS : 0;
        return loadBreakdown(filter, countAll ? Infinity : timeLimitMs, stopped, showPartial);
    }

    const key = withQuery("breakdown", { ...filter, enabled, countAll });
    const intervalMs = countAll ? ONCE : intervalOf(filter, BREAKDOWN_INTERVAL_MS);
    return useResource<Breakdown | undefined>(key, load, intervalMs).data;
}

/** Remembers a click on "Count all", but only for the filter that was shown at the time. */
function useCountAll() {
    const currentUrl = linkWith({});
    const [clickedUrl, setClickedUrl] = useState("");
    return { countAll: clickedUrl === currentUrl, onCountAll: () => setClickedUrl(currentUrl) };
}

/** Counts a search's matches in every state, for the tabs. Without a search, it loads nothing. */
function useMatchesInAllStates(filter: Filter, countAll: boolean) {
    const allStates = { ...filter, state: null, reason: null, key: null };
    return useBreakdown(allStates, { enabled: isSearch(allStates), countAll });
}

/** Loads the breakdown of the current tab. A search on the tab "All" has it in `matches`. */
function useTabBreakdown(filter: Filter, countAll: boolean, matches: Breakdown | undefined) {
    const searchesAllStates = isSearch(filter) && !selectsState(filter);
    const loaded = useBreakdown(filter, { enabled: !searchesAllStates, countAll });
    return searchesAllStates ? matches : loaded;
}

/**
 * Maps each tab to its count, given the counts by state. The totals leave out "retrying", because
 * those jobs are also counted as ready, delayed or blocked.
 */
function countsOfTabs(states: Record<string, unknown>): Record<string, number> {
    const sum = (...names: string[]) =>
        names.reduce((total, name) => total + Number(states[name] ?? 0), 0);
    const waiting = sum("ready", "delayed", "blocked");
    const all = waiting + sum("reserved", "done", "dead", "cancelled");
    // Each tab has the name of its state, except for the three that are replaced here.
    const counts = Object.fromEntries(STATE_TABS.map((tab) => [tab, sum(tab)]));
    return { ...counts, [ALL_TAB]: all, waiting, running: sum("reserved") };
}

function countsOfMatches(matches: Breakdown) {
    const states = valuesOf(matches, "state").map(({ value, jobs }) => [value, jobs]);
    return countsOfTabs(Object.fromEntries(states));
}

interface StateTabsProps {
    filter: Filter;
    history?: History;
    /** What a search has found in all states. */
    matches?: Breakdown;
}

function StateTabs({ filter, history, matches }: StateTabsProps) {
    const overview = usePoll<Overview>("overview", { queue: filter.queue }, INTERVAL_MS).data;
    let counts: Record<string, number> = {};
    if (matches) {
        counts = countsOfMatches(matches);
    } else if (!isSearch(filter) && overview?.sampled_at && history) {
        counts = countsOfTabs({ ...overview.totals, done: history.jobs });
    }

    /** An unfinished count is a lower bound, and is shown as "12+". */
    function format(count?: number) {
        if (matches?.complete === false) return count ? `${compact(count)}+` : undefined;
        return count === undefined ? undefined : compact(count);
    }

    return (
        <Tabs
            label="Job state"
            param="state"
            current={tabOf(filter)}
            tabs={STATE_TABS.map((value) => ({
                value,
                label: label(value || "all"),
                count: format(counts[value]),
            }))}
            reset={{ key: null, reason: null }}
        />
    );
}

interface MostCommonProps {
    breakdown: Breakdown;
    filter: Filter;
    isOpen: boolean;
    onToggle: (isOpen: boolean) => void;
    onCountAll: () => void;
}

function MostCommon({ breakdown, filter, isOpen, onToggle, onCountAll }: MostCommonProps) {
    return (
        <details
            class="card most-common"
            open={isOpen}
            onToggle={(event) => onToggle(event.currentTarget.open)}
        >
            <summary>
                <h2>{describeBreakdown(breakdown, `${tabOf(filter)} job`.trim())}</h2>
            </summary>
            <BreakdownColumns breakdown={breakdown} filter={filter} />
            {!breakdown.complete && (
                <button class="button" onClick={onCountAll}>
                    Count all
                </button>
            )}
        </details>
    );
}

/** When all listed jobs have the same error, this shows it with the stack trace of one of them. */
function SharedError({ id }: { id: string }) {
    const job = usePoll<Job>(path`jobs/${id}`, {}, ONCE).data;
    return (
        <Card
            title="Error"
            aside={<a href={linkWith({ key: null })}>Include other errors</a>}
            padded
        >
            <JobError {...job?.last_error} />
        </Card>
    );
}

/** Finds a job by its id at once, even if the filter's other terms keep it out of the list. */
function JobWithId({ id }: { id: string }) {
    const job = usePoll<Job>(path`jobs/${id}`, {}, ONCE).data;
    if (!job) return null;
    return (
        <Notice tone="info">
            This is the id of <a href={jobLink(job.id)}>a job in {job.queue}</a>.
        </Notice>
    );
}

interface ListProps {
    filter: Filter;
    /** The queues that have matching jobs. The list's buttons set a pause or limit in each. */
    queues: string[];
    counts?: Record<string, number>;
}

function NewestList(props: ListProps) {
    const list = usePoll<NewestJobs>("newest", { queue: props.filter.queue }, INTERVAL_MS);
    const empty = <Empty icon={Inbox} title="No jobs" />;
    return (
        <LoadedCard resource={list}>
            {({ jobs, complete }) => (
                <>
                    <JobList
                        {...props}
                        jobs={jobs}
                        isComplete={complete && jobs.length < PAGE_SIZE}
                        hasMore={false}
                        empty={empty}
                    />
                    {jobs.length > 0 && (
                        <CardFooter>
                            The newest jobs{!complete && ", except those behind a long backlog"}.
                            Choose a state to see more.
                        </CardFooter>
                    )}
                </>
            )}
        </LoadedCard>
    );
}

/** A request examines a bounded number of jobs, so it may take several to fill a page. */
async function loadPage(
    params: Params,
    stopped: AbortSignal,
    showPartial: (page: JobPage) => void,
) {
    const deadline = performance.now() + LIST_TIME_LIMIT_MS;
    const mayContinue = () => performance.now() < deadline && !stopped.aborted;

    let list = await get<JobPage>("jobs", { ...params, limit: PAGE_SIZE });
    while (list.next && list.jobs.length < PAGE_SIZE && mayContinue()) {
        showPartial(list);
        const limit = PAGE_SIZE - list.jobs.length;
        const part = await get<JobPage>("jobs", { ...params, limit, after: list.next });
        part.jobs.unshift(...list.jobs);
        list = { ...part, scanned: list.scanned + part.scanned };
    }
    return list;
}

function NoJobs({ page, filter }: { page: JobPage; filter: Filter }) {
    if (!page.complete) return <Empty icon={SearchX} title="No matches so far" />;
    if (route.value.query.after) return <Empty icon={Inbox} title="No further jobs" />;
    if (isSearch(filter)) return <Empty icon={SearchX} title="No jobs match" />;
    return <Empty icon={Inbox} title={`No ${tabOf(filter)} jobs`} />;
}

function MatchingList(props: ListProps) {
    const { filter } = props;
    const { after } = route.value.query;
    const currentUrl = linkWith({ after });
    const list = useResource<JobPage>(
        currentUrl,
        (stopped, showPartial) => loadPage({ ...filter, after }, stopped, showPartial),
        intervalOf(filter, INTERVAL_MS),
    );
    const jobs = list.data?.jobs ?? [];
    const ranOutOfTime =
        !list.isPartial && list.data?.complete === false && jobs.length < PAGE_SIZE;

    return (
        <>
            {jobs[0] && filter.key && <SharedError id={jobs[0].id} />}
            {list.isPartial && (
                <Notice tone="info" title="Searching…">
                    Choosing a state or a queue makes it faster.
                </Notice>
            )}
            {ranOutOfTime && (
                <Notice tone="info" title="Partial results.">
                    More jobs may match. Continue the search below, or choose a state or a queue.
                </Notice>
            )}
            <LoadedCard resource={list}>
                {(page) => (
                    <>
                        <JobList
                            {...props}
                            jobs={jobs}
                            isComplete={page.complete && !after}
                            hasMore={!page.complete}
                            empty={<NoJobs page={page} filter={filter} />}
                        />
                        <Pager
                            next={list.isPartial ? null : page.next}
                            nextLabel={ranOutOfTime ? "Continue search" : undefined}
                        >
                            {isSearch(filter) &&
                                `Searched ${plural(page.scanned, "job")} and found ${jobs.length}.`}
                        </Pager>
                    </>
                )}
            </LoadedCard>
            {/* With many queues, the server reads only those that had jobs at its last count. */}
            {list.data?.sampled_at && (
                <Notice tone="info">
                    This list skips the queues that had no such jobs{" "}
                    <Time at={list.data.sampled_at} />. Choose a queue to see all of its jobs.
                </Notice>
            )}
        </>
    );
}

export function JobsScreen() {
    const filter = readFilter();
    const List = showsNewest(filter) ? NewestList : MatchingList;

    const { countAll, onCountAll } = useCountAll();
    const matches = useMatchesInAllStates(filter, countAll);
    // Without a filter, the breakdown describes the waiting jobs, to show what fills the queues.
    const breakdownFilter = showsNewest(filter) ? { ...filter, state: "waiting" } : filter;
    const breakdown = useTabBreakdown(breakdownFilter, countAll, matches);
    // It starts closed, to leave the first screen to the jobs. The state is kept here, because
    // MostCommon is removed while another breakdown loads.
    const [isBreakdownOpen, setBreakdownOpen] = useState(false);

    const history = useHistory(filter.queue);
    const queues = breakdown ? valuesOf(breakdown, "queue").map(({ value }) => value) : [];

    return (
        <div class="stack jobs-screen">
            <PageHeader title="Jobs">
                <SearchBox filter={filter} />
                {filter.name && (
                    <a class="button" href={jobTypeLink(filter.name)}>
                        <ChartLine />
                        Charts
                    </a>
                )}
            </PageHeader>
            <StateTabs filter={filter} history={history} matches={matches} />
            {breakdown && breakdown.jobs >= MIN_BREAKDOWN_JOBS && (
                <MostCommon
                    breakdown={breakdown}
                    filter={breakdownFilter}
                    isOpen={isBreakdownOpen}
                    onToggle={setBreakdownOpen}
                    onCountAll={onCountAll}
                />
            )}
            {filter.search && LOOKS_LIKE_ID.test(filter.search) && <JobWithId id={filter.search} />}
            <List
                filter={filter}
                queues={queues}
                counts={matches?.complete ? countsOfMatches(matches) : undefined}
            />
            {(!filter.state || filter.state === "done") && (
                <p class="muted">
                    <HistoryCoverage history={history} />
                    {filter.search &&
                        " The history keeps only digests of texts, so a done job is found by an argument's whole value, and not by a part of it."}
                </p>
            )}
            <p class="muted shortcuts">
                <kbd>/</kbd> search · <kbd>j</kbd> <kbd>k</kbd> next and previous job ·{" "}
                <kbd>Enter</kbd> open · <kbd>x</kbd> select · <kbd>Esc</kbd> clear the selection
            </p>
        </div>
    );
}
