/* SPDX-License-Identifier: MIT
 *
 * Pushes messages, singly or in bulk. Each is encoded as an "item" (jobq_push), all valid items are
 * sent in one store call, and each item's result is copied to its message.
 *
 * In an application's transaction, looking for a duplicate would lock rows until the commit. A
 * unique or idempotent push is therefore deferred there (orchestration/coordinator/deferred.h).
 *
 * A push allocates no memory once the buffers of the handle and the message have grown.
 */
#include <string.h>

#include <jobqueue/sys/bulk.h>

#include "config/settings.h"
#include "core/push/capacity.h"
#include "core/push/message.h"
#include "core/push/view.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/deferred.h"
#include "util/alloc.h"
#include "util/str.h"

/* Sets the message's result, updates the handle's counters and returns `rc`. If that is an error
 * code, the message also gets a copy of the thread's last error. */
static int set_result(jobq_queue *queue, jobq_message *message, int rc)
{
    message->result = rc;
    if (rc == JOBQ_PUSH_STORED)
        jobq__counters_of(queue)[JOBQ__COUNT_PUSHED]++;
    if (rc < 0) {
        jobq__counters_of(queue)[JOBQ__COUNT_PUSH_REJECTED]++;
        jobq__error_save(&message->error);
    }
    return rc;
}

/* ---- rejected messages ----------------------------------------------------------------------- */

/* Sets the error for on_duplicate=error. message->id has already been replaced by the id of the job
 * that holds the unique key. */
static int fail_duplicate_key(const jobq_message *message, const jobq_push *item)
{
    return jobq__error_set_subject(JOBQ_EEXISTS, message->id, strlen(message->id),
                                   "job \"%s\" of queue \"%.*s\" has the unique key \"%.*s\"",
                                   message->id, (int)item->queue.n, (const char *)item->queue.p,
                                   (int)item->unique.n, (const char *)item->unique.p);
}

/* Sets and returns the error for an item that the store has refused. */
static int fail_rejected(jobq_queue *queue, const jobq_message *message, const jobq_push *item,
                         jobq__full_queue *capacity_cache)
{
    switch (item->result) {
    case JOBQ_EEXISTS:
        return jobq__error_set_subject(JOBQ_EEXISTS, message->id, strlen(message->id),
                                       "a job with the id \"%s\" already exists", message->id);
    case JOBQ_EFULL:
        return jobq__capacity_error(queue, item->queue, capacity_cache);
    case JOBQ_EGUARD:
        return jobq__error_set_subject(JOBQ_EGUARD, message->id, strlen(message->id),
                                       "the guard of job \"%s\" was false; nothing was stored",
                                       message->id);
    case JOBQ_ELIMIT:
        return jobq__error_set(JOBQ_ELIMIT,
                               "job \"%s\" is too large for the store: its body has %zu byte%s",
                               message->id, item->body.n, jobq__plural((int64_t)item->body.n));
    default:
        return jobq__error_set(item->result, "job \"%s\" was rejected by the store", message->id);
    }
}

static int set_result_from_item(jobq_queue *queue, jobq_message *message, const jobq_push *item,
                                jobq__full_queue *capacity_cache)
{
    const jobq__settings *settings = &message->options->s;

    jobq__error_clear();
    if (item->result == JOBQ_PUSH_STORED)
        return set_result(queue, message, JOBQ_PUSH_STORED);
    if (item->result == JOBQ_EEXISTS && settings->idempotent)
        return set_result(queue, message, JOBQ_PUSH_CONFLICT);
    if (item->result < 0)
        return set_result(queue, message, fail_rejected(queue, message, item, capacity_cache));
    /* All other results mean that another job had the unique key. The caller gets the id of the job
     * that holds the key now. */
    memcpy(message->id, item->key_owner, sizeof(item->key_owner));
    if (item->result == JOBQ_PUSH_CONFLICT && settings->on_duplicate == JOBQ__ON_DUPLICATE_ERROR)
        return set_result(queue, message, fail_duplicate_key(message, item));
    return set_result(queue, message, item->result);
}

/* ---- single push ----------------------------------------------------------------------------- */

/* Gives the message the error of a failed store call, and returns its code. The error names the
 * job's id as its `subject`, so that the caller can look the job up after a lost reply. */
static int set_store_error(jobq_message *message, int rc)
{
    jobq__error_save(&message->error);
    memcpy(message->error.subject, message->id, strlen(message->id) + 1);
    message->result = rc;
    return jobq__error_restore(&message->error);
}

static int defer_item(jobq_message *message, jobq_push *item)
{
    int rc;

    if (item->on_duplicate == JOBQ_DUPLICATE_ERROR) {
        char name[JOBQ__OPTION_NAME_SIZE];

        jobq__conf_format_merged_name(message->options, "on_duplicate", name, sizeof(name));
        return jobq__error_invalid(
            name,
            "option \"%s\" cannot be \"error\" in a transaction, because "
            "duplicates are detected after the commit; use \"keep\", or push "
            "outside the transaction",
            name);
    }
    rc = jobq__deferred_encode_push(&message->deferred, item);
    item->deferred = jobq__slice(message->deferred.p, message->deferred.n);
    return rc;
}

static int prepare_item(jobq_queue *queue, jobq_message *message, jobq_push *item)
{
    const int rc =
        jobq__message_prepare(message, jobq_queue_default(queue), queue->conf->s.max_payload, item);

    jobq__has_pushed = true;
    if (rc < 0)
        return rc;
    if (queue->in_transaction && (item->unique.p || item->idempotent))
        return defer_item(message, item);
    return rc;
}

/* A deferred item does not count, because it takes its key only after the commit. */
static bool any_takes_unique_key(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].unique.p && !items[i].deferred.p)
            return true;
    return false;
}

/* Chooses the connection that writes unique keys. With a database server, this is the library's
 * own, because it must first apply deferred pushes, and the application's routines take no key.
 * Returns an error code if the two connections lead to different databases. */
static int choose_store_for_unique_keys(jobq_queue *queue, jobq__store **store_out)
{
    *store_out = jobq__queue_for_shared_rows(queue)->store;
    return *store_out == queue->store ? 0 : jobq__view_check_database(queue);
}

/* Keeps the pushes of a unique key in order. Suppose that a transaction has committed the deferred
 * push A, and the item B has the same key. If both replace duplicates and B were stored first, the
 * older A would replace B. If a row lock keeps A from being applied, jobq__deferred_await tries
 * again for about a second and then refuses B. jobq__deferred_apply leaves A for later. */
static int apply_earlier_deferred_pushes(jobq__store *store, const jobq_push *items, size_t n)
{
    const jobq_slice all_queues = jobq__slice(NULL, 0);
    const jobq_slice queue_name = n == 1 ? items[0].queue : all_queues;

    for (size_t i = 0; i < n; i++)
        if (items[i].on_duplicate == JOBQ_DUPLICATE_REPLACE)
            return jobq__deferred_await(store, queue_name, items, n);
    return jobq__deferred_apply(store, queue_name);
}

/* Stores the items and sets their results. If the call as a whole fails, its error code is
 * returned, and is also the result of the items that it affects. */
static int send_items(jobq_queue *queue, jobq_push *items, size_t n)
{
    jobq__store *store = queue->store;
    int rc = 0;

    if (any_takes_unique_key(items, n)) {
        bool is_pushed = false;

        if (queue->parent && n == 1)
            rc = jobq__view_try_unique_push(queue, items, &is_pushed);
        if (rc == 0 && is_pushed)
            return 0;
        if (rc == 0)
            rc = choose_store_for_unique_keys(queue, &store);
        if (rc >= 0)
            rc = apply_earlier_deferred_pushes(store, items, n);
    }
    if (rc == 0)
        return jobq__store_push(store, items, n);
    for (size_t i = 0; i < n; i++)
        items[i].result = rc;
    return rc;
}

static int push_item(jobq_queue *queue, jobq_message *message, jobq_push *item,
                     jobq__full_queue *capacity_cache)
{
    const int rc = jobq__count_if_failed(queue, send_items(queue, item, 1));

    return rc < 0 ? set_store_error(message, rc)
                  : set_result_from_item(queue, message, item, capacity_cache);
}

int jobq_queue_push(jobq_queue *queue, jobq_message *message)
{
    jobq__full_queue capacity_cache = {0};
    jobq_push item;
    int rc;

    jobq__error_clear();
    if (!queue || !message)
        return jobq__error_set(JOBQ_EINVAL, "queue and message must not be NULL");
    rc = prepare_item(queue, message, &item);
    return rc < 0 ? set_result(queue, message, rc)
                  : push_item(queue, message, &item, &capacity_cache);
}

/* ---- bulk push ------------------------------------------------------------------------------- */

static int grow_items(jobq_queue *queue, size_t n)
{
    jobq_push *items;

    if (n <= queue->item_capacity)
        return 0;
    items = n > SIZE_MAX / sizeof(*items) ? NULL : jobq__realloc(queue->items, n * sizeof(*items));
    if (!items)
        return jobq__error_nomem();
    queue->items = items;
    queue->item_capacity = n;
    return 0;
}

/* Fills queue->items with the valid messages and returns their count. Invalid messages receive
 * their error. */
static size_t prepare_all(jobq_queue *queue, jobq_message *const *messages, size_t n)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        int rc = prepare_item(queue, messages[i], &queue->items[count]);

        if (rc < 0)
            set_result(queue, messages[i], rc);
        else
            count++;
    }
    return count;
}

/* One invalid item, such as one whose guard is bad Lua, fails the whole store call. The items are
 * then pushed individually, so that the valid ones are stored and the right message gets the
 * error. */
static bool should_push_individually(int rc)
{
    return rc == JOBQ_EINVAL;
}

/* Sets the result of each valid message, after pushing it again individually if necessary.
 * `batch_rc` is the result of send_items. Returns the number of stored jobs, which can be above 0
 * even if send_items failed. */
static int64_t finish_batch(jobq_queue *queue, jobq_message *const *messages, size_t n,
                            int batch_rc)
{
    struct jobq_error batch_error;
    jobq_push *item = queue->items;
    jobq__full_queue capacity_cache = {0};
    int64_t stored = 0;

    jobq__error_save(&batch_error);
    for (size_t i = 0; i < n; i++) {
        bool failed_with_batch;
        int result;

        if (messages[i]->result < 0)
            continue; /* it was invalid, so it has no item */
        failed_with_batch = batch_rc < 0 && item->result == batch_rc;
        if (!failed_with_batch) {
            result = set_result_from_item(queue, messages[i], item, &capacity_cache);
        } else if (should_push_individually(batch_rc)) {
            result = push_item(queue, messages[i], item, &capacity_cache);
        } else {
            jobq__error_restore(&batch_error);
            set_store_error(messages[i], batch_rc);
            result = batch_rc;
        }
        if (result == JOBQ_PUSH_STORED)
            stored++;
        item++;
    }
    return stored;
}

int jobq_queue_push_many(jobq_queue *queue, jobq_message *const *messages, size_t n)
{
    size_t count;
    int64_t stored;
    int rc;

    jobq__error_clear();
    if (!queue || (n && !messages) || n > INT32_MAX)
        return jobq__error_set(JOBQ_EINVAL, "expected a queue and 0 to 2147483647 messages");
    for (size_t i = 0; i < n; i++)
        if (!messages[i])
            return jobq__error_set(JOBQ_EINVAL, "message %zu is NULL", i);
    rc = grow_items(queue, n);
    if (rc < 0) {
        for (size_t i = 0; i < n; i++)
            set_result(queue, messages[i], rc);
        return rc;
    }

    count = prepare_all(queue, messages, n);
    jobq__error_clear();
    if (count)
        rc = jobq__count_if_failed(queue, send_items(queue, queue->items, count));
    stored = finish_batch(queue, messages, n, rc);
    if (rc < 0 && !should_push_individually(rc))
        return rc;
    jobq__error_clear();
    return (int)stored;
}

/* ---- collecting the messages of a bulk push into chunks -------------------------------------- */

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
