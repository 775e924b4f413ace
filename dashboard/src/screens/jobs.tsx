// Lists the jobs that match a filter, with their counts by state and what they have in common.
import { ChartLine, Inbox, SearchX } from "lucide-preact";
import { useState } from "preact/hooks";
import { BreakdownColumns, describeBreakdown } from "../components/breakdown";
import { Tabs } from "../components/form";
import { HistoryReach, useHistory } from "../components/history";
import { JobError } from "../components/job-error";
import { JobList } from "../components/job-list";
import { Card, PageHeader } from "../components/page";
import { SearchBox } from "../components/search";
import { Empty, LoadedCard, Notice } from "../components/states";
import { Pager } from "../components/table";
import { Time } from "../components/time";
import { get } from "../lib/api";
import { loadBreakdown, valuesOf } from "../lib/breakdown";
import { isSearch, readFilter, tabOf, WAITING_TABS, type Filter } from "../lib/filter";
import { compact, label, plural } from "../lib/format";
import { ONCE, usePoll, useResource } from "../lib/poll";
import { jobTypeLink, link, linkWith, route } from "../lib/router";
import type { Breakdown, History, Job, JobPage, NewestJobs, Overview } from "../lib/types";
import { path, type Params } from "../lib/url";

const INTERVAL_MS = 5000;
const BREAKDOWN_INTERVAL_MS = 15_000;
const PAGE_SIZE = 50;
const SEARCH_MS = 60_000;
const COUNTING_MS = 10_000;
const MIN_BREAKDOWN_JOBS = 10;
const STATE_TABS = ["", ...WAITING_TABS, "running", "done", "dead", "cancelled"];

/** A search is not repeated automatically, because it reads many jobs. */
const intervalOf = (filter: Filter, intervalMs: number) => (isSearch(filter) ? ONCE : intervalMs);

function useBreakdown(filter: Filter, isNeeded: boolean, isExhaustive: boolean) {
    const durationMs = isExhaustive ? Infinity : isSearch(filter) ? COUNTING_MS : 0;
    return useResource<Breakdown | undefined>(
        link("", { ...filter, isNeeded, isExhaustive }),
        // Only the list can select by signal.
        async (stopped, showPartial) =>
            isNeeded && !filter.signal
                ? loadBreakdown(filter, durationMs, stopped, showPartial)
                : undefined,
        isExhaustive ? ONCE : intervalOf(filter, BREAKDOWN_INTERVAL_MS),
    ).data;
}

/** Maps each tab to its count, given the counts by state. Retrying jobs are among the waiting. */
function countsOfTabs(states: Record<string, number | null | undefined>) {
    const sum = (...names: string[]) =>
        names.reduce((total, name) => total + (states[name] ?? 0), 0);
    const waiting = sum("ready", "delayed", "blocked");
    const counts = Object.fromEntries(STATE_TABS.map((tab) => [tab, sum(tab)]));
    const all = waiting + sum("reserved", "done", "dead", "cancelled");
    return Object.assign(counts, { "": all, waiting, running: sum("reserved") });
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
        const states = valuesOf(matches, "state").map(({ value, jobs }) => [value, jobs]);
        counts = countsOfTabs(Object.fromEntries(states));
    } else if (!isSearch(filter) && overview?.sampled_at && history) {
        counts = countsOfTabs({ ...overview.totals, done: history.jobs });
    }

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
    onCountAll: () => void;
}

function MostCommon({ breakdown, filter, onCountAll }: MostCommonProps) {
    // On a phone, it would push the jobs off the first screen.
    const [isInitiallyOpen] = useState(() => matchMedia("(width >= 52rem)").matches);
    return (
        <details class="card most-common" open={isInitiallyOpen}>
            <summary>{describeBreakdown(breakdown, `${tabOf(filter)} job`.trim())}</summary>
            <BreakdownColumns breakdown={breakdown} filter={filter} />
            {!breakdown.complete && (
                <button class="button" onClick={onCountAll}>
                    Count all
                </button>
            )}
        </details>
    );
}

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

type ListProps = { filter: Filter; queues: string[] };

function Newest(props: ListProps) {
    const list = usePoll<NewestJobs>("newest", { queue: props.filter.queue }, INTERVAL_MS);
    const empty = <Empty icon={Inbox} title="No jobs" />;
    return (
        <LoadedCard resource={list}>
            {({ jobs, complete }) => (
                <>
                    <JobList {...props} jobs={jobs} hasMore={false} empty={empty} />
                    {jobs.length > 0 && (
                        <Pager next={null}>
                            The newest jobs{!complete && ", except those behind a long backlog"}.
                            Choose a state to see more.
                        </Pager>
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
    const deadline = performance.now() + SEARCH_MS;
    let list = await get<JobPage>("jobs", { ...params, limit: PAGE_SIZE });
    while (
        list.next &&
        list.jobs.length < PAGE_SIZE &&
        performance.now() < deadline &&
        !stopped.aborted
    ) {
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

function Listing(props: ListProps) {
    const { filter } = props;
    const { after } = route.value.query;
    const list = useResource<JobPage>(
        linkWith({ after }),
        (stopped, showPartial) => loadPage({ ...filter, after }, stopped, showPartial),
        intervalOf(filter, INTERVAL_MS),
    );
    const jobs = list.data?.jobs ?? [];
    const hasStopped = !list.isPartial && list.data?.complete === false && jobs.length < PAGE_SIZE;

    return (
        <>
            {jobs[0] && filter.key && <SharedError id={jobs[0].id} />}
            {list.isPartial && (
                <Notice tone="info" title="Searching…">
                    Choosing a state or a queue makes it faster.
                </Notice>
            )}
            {hasStopped && (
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
                            hasMore={!page.complete}
                            empty={<NoJobs page={page} filter={filter} />}
                        />
                        <Pager
                            next={list.isPartial ? null : page.next}
                            nextLabel={hasStopped ? "Continue search" : undefined}
                        >
                            {isSearch(filter) &&
                                `Searched ${plural(page.scanned, "job")} and found ${jobs.length}.`}
                        </Pager>
                    </>
                )}
            </LoadedCard>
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
    const address = linkWith({});
    const [exhaustiveAddress, setExhaustiveAddress] = useState("");
    const isExhaustive = exhaustiveAddress === address;
    const isNarrowed = !!(filter.state || filter.reason || filter.key);
    const allStates = { ...filter, state: null, reason: null, key: null };
    const matches = useBreakdown(allStates, isSearch(allStates), isExhaustive);
    const List = isNarrowed || isSearch(filter) ? Listing : Newest;
    // Without a filter, the question is usually what fills the queues.
    const counted = List === Newest ? { ...filter, state: "waiting" } : filter;
    const countsAllStates = !isNarrowed && isSearch(filter);
    const narrowed = useBreakdown(counted, !countsAllStates, isExhaustive);
    const breakdown = countsAllStates ? matches : narrowed;
    const history = useHistory(filter.queue);
    const queues = breakdown ? valuesOf(breakdown, "queue").map(({ value }) => value) : [];

    return (
        <div class="stack jobs-screen">
            <PageHeader title="Jobs">
                {filter.name && (
                    <a class="button" href={jobTypeLink(filter.name)}>
                        <ChartLine />
                        Charts
                    </a>
                )}
            </PageHeader>
            <SearchBox filter={filter} />
            <StateTabs filter={filter} history={history} matches={matches} />
            {breakdown && breakdown.jobs >= MIN_BREAKDOWN_JOBS && (
                <MostCommon
                    breakdown={breakdown}
                    filter={counted}
                    onCountAll={() => setExhaustiveAddress(address)}
                />
            )}
            <List filter={filter} queues={queues} />
            {(!filter.state || filter.state === "done") && (
                <p class="muted">
                    <HistoryReach history={history} />
                </p>
            )}
            <p class="muted shortcuts">
                <kbd>/</kbd> search · <kbd>j</kbd> <kbd>k</kbd> next and previous job ·{" "}
                <kbd>Enter</kbd> open · <kbd>x</kbd> select · <kbd>Esc</kbd> clear the selection
            </p>
        </div>
    );
}
