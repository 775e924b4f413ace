// A job's tags. Each links to the jobs that have it.
import { link } from "../lib/router";

export function Tags({ tags }: { tags: string[] }) {
    if (tags.length === 0) return null;
    return (
        <div class="row tags">
            {tags.map((tag) => (
                <a class="badge tone-neutral" href={link("jobs", { tag })}>
                    {tag}
                </a>
            ))}
        </div>
    );
}
