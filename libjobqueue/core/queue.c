/* SPDX-License-Identifier: MIT
 *
 * The queue handle: its life cycle, accessors and counters.
 */
#include "core/queue.h"

#include <jobqueue/sys/binding.h>

#include "config/settings.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"

/* ---- creating -------------------------------------------------------------------------------- */

static int init_queue(jobq_queue *queue, const char *dsn, const jobq_conf *conf)
{
    if (conf && conf->scope != JOBQ_SCOPE_CONNECTION)
        return jobq__error_set(JOBQ_EINVAL, "the options of a queue must have connection scope");
    queue->conf =
        conf ? jobq__conf_copy(conf) : jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_SNAKE);
    if (!queue->conf)
        return jobq__error_nomem();

    /* Without a DSN, jobq__store_new adds the default connection's options to queue->conf.
     * base_conf keeps only the caller's, in case jobq_queue_select chooses another connection. */
    if (!dsn) {
        queue->base_conf = jobq__conf_copy(queue->conf);
        if (!queue->base_conf)
            return jobq__error_nomem();
    }
    return jobq__store_new(dsn, queue->conf, &queue->store);
}

int jobq_queue_new(const char *dsn, const jobq_conf *conf, jobq_queue **queue_out)
{
    jobq_queue *queue;
    int rc;

    jobq__error_clear();
    if (!queue_out)
        return jobq__error_set(JOBQ_EINVAL, "queue_out must not be NULL");
    queue = jobq__zalloc(sizeof(*queue));
    rc = queue ? init_queue(queue, dsn, conf) : jobq__error_nomem();
    if (rc < 0) {
        jobq_queue_free(queue);
        return rc;
    }
    *queue_out = queue;
    return 0;
}

static int init_clone(jobq_queue *copy, const jobq_queue *original)
{
    int rc;

    copy->conf = jobq__conf_copy(original->conf);
    if (!copy->conf)
        return jobq__error_nomem();
    rc = jobq__store_clone(original->store, copy->conf, &copy->store);
    if (rc != 0 || !original->base_conf)
        return rc;
    copy->base_conf = jobq__conf_copy(original->base_conf);
    return copy->base_conf ? 0 : jobq__error_nomem();
}

int jobq_queue_clone(const jobq_queue *queue, jobq_queue **clone_out)
{
    jobq_queue *copy;
    int rc;

    jobq__error_clear();
    if (!queue || !clone_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and clone_out must not be NULL");
    copy = jobq__zalloc(sizeof(*copy));
    rc = copy ? init_clone(copy, queue) : jobq__error_nomem();
    if (rc < 0) {
        jobq_queue_free(copy);
        return rc;
    }
    *clone_out = copy;
    return 0;
}

/* ---- flushing and closing -------------------------------------------------------------------- */

void jobq_queue_free(jobq_queue *queue)
{
    if (!queue)
        return;
    if (queue->store) {
        jobq__queue_flush_metrics(queue);
        jobq__queue_release_spare_worker(queue);
    }
    jobq_queue_free(queue->saved_original);
    jobq__heartbeat_list_release(queue->heartbeats);
    jobq__store_free(queue->store);
    jobq__metrics_buffer_free(&queue->metrics);
    jobq_conf_free(queue->conf);
    jobq_conf_free(queue->base_conf);
    jobq__batch_free(&queue->batch);
    jobq__batch_free(&queue->pauses.batch);
    jobq__string_set_free(&queue->spare_worker.queues);
    jobq__arena_free(&queue->declared_limits.arena);
    jobq__free(queue->items);
    jobq__free(queue);
}

/* Writes one batch of metrics, and returns whether that succeeded. Metrics are best effort, so this
 * neither opens a connection nor changes the last error. */
static bool flush_metrics_batch(jobq_queue *queue)
{
    struct jobq_error saved;
    int rc;

    if (!jobq__store_is_open(queue->store))
        return false;
    jobq__error_save(&saved);
    rc = jobq__metrics_buffer_flush(&queue->metrics, queue->store);
    jobq__error_restore(&saved);
    return rc == 0;
}

void jobq__queue_flush_due_metrics(jobq_queue *queue)
{
    if (jobq__metrics_flush_is_due(&queue->metrics, jobq__clock_mono_ms()))
        flush_metrics_batch(queue);
}

/* Loops because each write is limited in size. */
void jobq__queue_flush_metrics(jobq_queue *queue)
{
    while (jobq__metrics_next_flush(&queue->metrics, jobq__clock_mono_ms()) != 0 /* not empty */)
        if (!flush_metrics_batch(queue))
            break;
}

/* Errors are ignored, because the registration expires anyway. */
void jobq__queue_release_spare_worker(jobq_queue *queue)
{
    struct jobq_error saved;

    if (queue->spare_worker.id[0] &&
        queue->spare_worker.fork_generation == jobq__fork_generation() &&
        jobq__clock_mono_ms() < queue->spare_worker.until_mono_ms) {
        jobq__error_save(&saved);
        jobq__store_deregister(queue->store, jobq__slice_text(queue->spare_worker.id));
        jobq__error_restore(&saved);
    }
    queue->spare_worker.id[0] = '\0';
}

void jobq_queue_disconnect(jobq_queue *queue)
{
    if (!queue)
        return;
    jobq__queue_flush_metrics(queue);
    jobq__queue_release_spare_worker(queue);
    jobq__store_disconnect(queue->store);
}

/* ---- accessors ------------------------------------------------------------------------------- */

const char *jobq_queue_driver(const jobq_queue *queue)
{
    return jobq__store_driver(queue->store)->name;
}

const char *jobq_queue_connection(const jobq_queue *queue)
{
    return jobq__store_connection(queue->store);
}

const char *jobq_queue_dsn(const jobq_queue *queue)
{
    return jobq__store_masked_dsn(queue->store);
}

const char *jobq_queue_default(const jobq_queue *queue)
{
    return queue->conf->s.queue ? queue->conf->s.queue : "default";
}

/* ---- schema and clock ------------------------------------------------------------------------ */

int jobq_queue_migrate(jobq_queue *queue)
{
    jobq__error_clear();
    return jobq__count_if_failed(queue, jobq__store_schema(queue->store));
}

int64_t jobq_queue_ping(jobq_queue *queue)
{
    int64_t started, now_ms, elapsed_us;
    int rc;

    jobq__error_clear();
    rc = jobq__store_now(queue->store, &now_ms); /* the first call may have to connect */
    started = jobq__clock_mono_us();
    if (rc == 0)
        rc = jobq__store_now(queue->store, &now_ms);
    elapsed_us = jobq__clock_mono_us() - started;
    return rc < 0 ? jobq__count_if_failed(queue, rc) : elapsed_us;
}

int jobq_queue_advance_time(jobq_queue *queue, int64_t ms)
{
    jobq__error_clear();
    if (!queue)
        return jobq__error_set(JOBQ_EINVAL, "queue must not be NULL");
    if (ms < 0 || ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_set(JOBQ_EINVAL,
                               "the time to advance must be 0 to 315619200 seconds, got %lld ms",
                               (long long)ms);
    /* Drop the cached pauses. The cache would not notice that the jump has ended a timed pause. */
    queue->pauses.known = false;
    return jobq__store_advance_time(queue->store, ms);
}

void jobq_queue_set_deletion_listener(jobq_queue *queue, jobq_deletion_listener *listener,
                                      void *user_data)
{
    queue->deletion_listener = listener;
    queue->deletion_listener_data = user_data;
}

bool jobq_queue_has_deletion_listener(const jobq_queue *queue)
{
    return queue->deletion_listener != NULL;
}

/* ---- counters -------------------------------------------------------------------------------- */

#define ROW(constant, name) name,
const char *const jobq__counter_names[JOBQ__COUNTERS] = {JOBQ__COUNTER_LIST(ROW)};
#undef ROW

const int jobq__outcome_counter[JOBQ_OUTCOMES] = {
    [JOBQ_OUTCOME_DONE] = JOBQ__COUNT_DONE,
    [JOBQ_OUTCOME_FAILED] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_EXITED] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_TIMED_OUT] = JOBQ__COUNT_TIMED_OUT,
    [JOBQ_OUTCOME_CRASHED] = JOBQ__COUNT_CRASHED,
    [JOBQ_OUTCOME_LEASE_LOST] = -1,
    [JOBQ_OUTCOME_RELEASED] = JOBQ__COUNT_RELEASED,
    [JOBQ_OUTCOME_THROTTLED] = JOBQ__COUNT_RELEASED,
    [JOBQ_OUTCOME_CLEANUP_FAILED] = JOBQ__COUNT_CLEANUP_FAILED,
    [JOBQ_OUTCOME_STOPPED] = -1, /* cut short by a shutdown, which the worker counts itself */
    [JOBQ_OUTCOME_FAILED_BY_HANDLER] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_NOT_RETRYABLE] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_UNDECODABLE] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_UNKNOWN_NAME] = -1,
    [JOBQ_OUTCOME_UNSUPPORTED_VERSION] = -1,
    [JOBQ_OUTCOME_UNSTARTED] = -1,
    [JOBQ_OUTCOME_SUSPENDED] = -1,
};

int jobq__count_if_failed(jobq_queue *queue, int rc)
{
    if (jobq__queue_error_is_ambiguous(rc) || rc == JOBQ_ECONNECT || rc == JOBQ_EBUSY)
        queue->counters[JOBQ__COUNT_STORE_FAILURES]++;
    else if (rc == JOBQ_ELEASE)
        queue->counters[JOBQ__COUNT_LEASE_REJECTED]++;
    return rc;
}

bool jobq__queue_error_is_ambiguous(int rc)
{
    return rc == JOBQ_EUNKNOWN || rc == JOBQ_EIO || rc == JOBQ_ETIMEOUT || rc == JOBQ_EPROTO;
}

int64_t jobq_queue_counter(const jobq_queue *queue, size_t i, const char **name_out)
{
    if (name_out)
        *name_out = i < JOBQ__COUNTERS ? jobq__counter_names[i] : NULL;
    return queue && i < JOBQ__COUNTERS ? queue->counters[i] : 0;
}

/* ---- switching to another store -------------------------------------------------------------- */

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
