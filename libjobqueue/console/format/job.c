/* SPDX-License-Identifier: MIT
 *
 * Formats the fields of a job for the commands that print jobs, such as "jobs", "show" and "wait".
 * doc/reference/json.md describes the JSON fields.
 */
#include <string.h>

#include "api/inspect/fields.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "core/record/info.h"
#include "payload/json_text.h"
#include "payload/reader.h"
#include "util/str.h"

const char *jobq__job_string(jobq__cli *cli, const jobq_info *info, jobq_info_text_field field)
{
    size_t n = 0;
    const char *p = jobq_info_text(info, field, &n);
    const char *text = jobq__cli_sanitize_n(cli, p, n);

    return field == JOBQ_INFO_NAME ? jobq_display_name(text) : text;
}

const char *jobq__job_time(jobq__cli *cli, const jobq_info *info, jobq_info_number_field field)
{
    /* A handler can suspend its job to wait, for example for child jobs. Without a timeout, that is
     * stored as a delay of ten years, whose end would be misleading to show. */
    const int64_t no_timeout_ms = INT64_C(3650) * 24 * 60 * 60 * 1000;
    const int64_t at_ms = jobq_info_number(info, field);

    if (field == JOBQ_INFO_AVAILABLE_AT_MS && jobq_info_number(info, JOBQ_INFO_SUSPENSIONS) > 0 &&
        at_ms - jobq_info_number(info, JOBQ_INFO_ENQUEUED_AT_MS) >= no_timeout_ms)
        return "";
    return jobq__cli_time(cli, at_ms);
}

const char *jobq__job_error_summary(jobq__cli *cli, const jobq_info *info)
{
    const char *class_name, *message;

    if (!jobq_info_error(info, &class_name, &message, NULL, NULL))
        return "";
    return jobq__cli_sanitize(cli, message && *message ? message : class_name);
}

jobq__decoded jobq__job_result(jobq__cli *cli, const jobq_info *info, bool is_masked)
{
    jobq__decoded out = {0};
    const jobq__info_value result = jobq__info_result(info, is_masked, &out.error);

    if (result.bytes.p && jobq_payload_to_json(result.format, result.bytes.p, result.bytes.n,
                                               &out.json, &out.length) < 0)
        out.error = jobq__cli_format(cli, "%s", jobq_error_message(jobq_error_last()));
    return out;
}

void jobq__job_json(jobq__json *json, const jobq_info *info)
{
    jobq_info_fields(info, JOBQ__JSON_FIELDS(json));
    jobq_info_visible_data_fields(info, JOBQ__JSON_FIELDS(json));
    jobq__json_bool(json, "snoozed", jobq_info_number(info, JOBQ_INFO_SNOOZED) != 0);
}

/* ---- arguments ------------------------------------------------------------------------------- */

/* The library provides a job's arguments as a MessagePack map. */

/* Appends the next MessagePack value to `out` as text, and advances *input past it. Strings have no
 * quotes, and the rest is written as JSON. */
static void add_value(jobq__buf *out, jobq_slice *input)
{
    const jobq_slice start = *input;
    jobq_token token;
    char *json;
    size_t n;

    if (!jobq__msgpack_take(input, &token))
        return;
    if (token.kind == JOBQ_STR) {
        jobq__buf_add(out, token.as.text.p, token.as.text.n);
    } else if (token.kind == JOBQ_LIST) {
        jobq__buf_addc(out, '[');
        for (size_t i = 0; i < token.as.count; i++) {
            jobq__buf_adds(out, i ? "," : "");
            add_value(out, input);
        }
        jobq__buf_addc(out, ']');
    } else if (jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, start.p, start.n - input->n, &json, &n) ==
               0) {
        jobq__buf_add(out, json, n);
        jobq_text_free(json);
    }
}

size_t jobq__format_arguments(jobq__cli *cli, const jobq_info *info,
                              const char *out[JOBQ__ARGUMENTS_MAX])
{
    jobq__buf text = {0};
    jobq_slice input;
    jobq_token map;

    /* The map has at most JOBQ__ARGUMENTS_MAX entries. */
    input.p = jobq_info_arguments(info, &input.n);
    if (!jobq__msgpack_take(&input, &map))
        return 0;
    for (size_t i = 0; i < map.as.count; i++) {
        jobq__buf_reset(&text);
        add_value(&text, &input);
        jobq__buf_addc(&text, '=');
        add_value(&text, &input);
        out[i] = jobq__cli_sanitize_n(cli, text.p, text.n);
    }
    jobq__buf_free(&text);
    return map.as.count;
}

const char *jobq__summarize_arguments(jobq__cli *cli, const jobq_info *info)
{
    enum { MAX_BYTES = 80 };
    const char *arguments[JOBQ__ARGUMENTS_MAX], *text = "-";
    const size_t count = jobq__format_arguments(cli, info, arguments);

    for (size_t i = 0; i < count && strlen(text) <= MAX_BYTES; i++)
        text = i ? jobq__cli_format(cli, "%s %s", text, arguments[i]) : arguments[i];
    if (strlen(text) <= MAX_BYTES)
        return text;
    return jobq__cli_format(cli, "%.*s...", (int)jobq__utf8_truncate(text, strlen(text), MAX_BYTES),
                            text);
}
