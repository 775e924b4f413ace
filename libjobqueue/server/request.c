/* SPDX-License-Identifier: MIT
 *
 * Parses and validates a request's query parameters, and records its error reply.
 */
#include "server/request.h"

#include <jobqueue/sys/array.h>

#include <math.h>
#include <stdarg.h>
#include <string.h>

#include "util/duration.h"
#include "util/str.h"

int jobq__request_fail(jobq__request *request, int status, const char *code, const char *fmt, ...)
{
    va_list args;

    if (request->error_code)
        return JOBQ_EINVAL;
    request->status = status;
    request->error_code = code;
    va_start(args, fmt);
    vsnprintf(request->error_message, sizeof(request->error_message), fmt, args);
    va_end(args);
    return JOBQ_EINVAL;
}

static int status_of_error(int rc)
{
    static const struct {
        int rc, status;
    } statuses[] = {
        {JOBQ_EINVAL, 400},       {JOBQ_ELIMIT, 400}, {JOBQ_ENOTFOUND, 404},
        {JOBQ_EEXISTS, 409},      {JOBQ_EFULL, 409},  {JOBQ_ELEASE, 409},
        {JOBQ_ECONNECT, 503},     {JOBQ_EIO, 503},    {JOBQ_EINCOMPLETE, 409},
        {JOBQ_ETIMEOUT, 503},     {JOBQ_EPROTO, 503}, {JOBQ_EBUSY, 503},
        {JOBQ_EUNKNOWN, 503},     {JOBQ_EINTR, 503},  {JOBQ_ECONF, 503},
        {JOBQ_EUNSUPPORTED, 501},
    };

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(statuses); i++)
        if (statuses[i].rc == rc)
            return statuses[i].status;
    return 500;
}

/* The thread's last error supplies the message, unless it has another code and so belongs to
 * another call. */
int jobq__request_fail_library(jobq__request *request, int rc)
{
    const jobq_error *error = jobq_error_last();
    bool has_details = jobq_error_code(error) == rc;
    int status = status_of_error(rc);

    /* JOBQ_ECONF normally means that the store is misconfigured (503). If the error names an option
     * (its subject) and does not come from a driver, the client has sent a bad value. */
    if (rc == JOBQ_ECONF && has_details && *jobq_error_subject(error) && !*jobq_error_driver(error))
        status = 400;
    jobq__request_fail(request, status, status == 503 ? "store_unavailable" : jobq_error_name(rc),
                       "%s", has_details ? jobq_error_message(error) : jobq_error_name(rc));
    return rc;
}

static const char *find_param(const jobq__request *request, const char *name)
{
    for (size_t i = 0; i < request->param_count; i++)
        if (strcmp(request->params[i].name, name) == 0)
            return request->params[i].value;
    return NULL;
}

int jobq__request_parse_query(jobq__request *request, char *query)
{
    char *rest = NULL;

    for (char *plus = strchr(query, '+'); plus; plus = strchr(plus, '+'))
        *plus = ' ';
    for (char *name = strtok_r(query, "&", &rest); name; name = strtok_r(NULL, "&", &rest)) {
        char *value = name + strcspn(name, "=");

        if (*value)
            *value++ = '\0';
        if (!jobq__percent_decode(name) || !jobq__percent_decode(value))
            return jobq__request_fail(request, 400, "invalid_argument",
                                      "the query string has an invalid %%XX escape or a NUL byte");
        if (find_param(request, name))
            return jobq__request_fail(request, 400, "invalid_argument",
                                      "parameter \"%.100s\" is given more than once", name);
        if (request->param_count == JOBQ__REQUEST_MAX_PARAMS)
            return jobq__request_fail(request, 400, "invalid_argument",
                                      "the query string has more than %d parameters",
                                      JOBQ__REQUEST_MAX_PARAMS);
        request->params[request->param_count].name = name;
        request->params[request->param_count++].value = value;
    }
    return 0;
}

int jobq__request_check_post_parameters(jobq__request *request, const jobq__route *route)
{
    const char *allowed = route->parameters;

    for (size_t i = 0; i < request->param_count; i++)
        if (!allowed || !jobq__str_list_contains(allowed, request->params[i].name,
                                                 strlen(request->params[i].name)))
            return jobq__request_fail(request, 400, "invalid_argument",
                                      "unknown parameter \"%.100s\"; this action accepts %s",
                                      request->params[i].name, allowed ? allowed : "none");
    /* For example, "?queue=$NAME" in a script must not select all queues if NAME is unset. */
    for (size_t i = 0; i < request->param_count; i++)
        if (!*request->params[i].value)
            return jobq__request_fail(request, 400, "invalid_argument",
                                      "parameter \"%s\" is empty; give it a value or omit it",
                                      request->params[i].name);
    return 0;
}

const char *jobq__request_string(const jobq__request *request, const char *name)
{
    const char *value = find_param(request, name);

    return value && *value ? value : NULL;
}

jobq_attribution jobq__request_attribution(const jobq__request *request)
{
    return (jobq_attribution){.set_by = request->client,
                              .note = jobq__request_string(request, "note")};
}

int jobq__request_required(jobq__request *request, const char *name)
{
    if (jobq__request_string(request, name))
        return 0;
    return jobq__request_fail(request, 400, "invalid_argument", "parameter \"%s\" is required",
                              name);
}

int jobq__request_int(jobq__request *request, const char *name, int64_t min, int64_t max,
                      int64_t *value)
{
    const char *text = jobq__request_string(request, name);
    int64_t n;

    if (!text)
        return 0;
    if (!jobq__str_int(text, strlen(text), &n) || n < min || n > max)
        return jobq__request_fail(
            request, 400, "invalid_argument",
            "parameter \"%s\" must be an integer from %lld to %lld, got \"%.100s\"", name,
            (long long)min, (long long)max, text);
    *value = n;
    return 0;
}

int jobq__request_duration(jobq__request *request, const char *name, int64_t min_ms, int64_t *ms)
{
    const char *text = jobq__request_string(request, name);
    double seconds;

    if (!text)
        return 0;
    if (!jobq__duration_parse(text, strlen(text), /* unit_s */ 1, &seconds) ||
        seconds * 1000 < (double)min_ms || seconds > INT32_MAX)
        return jobq__request_fail(
            request, 400, "invalid_argument",
            "parameter \"%s\" must be a number of seconds or " JOBQ__DURATION_FORMAT
            ", from %lld ms to 68 years, got \"%.100s\"",
            name, (long long)min_ms, text);
    *ms = (int64_t)ceil(seconds * 1000);
    return 0;
}

int jobq__request_minutes(jobq__request *request, int64_t *minutes)
{
    const char *text = jobq__request_string(request, "minutes");
    double n;

    if (!text)
        return 0;
    if (!jobq__duration_parse(text, strlen(text), /* unit_s */ 60, &n) || n < 1 || n > 24 * 60)
        return jobq__request_fail(
            request, 400, "invalid_argument",
            "parameter \"minutes\" must be an integer from 1 to 1440, or " JOBQ__DURATION_FORMAT
            " in that range, got \"%.100s\"",
            text);
    *minutes = (int64_t)ceil(n);
    return 0;
}

int jobq__request_bool(jobq__request *request, const char *name, bool *value)
{
    const char *text = jobq__request_string(request, name);

    if (!text)
        return 0;
    if (jobq__str_iequal(text, strlen(text), "true") || strcmp(text, "1") == 0)
        *value = true;
    else if (jobq__str_iequal(text, strlen(text), "false") || strcmp(text, "0") == 0)
        *value = false;
    else
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "parameter \"%s\" must be true or false, got \"%.100s\"", name,
                                  text);
    return 0;
}
