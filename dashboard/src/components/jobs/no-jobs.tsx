// What the job list says instead of rows, with hints for a search that may have been mistyped.
import { Inbox, SearchX } from "lucide-preact";
import { filterLink, isSearch, similarSearch, tabOf, type Filter } from "../../lib/filter";
import { route } from "../../lib/router";
import type { JobPage } from "../../lib/types";
import { Empty } from "../ui/states";

function NoMatches({ filter }: { filter: Filter }) {
    const similar = similarSearch(filter);
    return (
        <Empty icon={SearchX} title="No jobs match">
            {similar && (
                <span class="suggestion">
                    Did you mean <a href={filterLink(similar.terms)}>{similar.text}</a>?{" "}
                </span>
            )}
            {filter.arg && "An argument needs its exact name and its whole value. "}
            {(!filter.state || filter.state === "done") &&
                "A job that has just finished can take a second to be listed."}
        </Empty>
    );
}

export function NoJobs({ page, filter }: { page: JobPage; filter: Filter }) {
    if (!page.complete) return <Empty icon={SearchX} title="No matches so far" />;
    if (route.value.query.after) return <Empty icon={Inbox} title="No further jobs" />;
    if (isSearch(filter)) return <NoMatches filter={filter} />;
    return <Empty icon={Inbox} title={`No ${tabOf(filter)} jobs`} />;
}
