/* SPDX-License-Identifier: MIT
 *
 * Splits a job's payload into its top-level entries, so that edit.c can replace some values and
 * join the entries again. With <...> for MessagePack bytes, {"user": 42, "pin": "1234"} becomes:
 *
 *     start      <a map of 2 entries follows>
 *                name     key        value      is_hidden
 *     items[0]   "user"   <"user">   <42>       false
 *     items[1]   "pin"    <"pin">    <"1234">   true, if the push option `sensitive` lists "pin"
 *
 * `start` followed by each key and value gives the payload again. `name` is the plain text by which
 * an operator selects an entry. In a list, the names are "0", "1" and so on, and the keys are
 * empty. A hidden entry, one that is sensitive or encrypted, is not shown to the operator.
 */
#include "payload/split.h"

#include "payload/entries.h"
#include "util/error.h"

static bool contains_secret(jobq_slice encoded)
{
    jobq_token token;

    while (jobq__msgpack_take(&encoded, &token))
        if (jobq__token_is_secret(&token))
            return true;
    return false;
}

/* Appends the iterator's remaining entries to `out`. Their keys and values are not copied. */
static int collect_entries(jobq__entry_iterator *entries, jobq__arena *arena, jobq__entries *out)
{
    for (jobq_slice before = entries->rest; jobq__entries_next(entries); before = entries->rest) {
        const jobq__entry entry = {
            .name = jobq__arena_copy(arena, entries->name.p, entries->name.n),
            .key = jobq__entries_encoded_key(entries, before),
            .value = entries->value.encoded,
            .is_hidden = jobq__entries_is_sensitive(entries, entries->name) ||
                         contains_secret(entries->value.encoded),
        };

        out->items = jobq__arena_grow(arena, out->items, out->count, sizeof(entry));
        if (!entry.name || !out->items)
            return jobq__error_nomem();
        out->items[out->count++] = entry;
    }
    return 0;
}

/* `original` only converts a JSON body, into a buffer that is freed on close. The entries must
 * outlive that, so they are read from a copy in the arena. */
int jobq__payload_split(const jobq__header *header, jobq_slice body, jobq__arena *arena,
                        jobq__entries *out)
{
    jobq__entry_iterator original;
    const jobq_slice msgpack = jobq__entries_open(&original, header, body);
    const jobq_slice copy = jobq__arena_slice(arena, msgpack.p, msgpack.n);
    jobq__entry_iterator copied = {.sensitive = original.sensitive};

    jobq__entries_close(&original);
    if (!copy.p || original.is_out_of_memory)
        return jobq__error_nomem();

    jobq__entries_begin(&copied, copy); /* consumes the bytes that become `start` */
    *out = (jobq__entries){.start = {copy.p, copy.n - copied.rest.n}};
    return collect_entries(&copied, arena, out);
}
