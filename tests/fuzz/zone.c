/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the reader of time zone files (TZif). In any zone that it accepts, each time must lie in
 * its period of constant offset, and the runs of a cron expression must move forward.
 */
#include "orchestration/schedules/timing.h"

#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int64_t times[] = {0, 1699999999, 1710000000, 1798761599,
                                    JOBQ__NEVER_MS / 1000 - 1};
    static const char expression[] = "30 2 * * *";
    jobq__timing timing = {0};

    if (!jobq__zone_parse((jobq_slice){data, size}, &timing.zone))
        return 0;
    require(jobq__cron_parse((jobq_slice){expression, sizeof(expression) - 1}, &timing.cron) == 0);
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        const jobq__zone_period period = jobq__zone_period_at(&timing.zone, times[i]);

        require(period.start <= times[i] && times[i] < period.end);
        require(jobq__timing_next(&timing, times[i] * 1000) > times[i] * 1000);
    }
    return 0;
}
