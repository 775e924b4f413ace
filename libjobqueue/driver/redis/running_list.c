/* SPDX-License-Identifier: MIT
 *
 * Stores a worker's running list in each of its queues.
 */
#include "driver/redis/exchange.h"
#include "driver/redis/lease.h"

void jobq__redis_append_tokens(rds_store *store, const jobq_lease_token *tokens, size_t count,
                               jobq_slice queue)
{
    const uint32_t hash = jobq__redis_queue_hash(queue);

    for (size_t i = 0; i < count; i++) {
        rds_token token = jobq__redis_token_parts(tokens[i]);

        if (token.queue_hash == hash)
            jobq__buf_addf(&store->scratch, "%d:%llu-%llu:%u ", token.stream,
                           (unsigned long long)token.entry.ms, (unsigned long long)token.entry.seq,
                           token.deliveries);
    }
}

static size_t count_running_in_queue(const jobq_exchange *exchange, jobq_slice queue)
{
    const uint32_t hash = jobq__redis_queue_hash(queue);
    size_t count = 0;

    for (size_t i = 0; i < exchange->running_count; i++)
        count += jobq__redis_token_parts(exchange->running[i]).queue_hash == hash;
    return count;
}

/* A job with tries=1 may start only once it is in the stored list, or a crash could make it run
 * twice. The caller must therefore know whether the scripts cover the whole list. */
size_t jobq__redis_add_set_running(rds_store *store, const jobq_exchange *exchange,
                                   bool *covers_all_out)
{
    const rds_names *queues = &store->local.queues;
    size_t scripts = 0, covered = 0;

    for (size_t q = 0; q < queues->count && covered < exchange->running_count; q++) {
        const jobq_slice queue = queues->names[q];
        const size_t running = count_running_in_queue(exchange, queue);

        if (running == 0)
            continue;
        covered += running;
        jobq__redis_begin_script(store, RDS_SCRIPT_SET_RUNNING, &queue, 1, /* argc */ 2);
        jobq__redis_add_slice(&store->conn, exchange->worker);
        jobq__buf_reset(&store->scratch);
        jobq__redis_append_tokens(store, exchange->running, exchange->running_count, queue);
        /* Jobs whose outcome is sent in this pipeline stay listed. The pipeline is not atomic, so
         * this script may succeed although storing the outcome fails. JOBQ_OP_REQUEUE gives a job
         * back without counting an attempt, so such a job must not count as crashed. */
        for (size_t i = 0; i < exchange->settle_count; i++)
            if (exchange->settle[i].op != JOBQ_OP_REQUEUE)
                jobq__redis_append_tokens(store, &exchange->settle[i].token, 1, queue);
        jobq__redis_add_buf(&store->conn, &store->scratch);
        scripts++;
    }
    *covers_all_out = scripts > 0 && covered >= exchange->running_count;
    return scripts;
}
