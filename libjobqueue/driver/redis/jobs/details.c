/* SPDX-License-Identifier: MIT
 *
 * Compresses and decodes a job's details. Redis holds them in memory, and the attempts of a failing
 * job mostly repeat each other's message, stack trace and log.
 *
 * A job has two fields in its queue's hash ":detail":
 *
 *   error field    the uncompressed size (4 bytes), then a zlib stream of items: the last error,
 *                  followed by the history entries up to that error
 *   history field  later history entries as uncompressed items, because the Lua scripts that
 *                  append them cannot compress
 *
 * An item is a 4-byte length followed by that many bytes.
 */
#include <string.h>
#include <zlib.h>

#include "driver/redis/redis.h"
#include "util/error.h"

enum { LENGTH_SIZE = 4 };

/* Moves the first item of *items to *item_out. Returns false, and changes neither, if there is no
 * complete item. */
static bool take_item(jobq_slice *items, jobq_slice *item_out)
{
    const char *p = items->p;
    const size_t n = items->n >= LENGTH_SIZE ? jobq__redis_read_le(p, LENGTH_SIZE) : 0;

    if (items->n < LENGTH_SIZE || n > items->n - LENGTH_SIZE)
        return false;
    *item_out = jobq__slice(p + LENGTH_SIZE, n);
    *items = jobq__slice(p + LENGTH_SIZE + n, items->n - LENGTH_SIZE - n);
    return true;
}

static void add_item(jobq__buf *out, jobq_slice item)
{
    jobq__redis_write_le(out, item.n, LENGTH_SIZE);
    jobq__buf_add(out, item.p, item.n);
}

static void append_entry(rds_details *details, jobq_slice entry)
{
    if (details->history_count == JOBQ__HISTORY_MAX) { /* drop the oldest */
        details->history_count--;
        memmove(details->history, details->history + 1, details->history_count * sizeof(entry));
    }
    details->history[details->history_count++] = entry;
}

/* Uncompresses the items of an error field into `buffer`. An empty or corrupt field has none. */
static int uncompress_items(jobq_slice field, jobq__buf *buffer, jobq_slice *items_out)
{
    const Bytef *bytes = field.p;
    uLongf size = field.n > LENGTH_SIZE ? jobq__redis_read_le(bytes, LENGTH_SIZE) : 0;
    int status;

    *items_out = jobq__slice(NULL, 0);
    if (size == 0 || size > RDS_DETAILS_MAX)
        return 0;
    if (!jobq__buf_reserve(buffer, size))
        return jobq__error_nomem();

    status = uncompress((Bytef *)buffer->p, &size, bytes + LENGTH_SIZE, field.n - LENGTH_SIZE);
    if (status == Z_OK)
        *items_out = jobq__slice(buffer->p, size);
    return status == Z_MEM_ERROR ? jobq__error_nomem() : 0;
}

int jobq__redis_read_details(jobq_slice error_field, jobq_slice history_field, jobq__buf *buffer,
                             rds_details *out)
{
    jobq_slice items, entry;
    const int rc = uncompress_items(error_field, buffer, &items);

    /* If the field is corrupt, its raw bytes remain as the error, which is later reported as
     * undecodable instead of missing. */
    *out = (rds_details){.error = error_field};
    take_item(&items, &out->error);
    while (take_item(&items, &entry))
        append_entry(out, entry);
    while (take_item(&history_field, &entry))
        append_entry(out, entry);
    return rc;
}

int jobq__redis_compress_details(rds_store *store, rds_details *earlier,
                                 const jobq_settlement *settlement, jobq_slice *field_out)
{
    jobq__buf *items = jobq__redis_scratch(store), field = {0};
    jobq_slice copy = {0};
    uLongf size;

    if (settlement->history.p)
        append_entry(earlier, settlement->history);
    add_item(items, settlement->error);
    for (size_t i = 0; i < earlier->history_count; i++)
        add_item(items, earlier->history[i]);

    size = compressBound(items->n);
    jobq__redis_write_le(&field, items->n, LENGTH_SIZE);
    if (!items->failed && jobq__buf_reserve(&field, size) &&
        compress((Bytef *)field.p + LENGTH_SIZE, &size, (Bytef *)items->p, items->n) == Z_OK)
        copy = jobq__arena_slice(&store->arena, field.p, LENGTH_SIZE + size);
    jobq__buf_free(&field);
    *field_out = copy;
    return copy.p ? 0 : jobq__error_nomem();
}
