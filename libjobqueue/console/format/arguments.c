/* SPDX-License-Identifier: MIT
 *
 * The library provides a job's arguments as a MessagePack map.
 */
#include "console/format/arguments.h"

#include <string.h>

#include "console/format/print.h"
#include "payload/reader.h"
#include "util/str.h"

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
