/* SPDX-License-Identifier: MIT
 *
 * One parser for each option type. Malformed input is always an error and never falls back to a
 * default.
 *
 * Each read_* function parses the n bytes at `p` into the field of its target, and each add_*
 * function parses one element of a list. They return 0, JOBQ_ENOMEM or JOBQ_EINVAL.
 */
#include <jobqueue/filter.h>
#include <math.h>
#include <string.h>

#include "config/clean.h"
#include "config/conf_table.h"
#include "payload/json_text.h"
#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

/* 9999-12-31T23:59:59Z */
static const int64_t max_timestamp = 253402300799;

/* Stored for a boolean or integer option that is set to its keyword, as in preload=auto. */
enum { KEYWORD_VALUE = -1 };

typedef struct {
    const jobq__option *option;
    void *field;
    jobq__arena *strings;
} target;

static void *field_of(const jobq__option *option, jobq__settings *s)
{
    return (char *)s + option->offset;
}

/* ---- numbers and keywords -------------------------------------------------------------------- */

static bool in_range(const jobq__option *option, double value)
{
    return value >= option->min && value <= option->max;
}

/* A positive duration is never rounded down to 0, which would disable the option. */
static int64_t to_ms(double seconds)
{
    int64_t ms = (int64_t)llround(seconds * 1000);

    return ms == 0 && seconds > 0 ? 1 : ms;
}

/* Returns the index of the text in `keywords`, whatever its case, or -1. */
static int find_keyword(const char *const *keywords, const char *p, size_t n)
{
    for (int i = 0; keywords[i]; i++)
        if (jobq__str_iequal(p, n, keywords[i]))
            return i;
    return -1;
}

/* A boolean or integer option may also accept one keyword, such as "auto". */
static bool is_option_keyword(const jobq__option *option, const char *p, size_t n)
{
    return option->keywords && find_keyword(option->keywords, p, n) == 0;
}

static int read_bool(const target *t, const char *p, size_t n)
{
    static const char *const keywords[] = {"false", "true", "0",  "1", "no",
                                           "yes",   "off",  "on", NULL};
    int i = find_keyword(keywords, p, n);

    if (is_option_keyword(t->option, p, n)) {
        *(int8_t *)t->field = KEYWORD_VALUE; /* such an option is an int8_t instead of a bool */
        return 0;
    }
    if (i < 0)
        return JOBQ_EINVAL;
    *(bool *)t->field = i & 1; /* the keywords alternate between false and true */
    return 0;
}

static int set_int(const target *t, int64_t value)
{
    if (!in_range(t->option, (double)value))
        return JOBQ_EINVAL;
    *(int64_t *)t->field = value;
    return 0;
}

static int read_int(const target *t, const char *p, size_t n)
{
    int64_t value;

    if (is_option_keyword(t->option, p, n)) {
        *(int64_t *)t->field = KEYWORD_VALUE;
        return 0;
    }
    return jobq__str_int(p, n, &value) ? set_int(t, value) : JOBQ_EINVAL;
}

static int read_bytes(const target *t, const char *p, size_t n)
{
    int64_t value;

    return jobq__str_size(p, n, &value) ? set_int(t, value) : JOBQ_EINVAL;
}

static int read_megabytes(const target *t, const char *p, size_t n)
{
    int64_t value;

    return jobq__str_megabytes(p, n, &value) ? set_int(t, value) : JOBQ_EINVAL;
}

static int read_number(const target *t, const char *p, size_t n)
{
    double value;

    if (!jobq__str_double(p, n, &value) || !in_range(t->option, value))
        return JOBQ_EINVAL;
    *(double *)t->field = value;
    return 0;
}

static int read_duration(const target *t, const char *p, size_t n)
{
    double seconds;

    if (!jobq__duration_parse(p, n, /* unit_s */ 1, &seconds) || !in_range(t->option, seconds))
        return JOBQ_EINVAL;
    *(int64_t *)t->field = to_ms(seconds);
    return 0;
}

/* ---- strings --------------------------------------------------------------------------------- */

/* An arena cannot free single strings, so an option that is set repeatedly reuses its buffer. Each
 * buffer is preceded by a prefix that holds its capacity. */
enum { PREFIX_SIZE = 16 };

static char *allocate_buffer(jobq__arena *strings, size_t capacity)
{
    char *prefix = jobq__arena_alloc(strings, PREFIX_SIZE + capacity);

    if (!prefix)
        return NULL;
    memcpy(prefix, &capacity, sizeof(capacity));
    return prefix + PREFIX_SIZE;
}

static size_t capacity_of(const char *buffer)
{
    size_t capacity;

    memcpy(&capacity, buffer - PREFIX_SIZE, sizeof(capacity));
    return capacity;
}

/* Copies the text into *field, which is NULL or a buffer from an earlier call. */
static int set_string(char **field, jobq__arena *strings, const char *p, size_t n)
{
    enum { SPARE_BYTES = 32 }; /* doubling alone would leave a short string little room to grow */
    char *buffer = *field;

    if (!buffer || capacity_of(buffer) <= n)
        buffer = allocate_buffer(strings, 2 * (n + 1) + SPARE_BYTES);
    if (!buffer)
        return jobq__error_nomem();
    memcpy(buffer, p, n);
    buffer[n] = '\0';
    *field = buffer;
    return 0;
}

static int read_string(const target *t, const char *p, size_t n)
{
    char shortened[JOBQ__UNIQUE_MAX_BYTES];
    jobq_slice text = {p, n};
    int rc = t->option->check ? t->option->check(p, n) : 0;

    if (rc < 0)
        return rc;
    if (t->option->offset == offsetof(jobq__settings, timezone) && jobq__str_iequal(p, n, "UTC"))
        text.p = "UTC";
    if (t->option->offset == offsetof(jobq__settings, unique))
        text = jobq__shorten_key(text, shortened);
    return set_string(t->field, t->strings, text.p, text.n);
}

static int read_keyword(const target *t, const char *p, size_t n)
{
    const int i = find_keyword(t->option->keywords, p, n);

    return i < 0 ? JOBQ_EINVAL : set_string(t->field, t->strings, t->option->keywords[i], n);
}

static int read_enum(const target *t, const char *p, size_t n)
{
    int i = find_keyword(t->option->keywords, p, n);

    if (i < 0)
        return JOBQ_EINVAL;
    *(int *)t->field = i;
    return 0;
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Parses a comma-separated list into the option's field in `scratch`. The caller copies that field
 * to the real settings afterwards, so that an invalid element changes nothing. */
static int append_all(const target *t, jobq__settings *scratch, const char *p, size_t n)
{
    for (const char *end = p + n;;) {
        const char *comma = memchr(p, ',', (size_t)(end - p));
        const jobq_slice element = jobq__str_trim(p, (size_t)((comma ? comma : end) - p));
        const int rc = jobq__option_append(t->option, scratch, t->strings, element.p, element.n);

        if (rc < 0 || !comma)
            return rc;
        p = comma + 1;
    }
}

static int add_backoff(jobq__backoff *backoff, const char *p, size_t n)
{
    double value;

    if (!jobq__duration_parse(p, n, /* unit_s */ 1, &value) ||
        !(value >= 0 && value <= JOBQ__TEN_YEARS_S) || backoff->count == JOBQ__BACKOFF_MAX)
        return JOBQ_EINVAL;
    backoff->list_ms[backoff->count++] = to_ms(value);
    return 0;
}

/* Parses a list of delays ("10,60,300") or "exponential:BASE,CAP", where 0 < BASE <= CAP. */
static int read_backoff(const target *t, const char *p, size_t n)
{
    static const char prefix[] = "exponential:";
    const bool exponential = n > strlen(prefix) && jobq__str_iequal(p, strlen(prefix), prefix);
    const size_t skipped = exponential ? strlen(prefix) : 0;
    jobq__settings scratch = {0};
    jobq__backoff *backoff = field_of(t->option, &scratch);

    if (append_all(t, &scratch, p + skipped, n - skipped) < 0)
        return JOBQ_EINVAL;
    if (exponential) {
        const int64_t base_ms = backoff->list_ms[0], cap_ms = backoff->list_ms[1];

        if (backoff->count != 2 || base_ms == 0 || cap_ms < base_ms)
            return JOBQ_EINVAL;
        backoff->exponential = true;
        backoff->count = 0; /* the two values stay in list_ms, but are not a list of delays */
    }
    *(jobq__backoff *)t->field = *backoff;
    return 0;
}

static int add_name(jobq__names *list, jobq__arena *strings, const char *p, size_t n)
{
    enum { MAX_NAME_BYTES = 1024 };
    char **names;
    char *name;

    if (n == 0 || n > MAX_NAME_BYTES || !jobq__utf8_valid(p, n) || memchr(p, '\0', n))
        return JOBQ_EINVAL;
    names = jobq__arena_grow(strings, list->names, list->count, sizeof(*names));
    name = names ? jobq__arena_copy(strings, p, n) : NULL;
    if (!name)
        return jobq__error_nomem();
    names[list->count] = name;
    list->names = names;
    list->count++;
    return 0;
}

static int add_valid_name(const jobq__option *option, jobq__names *list, jobq__arena *strings,
                          const char *p, size_t n)
{
    if ((option->max > 0 && (double)list->count >= option->max) ||
        (option->check && option->check(p, n) < 0))
        return JOBQ_EINVAL;
    return add_name(list, strings, p, n);
}

/* Drops a tag that is blank, repeated or one too many. A label is not worth a failed push. */
static int add_tag(jobq__names *list, jobq__arena *strings, const char *p, size_t n)
{
    char cleaned[JOBQ__TAG_MAX_BYTES];
    const jobq_slice tag = jobq__clean_tag((jobq_slice){p, n}, cleaned);

    if (tag.n == 0 || list->count == JOBQ__TAGS_MAX)
        return 0;
    for (size_t i = 0; i < list->count; i++)
        if (strlen(list->names[i]) == tag.n && memcmp(list->names[i], tag.p, tag.n) == 0)
            return 0;
    return add_name(list, strings, tag.p, tag.n);
}

static int add_weight(jobq__weight_list *list, const char *p, size_t n)
{
    const bool is_full = list->count == JOBQ__WEIGHTS_MAX;
    int64_t value;

    if (!jobq__str_int(p, n, &value) || value < 1 || value > JOBQ__WEIGHT_MAX || is_full)
        return JOBQ_EINVAL;
    list->values[list->count++] = (uint16_t)value;
    return 0;
}

static int read_list(const target *t, const char *p, size_t n)
{
    jobq__settings scratch = {0};
    const int rc = append_all(t, &scratch, p, n);

    if (rc < 0)
        return rc;
    memcpy(t->field, field_of(t->option, &scratch),
           t->option->type == JOBQ__TYPE_NAMES ? sizeof(jobq__names) : sizeof(jobq__weight_list));
    return 0;
}

/* ---- timestamps ------------------------------------------------------------------------------ */

bool jobq_time_parse(const char *p, size_t n, int64_t *ms_out)
{
    const jobq_slice text = jobq__str_trim(p, n);
    const char *start = text.p;
    jobq_timestamp time;
    double unix_seconds;
    int64_t ms;

    if (text.n > 1 && *start == '@') {
        if (!jobq__str_double(start + 1, text.n - 1, &unix_seconds) ||
            fabs(unix_seconds) > (double)max_timestamp)
            return false;
        ms = (int64_t)llround(unix_seconds * 1000);
    } else {
        if (!jobq__rfc3339_parse_lenient(start, text.n, &time) || time.seconds > max_timestamp ||
            time.seconds < -max_timestamp)
            return false;
        ms = time.seconds * 1000 + time.nanoseconds / 1000000;
    }
    *ms_out = ms <= 0 ? 1 : ms;
    return true;
}

static int read_time(const target *t, const char *p, size_t n)
{
    return jobq_time_parse(p, n, t->field) ? 0 : JOBQ_EINVAL;
}

/* Parses a duration, which counts from the push, or an absolute time as read_time does. */
static int read_deadline(const target *t, const char *p, size_t n)
{
    int64_t ms = 0;
    double seconds;
    const bool relative = jobq__duration_parse(p, n, /* unit_s */ 1, &seconds);

    if (relative) {
        if (seconds <= 0 || seconds > JOBQ__TEN_YEARS_S)
            return JOBQ_EINVAL;
        ms = to_ms(seconds);
    } else if (!jobq_time_parse(p, n, &ms)) {
        return JOBQ_EINVAL;
    }
    *(jobq__deadline_option *)t->field =
        (jobq__deadline_option){.set = true, .relative = relative, .ms = ms};
    return 0;
}

/* ---- dispatch by type ------------------------------------------------------------------------ */

static const struct {
    int (*read)(const target *t, const char *p, size_t n);
    size_t size; /* of the option's field in jobq__settings */
} types[JOBQ__TYPES] = {
    [JOBQ__TYPE_BOOL] = {read_bool, sizeof(bool)},
    [JOBQ__TYPE_INT] = {read_int, sizeof(int64_t)},
    [JOBQ__TYPE_BYTES] = {read_bytes, sizeof(int64_t)},
    [JOBQ__TYPE_MEGABYTES] = {read_megabytes, sizeof(int64_t)},
    [JOBQ__TYPE_SECONDS] = {read_duration, sizeof(int64_t)},
    [JOBQ__TYPE_NUMBER] = {read_number, sizeof(double)},
    [JOBQ__TYPE_TEXT] = {read_string, sizeof(char *)},
    [JOBQ__TYPE_KEYWORD] = {read_keyword, sizeof(char *)},
    [JOBQ__TYPE_ENUM] = {read_enum, sizeof(int)},
    [JOBQ__TYPE_BACKOFF] = {read_backoff, sizeof(jobq__backoff)},
    [JOBQ__TYPE_NAMES] = {read_list, sizeof(jobq__names)},
    [JOBQ__TYPE_WEIGHTS] = {read_list, sizeof(jobq__weight_list)},
    [JOBQ__TYPE_DEADLINE] = {read_deadline, sizeof(jobq__deadline_option)},
    [JOBQ__TYPE_TIME] = {read_time, sizeof(int64_t)},
};

int jobq__option_parse(const jobq__option *option, jobq__settings *s, jobq__arena *strings,
                       const char *p, size_t n)
{
    target t = {option, field_of(option, s), strings};
    /* In free text, such as a key or a path, spaces can be significant. */
    const jobq_slice text =
        option->type == JOBQ__TYPE_TEXT ? (jobq_slice){p, n} : jobq__str_trim(p, n);

    return types[option->type].read(&t, text.p, text.n);
}

int jobq__option_append(const jobq__option *option, jobq__settings *s, jobq__arena *strings,
                        const char *p, size_t n)
{
    if (option->type == JOBQ__TYPE_BACKOFF) {
        jobq__backoff *backoff = field_of(option, s);

        return backoff->exponential ? JOBQ_EINVAL : add_backoff(backoff, p, n);
    }
    if (option->offset == offsetof(jobq__settings, tags))
        return add_tag(field_of(option, s), strings, p, n);
    if (option->type == JOBQ__TYPE_NAMES)
        return add_valid_name(option, field_of(option, s), strings, p, n);
    if (option->type == JOBQ__TYPE_WEIGHTS)
        return add_weight(field_of(option, s), p, n);
    return JOBQ_EINVAL;
}

void jobq__option_restore(const jobq__option *option, jobq__settings *s,
                          const jobq__settings *defaults)
{
    memcpy(field_of(option, s), (const char *)defaults + option->offset, types[option->type].size);
}

static int copy_names(jobq__names *to, jobq__arena *strings, const jobq__names *from)
{
    jobq__names list = {0};

    for (size_t i = 0; i < from->count; i++)
        if (add_name(&list, strings, from->names[i], strlen(from->names[i])) < 0)
            return JOBQ_ENOMEM;
    *to = list;
    return 0;
}

int jobq__option_copy(const jobq__option *option, jobq__settings *to, jobq__arena *strings,
                      const jobq__settings *from)
{
    const void *source = (const char *)from + option->offset;
    void *field = field_of(option, to);

    if (option->type == JOBQ__TYPE_NAMES)
        return copy_names(field, strings, source);
    if (option->type == JOBQ__TYPE_TEXT || option->type == JOBQ__TYPE_KEYWORD) {
        const char *text = *(char *const *)source;

        return set_string(field, strings, text, strlen(text));
    }
    memcpy(field, source, types[option->type].size);
    return 0;
}
