/* SPDX-License-Identifier: MIT
 *
 * Compresses the errors of settlements.
 */
#include "driver/redis/settle_data.h"
#include "util/error.h"

static bool needs_earlier_details(const jobq_settlement *settlement)
{
    return settlement->error.p &&
           jobq__redis_token_parts(settlement->token).flags & RDS_HAS_METADATA;
}

enum { ERROR_PREFIX = 'e', HISTORY_PREFIX = 'h' }; /* as in scripts/includes/detail.lua */

static void add_detail_field(rds_store *store, char prefix, jobq_slice id)
{
    jobq__buf *field = jobq__redis_scratch(store);

    jobq__buf_addc(field, prefix);
    jobq__buf_add(field, id.p, id.n);
    jobq__redis_add_buf(&store->conn, field);
}

/* Pipelines one HMGET of the earlier details for the consecutive settlements from `first` that are
 * in the same queue. Returns the index after the last of them. */
static size_t add_details_read(rds_store *store, const jobq_exchange *exchange, size_t first)
{
    const jobq_slice queue = exchange->settle[first].queue;
    size_t end = first, count = 0;

    while (end < exchange->settle_count && jobq__slice_equal(exchange->settle[end].queue, queue))
        count += needs_earlier_details(&exchange->settle[end++]);
    jobq__redis_begin_command(&store->conn, "HMGET", 1 + 2 * count);
    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, queue, ":detail"));
    for (size_t i = first; i < end; i++)
        if (needs_earlier_details(&exchange->settle[i])) {
            add_detail_field(store, ERROR_PREFIX, exchange->settle[i].id);
            add_detail_field(store, HISTORY_PREFIX, exchange->settle[i].id);
        }
    return end;
}

static void add_all_details_reads(rds_store *store, const jobq_exchange *exchange)
{
    size_t i = 0;

    while (i < exchange->settle_count) {
        if (needs_earlier_details(&exchange->settle[i]))
            i = add_details_read(store, exchange, i);
        else
            i++;
    }
}

/* Reads the replies of those HMGETs as one sequence, with an error and a history for each job. */
typedef struct {
    rds_iter current;
    rds_reply **unread_replies; /* ends with NULL */
} details_reader;

static int read_next_details(details_reader *reader, jobq__buf *buffer, rds_details *out)
{
    jobq_slice error, history;

    if (!jobq__redis_has_next(&reader->current) && *reader->unread_replies)
        reader->current = (rds_iter){*reader->unread_replies++, 0};
    error = jobq__redis_next_string(&reader->current);
    history = jobq__redis_next_string(&reader->current);
    return jobq__redis_read_details(error, history, buffer, out);
}

int jobq__redis_compress_errors(rds_store *store, const jobq_exchange *exchange,
                                jobq_settlement **copies_out)
{
    jobq__buf buffer = {0};
    details_reader reader = {0};
    jobq_settlement *copies;
    int rc;

    add_all_details_reads(store, exchange);
    copies = jobq__arena_copy(&store->arena, exchange->settle,
                              exchange->settle_count * sizeof(*exchange->settle));
    if (!copies)
        return jobq__error_nomem();
    *copies_out = copies;

    rc = jobq__redis_flush(store, &reader.unread_replies, RDS_IDEMPOTENT);
    for (size_t i = 0; i < exchange->settle_count && rc == 0; i++) {
        rds_details earlier = {0};

        if (needs_earlier_details(&exchange->settle[i]))
            rc = read_next_details(&reader, &buffer, &earlier);
        if (rc == 0 && exchange->settle[i].error.p) {
            rc = jobq__redis_compress_details(store, &earlier, &exchange->settle[i],
                                              &copies[i].error);
            copies[i].history = (jobq_slice){0}; /* now part of `error` */
        }
    }
    jobq__buf_free(&buffer);
    return rc;
}
