/* SPDX-License-Identifier: MIT
 *
 * Collects the messages of a bulk push into chunks, and reuses them from one chunk to the next.
 */
#include <jobqueue/sys/bulk.h>

#include "core/client/message.h"
#include "util/alloc.h"

enum { MAX_REUSED_BYTES = 65536 };

struct jobq_bulk {
    jobq_message *messages[JOBQ_PUSH_CHUNK]; /* allocated on demand */
    int64_t tags[JOBQ_PUSH_CHUNK];
    size_t count, bytes;   /* of the chunk being collected */
    size_t sent, reported; /* messages of the last chunk, and those returned as results */
};

jobq_bulk *jobq_bulk_new(void)
{
    jobq_bulk *bulk = jobq__zalloc(sizeof(*bulk));

    if (!bulk)
        jobq__error_nomem();
    return bulk;
}

void jobq_bulk_free(jobq_bulk *bulk)
{
    for (size_t i = 0; bulk && i < JOBQ_PUSH_CHUNK; i++)
        jobq_message_free(bulk->messages[i]);
    jobq__free(bulk);
}

static size_t payload_size(const jobq_message *message)
{
    const void *body;
    size_t n = message->body.n;

    if (!message->has_body && message->writer)
        (void)jobq_writer_finish(message->writer, &body, &n); /* fails if no payload was written */
    return n;
}

/* Discards the results of the last chunk, if that has not happened yet. Its messages are kept for
 * reuse, except for the large ones, whose buffers would hold on to too much memory. */
static void discard_last_chunk(jobq_bulk *bulk)
{
    while (bulk->sent > 0) {
        jobq_message **message = &bulk->messages[--bulk->sent];

        if (payload_size(*message) > MAX_REUSED_BYTES) {
            jobq_message_free(*message);
            *message = NULL;
        }
    }
}

jobq_message *jobq_bulk_next(jobq_bulk *bulk)
{
    jobq_message **message = &bulk->messages[bulk->count];

    if (bulk->count == JOBQ_PUSH_CHUNK) {
        jobq__error_set(JOBQ_EINVAL, "the chunk is full; call jobq_bulk_send first");
        return NULL;
    }
    discard_last_chunk(bulk);
    if (!*message)
        *message = jobq_message_new();
    jobq_message_reset(*message);
    return *message;
}

bool jobq_bulk_add(jobq_bulk *bulk, int64_t tag)
{
    bulk->bytes += payload_size(bulk->messages[bulk->count]);
    bulk->tags[bulk->count++] = tag;
    return bulk->count == JOBQ_PUSH_CHUNK || bulk->bytes >= JOBQ_PUSH_CHUNK_BYTES;
}

int jobq_bulk_send(jobq_bulk *bulk, jobq_queue *queue)
{
    discard_last_chunk(bulk);
    bulk->sent = bulk->count;
    bulk->count = bulk->bytes = bulk->reported = 0;
    return jobq_queue_push_many(queue, bulk->messages, bulk->sent);
}

const jobq_message *jobq_bulk_result(jobq_bulk *bulk, int64_t *tag_out)
{
    if (bulk->reported >= bulk->sent)
        return NULL;
    *tag_out = bulk->tags[bulk->reported];
    return bulk->messages[bulk->reported++];
}
