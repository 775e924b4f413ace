/* SPDX-License-Identifier: MIT
 *
 * The selector is text, and is compared according to the argument's type. "order=42" matches the
 * payloads {"order": 42}, {"order": "42"} and {"order": [41, 42]}.
 */
#include <string.h>

#include "payload/arguments.h"
#include "payload/entries.h"
#include "util/error.h"
#include "util/str.h"

/* An empty value is rejected, because it usually comes from a variable that was not set. */
int jobq__check_argument_selector(const char *selector)
{
    const size_t n = strlen(selector), name_n = strcspn(selector, "=");
    const size_t value_n = name_n < n ? n - name_n - 1 : 0;
    char printable[160];

    if (name_n > 0 && name_n <= JOBQ__ARGUMENT_MAX_BYTES && value_n > 0 &&
        value_n <= JOBQ__ARGUMENT_MAX_BYTES && jobq__utf8_valid(selector, n))
        return 0;
    jobq__str_one_line(printable, sizeof(printable), selector, n);
    return jobq__error_invalid(
        "arg", "arg must be NAME=VALUE, each 1 to %d bytes of UTF-8, as in customer=42; got \"%s\"",
        JOBQ__ARGUMENT_MAX_BYTES, printable);
}

const char *jobq__hide_selector_value(const char *selector, char out[JOBQ__HIDDEN_SELECTOR_SIZE])
{
    if (!selector)
        return NULL;
    jobq__format(out, JOBQ__HIDDEN_SELECTOR_SIZE, "%.*s=(hidden)", (int)strcspn(selector, "="),
                 selector);
    return out;
}

static bool is_word(jobq_slice text, const char *word)
{
    return jobq__text_is(text, word, strlen(word));
}

static bool time_matches(const jobq_timestamp *time, jobq_slice text)
{
    jobq__buf formatted = {0};
    bool matches;

    jobq__argument_format_time(&formatted, time);
    matches = is_word(text, jobq__buf_text(&formatted));
    jobq__buf_free(&formatted);
    return matches;
}

static bool scalar_matches(const jobq_token *token, jobq_slice text)
{
    char digits[JOBQ__INTEGER_TEXT_SIZE];
    double number;

    switch (token->kind) {
    case JOBQ_NIL:
        return is_word(text, "null");
    case JOBQ_BOOL:
        return is_word(text, token->as.boolean ? "true" : "false");
    case JOBQ_INT:
    case JOBQ_UINT:
        return jobq__text_is(jobq__token_format_integer(token, digits), text.p, text.n);
    case JOBQ_DOUBLE:
        return jobq__str_double(text.p, text.n, &number) && number == token->as.number;
    case JOBQ_TIME:
        return time_matches(&token->as.time, text);
    default:
        return jobq__text_is(text, token->as.text.p, token->as.text.n);
    }
}

static bool value_matches(const jobq__value *v, jobq_slice text)
{
    jobq__value element;

    if (v->token.kind != JOBQ_LIST)
        return scalar_matches(&v->token, text);
    for (jobq_slice elements = jobq__value_contents(v);
         jobq__value_take_unwrapped(&elements, &element);)
        if (scalar_matches(&element.token, text))
            return true;
    return false;
}

typedef struct {
    jobq_slice name, value;
    bool matches;
} comparison;

/* Whether `name` is like "ids.2" for the list "ids". PHP's array_filter() leaves gaps in a list's
 * keys, which makes it a map. */
static bool is_element_of(jobq_slice name, jobq_slice list)
{
    const char *p = name.p;

    if (name.n < list.n + 2 || memcmp(p, list.p, list.n) != 0 || p[list.n] != '.')
        return false;
    for (size_t i = list.n + 1; i < name.n; i++)
        if (p[i] < '0' || p[i] > '9')
            return false;
    return true;
}

static bool compare_argument(void *context, const jobq__argument *argument)
{
    comparison *wanted = context;
    const bool is_named = jobq__text_is(argument->name, wanted->name.p, wanted->name.n);

    if (is_named || is_element_of(argument->name, wanted->name))
        wanted->matches = value_matches(argument->value, wanted->value);
    return !is_named && !wanted->matches;
}

int jobq__arguments_match(const jobq__header *header, jobq_slice body, jobq_slice selector,
                          bool *matches_out)
{
    const char *name = selector.p, *equals_sign = memchr(name, '=', selector.n);
    comparison wanted = {0};
    int rc = 0;

    if (equals_sign) {
        wanted.name = (jobq_slice){name, (size_t)(equals_sign - name)};
        wanted.value = (jobq_slice){equals_sign + 1, selector.n - wanted.name.n - 1};
        rc = jobq__arguments_visit(header, body, compare_argument, &wanted);
    }
    *matches_out = wanted.matches;
    return rc;
}

/* The map cannot rule out a match if the argument is a list that was cut, or if the argument is
 * missing and the map is full. A cut list has JOBQ__ARGUMENTS_MAX elements and then an ellipsis. */
bool jobq__arguments_need_payload(jobq_slice map, const char *selector)
{
    jobq__entry_iterator entries = {0};

    jobq__entries_begin(&entries, map);
    while (jobq__entries_next(&entries))
        if (jobq__text_is(entries.name, selector, strcspn(selector, "=")))
            return entries.value.token.kind == JOBQ_LIST &&
                   entries.value.token.as.count > JOBQ__ARGUMENTS_MAX;
    return entries.count >= JOBQ__ARGUMENTS_MAX;
}
