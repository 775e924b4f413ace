/* SPDX-License-Identifier: MIT
 *
 * Wraps the coordinator's operations, and enforces the size limits of one call.
 */
#include "driver/store_call.h"

static int check_keys(const jobq_kv *items, size_t count)
{
    int rc = check_count("keys", count, JOBQ_KV_MAX_KEYS);

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = check_length("key", items[i].key, 1, JOBQ_KV_MAX_KEY);
    return rc;
}

int jobq__store_kv_read(jobq__store *store, jobq_kv_read *params)
{
    int rc = check_length("queue", params->queue, 1, QUEUE_MAX_BYTES);

    rc = rc ? rc : check_keys(params->keys, params->key_count);
    rc = rc ? rc : check_count("ranges", params->range_count, JOBQ_KV_MAX_RANGES);
    if (rc == 0 && params->claim) {
        rc = check_count("journal entries", params->max_entries, JOBQ_KV_MAX_ITEMS);
        rc = rc ? rc : check_count("arrivals", params->max_arrivals, JOBQ_KV_MAX_ITEMS);
    }

    for (size_t i = 0; i < params->range_count && rc == 0; i++)
        rc = check_count("keys in a range", params->ranges[i].limit, JOBQ_KV_MAX_ITEMS);
    rc = rc ? rc : CALL_DRIVER(store, kv_read, params);
    rc = rc ? rc : jobq__reply_check_kv_read(store->driver, params);
    if (rc == 0 && !params->claim_refused)
        jobq__reply_sanitize_journal(params);
    return rc;
}

int jobq__store_peek(jobq__store *store, jobq_peek *peek)
{
    int rc = check_length("queue", peek->queue, 1, QUEUE_MAX_BYTES);

    rc = rc ? rc : check_count("ranges", peek->range_count, JOBQ_KV_MAX_ITEMS);
    for (size_t i = 0; i < peek->range_count && rc == 0; i++) {
        jobq_peek_range *range = &peek->ranges[i];
        const bool selects_ready_jobs = !range->lane.p && peek->range_count == 1;

        range->jobs = NULL;
        range->count = 0;
        rc = check_count("jobs in a range", range->limit, JOBQ_KV_MAX_ITEMS);
        if (rc == 0 && !selects_ready_jobs)
            rc = check_length("lane", range->lane, 1, JOBQ_LANE_MAX);
    }
    if (rc || peek->range_count == 0)
        return rc;
    rc = CALL_DRIVER(store, peek, peek);
    rc = rc ? rc : jobq__reply_check_peek(store->driver, peek);
    return rc ? rc : jobq__reply_sanitize_peek(peek);
}

/* Only a commit with the claim may move jobs. */
static int check_moves(const jobq_kv_commit *commit)
{
    int rc = check_count("moves", commit->move_count, commit->claim ? JOBQ_KV_MAX_KEYS : 0);

    for (size_t i = 0; i < commit->move_count && rc == 0; i++)
        rc = check_length("lane", commit->moves[i].lane, 1, JOBQ_LANE_MAX);
    return rc;
}

int jobq__store_kv_commit(jobq__store *store, jobq_kv_commit *commit)
{
    size_t admitted = 0;
    int rc = check_length("queue", commit->queue, 1, QUEUE_MAX_BYTES);

    for (size_t i = 0; i < commit->admission_count; i++)
        admitted += (size_t)commit->admissions[i].count;
    rc = rc ? rc : check_keys(commit->writes, commit->write_count);
    rc = rc ? rc : check_count("messages", commit->message_count, JOBQ_KV_MAX_ITEMS);
    rc = rc ? rc : check_count("pushes", commit->push_count, JOBQ_KV_MAX_ITEMS);
    rc = rc ? rc : check_moves(commit);
    rc = rc ? rc : check_count("admitted jobs", admitted, JOBQ_KV_MAX_ITEMS);
    for (size_t i = 0; i < commit->push_count && rc == 0; i++)
        rc = jobq__store_check_push(store->driver, &commit->pushes[i]);
    return rc ? rc : translate_write_error(store, CALL_DRIVER(store, kv_commit, commit));
}
