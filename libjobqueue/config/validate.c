/* SPDX-License-Identifier: MIT
 *
 * The formats of names, ids, keys and paths.
 */
#include "config/validate.h"

#include <jobqueue/flow.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "config/values.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

/* In UTF-8, the control characters U+0080 to U+009F are 0xc2 followed by a byte below 0xa0. */
bool jobq__has_control(const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        unsigned char c = (unsigned char)p[i];

        if (c < 0x20 || c == 0x7f || (c == 0xc2 && i + 1 < n && (unsigned char)p[i + 1] < 0xa0))
            return true;
    }
    return false;
}

static int fail_validation(const char *what, const char *allowed, const char *p, size_t n)
{
    char printable[96];

    jobq__str_one_line(printable, sizeof(printable), p ? p : "", p ? n : 0);
    return jobq__error_invalid(what, "%s must be %s, got %zu byte%s \"%s%s\"", what, allowed, n,
                               jobq__plural((int64_t)n), printable,
                               n >= sizeof(printable) ? "..." : "");
}

static bool is_label(const char *p, size_t n, size_t max)
{
    return p && n >= 1 && n <= max && jobq__utf8_valid(p, n) && !jobq__has_control(p, n);
}

int jobq__check_name(const char *p, size_t n)
{
    return is_label(p, n, 255)
               ? 0
               : fail_validation("job name", "1 to 255 bytes of UTF-8 without control characters",
                                 p, n);
}

/* Whether the text begins or ends with an ASCII, no-break, em or ideographic space. */
bool jobq__has_outer_space(const char *p, size_t n)
{
    static const char *const spaces[] = {" ", "\xc2\xa0", "\xe2\x80\x83", "\xe3\x80\x80"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(spaces); i++) {
        size_t k = strlen(spaces[i]);

        if (n >= k && (memcmp(p, spaces[i], k) == 0 || memcmp(p + n - k, spaces[i], k) == 0))
            return true;
    }
    return false;
}

int jobq__check_queue(const char *p, size_t n)
{
    if (jobq__is_queue_name((jobq_slice){p, n}))
        return 0;
    return fail_validation("queue", JOBQ__QUEUE_FORMAT, p, n);
}

bool jobq__is_queue_name(jobq_slice name)
{
    return is_label(name.p, name.n, 128) && !memchr(name.p, ',', name.n) &&
           !jobq__has_outer_space(name.p, name.n);
}

static bool is_id_char(char c, bool first)
{
    bool alnum = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');

    return alnum || (!first && c != '\0' && strchr("_.:-", c));
}

int jobq__check_id(const char *p, size_t n)
{
    bool valid = p && n >= 1 && n < JOBQ_ID_SIZE;

    for (size_t i = 0; valid && i < n; i++)
        valid = is_id_char(p[i], i == 0);
    return valid ? 0 : fail_validation("id", JOBQ__ID_FORMAT, p, n);
}

/* The local clock is good enough for the ten-year limit; the store's clock decides when the job is
 * due. */
int jobq__check_due_time(int64_t at_ms)
{
    if (at_ms < 0 || (at_ms > 0 && at_ms - jobq__clock_wall_ms() > JOBQ__TEN_YEARS_MS))
        return jobq__error_invalid("at", "option \"at\" must be within ten years from now");
    return 0;
}

bool jobq_id_is_flow(const char *id, size_t n)
{
    return id && n == JOBQ_FLOW_ID_SIZE - 1 &&
           memcmp(id, JOBQ__FLOW_ID_PREFIX, strlen(JOBQ__FLOW_ID_PREFIX)) == 0;
}

/* Unlike a label, a unique key may be long and contain control characters. */
int jobq__check_unique(const char *p, size_t n)
{
    return n >= 1 && jobq__utf8_valid(p, n) && !memchr(p, '\0', n) ? 0 : JOBQ_EINVAL;
}

/* A group name cannot contain "*", because a limit uses it as a wildcard, as in "shop:*". */
int jobq__check_group(const char *p, size_t n)
{
    return is_label(p, n, 128) && !memchr(p, '*', n) ? 0 : JOBQ_EINVAL;
}

int jobq__check_label(const char *p, size_t n)
{
    return is_label(p, n, 255) ? 0 : JOBQ_EINVAL;
}

/* Like a label, but tabs may separate the fields. */
int jobq__check_cron(const char *p, size_t n)
{
    char spaced[255];

    if (!p || n > sizeof(spaced))
        return JOBQ_EINVAL;
    for (size_t i = 0; i < n; i++)
        spaced[i] = (char)(p[i] == '\t' ? ' ' : p[i]);
    return jobq__check_label(spaced, n);
}

int jobq__check_path(const char *p, size_t n)
{
    return n >= 1 && n <= 4096 && !memchr(p, '\0', n) ? 0 : JOBQ_EINVAL;
}

int jobq__check_prefix(const char *p, size_t n)
{
    return is_label(p, n, 128) ? 0 : JOBQ_EINVAL;
}

/* Accepts plain SQL identifiers, except for the prefix pg_, which PostgreSQL reserves. */
int jobq__check_schema(const char *p, size_t n)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    bool valid = p && n >= 1 && n <= 63 && !(p[0] >= '0' && p[0] <= '9') &&
                 !(n >= 3 && memcmp(p, "pg_", 3) == 0);

    for (size_t i = 0; i < n && valid; i++)
        valid = p[i] != '\0' && strchr(allowed, p[i]);
    return valid ? 0 : JOBQ_EINVAL;
}

/* A path needs a slash, so that a misspelled format is not taken for a file name. */
int jobq__check_output(const char *p, size_t n)
{
    if (jobq__str_list_contains("auto jobs summary json quiet", p, n))
        return 0;
    return memchr(p, '/', n) ? jobq__check_path(p, n) : JOBQ_EINVAL;
}
