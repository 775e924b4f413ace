// The screen "Jobs". It lists the matching jobs or, if there is no filter beyond a queue, the
// newest.
//
// A filter by more than state and queue is a search. The server must then read the jobs one by one,
// so the counts and the list arrive in parts. A search can need two breakdowns: one of all states,
// which gives the tabs their counts, and one of the current tab, which is displayed.
//
// A search is not polled. Its list and counts are loaded together: for each tab and page, after an
// action, and on request.
import { ChartLine, Inbox, RefreshCw } from "lucide-preact";
import { useState } from "preact/hooks";
import { BreakdownColumns, describeBreakdown } from "../components/jobs/breakdown";
import { HistoryCoverage, SUMMARY_OMISSIONS, useHistory } from "../components/jobs/history";
import { JobError } from "../components/jobs/job-error";
import { JobList } from "../components/jobs/job-list";
import { NoJobs } from "../components/jobs/no-jobs";
import { SearchBox } from "../components/jobs/search";
import { Tabs } from "../components/ui/form";
import { Card, CardFooter, PageHeader } from "../components/ui/page";
import { Empty, LoadedCard, Notice } from "../components/ui/states";
import { Pager } from "../components/ui/table";
import { Time } from "../components/ui/time";
import { get, serverNow } from "../lib/api";
import { loadBreakdown, valuesOf } from "../lib/breakdown";
import { isSearch, narrowsTab, readFilter, tabOf, WAITING_TABS, type Filter } from "../lib/filter";
import { absolute, compact, label, plural } from "../lib/format";
import { ONCE, usePoll, useResource, type Resource } from "../lib/poll";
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

const showsNewest = (filter: Filter) => !filter.state && !isSearch(filter);
const inAllStates = (filter: Filter) => ({ ...filter, state: null, reason: null, key: null });

interface BreakdownOptions {
    /** The user has clicked "Count all", so no time limit applies. */
    countAll: boolean;
    /** Changes whenever another list is loaded. */
    listKey: string;
}

/** Unless `enabled`, nothing is loaded. A hook cannot be called conditionally. */
function useBreakdown(filter: Filter, enabled: boolean, { countAll, listKey }: BreakdownOptions) {
    async function load(stopped: AbortSignal, showPartial: (total: Breakdown) => void) {
        if (!enabled) return undefined;
        // Without a search every job matches, so one request gives a large enough sample.
        const timeLimitMs = isSearch(filter) ? COUNT_TIME_LIMIT_MS : 0;
        return loadBreakdown(filter, countAll ? Infinity : timeLimitMs, stopped, showPartial);
    }

    const key = withQuery("breakdown", { ...filter, enabled, countAll });
    const intervalMs = countAll ? ONCE : intervalOf(filter, BREAKDOWN_INTERVAL_MS);
    return useResource<Breakdown | undefined>(key, load, intervalMs, listKey).data;
}

/** Remembers a click on "Count all", but only for the filter that was shown at the time. */
function useCountAll() {
    const currentUrl = linkWith({});
    const [clickedUrl, setClickedUrl] = useState("");
    return { countAll: clickedUrl === currentUrl, onCountAll: () => setClickedUrl(currentUrl) };
}

/** Counts a search's matches in every state, for the tabs. Without a search, it loads nothing. */
function useMatchesInAllStates(filter: Filter, options: BreakdownOptions) {
    const allStates = inAllStates(filter);
    return useBreakdown(allStates, isSearch(allStates), options);
}

/** Loads the breakdown of the current tab. A search on the tab "All" has it in `matches`. */
function useTabBreakdown(filter: Filter, options: BreakdownOptions, matches?: Breakdown) {
    const searchesAllStates = isSearch(filter) && !filter.state;
    const loaded = useBreakdown(filter, !searchesAllStates, options);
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
    /** What it has found on the current tab. */
    listed?: Breakdown;
    listKey: string;
}

/** An unfinished count is a lower bound, and is shown as "12+". */
function formatCount(count: number | undefined, source?: Breakdown) {
    if (source?.complete === false) return count ? `${compact(count)}+` : undefined;
    return count === undefined ? undefined : compact(count);
}

function StateTabs({ filter, history, matches, listed, listKey }: StateTabsProps) {
    const overview = usePoll<Overview>(
        "overview",
        { queue: filter.queue },
        INTERVAL_MS,
        listKey,
    ).data;
    let counts: Record<string, number> = {};
    if (matches) {
        counts = countsOfMatches(matches);
    } else if (!isSearch(inAllStates(filter)) && overview?.sampled_at && history) {
        counts = countsOfTabs({ ...overview.totals, done: history.jobs });
    }

    /** The current tab counts what it lists. The others drop a reason or an error when clicked. */
    function countOf(tab: string) {
        const isNarrowed = tab === tabOf(filter) && narrowsTab(filter);
        return isNarrowed ? formatCount(listed?.jobs, listed) : formatCount(counts[tab], matches);
    }

    return (
        <Tabs
            label="Job state"
            param="state"
            current={tabOf(filter)}
            tabs={STATE_TABS.map((value) => ({
                value,
                label: label(value || "all"),
                count: countOf(value),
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

/** `asOf` is the time at which loading began. */
type DatedPage = JobPage & { asOf: string };

/** A request examines a bounded number of jobs, so it may take several to fill a page. */
async function loadPage(
    params: Params,
    stopped: AbortSignal,
    showPartial: (page: DatedPage) => void,
): Promise<DatedPage> {
    const asOf = new Date(serverNow()).toISOString();
    const deadline = performance.now() + LIST_TIME_LIMIT_MS;
    const mayContinue = () => performance.now() < deadline && !stopped.aborted;

    let list = await get<JobPage>("jobs", { ...params, limit: PAGE_SIZE });
    while (list.next && list.jobs.length < PAGE_SIZE && mayContinue()) {
        showPartial({ ...list, asOf });
        const limit = PAGE_SIZE - list.jobs.length;
        const part = await get<JobPage>("jobs", { ...params, limit, after: list.next });
        part.jobs.unshift(...list.jobs);
        list = { ...part, scanned: list.scanned + part.scanned };
    }
    return { ...list, asOf };
}

/** Loads nothing for the list of the newest jobs. */
function useMatchingPage(filter: Filter, listKey: string) {
    const params = { ...filter, after: route.value.query.after };
    return useResource<DatedPage | undefined>(
        listKey,
        async (stopped, showPartial) =>
            showsNewest(filter) ? undefined : loadPage(params, stopped, showPartial),
        intervalOf(filter, INTERVAL_MS),
    ) as Resource<DatedPage>;
}

/** A search stops reading once its page is full, so only `total` knows how many jobs match. */
function describeSearch({ jobs, scanned, complete }: JobPage, total?: Breakdown) {
    const isOneOfSeveralPages = complete ? !!route.value.query.after : jobs.length === PAGE_SIZE;
    if (!isOneOfSeveralPages) return `Searched ${plural(scanned, "job")} and found ${jobs.length}.`;
    const matches = plural(Math.max(jobs.length, total?.jobs ?? 0), "match", "matches");
    return `Showing ${jobs.length} of ${total?.complete ? "" : "at least "}${matches}.`;
}

interface MatchingListProps extends ListProps {
    list: Resource<DatedPage>;
    /** The matches on all pages. */
    total?: Breakdown;
}

function MatchingList({ list, total, ...props }: MatchingListProps) {
    const { filter } = props;
    const { after } = route.value.query;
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
                            asOf={isSearch(filter) ? page.asOf : undefined}
                            empty={<NoJobs page={page} filter={filter} />}
                        />
                        <Pager
                            next={list.isPartial ? null : page.next}
                            nextLabel={ranOutOfTime ? "Continue search" : undefined}
                        >
                            {isSearch(filter) && describeSearch(page, total)}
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

function SearchTime({ asOf, onRefresh }: { asOf?: string; onRefresh: () => void }) {
    return (
        <div class="row search-time">
            {asOf && (
                <span class="muted">
                    As of{" "}
                    <time dateTime={asOf} title={absolute(asOf)}>
                        {new Date(asOf).toLocaleTimeString()}
                    </time>
                </span>
            )}
            <button class="button" onClick={onRefresh}>
                <RefreshCw />
                Refresh
            </button>
        </div>
    );
}

export function JobsScreen() {
    const filter = readFilter();
    const [refreshes, setRefreshes] = useState(0);
    const refresh = () => setRefreshes(refreshes + 1);
    const listKey = `${linkWith({ after: route.value.query.after })} ${refreshes}`;
    const list = useMatchingPage(filter, listKey);

    const { countAll, onCountAll } = useCountAll();
    const matches = useMatchesInAllStates(filter, { countAll, listKey });
    // Without a filter, the breakdown describes the waiting jobs, to show what fills the queues.
    const breakdownFilter = showsNewest(filter) ? { ...filter, state: "waiting" } : filter;
    const breakdown = useTabBreakdown(breakdownFilter, { countAll, listKey }, matches);
    // It starts closed, to leave the first screen to the jobs. The state is kept here, because
    // MostCommon is removed while another breakdown loads.
    const [isBreakdownOpen, setBreakdownOpen] = useState(false);

    const history = useHistory(filter.queue, listKey);
    const queues = breakdown ? valuesOf(breakdown, "queue").map(({ value }) => value) : [];
    const counts = matches?.complete ? countsOfMatches(matches) : undefined;

    return (
        <div class="stack jobs-screen">
            <PageHeader title="Jobs">
                <SearchBox filter={filter} onRepeat={refresh} />
                {filter.name && (
                    <a
                        class="button"
                        href={withQuery(jobTypeLink(filter.name), { queue: filter.queue })}
                    >
                        <ChartLine />
                        Charts
                    </a>
                )}
                {isSearch(filter) && <SearchTime asOf={list.data?.asOf} onRefresh={refresh} />}
            </PageHeader>
            <StateTabs
                filter={filter}
                history={history}
                matches={matches}
                listed={breakdown}
                listKey={listKey}
            />
            {breakdown && breakdown.jobs >= MIN_BREAKDOWN_JOBS && (
                <MostCommon
                    breakdown={breakdown}
                    filter={breakdownFilter}
                    isOpen={isBreakdownOpen}
                    onToggle={setBreakdownOpen}
                    onCountAll={onCountAll}
                />
            )}
            {filter.search && LOOKS_LIKE_ID.test(filter.search) && (
                <JobWithId key={listKey} id={filter.search} />
            )}
            {showsNewest(filter) ? (
                <NewestList filter={filter} queues={queues} />
            ) : (
                <MatchingList
                    filter={filter}
                    queues={queues}
                    counts={counts}
                    list={list}
                    total={breakdown}
                />
            )}
            {(!filter.state || filter.state === "done") && (
                <p class="muted">
                    <HistoryCoverage history={history} />
                    {(filter.search || filter.arg) &&
                        ` This search can miss done jobs. ${SUMMARY_OMISSIONS}`}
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
