/* SPDX-License-Identifier: MIT
 *
 * Helpers with which drivers build their results: inconsistent jobs found by an audit (orphans),
 * per-minute metrics, and statements for the application's own transaction.
 */
#include "driver/output.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "util/error.h"

int jobq__orphan_add(jobq_audit *a, jobq_orphan_record ***link, jobq_slice id, int64_t seq,
                     unsigned states, bool ownerless)
{
    jobq_orphan_record *orphan = jobq_batch_alloc(a->out, sizeof(*orphan));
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

jobq_metrics_record *jobq__metrics_record_add(jobq_read_metrics_params *m,
                                              jobq_metrics_record ***link, int64_t minute)
{
    jobq_metrics_record *entry = jobq_batch_alloc(m->out, sizeof(*entry));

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

void jobq__metrics_record_set(jobq_metrics_record *minute, int64_t metric_id, int64_t n)
{
    if (metric_id >= 0 && metric_id < JOBQ_METRIC_COUNTERS)
        minute->counts[metric_id] = n;
    else if (metric_id >= JOBQ__METRIC_BUCKETS_OFFSET &&
             metric_id < JOBQ__METRIC_BUCKETS_OFFSET + JOBQ_METRIC_BUCKETS)
        minute->buckets[metric_id - JOBQ__METRIC_BUCKETS_OFFSET] = n;
}

jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory)
{
    static const char digits[] = "0123456789abcdef";
    const unsigned char *from = bytes.p;
    char *to = bytes.p ? jobq_batch_alloc(out, bytes.n * 2 + sizeof("\\x")) : NULL;

    *out_of_memory |= bytes.p && !to;
    if (!to)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    to[0] = '\\';
    to[1] = 'x';
    for (size_t i = 0; i < bytes.n; i++) {
        to[i * 2 + 2] = digits[from[i] >> 4];
        to[i * 2 + 3] = digits[from[i] & 15];
    }
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = {to, bytes.n * 2 + 2}};
}

jobq_param jobq__tx_conflict_id(const jobq_push *item)
{
    if (item->on_duplicate != JOBQ_DUPLICATE_ERROR)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = item->id};
}

int jobq__tx_set_statement(jobq_tx_params *r, const char *text, const jobq_param *params,
                           size_t count)
{
    jobq_param *copy = jobq_batch_alloc(r->out, (count + 1) * sizeof(*copy));
    const jobq_slice sql = jobq_batch_copy(r->out, text, strlen(text));

    if (!copy || !sql.p)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++) {
        copy[i] = params[i];
        if (!params[i].bytes.p)
            continue;
        copy[i].bytes = jobq_batch_copy(r->out, params[i].bytes.p, params[i].bytes.n);
        if (!copy[i].bytes.p)
            return jobq__error_nomem();
    }
    r->statement = (jobq_statement){.text = sql, .params = copy, .param_count = count};
    return 0;
}
