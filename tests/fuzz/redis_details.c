/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the decompression of a job's error and history in the Redis driver. The input is the
 * length of the history field (one byte), that field, and the error field.
 *
 * Few mutations leave a zlib stream valid, so the error field is also tried as the contents of one.
 */
#include <zlib.h>

#include "driver/redis/redis.h"
#include "fuzz.h"

enum { LENGTH_SIZE = 4 };

static bool is_within(jobq_slice part, jobq_slice whole)
{
    return part.n <= whole.n && (uintptr_t)part.p - (uintptr_t)whole.p <= whole.n - part.n;
}

static void check_fields(jobq_slice error, jobq_slice history)
{
    jobq__buf buffer = {0};
    rds_details details;
    jobq_slice expanded;

    require(jobq__redis_read_details(error, history, &buffer, &details) == 0);
    require(buffer.cap / 2 < RDS_DETAILS_MAX); /* a buffer grows by doubling */
    expanded = jobq__slice(buffer.p, buffer.cap);
    require(is_within(details.error, expanded) || is_within(details.error, error));
    require(details.history_count <= JOBQ__HISTORY_MAX);
    for (size_t i = 0; i < details.history_count; i++)
        require(is_within(details.history[i], expanded) || is_within(details.history[i], history));
    jobq__buf_free(&buffer);
}

static void check_compressed(jobq_slice contents, jobq_slice history)
{
    uLongf size = compressBound(contents.n);
    jobq__buf field = {0};

    jobq__redis_write_le(&field, contents.n, LENGTH_SIZE);
    require(jobq__buf_reserve(&field, size));
    require(compress((Bytef *)field.p + LENGTH_SIZE, &size, contents.p, contents.n) == Z_OK);
    check_fields(jobq__slice(field.p, LENGTH_SIZE + size), history);
    jobq__buf_free(&field);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq_slice history, error;

    if (size == 0 || data[0] >= size)
        return 0;
    history = jobq__slice(data + 1, data[0]);
    error = jobq__slice(data + 1 + history.n, size - 1 - history.n);
    check_fields(error, history);
    check_compressed(error, history);
    return 0;
}
