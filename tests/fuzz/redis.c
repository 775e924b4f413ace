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

static void check_text(jobq_slice text)
{
    const char *list = text.p;
    rds_address address;
    rds_entry entry;

    jobq__redis_parse_entry_id(text, &entry);
    require(jobq__redis_slot(text.p, text.n) < RDS_SLOTS);
    while (*list)
        if (jobq__redis_next_address(&list, 6379, &address))
            require(address.host[0] && address.port > 0 && address.port < 65536);
    require(jobq__redis_key_of(text.p, text.n).n <= text.n);
}

static void check_job(const rds_value *value)
{
    jobq_batch batch = {0};
    rds_walk walk = {value, 0};
    rds_stored stored = {.j = jobq__redis_next_string(&walk), .s = jobq__redis_next_string(&walk)};
    jobq_record *r = jobq_batch_add(&batch);
    uint8_t flags;

    stored.mark = jobq__redis_next_string(&walk);
    stored.entry = jobq__redis_next_string(&walk);
    stored.priority = (uint8_t)jobq__redis_next_int(&walk);
    stored.count = jobq__redis_next_int(&walk);
    require(r != NULL && jobq__redis_read_job(&stored, value->count & 1, &batch, r, &flags) == 0);
    require(r->id.p != NULL && r->name.p != NULL);
    require(r->id.n <= stored.j.n + stored.entry.n + 32 && r->body.n <= stored.j.n);
    jobq__batch_free(&batch);
}

static void check_value(const rds_value *value, int depth)
{
    rds_walk walk = {value, 0};

    require(depth < 16 && value != NULL);
    jobq__redis_number_of(value);
    if (value->type == RDS_TEXT || value->type == RDS_STATUS || value->type == RDS_ERROR) {
        require(value->p != NULL && value->p[value->n] == '\0' && value->count == 0);
        check_text(jobq__slice(value->p, value->n));
    }
    for (size_t i = 0; i < value->count; i++)
        check_value(value->item[i], depth + 1);
    if (value->type == RDS_LIST) {
        jobq__redis_next_time(&walk);
        check_job(value);
    }
}

/* The first byte selects the chunk size. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t step = size ? (size_t)data[0] + 1 : 1;
    rds_link link = {.fd = -1};
    rds_value *value = NULL;
    void *reader = jobq__redis_reader_new(&link);
    int rc = 0;

    require(reader != NULL);
    for (size_t at = 1; at < size && rc >= 0; at += step) {
        const size_t n = size - at < step ? size - at : step;

        rc = jobq__redis_reader_feed(reader, (const char *)data + at, n);
        while (rc >= 0 && (rc = jobq__redis_reader_next(reader, &value)) > 0)
            check_value(value, 0);
    }
    jobq__redis_reader_free(reader);
    jobq__arena_free(&link.arena);
    return 0;
}
