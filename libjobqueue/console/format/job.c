/* SPDX-License-Identifier: MIT
 *
 * Formats the fields of a job for the commands that print jobs, such as "jobs", "show" and "wait".
 * doc/reference/json.md describes the JSON fields.
 */
#include "console/format/job.h"

#include "api/inspect/fields.h"
#include "console/format/print.h"
#include "payload/json_text.h"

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

jobq__decoded jobq__job_result(jobq__cli *cli, const jobq_info *info)
{
    jobq__decoded out = {0};
    size_t n;
    int format;
    const void *result = jobq_info_result(info, &n, &format, &out.error);

    if (result && jobq_payload_to_json(format, result, n, &out.json, &out.length) < 0)
        out.error = jobq__cli_format(cli, "%s", jobq_error_message(jobq_error_last()));
    return out;
}

void jobq__job_json(jobq__json *json, const jobq_info *info)
{
    jobq_info_fields(info, JOBQ__JSON_FIELDS(json));
    jobq_info_visible_data_fields(info, JOBQ__JSON_FIELDS(json));
    jobq__json_bool(json, "snoozed", jobq_info_number(info, JOBQ_INFO_SNOOZED) != 0);
}
