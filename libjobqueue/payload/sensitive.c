/* SPDX-License-Identifier: MIT
 *
 * Keeps the values that a job was pushed with as `sensitive` out of what operators see. With
 * sensitive=token, {"user": 7, "token": "abc"} is shown as {"user": 7, "token": "(hidden)"}, and
 * "abc" is reported as a string to mask in error messages.
 */
#include "payload/arguments.h"
#include "payload/entries.h"
#include "payload/packer.h"

#define HIDDEN "(hidden)"

void jobq__payload_redact(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    jobq__entry_iterator entries;
    const jobq_slice msgpack = jobq__entries_open(&entries, header, body);

    jobq__buf_add(out, msgpack.p, msgpack.n - entries.rest.n); /* the start of the map or list */
    for (jobq_slice before = entries.rest; jobq__entries_next(&entries); before = entries.rest) {
        const jobq_slice key = jobq__entries_encoded_key(&entries, before);

        jobq__buf_add(out, key.p, key.n);
        if (jobq__entries_is_sensitive(&entries, entries.name))
            jobq__pack_string(out, HIDDEN, strlen(HIDDEN));
        else
            jobq__buf_add(out, entries.value.encoded.p, entries.value.encoded.n);
    }
    jobq__entries_close(&entries);
    out->failed |= entries.is_out_of_memory;
}

static bool visit_strings(const jobq__value *v, int depth, jobq__string_visitor visit,
                          void *context)
{
    jobq_slice contents = jobq__value_contents(v);
    jobq__value child;

    if (v->token.kind == JOBQ_STR || v->token.kind == JOBQ_BYTES)
        return visit(context, (jobq_slice){v->token.as.text.p, v->token.as.text.n});
    for (size_t i = 0; depth < JOBQ_MAX_DEPTH && jobq__value_take(&contents, &child); i++) {
        const bool is_key = v->token.kind == JOBQ_MAP && i % 2 == 0;

        if (!is_key && !visit_strings(&child, depth + 1, visit, context))
            return false;
    }
    return true;
}

void jobq__payload_visit_sensitive(const jobq__header *header, jobq_slice body,
                                   jobq__string_visitor visit, void *context)
{
    jobq__entry_iterator entries;

    jobq__entries_open(&entries, header, body);
    if (!jobq__entries_enter_adapter_arguments(&entries))
        while (jobq__entries_next(&entries))
            if (jobq__entries_is_sensitive(&entries, entries.name) &&
                !visit_strings(&entries.value, 0, visit, context))
                break;
    jobq__entries_close(&entries);
}
