/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the input lines of "push -", including guards. A line must produce either an error or a
 * valid job.
 *
 * Each line is one job as a JSON object.
 */
#include "console/cmd/ndjson.h"
#include "console/cmd/push_guard.h"
#include "core/client/message.h"
#include "driver/driver.h"

#include <stdlib.h>
#include <string.h>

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

/* Uses the first line as a guard and the others as --guard-param arguments. */
static void check_guard_args(char *text, jobq_message *m)
{
    const char *args[8];
    jobq__arena arena = {0};
    size_t n = 0;

    for (char *arg = strtok(text, "\n"); arg && n < 8; arg = strtok(NULL, "\n"))
        args[n++] = arg;
    if (n > 0 && jobq__guard_from_args(args[0], args + 1, n - 1, &arena, m) == 0)
        require(jobq_message_set_name(m, "n", 1) == 0);
    jobq__arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq_message *m = jobq_message_new();
    jobq_conf *base = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_SNAKE);
    char *text = malloc(size + 1);
    int rc;

    require(m && base && text);
    if (size)
        memcpy(text, data, size);
    text[size] = '\0';
    rc = jobq__ndjson_parse((const char *)data, size, base, m);
    require(rc == 0 || jobq_error_code(jobq_error_last()) == rc);
    if (rc == 0)
        check_accepted(m);
    jobq_message_reset(m);
    check_guard_args(text, m);
    free(text);
    jobq_conf_free(base);
    jobq_message_free(m);
    return 0;
}
