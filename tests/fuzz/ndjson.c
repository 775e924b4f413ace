/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the input lines of "push -", including guards. A line must produce either an error or a
 * valid job.
 *
 * Each line is one job as a JSON object.
 */
#include "console/cmd/ndjson.h"
#include "core/push/message.h"
#include "driver/driver.h"

#include "fuzz.h"

/* Reads every parameter's bytes so that a sanitizer detects invalid pointers. */
static void read_params(const jobq_statement *s)
{
    volatile unsigned sum = 0;

    require(s->param_count <= 100);
    for (size_t i = 0; i < s->param_count; i++)
        for (size_t k = 0; s->params[i].type >= JOBQ_PARAM_TEXT && k < s->params[i].bytes.n; k++)
            sum += ((const unsigned char *)s->params[i].bytes.p)[k];
}

static void check_accepted(jobq_message *m)
{
    jobq_push item = {0};
    int rc = jobq__message_prepare(m, "default", 1 << 20, &item);

    require(rc == 0 || jobq_error_code(jobq_error_last()) == rc);
    if (rc < 0)
        return;
    require(item.id.n > 0 && item.name.n > 0 && item.name.n <= 255 && item.queue.n > 0);
    require(item.priority <= 9 && item.version >= 1);
    if (item.guard)
        read_params(item.guard);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq_message *m = jobq_message_new();
    jobq_conf *base = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_SNAKE);
    int rc;

    require(m && base);
    rc = jobq__ndjson_parse((const char *)data, size, base, m);
    require(rc == 0 || jobq_error_code(jobq_error_last()) == rc);
    if (rc == 0)
        check_accepted(m);
    jobq_conf_free(base);
    jobq_message_free(m);
    return 0;
}
