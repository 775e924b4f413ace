/* SPDX-License-Identifier: MIT
 *
 * The server returns the tokens of the accepted settlements, in no particular order.
 */
#include <stdlib.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"

typedef struct {
    int64_t seq, nonce;
    bool matched;
} accepted_token;

static int compare_seq(const void *a, const void *b)
{
    const accepted_token *left = a, *right = b;

    return left->seq < right->seq ? -1 : left->seq > right->seq;
}

/* Returns whether `accepted`, which is sorted by seq, has an unmatched copy of the token, and marks
 * that copy as matched. A job can have several settlements, for example progress and then its
 * completion, and each needs its own copy. */
static bool consume_token(jobq_lease_token token, accepted_token *accepted, size_t count)
{
    const accepted_token key = {.seq = jobq__sql_token_seq(token)};
    accepted_token *found = bsearch(&key, accepted, count, sizeof(*accepted), compare_seq);

    if (!found)
        return false;
    /* bsearch may return any of the job's tokens, so go back to the first. */
    while (found > accepted && found[-1].seq == key.seq)
        found--;
    for (; found < accepted + count && found->seq == key.seq; found++)
        if (!found->matched && found->nonce == jobq__sql_token_nonce(token)) {
            found->matched = true;
            return true;
        }
    return false;
}

/* The unread part of `summary` lists the accepted tokens: all their seqs, and then all their
 * nonces. */
int jobq__pgsql_read_settled(pgsql_array *summary, jobq_exchange *exchange)
{
    const size_t count = summary->count / 2;
    accepted_token *accepted = jobq__alloc(count ? count * sizeof(*accepted) : 1);

    if (!accepted)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        accepted[i] = (accepted_token){.seq = jobq__pgsql_array_int(summary)};
    for (size_t i = 0; i < count; i++)
        accepted[i].nonce = jobq__pgsql_array_int(summary);
    qsort(accepted, count, sizeof(*accepted), compare_seq);
    for (size_t i = 0; i < exchange->settle_count; i++)
        exchange->settle[i].result =
            consume_token(exchange->settle[i].token, accepted, count) ? 0 : JOBQ_ELEASE;
    jobq__free(accepted);
    return 0;
}
