// A relative time such as "3 min ago", which keeps itself up to date.
import { signal } from "@preact/signals";
import { serverNow } from "../../lib/api";
import { absolute, NO_VALUE, relative } from "../../lib/format";

const ticks = signal(0);
setInterval(() => {
    if (!document.hidden) ticks.value++;
}, 1000);

/** Returns the current time, and renders the calling component again every second. */
export function useNow(): number {
    void ticks.value; // Reading a signal subscribes the component to it.
    return serverNow();
}

interface TimeProps {
    at: string | null | undefined;
    /** Shows the date, time and zone, which are otherwise only a tooltip. */
    withDate?: boolean;
}

export function Time({ at, withDate }: TimeProps) {
    const now = useNow();
    if (!at) return <span class="muted">{NO_VALUE}</span>;
    return (
        <time dateTime={at} title={absolute(at)}>
            {relative(at, now)}
            {withDate && ` · ${absolute(at)}`}
        </time>
    );
}

/**
 * The time of an event that has not happened yet. It can pass before the screen is updated, or
 * while no worker runs. The event is then due "now", because "Resumes 11 s ago" makes no sense.
 */
export function UpcomingTime({ at, withDate }: TimeProps) {
    const now = useNow();
    if (!at || Date.parse(at) - now >= 1000) return <Time at={at} withDate={withDate} />;
    return (
        <time dateTime={at} title={absolute(at)}>
            now{withDate && ` · ${absolute(at)}`}
        </time>
    );
}
