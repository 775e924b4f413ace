/* SPDX-License-Identifier: MIT
 *
 * Iterates over the top-level entries of a job's payload. {"order": 42} has an entry named "order",
 * and ["a", 7] has entries named "0" and "1". A damaged payload is read up to the first error.
 *
 *     jobq__entries_open(&entries, header, body);
 *     while (jobq__entries_next(&entries))
 *         use(entries.name, entries.value);
 *     jobq__entries_close(&entries);
 *
 * The functions are inline because a worker uses them for every job that it completes.
 */
#ifndef JOBQ_PAYLOAD_ENTRIES_H
#define JOBQ_PAYLOAD_ENTRIES_H

#include <string.h>

#include "payload/header.h"
#include "payload/value.h"
#include "util/str.h"

#define JOBQ__ARGUMENTS_KEY "$arguments"
#define JOBQ__EDITS_KEY "$edits" /* see payload/edit.c */

typedef struct jobq__entry_iterator {
    /* Set by jobq__entries_open: */
    jobq_slice rest;        /* the unread MessagePack */
    size_t count, position; /* the number of entries, and how many have been read */
    bool has_keys;          /* the entries are those of a map */
    const char *sensitive;  /* the names to hide, separated by commas, or NULL */
    jobq_writer *converted; /* holds the MessagePack of a JSON body */
    bool is_out_of_memory;  /* that conversion failed, so there seem to be no entries */

    /* The current entry, valid after jobq__entries_next has returned true: */
    jobq_slice name;
    jobq__value value;
    char digits[JOBQ__INTEGER_TEXT_SIZE]; /* holds a name that is a number */
} jobq__entry_iterator;

/* Converts a JSON body to MessagePack, which the iterator owns. Returns an empty slice on
 * failure. */
static inline jobq_slice jobq__entries_convert_json(jobq__entry_iterator *entries, jobq_slice json)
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

/* Points an iterator that has read nothing yet at a MessagePack map or list. A scalar counts as a
 * list with one element, and nil as an empty list. */
static inline void jobq__entries_begin(jobq__entry_iterator *entries, jobq_slice encoded)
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
 * jobq__entries_close. If `body` is empty, it reads the header's copy of the arguments. */
static inline jobq_slice jobq__entries_open(jobq__entry_iterator *entries,
                                            const jobq__header *header, jobq_slice body)
{
    jobq_slice msgpack = body;

    /* The current entry is left for jobq__entries_next to set. */
    memset(entries, 0, offsetof(jobq__entry_iterator, name));
    entries->sensitive = header->sensitive.p;
    if (body.n == 0) {
        msgpack = header->arguments;
        entries->sensitive = NULL; /* that map has no sensitive entries */
    } else if (header->format == JOBQ_FORMAT_JSON) {
        msgpack = jobq__entries_convert_json(entries, body);
    }
    jobq__entries_begin(entries, msgpack);
    return msgpack;
}

static inline void jobq__entries_close(jobq__entry_iterator *entries)
{
    if (entries->converted)
        jobq_writer_free(entries->converted);
}

/* Whether a list such as "card,smtp.login" has this name, or that of a map around it. The case of
 * ASCII letters is ignored. `sensitive` may be NULL. */
static inline bool jobq__is_sensitive(const char *sensitive, jobq_slice name)
{
    const char *p = name.p;
    size_t n;

    for (const char *key = sensitive; key && *key; key += n + (key[n] == ',')) {
        size_t same = 0;

        n = strcspn(key, ",");
        while (same < n && same < name.n && jobq__to_lower(p[same]) == jobq__to_lower(key[same]))
            same++;
        if (same == n && (name.n == n || p[n] == '.'))
            return true;
    }
    return false;
}

/* Takes a token off *input, and returns whether it is the key "$arguments". */
static inline bool jobq__take_arguments_key(jobq_slice *input)
{
    const jobq_slice name = {JOBQ__ARGUMENTS_KEY, strlen(JOBQ__ARGUMENTS_KEY)};
    jobq_token key;

    return jobq__msgpack_take(input, &key) && key.kind == JOBQ_STR &&
           jobq__text_is(name, key.as.text.p, key.as.text.n);
}

/* For {"$arguments": {"order": 42}, ...}, this switches a new iterator to the inner entries and
 * returns true. If "$arguments" itself is sensitive, the iterator becomes empty. */
static inline bool jobq__entries_enter_adapter_arguments(jobq__entry_iterator *entries)
{
    const jobq_slice name = {JOBQ__ARGUMENTS_KEY, strlen(JOBQ__ARGUMENTS_KEY)};
    jobq_slice rest = entries->rest;

    if (!entries->has_keys || !jobq__take_arguments_key(&rest))
        return false;
    if (jobq__is_sensitive(entries->sensitive, name))
        rest = (jobq_slice){0};
    jobq__entries_begin(entries, rest);
    return true;
}

static inline bool jobq__entries_next(jobq__entry_iterator *entries)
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
        entries->name = jobq__token_format_integer(&key, entries->digits);
    else
        return false;
    entries->position++;
    return jobq__value_take(&entries->rest, &entries->value);
}

/* Returns the encoded key of the current entry, which is empty in a list. `before` is what
 * entries->rest was before jobq__entries_next: the key, the value and the new rest. */
static inline jobq_slice jobq__entries_encoded_key(const jobq__entry_iterator *entries,
                                                   jobq_slice before)
{
    return (jobq_slice){before.p, before.n - entries->value.encoded.n - entries->rest.n};
}

#endif
