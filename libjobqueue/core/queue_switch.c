/* SPDX-License-Identifier: MIT
 *
 * Points an existing queue handle to another store.
 */
#include <jobqueue/sys/binding.h>

#include "core/queue.h"
#include "util/error.h"

/* Swaps the contents of two handles, so that `queue`, the pointer that the application holds, leads
 * to another store. Returns `replacement`, which now has the previous contents. */
static jobq_queue *swap_contents(jobq_queue *queue, jobq_queue *replacement)
{
    const jobq_queue previous = *queue;

    *queue = *replacement;
    *replacement = previous;
    /* The listener belongs to the application, whichever store it uses. */
    jobq_queue_set_deletion_listener(queue, previous.deletion_listener,
                                     previous.deletion_listener_data);
    return replacement;
}

static int switch_to_memory(jobq_queue *queue)
{
    jobq_queue *memory = NULL, *original;
    /* The options are added afterwards, because a store rejects those of other drivers. */
    int rc = jobq_queue_new("memory:", NULL, &memory);

    if (rc >= 0)
        rc = jobq_conf_merge(memory->conf, queue->conf);
    if (rc < 0) {
        jobq_queue_free(memory);
        return rc;
    }
    original = swap_contents(queue, memory);
    queue->saved_original = original;
    return 0;
}

static void switch_to_original(jobq_queue *queue)
{
    jobq_queue *original = queue->saved_original;

    queue->saved_original = NULL;
    jobq_queue_free(swap_contents(queue, original));
}

/* The memory store is the only one that processes cannot share. */
static bool uses_memory_store(const jobq_queue *queue)
{
    return !(jobq__store_driver(queue->store)->features & JOBQ_FEATURE_SHARED);
}

int jobq_queue_use_memory(jobq_queue *queue, bool enable)
{
    if (enable)
        return uses_memory_store(queue) ? 0 : switch_to_memory(queue);
    if (queue->saved_original)
        switch_to_original(queue);
    return 0;
}

int jobq_queue_select(jobq_queue *queue, const char *connection)
{
    jobq_queue *selected = NULL;
    int rc;

    jobq__error_clear();
    if (!queue || !connection)
        return jobq__error_set(JOBQ_EINVAL, "queue and connection must not be NULL");
    if (!queue->base_conf)
        return jobq__error_set(JOBQ_EINVAL,
                               "cannot select another connection: the application created its "
                               "queue with its own connection, %s; create it without a DSN",
                               jobq_queue_dsn(queue));
    rc = jobq_queue_new(connection, queue->base_conf, &selected);
    if (rc < 0)
        return rc;
    selected->base_conf = queue->base_conf;
    queue->base_conf = NULL;
    jobq_queue_free(swap_contents(queue, selected));
    return 0;
}
