/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the parser of cron expressions. A rejected expression must set an error, and an accepted
 * one must match a time within 40 years.
 */
#include "orchestration/schedules/cron.h"

#include <jobqueue/error.h>

#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const int64_t start = 1800000001, forty_years = INT64_C(40) * 366 * 86400;
    jobq__cron cron;
    int64_t match;

    if (size > 255) /* the limit of the option */
        return 0;
    if (jobq__cron_parse((jobq_slice){size ? data : (const uint8_t *)"", size}, &cron) < 0) {
        require(jobq_error_code(jobq_error_last()) == JOBQ_EINVAL);
        return 0;
    }
    match = jobq__cron_next(&cron, start);
    require(match >= start && match < start + forty_years && match % 60 == 0);
    require(jobq__cron_next(&cron, match) == match);
    return 0;
}
