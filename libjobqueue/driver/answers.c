/* SPDX-License-Identifier: MIT
 *
 * Helpers that build driver output.
 */
#include "driver/answers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "util/error.h"

int jobq__stray_add(jobq_audit *a, jobq_stray ***link, jobq_slice id, int64_t seq, unsigned states,
                    bool ownerless)
{
    jobq_stray *orphan = jobq_batch_alloc(a->out, sizeof(*orphan));
    char name[32];

    if (!orphan)
        return jobq__error_nomem();
    if (!id.p) {
        snprintf(name, sizeof(name), "#%" PRId64, seq);
        id = jobq_batch_copy(a->out, name, strlen(name));
    }
    orphan->id = id;
    orphan->queue = jobq_batch_copy(a->out, a->queue.p, a->queue.n);
    if (!orphan->id.p || !orphan->queue.p)
        return jobq__error_nomem();
    orphan->states = states;
    orphan->ownerless = ownerless;
    **link = orphan;
    *link = &orphan->next;
    return 0;
}

jobq_minute *jobq__minute_add(jobq_minutes *m, jobq_minute ***link, int64_t minute)
{
    jobq_minute *entry = jobq_batch_alloc(m->out, sizeof(*entry));

    if (entry)
        entry->queue = jobq_batch_copy(m->out, m->queue.p, m->queue.n);
    if (!entry || !entry->queue.p) {
        jobq__error_nomem();
        return NULL;
    }
    entry->minute = minute;
    **link = entry;
    *link = &entry->next;
    return entry;
}

void jobq__minute_put(jobq_minute *minute, int64_t slot, int64_t n)
{
    if (slot >= 0 && slot < JOBQ_MINUTE_COUNTS)
        minute->counts[slot] = n;
    else if (slot >= JOBQ__MINUTE_BUCKETS_AT &&
             slot < JOBQ__MINUTE_BUCKETS_AT + JOBQ_MINUTE_BUCKETS)
        minute->run_ms[slot - JOBQ__MINUTE_BUCKETS_AT] = n;
}

jobq_param jobq__request_own_id(const jobq_push *item)
{
    if (item->on_duplicate != JOBQ_DUPLICATE_ERROR)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = item->id};
}

int jobq__request_answer(jobq_request *r, const char *text, const jobq_param *params, size_t count)
{
    jobq_param *copy = jobq_batch_alloc(r->out, count * sizeof(*copy));
    const jobq_slice sql = jobq_batch_copy(r->out, text, strlen(text));

    if (!copy || !sql.p)
        return jobq__error_nomem();
    memcpy(copy, params, count * sizeof(*copy));
    for (size_t i = 0; i < count; i++) {
        if (!params[i].bytes.p)
            continue;
        copy[i].bytes = jobq_batch_copy(r->out, params[i].bytes.p, params[i].bytes.n);
        if (!copy[i].bytes.p)
            return jobq__error_nomem();
    }
    r->statement = (jobq_statement){.text = sql, .params = copy, .param_count = count};
    return 0;
}
