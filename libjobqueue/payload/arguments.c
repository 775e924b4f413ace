/* SPDX-License-Identifier: MIT
 *
 * Extracts a job's arguments from its payload, so that jobs can be shown, filtered and limited by
 * them. The arguments are the top-level scalars and lists of scalars, except for secrets and the
 * keys in the push option `sensitive`:
 *
 *     {"order": 42, "address": {...}}      order=42
 *     ["a", 7]                             0=a and 1=7
 *     {"$arguments": {"order": 42}, ...}   order=42
 *
 * Framework adapters use the last form. The rest of such a payload is called its envelope.
 *
 * A worker extracts the arguments of every completed job. For speed, the payload is read in place,
 * without validating it again, and values are copied in their encoded form.
 *
 * A body is an encoded payload. The job header (header.h) is stored beside it, and gives its format
 * and sensitive keys. A secret is a string that the application has encrypted. The "argument map"
 * is a MessagePack map of just the arguments, with long values cut, which job listings show.
 */
#include "payload/arguments.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "payload/json_text.h"
#include "payload/reader.h"
#include "util/error.h"
#include "util/str.h"

#define ARGUMENTS_KEY "$arguments"
#define HIDDEN "(hidden)"
#define ELLIPSIS "\xe2\x80\xa6"

enum { NUMBER_SIZE = 24 };
enum {
    MSGPACK_FIXMAP = 0x80,
    MSGPACK_FIXSTR = 0xa0,
    MSGPACK_STR8 = 0xd9,
    MSGPACK_ARRAY16 = 0xdc,
    MSGPACK_MAP16 = 0xde
};

/* A value of the payload. */
typedef struct {
    jobq_token token;   /* the scalar, or the start of the container */
    jobq_slice encoded; /* the whole value */
} value;

/* Iterates over the top-level entries of a payload. */
typedef struct {
    jobq_slice rest; /* the unread MessagePack */
    size_t count, position;
    bool has_keys;
    const char *sensitive;  /* the names to hide, separated by commas, or NULL */
    jobq_writer *converted; /* holds the MessagePack of a JSON body */
    bool is_out_of_memory;
    /* The current entry: */
    jobq_slice name;
    value value;
    char digits[NUMBER_SIZE]; /* holds a name that is a number */
} entry_iterator;

/* ---- values ---------------------------------------------------------------------------------- */

static bool equals(jobq_slice text, const char *p, size_t n)
{
    return text.n == n && memcmp(text.p, p, n) == 0;
}

static bool is_word(jobq_slice text, const char *word)
{
    return equals(text, word, strlen(word));
}

static bool has_prefix(const jobq_token *token, const char *prefix)
{
    return token->kind == JOBQ_STR && token->as.text.n >= strlen(prefix) &&
           memcmp(token->as.text.p, prefix, strlen(prefix)) == 0;
}

static jobq_slice format_integer(const jobq_token *token, char digits[NUMBER_SIZE])
{
    if (token->kind == JOBQ_UINT)
        snprintf(digits, NUMBER_SIZE, "%" PRIu64, token->as.unsigned_integer);
    else
        snprintf(digits, NUMBER_SIZE, "%" PRId64, token->as.integer);
    return (jobq_slice){digits, strlen(digits)};
}

/* Reads one value with everything nested in it, and advances *input past it. Returns false at the
 * end of the input, or if it is damaged. */
static inline bool take_value(jobq_slice *input, value *out)
{
    jobq_token child;

    out->encoded = *input;
    if (!jobq__msgpack_take(input, &out->token))
        return false;
    for (uint64_t left = jobq__token_children(&out->token); left > 0; left--) {
        if (!jobq__msgpack_take(input, &child))
            return false;
        left += jobq__token_children(&child);
    }
    out->encoded.n -= input->n;
    return true;
}

/* Returns the encoded keys and values inside a container. */
static jobq_slice contents_of(const value *container)
{
    jobq_slice contents = container->encoded;
    jobq_token start;

    jobq__msgpack_take(&contents, &start);
    return contents;
}

bool jobq__is_python_tag(const jobq_token *key)
{
    return has_prefix(key, "$py:");
}

/* Replaces a map such as {"$py:uuid": "..."}, in which Python notes a type, with its value. */
static void unwrap_tagged_value(value *v)
{
    jobq_slice contents = contents_of(v);
    jobq_token key;

    if (v->token.as.count == 1 && jobq__msgpack_take(&contents, &key) && jobq__is_python_tag(&key))
        take_value(&contents, v);
}

/* Whether the token is an encrypted string, "jq1.KEYID.DATA" (see "Secrets" in
 * doc/reference/payload.md). The shortest one encrypts an empty text. */
static bool is_secret(const jobq_token *token)
{
    enum { SHORTEST_CIPHERTEXT = 53 };

    return has_prefix(token, "jq1.") && token->as.text.n >= SHORTEST_CIPHERTEXT;
}

static bool is_scalar_argument(const jobq_token *token)
{
    return token->kind != JOBQ_LIST && token->kind != JOBQ_MAP && token->kind != JOBQ_BYTES &&
           !is_secret(token);
}

static bool take_element(jobq_slice *elements, value *out)
{
    if (!take_value(elements, out))
        return false;
    if (out->token.kind == JOBQ_MAP)
        unwrap_tagged_value(out);
    return true;
}

static bool is_argument(const value *v)
{
    value element;

    if (v->token.kind != JOBQ_LIST)
        return is_scalar_argument(&v->token);
    for (jobq_slice elements = contents_of(v); take_element(&elements, &element);)
        if (!is_scalar_argument(&element.token))
            return false;
    return true;
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Converts a JSON body to MessagePack, which the iterator owns. Returns an empty slice on
 * failure. */
static jobq_slice convert_json(entry_iterator *entries, jobq_slice json)
{
    jobq_slice msgpack = {0};
    int rc = JOBQ_ENOMEM;

    entries->converted = jobq_writer_new(SIZE_MAX);
    if (entries->converted)
        rc = jobq_payload_from_json(entries->converted, json.p, json.n);
    if (rc == 0)
        rc = jobq_writer_finish(entries->converted, &msgpack.p, &msgpack.n);
    entries->is_out_of_memory = rc == JOBQ_ENOMEM;
    return msgpack;
}

/* Points the iterator at the entries of an encoded map or list. A scalar counts as a list with one
 * element, and nil as an empty list. */
static void begin_entries(entry_iterator *entries, jobq_slice encoded)
{
    jobq_token root;

    entries->rest = encoded;
    entries->count = 0;
    if (!jobq__msgpack_take(&entries->rest, &root) || root.kind == JOBQ_NIL)
        return;
    entries->has_keys = root.kind == JOBQ_MAP;
    if (root.kind == JOBQ_MAP || root.kind == JOBQ_LIST) {
        entries->count = root.as.count;
    } else {
        entries->rest = encoded;
        entries->count = 1;
    }
}

/* Initializes the iterator, and returns the MessagePack that it reads, which is valid until
 * close_entries.
 *
 * A job listing does not fetch large bodies, and passes an empty `body` for them. The header of
 * such a job has a copy of the argument map, which the iterator reads instead. */
static jobq_slice open_entries(entry_iterator *entries, const jobq__header *header, jobq_slice body)
{
    jobq_slice msgpack = body;

    memset(entries, 0, offsetof(entry_iterator, name)); /* next_entry sets the other fields */
    entries->sensitive = header->sensitive.p;
    if (body.n == 0) {
        msgpack = header->arguments;
        entries->sensitive = NULL; /* an argument map has no sensitive entries */
    } else if (header->format == JOBQ_FORMAT_JSON) {
        msgpack = convert_json(entries, body);
    }
    begin_entries(entries, msgpack);
    return msgpack;
}

static void close_entries(entry_iterator *entries)
{
    if (entries->converted)
        jobq_writer_free(entries->converted);
}

static bool is_sensitive(const entry_iterator *entries, jobq_slice name)
{
    size_t n;

    for (const char *key = entries->sensitive; key && *key; key += n + (key[n] == ',')) {
        n = strcspn(key, ",");
        if (equals(name, key, n))
            return true;
    }
    return false;
}

/* If the first key is "$arguments", switches the iterator to the entries under that key and returns
 * true. If the option `sensitive` names "$arguments" itself, the iterator becomes empty. */
static bool enter_adapter_arguments(entry_iterator *entries)
{
    const jobq_slice name = {ARGUMENTS_KEY, strlen(ARGUMENTS_KEY)};
    jobq_slice rest = entries->rest;
    jobq_token key;

    if (!entries->has_keys || !jobq__msgpack_take(&rest, &key) || key.kind != JOBQ_STR ||
        !equals(name, key.as.text.p, key.as.text.n))
        return false;
    if (is_sensitive(entries, name))
        rest = (jobq_slice){0};
    begin_entries(entries, rest);
    entries->sensitive = NULL; /* the option applies only to top-level keys */
    return true;
}

/* Advances to the next entry, or returns false. The name of a list's element is its index. */
static inline bool next_entry(entry_iterator *entries)
{
    jobq_token key;

    if (entries->position == entries->count)
        return false;
    if (!entries->has_keys)
        key = (jobq_token){.kind = JOBQ_UINT, .as.unsigned_integer = entries->position};
    else if (!jobq__msgpack_take(&entries->rest, &key))
        return false;
    if (key.kind == JOBQ_STR)
        entries->name = (jobq_slice){key.as.text.p, key.as.text.n};
    else if (key.kind == JOBQ_INT || key.kind == JOBQ_UINT)
        entries->name = format_integer(&key, entries->digits);
    else
        return false;
    entries->position++;
    return take_value(&entries->rest, &entries->value);
}

/* Like next_entry, but skips the entries that are not arguments. */
static bool next_argument(entry_iterator *entries)
{
    while (next_entry(entries)) {
        if (entries->value.token.kind == JOBQ_MAP)
            unwrap_tagged_value(&entries->value);
        if (entries->name.n <= JOBQ__ARGUMENT_MAX_BYTES && !is_sensitive(entries, entries->name) &&
            is_argument(&entries->value))
            return true;
    }
    return false;
}

bool jobq__payload_has_envelope(const jobq__header *header, jobq_slice body)
{
    entry_iterator entries;
    bool has_envelope;

    open_entries(&entries, header, body);
    has_envelope = enter_adapter_arguments(&entries);
    close_entries(&entries);
    return has_envelope;
}

static bool contains_secret(jobq_slice encoded)
{
    jobq_token token;

    while (jobq__msgpack_take(&encoded, &token))
        if (is_secret(&token))
            return true;
    return false;
}

/* Returns the encoded key of the current entry, which is empty in a list. `before` is what
 * entries->rest was before next_entry, so it consists of the key, the value and the new rest. */
static jobq_slice encoded_key(const entry_iterator *entries, jobq_slice before)
{
    return (jobq_slice){before.p, before.n - entries->value.encoded.n - entries->rest.n};
}

/* Appends the iterator's remaining entries to `out`. Their keys and values are not copied. */
static int collect_entries(entry_iterator *entries, jobq__arena *arena, jobq__entries *out)
{
    for (jobq_slice before = entries->rest; next_entry(entries); before = entries->rest) {
        const jobq__entry entry = {
            .name = jobq__arena_copy(arena, entries->name.p, entries->name.n),
            .key = encoded_key(entries, before),
            .value = entries->value.encoded,
            .is_hidden =
                is_sensitive(entries, entries->name) || contains_secret(entries->value.encoded),
        };

        out->items = jobq__arena_grow(arena, out->items, out->count, sizeof(entry));
        if (!entry.name || !out->items)
            return jobq__error_nomem();
        out->items[out->count++] = entry;
    }
    return 0;
}

/* Copies all top-level entries into the arena, for editing the payload. */
int jobq__payload_split(const jobq__header *header, jobq_slice body, jobq__arena *arena,
                        jobq__entries *out)
{
    entry_iterator original;
    const jobq_slice msgpack = open_entries(&original, header, body);
    /* The result must outlive close_entries, so it is built from a copy. */
    const jobq_slice copy = jobq__arena_slice(arena, msgpack.p, msgpack.n);
    entry_iterator copied = {.sensitive = original.sensitive};

    close_entries(&original);
    if (!copy.p || original.is_out_of_memory)
        return jobq__error_nomem();

    begin_entries(&copied, copy);
    *out = (jobq__entries){.start = {copy.p, copy.n - copied.rest.n}};
    return collect_entries(&copied, arena, out);
}

/* ---- matching -------------------------------------------------------------------------------- */

/* Checks a selector, which is a filter of the form "NAME=VALUE". An empty value is rejected,
 * because it usually comes from a variable that was not set. */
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

static bool time_matches(const jobq_timestamp *time, jobq_slice text)
{
    jobq__buf formatted = {0};
    bool matches;

    jobq__rfc3339_add(&formatted, time);
    matches = is_word(text, jobq__buf_text(&formatted));
    jobq__buf_free(&formatted);
    return matches;
}

static bool scalar_matches(const jobq_token *token, jobq_slice text)
{
    char digits[NUMBER_SIZE];
    double number;

    switch (token->kind) {
    case JOBQ_NIL:
        return is_word(text, "null");
    case JOBQ_BOOL:
        return is_word(text, token->as.boolean ? "true" : "false");
    case JOBQ_INT:
    case JOBQ_UINT:
        return equals(format_integer(token, digits), text.p, text.n);
    case JOBQ_DOUBLE:
        return jobq__str_double(text.p, text.n, &number) && number == token->as.number;
    case JOBQ_TIME:
        return time_matches(&token->as.time, text);
    default:
        return equals(text, token->as.text.p, token->as.text.n);
    }
}

static bool value_matches(const value *v, jobq_slice text)
{
    value element;

    if (v->token.kind != JOBQ_LIST)
        return scalar_matches(&v->token, text);
    for (jobq_slice elements = contents_of(v); take_element(&elements, &element);)
        if (scalar_matches(&element.token, text))
            return true;
    return false;
}

int jobq__arguments_match(const jobq__header *header, jobq_slice body, jobq_slice selector,
                          bool *matches_out)
{
    const char *name = selector.p, *equals_sign = memchr(name, '=', selector.n);
    const size_t name_n = equals_sign ? (size_t)(equals_sign - name) : 0;
    entry_iterator entries;

    *matches_out = false;
    open_entries(&entries, header, body);
    enter_adapter_arguments(&entries);
    while (equals_sign && next_argument(&entries))
        if (equals(entries.name, name, name_n)) {
            *matches_out = value_matches(&entries.value,
                                         (jobq_slice){equals_sign + 1, selector.n - name_n - 1});
            break;
        }
    close_entries(&entries);
    return entries.is_out_of_memory ? JOBQ_ENOMEM : 0;
}

/* Whether the argument map may be too incomplete to test the selector: the argument is a list that
 * was cut, or it is missing and the map is full. */
bool jobq__arguments_need_payload(jobq_slice map, const char *selector)
{
    entry_iterator entries = {0};

    begin_entries(&entries, map);
    while (next_argument(&entries))
        if (equals(entries.name, selector, strcspn(selector, "=")))
            return entries.value.token.kind == JOBQ_LIST &&
                   entries.value.token.as.count > JOBQ__ARGUMENTS_MAX;
    return entries.count >= JOBQ__ARGUMENTS_MAX;
}

int jobq__arguments_each(jobq_slice map, jobq__argument_visitor visit, void *context)
{
    char digits[NUMBER_SIZE];
    entry_iterator entries = {0};
    int rc = 0;

    begin_entries(&entries, map);
    while (rc == 0 && next_argument(&entries)) {
        const jobq_token *token = &entries.value.token;
        jobq_slice text = {0};

        if (token->kind == JOBQ_STR)
            text = (jobq_slice){token->as.text.p, token->as.text.n};
        else if (token->kind == JOBQ_INT || token->kind == JOBQ_UINT)
            text = format_integer(token, digits);
        rc = visit(context, entries.name, text);
    }
    return rc;
}

/* ---- encoding -------------------------------------------------------------------------------- */

/* Appends the n bytes and `suffix` as one MessagePack string, which must have fewer than 256
 * bytes. */
static inline void add_string(jobq__buf *out, const char *p, size_t n, const char *suffix)
{
    const size_t length = n + strlen(suffix);
    char *end;

    if (!jobq__buf_reserve(out, 2 + length))
        return;
    end = out->p + out->n;
    end[0] = (char)MSGPACK_STR8;
    end[1] = (char)length;
    memcpy(end + 2, p, n);
    memcpy(end + 2 + n, suffix, length - n);
    out->n += 2 + length;
}

/* Truncates a long string. The result stays longer than any value that a filter accepts, so that it
 * cannot match by accident. */
static void add_truncated_string(jobq__buf *out, const char *p, size_t n)
{
    if (n > JOBQ__ARGUMENT_MAX_BYTES)
        add_string(out, p, jobq__utf8_truncate(p, n, JOBQ__ARGUMENT_MAX_BYTES + 1), ELLIPSIS);
    else
        add_string(out, p, n, "");
}

/* A time becomes a string, which every language can decode whatever its year. */
static void add_time(jobq__buf *out, const jobq_timestamp *time)
{
    jobq__buf text = {0};

    jobq__rfc3339_add(&text, time);
    if (text.failed)
        out->failed = true;
    else
        add_truncated_string(out, text.p, text.n);
    jobq__buf_free(&text);
}

static void add_scalar(jobq__buf *out, const value *v)
{
    if (v->token.kind == JOBQ_STR)
        add_truncated_string(out, v->token.as.text.p, v->token.as.text.n);
    else if (v->token.kind == JOBQ_TIME)
        add_time(out, &v->token.as.time);
    else
        jobq__buf_add(out, v->encoded.p, v->encoded.n);
}

/* Appends the first JOBQ__ARGUMENTS_MAX elements of a list, and an ellipsis if it has more. */
static void add_list(jobq__buf *out, const value *list)
{
    const bool is_cut = list->token.as.count > JOBQ__ARGUMENTS_MAX;
    const size_t count = is_cut ? JOBQ__ARGUMENTS_MAX : list->token.as.count;
    const uint8_t start[] = {MSGPACK_ARRAY16, 0, (uint8_t)(count + is_cut)};
    jobq_slice elements = contents_of(list);
    value element;

    jobq__buf_add(out, start, sizeof(start));
    for (size_t i = 0; i < count && take_element(&elements, &element); i++)
        add_scalar(out, &element);
    if (is_cut)
        add_string(out, ELLIPSIS, strlen(ELLIPSIS), "");
}

/* Returns the encoded size of the number, boolean, nil or string of up to 31 bytes at `p`, or 0 for
 * any other value. Such a string is too short to be a secret. The constants are the format bytes of
 * the MessagePack specification. */
static size_t short_scalar_size(const uint8_t *p)
{
    static const uint8_t sizes_from_0xc0[32] = {
        1, 0, 1, 1,       /* nil, unused, false, true */
        0, 0, 0, 0, 0, 0, /* bin and ext */
        5, 9,             /* float 32 and 64 */
        2, 3, 5, 9,       /* uint 8 to 64 */
        2, 3, 5, 9,       /* int 8 to 64 */
    };

    if (*p <= 0x7f || *p >= 0xe0) /* fixint */
        return 1;
    if (*p >= 0xc0)
        return sizes_from_0xc0[*p - 0xc0];
    return *p >= MSGPACK_FIXSTR ? 1 + (size_t)(*p - MSGPACK_FIXSTR) : 0;
}

/* Whether the body is a small map of short scalars, and can serve as its own argument map. Many
 * are, and this check is much faster than building the map. */
static bool is_map_of_arguments(jobq_slice body)
{
    const uint8_t *p = body.p;
    size_t at = 1;

    /* p[0] is the format byte of the map, and p[1] that of its first key. If that key begins with
     * "$" (p[2]), it may be "$arguments", which needs build_map. */
    if (body.n < 3 || (p[0] & 0xf0) != MSGPACK_FIXMAP || p[2] == ARGUMENTS_KEY[0])
        return false;
    while (at < body.n) {
        size_t value_size;

        if ((p[at] & 0xe0) != MSGPACK_FIXSTR)
            return false;
        at += 1 + (size_t)(p[at] - MSGPACK_FIXSTR); /* skips the key */
        value_size = at < body.n ? short_scalar_size(p + at) : 0;
        if (value_size == 0)
            return false;
        at += value_size;
    }
    return at == body.n;
}

/* Appends the argument map. Returns false if arguments were left out because there are too many.
 * Running out of memory sets out->failed. */
static bool build_map(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    static const uint8_t start[] = {MSGPACK_MAP16, 0, 0};
    const size_t count_offset = out->n + sizeof(start) - 1; /* the low byte, filled in below */
    size_t count = 0;
    bool is_complete = true;
    entry_iterator entries;

    jobq__buf_add(out, start, sizeof(start));
    open_entries(&entries, header, body);
    enter_adapter_arguments(&entries);
    for (; next_argument(&entries); count++) {
        if (count == JOBQ__ARGUMENTS_MAX) {
            is_complete = false;
            break;
        }
        add_string(out, entries.name.p, entries.name.n, "");
        if (entries.value.token.kind == JOBQ_LIST)
            add_list(out, &entries.value);
        else
            add_scalar(out, &entries.value);
    }
    close_entries(&entries);
    out->failed |= entries.is_out_of_memory;
    if (!out->failed)
        out->p[count_offset] = (char)count;
    return is_complete;
}

bool jobq__arguments_encode(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    if (header->format == JOBQ_FORMAT_MSGPACK && !header->sensitive.p &&
        is_map_of_arguments(body)) {
        jobq__buf_add(out, body.p, body.n);
        return true;
    }
    return build_map(header, body, out);
}

/* ---- sensitive values ------------------------------------------------------------------------ */

/* Appends the whole payload as MessagePack, with "(hidden)" for each sensitive value. */
void jobq__payload_redact(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    entry_iterator entries;
    const jobq_slice msgpack = open_entries(&entries, header, body);

    jobq__buf_add(out, msgpack.p, msgpack.n - entries.rest.n); /* the start of the map or list */
    for (jobq_slice before = entries.rest; next_entry(&entries); before = entries.rest) {
        const jobq_slice key = encoded_key(&entries, before);

        jobq__buf_add(out, key.p, key.n);
        if (is_sensitive(&entries, entries.name))
            add_string(out, HIDDEN, strlen(HIDDEN), "");
        else
            jobq__buf_add(out, entries.value.encoded.p, entries.value.encoded.n);
    }
    close_entries(&entries);
    out->failed |= entries.is_out_of_memory;
}

/* Calls `visit` for each string in the value, except map keys. Stops and returns false as soon as
 * `visit` returns false. */
static bool visit_strings(const value *v, int depth, jobq__string_visitor visit, void *context)
{
    jobq_slice contents = contents_of(v);
    value child;

    if (v->token.kind == JOBQ_STR || v->token.kind == JOBQ_BYTES)
        return visit(context, (jobq_slice){v->token.as.text.p, v->token.as.text.n});
    for (size_t i = 0; depth < JOBQ_MAX_DEPTH && take_value(&contents, &child); i++) {
        const bool is_key = v->token.kind == JOBQ_MAP && i % 2 == 0;

        if (!is_key && !visit_strings(&child, depth + 1, visit, context))
            return false;
    }
    return true;
}

/* Calls `visit` for each string in the sensitive values. A payload with an envelope is skipped,
 * because only the framework's adapter can find the values in it. */
void jobq__payload_visit_sensitive(const jobq__header *header, jobq_slice body,
                                   jobq__string_visitor visit, void *context)
{
    entry_iterator entries;

    open_entries(&entries, header, body);
    if (!enter_adapter_arguments(&entries))
        while (next_entry(&entries))
            if (is_sensitive(&entries, entries.name) &&
                !visit_strings(&entries.value, 0, visit, context))
                break;
    close_entries(&entries);
}
