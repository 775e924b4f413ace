/* SPDX-License-Identifier: MIT
 *
 * Finds, names, formats and cuts the arguments of every job, whatever has pushed it:
 *
 *     payload                              arguments
 *     {"to": {"zip": 1}, "order": 42}      {"order": 42, "to.zip": 1}
 *     ["a", 7]                             {"0": "a", "1": 7}
 *     {"id": {"$py:uuid": "9f..."}}        {"id": "9f..."}
 *     {"$arguments": {"order": 42}, ...}   {"order": 42}
 *
 * Values are copied in their encoded form, which is faster than decoding them.
 */
#include "payload/arguments.h"

#include <string.h>

#include "payload/entries.h"
#include "payload/json_text.h"
#include "payload/mask.h"
#include "payload/packer.h"
#include "util/error.h"
#include "util/str.h"

/* ---- finding the arguments ------------------------------------------------------------------- */

static bool is_scalar_argument(const jobq_token *token)
{
    return token->kind != JOBQ_LIST && token->kind != JOBQ_MAP && token->kind != JOBQ_BYTES &&
           !jobq__token_is_secret(token);
}

static bool is_argument(const jobq__value *v)
{
    jobq_slice elements;
    jobq__value element;

    if (v->token.kind != JOBQ_LIST)
        return is_scalar_argument(&v->token);

    elements = jobq__value_contents(v);
    while (jobq__value_take_unwrapped(&elements, &element))
        if (!is_scalar_argument(&element.token))
            return false;
    return true;
}

static bool next_visible_entry(jobq__entry_iterator *entries)
{
    while (jobq__entries_next(entries)) {
        if (entries->value.token.kind == JOBQ_MAP)
            jobq__value_unwrap_python_tag(&entries->value);
        if (entries->name.n <= JOBQ__ARGUMENT_MAX_BYTES &&
            !jobq__is_sensitive(entries->sensitive, entries->name))
            return true;
    }
    return false;
}

/* Visits the arguments in a map as "PREFIX.KEY". Returns false if `visit` did. */
static bool visit_nested(const jobq__entry_iterator *parent, jobq__argument_visitor visit,
                         void *context)
{
    const jobq_slice prefix = parent->name;
    char name[JOBQ__ARGUMENT_MAX_BYTES + 1];
    jobq__entry_iterator entries = {0};

    memcpy(name, prefix.p, prefix.n);
    name[prefix.n] = '.';
    jobq__entries_begin(&entries, parent->value.encoded);
    while (next_visible_entry(&entries)) {
        const jobq_token key = {.kind = JOBQ_STR, .as.text = {entries.name.p, entries.name.n}};
        const size_t n = prefix.n + 1 + entries.name.n;

        if (n > JOBQ__ARGUMENT_MAX_BYTES || jobq__is_python_tag(&key) ||
            !is_argument(&entries.value))
            continue;
        memcpy(name + prefix.n + 1, entries.name.p, entries.name.n);
        if (!jobq__is_sensitive(parent->sensitive, (jobq_slice){name, n}) &&
            !visit(context, &(jobq__argument){{name, n}, &entries.value}))
            return false;
    }
    return true;
}

static inline bool visit_if_argument(const jobq__entry_iterator *entries,
                                     jobq__argument_visitor visit, void *context)
{
    return !is_argument(&entries->value) ||
           visit(context, &(jobq__argument){entries->name, &entries->value});
}

/* Nested arguments come last, so that one large map cannot displace the others from a listing. An
 * iterator waits at the first map, because reaching the end of a large one again would be slow. */
static void visit_entries(const jobq__entry_iterator *start, jobq__argument_visitor visit,
                          void *context)
{
    jobq__entry_iterator entries = *start;

    do {
        if (!next_visible_entry(&entries) || !visit_if_argument(&entries, visit, context))
            return;
    } while (entries.value.token.kind != JOBQ_MAP);
    for (jobq__entry_iterator rest = entries; next_visible_entry(&rest);)
        if (!visit_if_argument(&rest, visit, context))
            return;
    do {
        if (entries.value.token.kind == JOBQ_MAP && !visit_nested(&entries, visit, context))
            return;
    } while (next_visible_entry(&entries));
}

int jobq__arguments_visit(const jobq__header *header, jobq_slice body, jobq__argument_visitor visit,
                          void *context)
{
    jobq__entry_iterator entries;

    jobq__entries_open(&entries, header, body);
    jobq__entries_enter_adapter_arguments(&entries);
    visit_entries(&entries, visit, context);
    jobq__entries_close(&entries);
    return entries.is_out_of_memory ? JOBQ_ENOMEM : 0;
}

bool jobq__payload_has_envelope(const jobq__header *header, jobq_slice body)
{
    jobq__entry_iterator entries;
    bool has_envelope;

    jobq__entries_open(&entries, header, body);
    has_envelope = jobq__entries_enter_adapter_arguments(&entries);
    jobq__entries_close(&entries);
    return has_envelope;
}

/* ---- copying them into a map ----------------------------------------------------------------- */

/* A long string is cut at the first character boundary from JOBQ__ARGUMENT_MAX_BYTES on. With its
 * ellipsis, it is then longer than any selector, and cannot match by accident. */
static void add_string(jobq__buf *out, const char *p, size_t n)
{
    char cut[JOBQ__ARGUMENT_MAX_BYTES + 3 + sizeof(JOBQ__ELLIPSIS)];
    size_t kept = JOBQ__ARGUMENT_MAX_BYTES;

    while (kept < n && kept < sizeof(cut) - sizeof(JOBQ__ELLIPSIS) && (p[kept] & 0xc0) == 0x80)
        kept++; /* past one of up to three continuation bytes */
    if (n <= kept) {
        jobq__pack_string(out, p, n);
        return;
    }
    memcpy(cut, p, kept);
    memcpy(cut + kept, JOBQ__ELLIPSIS, sizeof(JOBQ__ELLIPSIS));
    jobq__pack_string(out, cut, kept + strlen(JOBQ__ELLIPSIS));
}

void jobq__argument_format_time(jobq__buf *out, const jobq_timestamp *time)
{
    const jobq_timestamp utc = {.seconds = time->seconds, .nanoseconds = time->nanoseconds};

    jobq__rfc3339_add(out, &utc);
}

/* A time becomes a string, which every language can decode whatever its year. */
static void add_time(jobq__buf *out, const jobq_timestamp *time)
{
    jobq__buf text = {0};

    jobq__argument_format_time(&text, time);
    if (text.failed)
        out->failed = true;
    else
        jobq__pack_string(out, text.p, text.n);
    jobq__buf_free(&text);
}

/* `name` decides whether the value is masked. An empty one masks nothing. */
static void add_scalar(jobq__buf *out, const jobq__value *v, jobq_slice name)
{
    if (jobq__argument_is_masked(name, &v->token))
        jobq__pack_mask(out);
    else if (v->token.kind == JOBQ_STR)
        add_string(out, v->token.as.text.p, v->token.as.text.n);
    else if (v->token.kind == JOBQ_TIME)
        add_time(out, &v->token.as.time);
    else
        jobq__buf_add(out, v->encoded.p, v->encoded.n);
}

static void add_list(jobq__buf *out, const jobq__value *list, size_t max_count, jobq_slice name)
{
    const bool is_cut = list->token.as.count > max_count;
    msgpack_packer packer = jobq__packer(out);
    jobq_slice elements = jobq__value_contents(list);
    jobq__value element;

    msgpack_pack_array(&packer, is_cut ? max_count + 1 : list->token.as.count);
    for (size_t i = 0; i < max_count && jobq__value_take_unwrapped(&elements, &element); i++)
        add_scalar(out, &element, name);
    if (is_cut)
        jobq__pack_string(out, JOBQ__ELLIPSIS, strlen(JOBQ__ELLIPSIS));
}

typedef struct {
    jobq__map_builder map;
    size_t max_count;
    bool masks_credentials;
} argument_copy;

/* A worker can mask a credential in the job's errors only if it knows the whole string. */
static bool is_kept_whole(const jobq__argument *argument)
{
    const jobq_token *token = &argument->value->token;

    return token->kind == JOBQ_STR && token->as.text.n <= JOBQ__MASKED_MAX_BYTES &&
           jobq__argument_is_credential(argument->name);
}

static bool add_argument(void *context, const jobq__argument *argument)
{
    argument_copy *copy = context;
    const jobq_token *token = &argument->value->token;
    const jobq_slice name = copy->masks_credentials ? argument->name : (jobq_slice){"", 0};

    if (copy->map.count == copy->max_count)
        return false;
    jobq__map_add_key(&copy->map, argument->name.p, argument->name.n);
    if (token->kind == JOBQ_LIST)
        add_list(&copy->map.pairs, argument->value, copy->max_count, name);
    else if (!copy->masks_credentials && is_kept_whole(argument))
        jobq__buf_add(&copy->map.pairs, argument->value->encoded.p, argument->value->encoded.n);
    else
        add_scalar(&copy->map.pairs, argument->value, name);
    return true;
}

static inline bool is_copied_unchanged(const jobq_token *token)
{
    if (token->kind == JOBQ_STR && token->as.text.n > JOBQ__ARGUMENT_MAX_BYTES)
        return false;
    return token->kind != JOBQ_TIME && is_scalar_argument(token);
}

/* Returns the size of the map at the start of `encoded` if copying its arguments would change
 * nothing, and otherwise 0. That is the common case, and testing is much faster than copying. */
static size_t measure_finished_map(jobq_slice encoded, size_t max_count, bool masks_credentials)
{
    jobq_slice rest = encoded;
    jobq_token map, key, value;

    if (!jobq__msgpack_take(&rest, &map) || map.kind != JOBQ_MAP || map.as.count > max_count)
        return 0;
    for (size_t i = 0; i < map.as.count; i++) {
        if (!jobq__msgpack_take(&rest, &key) || key.kind != JOBQ_STR ||
            key.as.text.n > JOBQ__ARGUMENT_MAX_BYTES)
            return 0;
        if (!jobq__msgpack_take(&rest, &value) || !is_copied_unchanged(&value))
            return 0;
        if (masks_credentials &&
            jobq__argument_is_masked((jobq_slice){key.as.text.p, key.as.text.n}, &value))
            return 0;
    }
    return encoded.n - rest.n;
}

void jobq__arguments_encode(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    const bool is_plain = header->format == JOBQ_FORMAT_MSGPACK && !header->sensitive.p;
    const size_t finished_size =
        is_plain ? measure_finished_map(body, JOBQ__ARGUMENTS_MAX, /* masks_credentials */ true)
                 : 0;
    argument_copy copy = {.max_count = JOBQ__ARGUMENTS_MAX, .masks_credentials = true};

    if (finished_size > 0) {
        jobq__buf_add(out, body.p, finished_size);
        return;
    }
    if (jobq__arguments_visit(header, body, add_argument, &copy) < 0)
        out->failed = true;
    jobq__map_finish(&copy.map, out);
}

bool jobq__arguments_normalize(jobq_slice body, jobq__buf *out)
{
    jobq__entry_iterator entries = {0};
    argument_copy copy = {.max_count = SIZE_MAX};
    jobq_slice rest = body;
    jobq_token root;
    jobq__value given;
    size_t start;
    int rc;

    if (!jobq__msgpack_take(&rest, &root) || root.kind != JOBQ_MAP ||
        !jobq__take_arguments_key(&rest) ||
        measure_finished_map(rest, SIZE_MAX, /* masks_credentials */ false) > 0)
        return false;
    start = body.n - rest.n;
    if (!jobq__value_take(&rest, &given))
        return false;
    jobq__entries_begin(&entries, given.encoded);
    visit_entries(&entries, add_argument, &copy);

    jobq__buf_reset(out);
    jobq__buf_add(out, body.p, start);
    jobq__map_finish(&copy.map, out);
    /* The names in {"a.b": 1, "a": {"b": 2}} collide, which must not fail the push. */
    rc = out->failed ? 0 : jobq_payload_check(JOBQ_FORMAT_MSGPACK, out->p + start, out->n - start);
    if (rc == JOBQ_EPAYLOAD)
        return false;
    out->failed |= rc < 0;
    jobq__buf_add(out, rest.p, rest.n);
    return true;
}

/* ---- selecting jobs by an argument ----------------------------------------------------------- */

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
    jobq__format(out, JOBQ__HIDDEN_SELECTOR_SIZE, "%.*s=" JOBQ__HIDDEN, (int)strcspn(selector, "="),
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
        return jobq__token_is_mask(token) ? jobq__mask_has_digest_of(token, text)
                                          : jobq__text_is(text, token->as.text.p, token->as.text.n);
    }
}

/* The text is compared according to the argument's type. "42" matches 42, "42" and [41, 42]. */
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

/* The map cannot rule out a match if the argument is masked, is a list that was cut, or is
 * missing and the map is full. A cut list has JOBQ__ARGUMENTS_MAX elements and then an ellipsis. */
bool jobq__arguments_need_payload(jobq_slice map, const char *selector)
{
    const jobq_slice name = {selector, strcspn(selector, "=")};
    jobq__entry_iterator entries = {0};

    if (jobq__argument_is_credential(name))
        return true;
    jobq__entries_begin(&entries, map);
    while (jobq__entries_next(&entries))
        if (jobq__text_is(entries.name, name.p, name.n))
            return entries.value.token.kind == JOBQ_LIST &&
                   entries.value.token.as.count > JOBQ__ARGUMENTS_MAX;
    return entries.count >= JOBQ__ARGUMENTS_MAX;
}
