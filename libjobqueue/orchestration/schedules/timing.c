/* SPDX-License-Identifier: MIT
 *
 * Times are in seconds unless their names end in _ms.
 */
#include "orchestration/schedules/timing.h"

#include "util/calendar.h"

/* A zone could skip every local time that an expression matches, so the search needs an end. The
 * rarest date, February 29 on a given weekday, recurs within 40 years. */
enum { MAX_SEARCH_SECONDS = 41 * 366 * JOBQ__DAY_SECONDS };
enum { MAX_COUNTED_TICKS = 1000 }; /* cron ticks can only be counted one by one */

int jobq__timing_load(const jobq__timing_spec *spec, jobq__timing *timing_out)
{
    jobq__timing timing = {.every_ms = spec->every_ms};
    int rc = 0;

    if (spec->cron.p) {
        rc = jobq__cron_parse(spec->cron, &timing.cron);
        if (rc == 0)
            rc = jobq__zone_load(spec->timezone, &timing.zone);
    }
    if (rc == 0)
        *timing_out = timing;
    return rc;
}

void jobq__timing_free(jobq__timing *timing)
{
    jobq__zone_free(&timing->zone);
}

/* Returns the local time from which to search for a tick at or after the Unix time `at`, which is
 * in `period`. That is the local time of `at`, except just after the clocks have changed:
 *
 * - They went forward from 2:00 to 3:00. The search starts at 2:00, so that a job for 2:30 is not
 *   lost.
 * - They went back from 3:00 to 2:00. The search starts at 3:00, so that a job for 2:30 does not
 *   run twice. A wildcard in the minute field asks for a frequency, though, so such an expression
 *   also runs in the repeated hour.
 *
 * Neither exception applies to an expression that matches every hour. */
static int64_t search_start(const jobq__timing *timing, jobq__zone_period period, int64_t at)
{
    const int64_t local = at + period.offset;
    const bool is_first_period = period.start <= 0; /* no change of the clocks since 1970 */
    int64_t previous_end; /* the local time at which the previous period ended */

    if (is_first_period || jobq__cron_matches_every_hour(&timing->cron))
        return local;
    previous_end = period.start + jobq__zone_period_at(&timing->zone, period.start - 1).offset;
    if (local < previous_end) /* the clocks went back, and this local time is repeated */
        return timing->cron.has_minute_wildcard ? local : previous_end;
    if (at == period.start) /* include any local times that the clocks have just skipped */
        return previous_end;
    return local;
}

/* Searches one period after another, because a local time maps to one Unix time only within a
 * period. */
static int64_t next_cron_tick(const jobq__timing *timing, int64_t after_ms)
{
    const int64_t first = after_ms / 1000 + 1;

    for (int64_t at = first; at < first + MAX_SEARCH_SECONDS;) {
        const jobq__zone_period period = jobq__zone_period_at(&timing->zone, at);
        const int64_t local = search_start(timing, period, at);
        const int64_t tick = jobq__cron_next(&timing->cron, local > 0 ? local : 0) - period.offset;

        if (tick < period.end)
            return (tick > at ? tick : at) * 1000; /* a skipped time runs when the gap ends */
        at = period.end;
    }
    return JOBQ__NEVER_MS;
}

int64_t jobq__timing_next(const jobq__timing *timing, int64_t after_ms)
{
    const int64_t tick_ms =
        timing->every_ms > 0 ? after_ms + timing->every_ms : next_cron_tick(timing, after_ms);

    return tick_ms < JOBQ__NEVER_MS ? tick_ms : JOBQ__NEVER_MS;
}

int64_t jobq__timing_limit_next(const jobq__timing *timing, int64_t next_ms, int64_t now_ms)
{
    const int64_t first_ms = jobq__timing_next(timing, now_ms);

    return next_ms > jobq__timing_next(timing, first_ms) ? first_ms : next_ms;
}

/* Whether at least `count` ticks lie after `after_ms` and no later than `now_ms`. */
static bool has_due_ticks(const jobq__timing *timing, int64_t after_ms, int64_t now_ms, int count)
{
    for (int i = 0; i < count && after_ms <= now_ms; i++)
        after_ms = jobq__timing_next(timing, after_ms);
    return after_ms <= now_ms;
}

int64_t jobq__timing_skip_to_last(const jobq__timing *timing, int64_t first_ms, int64_t now_ms,
                                  int count)
{
    int64_t low_ms = first_ms, high_ms = now_ms;

    if (!has_due_ticks(timing, first_ms, now_ms, count))
        return first_ms;
    if (timing->every_ms > 0)
        return first_ms + ((now_ms - first_ms) / timing->every_ms - (count - 1)) * timing->every_ms;
    /* A cron expression can only be evaluated forwards, so this is a binary search. At least
     * `count` due ticks come after low_ms, and fewer come after high_ms. */
    while (high_ms - low_ms > 1) {
        const int64_t middle_ms = low_ms + (high_ms - low_ms) / 2;

        if (has_due_ticks(timing, middle_ms, now_ms, count))
            low_ms = middle_ms;
        else
            high_ms = middle_ms;
    }
    return high_ms;
}

int64_t jobq__timing_count(const jobq__timing *timing, int64_t first_ms, int64_t end_ms)
{
    int64_t count = 0;

    if (timing->every_ms > 0)
        return (end_ms - first_ms + timing->every_ms - 1) / timing->every_ms;
    for (int64_t at_ms = first_ms; at_ms < end_ms && count < MAX_COUNTED_TICKS; count++)
        at_ms = jobq__timing_next(timing, at_ms);
    return count;
}
