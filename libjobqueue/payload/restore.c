/* SPDX-License-Identifier: MIT */
#include "payload/restore.h"

#include "payload/entries.h"
#include "payload/mask.h"
#include "payload/redact.h"

static bool contains_mask(jobq_slice encoded)
{
    jobq_token token;

    while (jobq__msgpack_take(&encoded, &token))
        if (jobq__token_is_mask(&token))
            return true;
    return false;
}

/* Returns the encoded value of a map's entry, or an empty slice. */
static jobq_slice find_in_map(jobq_slice map, jobq_slice name)
{
    jobq__entry_iterator entries = {0};

    jobq__entries_begin(&entries, map);
    while (entries.has_keys && jobq__entries_next(&entries))
        if (jobq__text_is(entries.name, name.p, name.n))
            return entries.value.encoded;
    return (jobq_slice){0};
}

static bool restore(jobq_slice original, jobq_slice shown, jobq_slice edited, jobq__buf *out)
{
    jobq__entry_iterator entries = {0};

    if (shown.p && jobq__text_is(shown, edited.p, edited.n)) {
        jobq__buf_add(out, original.p, original.n);
        return true;
    }
    if (!contains_mask(edited)) {
        jobq__buf_add(out, edited.p, edited.n);
        return true;
    }
    jobq__entries_begin(&entries, edited);
    if (!entries.has_keys)
        return false;
    jobq__buf_add(out, edited.p, edited.n - entries.rest.n);
    for (jobq_slice before = entries.rest; jobq__entries_next(&entries); before = entries.rest) {
        const jobq_slice key = jobq__entries_encoded_key(&entries, before);

        jobq__buf_add(out, key.p, key.n);
        if (!restore(find_in_map(original, entries.name), find_in_map(shown, entries.name),
                     entries.value.encoded, out))
            return false;
    }
    return true;
}

bool jobq__value_restore(const char *sensitive, const char *name, jobq_slice original,
                         jobq_slice edited, jobq__buf *out)
{
    jobq__buf shown = {0};
    bool is_restored = true;

    if (jobq__value_redact(sensitive, name, original, &shown) && !shown.failed)
        is_restored = restore(original, (jobq_slice){shown.p, shown.n}, edited, out);
    else
        jobq__buf_add(out, edited.p, edited.n);
    out->failed |= shown.failed;
    jobq__buf_free(&shown);
    return is_restored;
}
