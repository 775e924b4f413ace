/* SPDX-License-Identifier: MIT
 *
 * Makes jobs ready again that a fetch has reserved in Redis, but will not hand to the worker. There
 * are two cases:
 *
 * - The fetch's XREADGROUP, which reads the stream store->direct, has returned jobs that the worker
 *   cannot take, for example more than it wants. These are the "surplus".
 * - The fetch has failed after it had reserved some jobs.
 */
#include "driver/redis/exchange.h"
#include "util/error.h"

/* RETRYCOUNT takes back this delivery, so the next one gets the same delivery count and lease
 * token. That is safe because this token was never given to a worker. */
static void add_requeue(rds_store *store, jobq_slice queue, const rds_token *token)
{
    rds_conn *conn = &store->conn;

    jobq__redis_begin_command(conn, "XCLAIM", /* arguments */ 8);
    jobq__redis_add_stream_key(store, queue, token->stream);
    jobq__redis_add_string(conn, "workers"); /* the consumer group */
    jobq__redis_add_string(conn, token->flags & RDS_RESCUED ? "rescued" : "requeued");
    jobq__redis_add_string(conn, "0"); /* minimum idle time */
    jobq__redis_add_entry_id(conn, token->entry);
    jobq__redis_add_string(conn, "RETRYCOUNT");
    jobq__redis_add_int(conn, token->deliveries - 1);
    jobq__redis_add_string(conn, "JUSTID");
}

/* Sends the n pipelined XCLAIM commands. After an error, the jobs stay reserved until the worker
 * compares its jobs with the store's list, or until its lease expires. */
static int send_requeues(rds_store *store, size_t n)
{
    rds_reply **replies = RDS_NEW_ARRAY(store, rds_reply *, n);

    if (!replies) {
        jobq__redis_disconnect(store); /* abandons the unsent commands */
        return jobq__error_nomem();
    }
    return jobq__redis_round_trip(store, replies, n, RDS_IDEMPOTENT);
}

int jobq__redis_requeue_surplus(rds_fetch *fetch)
{
    const size_t n = fetch->surplus_count;

    for (size_t i = 0; i < n; i++)
        add_requeue(fetch->store, fetch->exchange->queues[fetch->store->direct.queue],
                    &fetch->surplus[i]);
    fetch->surplus_count = 0;
    return n ? send_requeues(fetch->store, n) : 0;
}

void jobq__redis_requeue_all(rds_fetch *fetch)
{
    jobq_batch *out = fetch->exchange->out;
    jobq_record *first_fetched;
    struct jobq_error cause;
    size_t n = 0;

    if (!out)
        return;

    first_fetched = fetch->last_before ? fetch->last_before->next : out->first;
    for (jobq_record *record = first_fetched; record; record = record->next) {
        rds_token token = jobq__redis_token_parts(record->token);

        /* A record that could not be decoded has no token yet. */
        if (token.deliveries && jobq__redis_is_connected(fetch->store)) {
            add_requeue(fetch->store, record->queue, &token);
            n++;
        }
    }
    jobq__error_save(&cause);
    if (n)
        send_requeues(fetch->store, n);
    jobq__error_restore(&cause);

    out->first = fetch->first_before;
    out->last = fetch->last_before;
    out->count = fetch->count_before;
    if (out->last)
        out->last->next = NULL;
}
