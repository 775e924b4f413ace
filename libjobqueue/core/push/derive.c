/* SPDX-License-Identifier: MIT
 *
 * Derives a message's unique key, group and tags from its arguments (rule A13).
 *
 * A waiting job has the key that an earlier release has derived. After any change to the results,
 * new pushes are no longer merged with such jobs.
 */
#include <jobqueue/sys/derive.h>

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "config/settings.h"
#include "core/push/message.h"
#include "payload/arguments.h"
#include "payload/entries.h"
#include "payload/json_text.h"
#include "util/alloc.h"
#include "util/sha256.h"
#include "util/str.h"

typedef struct {
    jobq_message *message;
    const jobq_declaration *declaration;
    jobq_slice arguments; /* the encoded map */
    jobq__buf *text;      /* the value of the option that is being derived */
} derivation;

typedef struct {
    jobq_token value;
    bool is_hidden;
} argument;

static int fail_secret(const char *option)
{
    return jobq__error_invalid(option,
                               "%s: cannot be derived from a Secret, whose ciphertext differs each "
                               "time; name another parameter",
                               option);
}

/* Replaces the text from `start` on with its digest. 128 bits rule out collisions by chance. */
static void replace_with_digest(jobq__buf *text, size_t start)
{
    enum { DIGEST_BYTES = 16 };
    unsigned char hash[JOBQ__SHA256_SIZE];
    char hex[2 * DIGEST_BYTES];

    if (!jobq__buf_reserve(text, sizeof(hex)))
        return;
    jobq__sha256(&(jobq_slice){text->p + start, text->n - start}, 1, hash);
    jobq__put_hex(hex, hash, DIGEST_BYTES);
    text->n = start;
    jobq__buf_add(text, hex, sizeof(hex));
}

/* ---- all arguments --------------------------------------------------------------------------- */

typedef struct {
    jobq_slice key, value; /* encoded */
    uint64_t key_start;    /* its first bytes, which decide most comparisons */
} map_entry;

static uint64_t read_key_start(jobq_slice key)
{
    uint64_t start = 0;

    for (size_t i = 0; i < sizeof(start); i++)
        start = start << 8 | (i < key.n ? ((const unsigned char *)key.p)[i] : 0);
    return start;
}

/* No encoded key is the start of another, so the shorter one's bytes decide. */
static int compare_keys(const void *left, const void *right)
{
    const map_entry *a = left, *b = right;

    if (a->key_start != b->key_start)
        return (a->key_start > b->key_start) - (a->key_start < b->key_start);
    return memcmp(a->key.p, b->key.p, a->key.n < b->key.n ? a->key.n : b->key.n);
}

static int add_sorted(jobq__buf *out, jobq_slice *input);

static int add_sorted_entries(jobq__buf *out, jobq_slice *input, size_t count)
{
    map_entry *entries = jobq__alloc(count * sizeof(*entries));
    jobq__value key, value;
    size_t n = 0;
    int rc = 0;

    if (!entries)
        return jobq__error_nomem();
    while (n < count && jobq__value_take(input, &key) && jobq__value_take(input, &value))
        entries[n++] = (map_entry){key.encoded, value.encoded, read_key_start(key.encoded)};
    qsort(entries, n, sizeof(*entries), compare_keys);
    for (size_t i = 0; i < n && rc == 0; i++) {
        jobq__buf_add(out, entries[i].key.p, entries[i].key.n);
        rc = add_sorted(out, &entries[i].value);
    }
    jobq__free(entries);
    return rc;
}

/* Takes a value off *input, and appends it with the entries of each map in the order of their keys.
 * The writer has only one encoding for a scalar, and has limited the depth. The result is still
 * MessagePack, so different values stay different. */
static int add_sorted(jobq__buf *out, jobq_slice *input)
{
    const jobq_slice before = *input;
    jobq_token token;
    int rc = 0;

    if (!jobq__msgpack_take(input, &token))
        return jobq__error_set(JOBQ_EPAYLOAD, "unique: the arguments cannot be read");
    if (jobq__token_is_secret(&token))
        return fail_secret("unique");
    jobq__buf_add(out, before.p, before.n - input->n);
    if (token.kind == JOBQ_MAP && token.as.count > 0)
        return add_sorted_entries(out, input, token.as.count);
    for (size_t i = 0; token.kind == JOBQ_LIST && i < token.as.count && rc == 0; i++)
        rc = add_sorted(out, input);
    return rc;
}

static int add_digest_of_all(const derivation *d)
{
    const size_t start = d->text->n;
    jobq_slice arguments = d->arguments;
    const int rc = add_sorted(d->text, &arguments);

    replace_with_digest(d->text, start);
    return rc;
}

/* ---- one argument ---------------------------------------------------------------------------- */

static bool is_sensitive(const jobq_message *m, jobq_slice name)
{
    const jobq__names *listed = &m->options->s.sensitive;

    for (size_t i = 0; i < listed->count; i++)
        if (jobq__is_sensitive(listed->names[i], name))
            return true;
    return false;
}

static int find_argument(const derivation *d, const char *option, jobq_slice name, argument *out)
{
    jobq__entry_iterator entries = {0};

    *out = (argument){.value.kind = JOBQ_NIL};
    jobq__entries_begin(&entries, d->arguments);
    while (jobq__entries_next(&entries)) {
        if (!jobq__text_is(entries.name, name.p, name.n))
            continue;
        if (entries.value.token.kind == JOBQ_MAP)
            jobq__value_unwrap_python_tag(&entries.value);
        out->value = entries.value.token;
        out->is_hidden =
            is_sensitive(d->message, name) || jobq__argument_is_masked(name, &out->value);
        return jobq__token_is_secret(&out->value) ? fail_secret(option) : 0;
    }
    if (d->declaration->allows_omitted)
        return 0;
    return jobq__error_invalid(option, "%s: no parameter is named \"%.*s\"", option, (int)name.n,
                               (const char *)name.p);
}

/* Returns false for a value that has no text: null, NaN, infinity, a list or a map. */
static bool add_scalar(jobq__buf *out, const jobq_token *value)
{
    char digits[JOBQ__INTEGER_TEXT_SIZE];

    switch (value->kind) {
    case JOBQ_STR:
    case JOBQ_BYTES:
        jobq__buf_add(out, value->as.text.p, value->as.text.n);
        return true;
    case JOBQ_INT:
    case JOBQ_UINT:
        jobq__buf_adds(out, jobq__token_format_integer(value, digits).p);
        return true;
    case JOBQ_BOOL:
        jobq__buf_adds(out, value->as.boolean ? "true" : "false");
        return true;
    case JOBQ_DOUBLE:
        if (isfinite(value->as.number))
            jobq__json_add_double(out, value->as.number);
        return isfinite(value->as.number);
    case JOBQ_TIME:
        jobq__argument_format_time(out, &value->as.time);
        return true;
    default:
        return false;
    }
}

/* Operators see keys, groups and tags, and the history keeps them after the job is gone. */
static bool add_argument(jobq__buf *out, const argument *found)
{
    const size_t start = out->n;

    if (!add_scalar(out, &found->value))
        return false;
    if (found->is_hidden)
        replace_with_digest(out, start);
    return true;
}

/* Other types are refused, because true and "true", for example, would share a key. */
static int add_identifier(const derivation *d, const char *option, const char *parameter)
{
    static const char *const refused[JOBQ_TIME + 1] = {
        [JOBQ_NIL] = "null",    [JOBQ_BOOL] = "a boolean", [JOBQ_DOUBLE] = "a float",
        [JOBQ_BYTES] = "bytes", [JOBQ_LIST] = "a list",    [JOBQ_MAP] = "a map",
        [JOBQ_TIME] = "a time"};
    argument found;
    const int rc = find_argument(d, option, jobq__slice_text(parameter), &found);

    if (rc < 0)
        return rc;
    if (refused[found.value.kind])
        return jobq__error_invalid(option,
                                   "%s: the argument \"%s\" must be a string or an integer, got %s",
                                   option, parameter, refused[found.value.kind]);
    add_argument(d->text, &found);
    return 0;
}

/* ---- the options ----------------------------------------------------------------------------- */

/* Sets `option` to "PREFIX:VALUE", with the value of `parameter`, or of all if that is NULL. */
static int derive_key(const derivation *d, const char *option, jobq_slice prefix,
                      const char *parameter)
{
    int rc;

    jobq__buf_reset(d->text);
    jobq__buf_add(d->text, prefix.p, prefix.n);
    jobq__buf_addc(d->text, ':');
    rc = parameter ? add_identifier(d, option, parameter) : add_digest_of_all(d);
    if (rc < 0)
        return rc;
    if (d->text->failed)
        return jobq__error_nomem();
    return jobq_conf_set(d->message->options, option, d->text->p, d->text->n);
}

/* Returns the NAME of the first "{NAME}" in the text, or a NULL slice. */
static jobq_slice find_placeholder(const char *text)
{
    for (const char *open = strchr(text, '{'); open; open = strchr(open + 1, '{')) {
        const size_t n = strcspn(open + 1, "{}");

        if (open[1 + n] == '}')
            return (jobq_slice){open + 1, n};
    }
    return (jobq_slice){0};
}

/* Leaves the tag out if an argument has no text. A label is not worth a failed push. */
static int derive_tag(const derivation *d, const char *rest)
{
    jobq__buf_reset(d->text);
    for (jobq_slice name = find_placeholder(rest); name.p; name = find_placeholder(rest)) {
        const char *open = (const char *)name.p - 1;
        argument found;
        const int rc = find_argument(d, "tags", name, &found);

        jobq__buf_add(d->text, rest, (size_t)(open - rest));
        if (rc < 0 || !add_argument(d->text, &found))
            return rc;
        rest = open + name.n + strlen("{}");
    }
    jobq__buf_adds(d->text, rest);
    if (d->text->failed)
        return jobq__error_nomem();
    return d->text->n > 0 ? jobq_conf_add(d->message->options, "tags", d->text->p, d->text->n) : 0;
}

int jobq_message_derive(jobq_message *m, const jobq_declaration *declaration,
                        jobq_derived *derived_out)
{
    const jobq__settings *s = &m->options->s;
    const size_t tag_count = jobq__conf_is_set(m->options, tags) ? 0 : declaration->tag_count;
    derivation d = {.message = m, .declaration = declaration, .text = &m->derived_text};
    int rc;

    jobq__error_clear();
    if (!jobq_message_payload(m))
        return jobq__error_nomem();
    rc = jobq_writer_finish(m->writer, &d.arguments.p, &d.arguments.n);
    if (rc == 0 && !s->unique && (declaration->unique || declaration->is_unique_by_all))
        rc = derive_key(&d, "unique", jobq__slice(m->name.p, m->name.n), declaration->unique);
    if (rc == 0 && !s->group && declaration->group)
        rc = derive_key(&d, "group", jobq__slice_text(declaration->group), declaration->group);
    for (size_t i = 0; rc == 0 && i < tag_count; i++)
        rc = derive_tag(&d, declaration->tags[i]);
    if (rc == 0 && derived_out)
        *derived_out =
            (jobq_derived){s->unique, s->group, (const char *const *)s->tags.names, s->tags.count};
    return rc;
}
