/* SPDX-License-Identifier: MIT
 *
 * Each cancelled batch has one store-wide key, whose value is the message for the refusal.
 */
#include "api/actions/cancelled_batches.h"

#include <string.h>

#include "core/record/tags.h"
#include "orchestration/coordinator/txn/txn.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    const char *id;
    const char *refusal; /* NULL if the batch is no longer cancelled */
} batch_change;

static void write_or_delete_refusal(jobq__txn *txn, void *user_data)
{
    const batch_change *change = user_data;
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_BATCH, jobq__slice_text(change->id));

    if (change->refusal) {
        jobq__encode_text(jobq__txn_encoder(txn), change->refusal);
        jobq__txn_put(txn, key, jobq__txn_sealed(txn));
    } else {
        jobq__txn_delete(txn, key);
    }
}

int jobq__cancelled_batch_set(jobq__store *store, const char *id, const char *refusal)
{
    return jobq__txn_run(store, JOBQ__INDEX_QUEUE, write_or_delete_refusal,
                         &(batch_change){id, refusal});
}

/* Reads a batch's refusal message. It is "" if the batch has no key or its value is damaged. */
static int load_into_cache(jobq__store *store, jobq_slice id, jobq__cancelled_batch_cache *out)
{
    const char *refusal;
    jobq__decoder in;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    in = jobq__record_open(jobq__txn_get(&txn, jobq__txn_key(&txn, JOBQ__KEY_BATCH, id)));
    refusal = jobq__decode_text(&in);
    rc = txn.error;
    if (rc == 0) {
        jobq__format(out->id, sizeof(out->id), "%.*s", (int)id.n, (const char *)id.p);
        jobq__format(out->refusal, sizeof(out->refusal), "%s", refusal ? refusal : "");
    }
    jobq__txn_free(&txn);
    return rc;
}

/* Returns the ID of the job's tag "batch:ID", or a NULL slice if it has no such tag. */
static jobq_slice batch_id_of(const jobq_info *job)
{
    const size_t prefix_n = strlen(JOBQ__BATCH_TAG_PREFIX);
    const char *tag;
    size_t n;

    for (size_t i = 0; (tag = jobq_info_tag(job, i, &n)) != NULL; i++)
        if (n > prefix_n && memcmp(tag, JOBQ__BATCH_TAG_PREFIX, prefix_n) == 0)
            return jobq__slice(tag + prefix_n, n - prefix_n);
    return jobq__slice(NULL, 0);
}

int jobq__cancelled_batch_check(jobq__store *store, jobq__cancelled_batch_cache *cache,
                                const jobq_info *job)
{
    const jobq_slice id = batch_id_of(job);

    if (!id.p)
        return 0;
    if (!jobq__slice_equal(id, jobq__slice_text(cache->id))) {
        const int rc = load_into_cache(store, id, cache);

        if (rc < 0)
            return rc;
    }
    if (!*cache->refusal)
        return 0;
    return jobq__error_set(JOBQ_EINVAL, "cannot retry job \"%s\": %s",
                           jobq_info_text(job, JOBQ_INFO_ID, NULL), cache->refusal);
}
