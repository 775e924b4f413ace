/* SPDX-License-Identifier: MIT
 *
 * Lists the options with which a stored job was pushed, as text.
 */
#include <stdio.h>
#include <string.h>

#include "config/conf_table.h"
#include "core/job/info.h"
#include "util/str.h"

/* One enumerator per plain option of payload/header.h, so that PLAIN_OPTIONS is their number. */
#define INTEGER_INDEX(key, option, member) INDEX_OF_##option,
#define STRING_INDEX(key, option) INDEX_OF_##option,
enum { JOBQ__HEADER_INTEGERS(INTEGER_INDEX) JOBQ__HEADER_STRINGS(STRING_INDEX) PLAIN_OPTIONS };
enum { OPTIONS_MAX = PLAIN_OPTIONS + 8 /* the others in build_options */ };
enum { OPTION_VALUE_SIZE = 512 };

struct jobq__info_option {
    const char *name, *value;
    char buffer[OPTION_VALUE_SIZE]; /* holds a value that had to be formatted */
};

/* Formats milliseconds as seconds without trailing zeros: 1500 becomes "1.5". */
static size_t format_seconds(char *out, size_t size, int64_t ms)
{
    return (size_t)jobq__format(out, size, "%.15g", (double)ms / 1000);
}

/* Appends an option, and returns the buffer of OPTION_VALUE_SIZE bytes for its value. */
static char *add_option(jobq_info *info, const char *name)
{
    jobq__info_option *option = &info->options[info->option_count++];

    option->name = name;
    option->value = option->buffer;
    return option->buffer;
}

/* Returns the word for the value of an enumerated option. Returns NULL for another type of option,
 * or for a value that a later version has added. */
static const char *find_keyword(const jobq__option *option, int64_t value)
{
    if (option->type != JOBQ__TYPE_ENUM)
        return NULL;
    for (int i = 0; option->keywords[i]; i++)
        if (i == value)
            return option->keywords[i];
    return NULL;
}

static void add_integer_option(jobq_info *info, const char *name, int64_t value)
{
    const jobq__option *option = jobq__conf_find_option(name);
    const char *keyword = find_keyword(option, value);
    char *out = add_option(info, name);

    if (option->type == JOBQ__TYPE_SECONDS)
        format_seconds(out, OPTION_VALUE_SIZE, value);
    else if (option->type == JOBQ__TYPE_BOOL)
        snprintf(out, OPTION_VALUE_SIZE, "%s", value ? "true" : "false");
    else if (keyword)
        snprintf(out, OPTION_VALUE_SIZE, "%s", keyword);
    else
        snprintf(out, OPTION_VALUE_SIZE, "%lld", (long long)value);
}

/* The tags are left out, because jobq_info_tag reports them. */
static void add_string_option(jobq_info *info, const char *name, const char *value)
{
    if (value && strcmp(name, "tags") != 0)
        info->options[info->option_count++] = (jobq__info_option){.name = name, .value = value};
}

static void add_plain_options(jobq_info *info, const jobq__header *header)
{
#define ADD_INTEGER(key, option, member) \
    if (header->has_##option)            \
        add_integer_option(info, #option, header->member);
#define ADD_STRING(key, option) add_string_option(info, #option, header->option.p);

    JOBQ__HEADER_INTEGERS(ADD_INTEGER)
    JOBQ__HEADER_STRINGS(ADD_STRING)
}

/* Formats a duration as "90", and a Unix time as "@1700000000". */
static void add_deadline_option(jobq_info *info, const char *name, int64_t ms, bool relative)
{
    char *out = add_option(info, name);

    if (!relative)
        *out++ = '@';
    format_seconds(out, OPTION_VALUE_SIZE - 1, ms);
}

static void add_backoff_option(jobq_info *info, const jobq__header *header)
{
    enum { DELAY_TEXT_MAX = 32 };
    const int count = header->backoff_exponential ? 2 /* base and cap */ : header->backoff_count;
    char *out = add_option(info, "backoff");
    size_t used = 0;

    if (header->backoff_exponential)
        used = (size_t)snprintf(out, OPTION_VALUE_SIZE, "exponential:");
    for (int i = 0; i < count && used + DELAY_TEXT_MAX < OPTION_VALUE_SIZE; i++) {
        if (i)
            out[used++] = ',';
        used += format_seconds(out + used, OPTION_VALUE_SIZE - used, header->backoff_ms[i]);
    }
}

static void build_options(jobq_info *info)
{
    const jobq__header *header = jobq__info_header(info);

    if (info->options)
        return;
    info->options = jobq__arena_alloc(&info->arena, OPTIONS_MAX * sizeof(*info->options));
    if (!info->options)
        return;

    add_plain_options(info, header);
    if (header->has_backoff)
        add_backoff_option(info, header);
    if (header->has_retry_until)
        add_deadline_option(info, "retry_until", header->retry_until_ms,
                            header->retry_until_relative);
    if (header->has_expires)
        add_deadline_option(info, "expires", header->expires_ms, header->expires_relative);
    if (header->drop_expired)
        snprintf(add_option(info, "on_expire"), OPTION_VALUE_SIZE, "drop");
    if (header->until_started)
        snprintf(add_option(info, "unique_scope"), OPTION_VALUE_SIZE, "until_started");
    if (info->record->dedup_ms) {
        snprintf(add_option(info, "idempotent"), OPTION_VALUE_SIZE, "true");
        format_seconds(add_option(info, "idempotent_for"), OPTION_VALUE_SIZE,
                       info->record->dedup_ms);
    }
    if (info->record->tracked)
        snprintf(add_option(info, "track"), OPTION_VALUE_SIZE, "true");
}

bool jobq_info_option(const jobq_info *info, size_t i, const char **name, const char **value)
{
    build_options((jobq_info *)info);
    if (i >= info->option_count)
        return false;
    *name = info->options[i].name;
    *value = info->options[i].value;
    return true;
}
