/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the Redis reply parser with input in chunks of varying size. It must produce valid values
 * or a protocol error. The values are then parsed as entry ids, numbers, addresses and stored jobs.
 */
#include "driver/redis/redis.h"
#include "driver/driver.h"

#include <stdlib.h>
#include <string.h>

#include "fuzz.h"

static void check_text(jobq_slice string)
{
    const char *list = string.p;
    rds_address address;
    rds_entry_id entry;

    jobq__redis_parse_entry_id(string, &entry);
    require(jobq__redis_slot(string.p, string.n) < RDS_SLOTS);
    while (*list)
        if (jobq__redis_next_address(&list, 6379, &address))
            require(address.host[0] && address.port > 0 && address.port < 65536);
    require(jobq__redis_key_of(string.p, string.n).n <= string.n);
}

static void check_job(const rds_reply *reply)
{
    jobq_batch batch = {0};
    rds_iter iter = {reply, 0};
    rds_stored_job stored = {.job = jobq__redis_next_string(&iter),
                             .meta = jobq__redis_next_string(&iter)};
    jobq_record *r = jobq_batch_add(&batch);
    uint8_t flags;

    stored.rescue_counters = jobq__redis_next_string(&iter);
    stored.entry_id = jobq__redis_next_string(&iter);
    stored.stream = (uint8_t)jobq__redis_next_int(&iter);
    stored.deliveries = jobq__redis_next_int(&iter);
    require(r != NULL && jobq__redis_read_job(&stored, reply->count & 1, &batch, r, &flags) == 0);
    require(r->id.p != NULL && r->name.p != NULL);
    require(r->id.n <= stored.job.n + stored.entry_id.n + 32 && r->body.n <= stored.job.n);
    jobq__batch_free(&batch);
}

static void check_value(const rds_reply *reply, int depth)
{
    rds_iter iter = {reply, 0};

    require(depth < 16 && reply != NULL);
    jobq__redis_to_int(reply);
    if (reply->type == RDS_STRING || reply->type == RDS_STATUS || reply->type == RDS_ERROR) {
        require(reply->p != NULL && reply->p[reply->n] == '\0' && reply->count == 0);
        check_text(jobq__slice(reply->p, reply->n));
    }
    for (size_t i = 0; i < reply->count; i++)
        check_value(reply->item[i], depth + 1);
    if (reply->type == RDS_ARRAY) {
        jobq__redis_next_time(&iter);
        check_job(reply);
    }
}

/* The first byte selects the chunk size. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t step = size ? (size_t)data[0] + 1 : 1;
    rds_conn conn = {.fd = -1};
    rds_reply *reply = NULL;
    void *reader = jobq__redis_reader_new(&conn);
    int rc = 0;

    require(reader != NULL);
    for (size_t at = 1; at < size && rc >= 0; at += step) {
        const size_t n = size - at < step ? size - at : step;

        rc = jobq__redis_reader_feed(reader, (const char *)data + at, n);
        while (rc >= 0 && (rc = jobq__redis_reader_next(reader, &reply)) > 0)
            check_value(reply, 0);
    }
    jobq__redis_reader_free(reader);
    jobq__arena_free(&conn.arena);
    return 0;
}
