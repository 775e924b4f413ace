/* SPDX-License-Identifier: MIT
 *
 * Implements "show --raw --json", which prints a job as a line of JSON from which "push" can
 * recreate it. The body (the encoded payload) is copied in base64, so it need not be decodable.
 */
#include <string.h>

#include "api/inspect/fields.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "payload/json_text.h"
#include "util/str.h"

static void put_raw_body(jobq__cli *cli, jobq__json *json, const jobq_info *info)
{
    jobq__buf encoded = {0};
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);

    jobq__base64_add(&encoded, body, n);
    jobq__json_string(json, "format", format == JOBQ_FORMAT_JSON ? "json" : "msgpack");
    if (encoded.failed)
        jobq__cli_error(cli, "out of memory");
    jobq__json_open(json, "raw", '{');
    jobq__json_string_n(json, "$bytes", encoded.p, encoded.n);
    jobq__json_close(json, '}');
    jobq__buf_free(&encoded);
}

/* Writes a push option. The `idempotent` options are left out: they detect a repeated push of the
 * same id, and the export has no id. */
static void put_option(void *json, const jobq_field *field)
{
    if (!field->name || strncmp(field->name, "idempotent", strlen("idempotent")) != 0)
        jobq__json_field(json, field);
}

static void put_if_set(jobq__json *json, const char *key, const jobq_info *info,
                       jobq_info_text_field field)
{
    size_t n = 0;
    const char *p = jobq_info_text(info, field, &n);

    if (p)
        jobq__json_string_n(json, key, p, n);
}

void jobq__job_export(jobq__cli *cli, const jobq_info *info)
{
    jobq__json json = jobq__json_begin(stdout);

    put_if_set(&json, "name", info, JOBQ_INFO_NAME);
    put_if_set(&json, "queue", info, JOBQ_INFO_QUEUE);
    jobq__json_int(&json, "version", jobq_info_number(info, JOBQ_INFO_VERSION));
    jobq__json_int(&json, "priority", jobq_info_number(info, JOBQ_INFO_PRIORITY));
    if (jobq_info_number(info, JOBQ_INFO_STATE) == JOBQ_DELAYED)
        jobq__json_time(&json, "at", jobq_info_number(info, JOBQ_INFO_AVAILABLE_AT_MS));
    put_if_set(&json, "unique", info, JOBQ_INFO_UNIQUE);
    put_if_set(&json, "group", info, JOBQ_INFO_GROUP);
    jobq__emit_options(&(const jobq_field_visitor){put_option, &json}, info);
    jobq__emit_context(JOBQ__JSON_FIELDS(&json), info);
    put_raw_body(cli, &json, info);
    jobq__json_close(&json, '}');
}
