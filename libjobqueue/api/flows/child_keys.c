/* SPDX-License-Identifier: MIT
 *
 * Stores the keys that a parent has given its child jobs, so that the dashboard can show them.
 */
#include <string.h>

#include "api/flows/flows.h"
#include "core/record/job_error.h"

enum { MAX_KEY_BYTES = 255 }; /* as in a graph */

static int64_t count_labels(jobq_slice labels)
{
    int64_t count = 0;

    for (size_t i = 0; i < labels.n; i++)
        count += ((const char *)labels.p)[i] == '\0';
    return count;
}

/* A PHP array's key may be any bytes, of any length. */
static void encode_key(jobq__buf *page, const char *label)
{
    char key[MAX_KEY_BYTES + 1];
    const size_t n = jobq__job_error_sanitize(key, MAX_KEY_BYTES, jobq__slice_text(label));

    jobq__outline_encode(page, &(jobq__outline_entry){.key = jobq__slice(key, n)});
}

static void store_page(jobq__txn *txn, const jobq__flow_summary *summary, int64_t first,
                       const char *label)
{
    const int64_t end = jobq__min(first + JOBQ__OUTLINE_PAGE, summary->created);
    const jobq_slice key = jobq__outline_key(txn, summary->id, first);
    jobq__buf *page = jobq__txn_encoder(txn);

    for (int64_t i = first; i < end; i++, label += strlen(label) + 1)
        encode_key(page, label);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* A page is written whole, together with its first child job. */
void jobq__flow_store_child_keys(jobq__txn *txn, const jobq__flow_summary *summary, int64_t first,
                                 jobq_slice labels)
{
    const char *label = labels.p;

    if (count_labels(labels) != summary->created)
        return;
    for (int64_t i = 0; i < summary->started; i++, label += strlen(label) + 1)
        if (i >= first && i % JOBQ__OUTLINE_PAGE == 0)
            store_page(txn, summary, i, label);
}
