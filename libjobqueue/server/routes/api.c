/* SPDX-License-Identifier: MIT
 *
 * Deadlines, parameters and replies that several handlers use.
 */
#include "server/routes/api.h"
#include "util/clock.h"
#include "util/str.h"

#include <string.h>

enum { DEFAULT_LIMIT = 50 };

int64_t jobq__api_deadline(void)
{
    return jobq__clock_mono_ms() + JOBQ__API_BUDGET_MS;
}

bool jobq__api_is_past(int64_t deadline_ms)
{
    return jobq__clock_mono_ms() >= deadline_ms;
}

int jobq__api_limit(jobq__request *request)
{
    int64_t limit = DEFAULT_LIMIT;
    const int rc = jobq__request_int(request, "limit", 1, JOBQ__API_MAX_ITEMS, &limit);

    return rc < 0 ? rc : (int)limit;
}

int jobq__api_fail_bad_cursor(jobq__request *request)
{
    return jobq__request_fail(request, 400, "invalid_argument",
                              "parameter \"after\" must be the \"next\" of an earlier reply");
}

int jobq__api_reply_ok(jobq__request *request, int rc)
{
    if (rc < 0)
        return rc;
    jobq__json_bool(request->json, "ok", true);
    return 0;
}

size_t jobq__api_message_length(const char *message)
{
    return message ? jobq__utf8_truncate(message, strlen(message), JOBQ__API_MAX_MESSAGE) : 0;
}

/* Errors and logs are hidden with the payload because they often quote it. */
const char *jobq__api_hidden_fields(const jobq__server *server)
{
    return server->options.hide_payloads
               ? "arg arguments value message error_message failed_error trace log"
               : NULL;
}

int jobq__api_check_arg(jobq__request *request, const char *arg)
{
    if (arg && request->server->options.hide_payloads)
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "cannot select jobs by argument: this dashboard hides payloads");
    return 0;
}
