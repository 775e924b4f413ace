// A job's tags. Each links to the jobs that have it.
import { filterLink } from "../lib/filter";
import { Name } from "./name";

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
