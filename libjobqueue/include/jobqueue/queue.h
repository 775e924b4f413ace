/* SPDX-License-Identifier: MIT
 *
 * Queue handles and the messages pushed through them.
 *
 * A handle (jobq_queue) gives access to all queues of one store. It has one connection, which it
 * opens on first use. It is not thread-safe. A forked process may keep using the handle: it opens
 * its own connection and leaves the parent's undisturbed.
 */
#ifndef JOBQUEUE_QUEUE_H
#define JOBQUEUE_QUEUE_H

#include <jobqueue/conf.h>
#include <jobqueue/job.h>
#include <jobqueue/payload.h>
#include <jobqueue/statement.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_queue jobq_queue;
typedef struct jobq_message jobq_message;

/* Creates a handle without connecting. Free *queue_out with jobq_queue_free.
 *
 * If `dsn` is NULL, $JOBQUEUE_DSN is used, or else "sqlite:jobqueue.db". Only a worker,
 * jobq_queue_reserve or a migration creates that file, and prints its path to stderr. Until then,
 * other calls fail with JOBQ_ECONF. A plain name instead of a DSN selects the connection in
 * $JOBQUEUE_DSN_<NAME>. `conf` has connection scope, may be NULL and is copied.
 *
 * Returns 0, JOBQ_ECONF for an unknown scheme or option, or another error code. @since 0.1 */
JOBQ_API int jobq_queue_new(const char *dsn, const jobq_conf *conf, jobq_queue **queue_out);
/* Creates a handle with the same resolved DSN and options but a separate connection, for example
 * for another thread. Free *clone_out with jobq_queue_free. Returns 0 or an error code, which is
 * JOBQ_EUNSUPPORTED for the memory store because its jobs live in one handle. @since 0.1 */
JOBQ_API int jobq_queue_clone(const jobq_queue *queue, jobq_queue **clone_out);
/* Writes pending metrics, closes the connection and frees the handle. Free its workers and reserved
 * jobs first. */
JOBQ_API void jobq_queue_free(jobq_queue *queue);
/* Returns the driver's name as a static string, such as "sqlite". */
JOBQ_API const char *jobq_queue_driver(const jobq_queue *queue);
/* Returns the connection's name, or "default" if it has none. */
JOBQ_API const char *jobq_queue_connection(const jobq_queue *queue);
/* Returns the DSN (borrowed) with its passwords masked. */
JOBQ_API const char *jobq_queue_dsn(const jobq_queue *queue);
/* Returns the default queue: the option `queue`, or "default". */
JOBQ_API const char *jobq_queue_default(const jobq_queue *queue);

/* Closes the connection now; the next call opens it again. A `memory:` store is then empty. */
JOBQ_API void jobq_queue_disconnect(jobq_queue *queue);

/* ---- messages (jobs to be pushed) ------------------------------------------------------------ */

/* Creates an empty message, or returns NULL if out of memory. Free it with jobq_message_free.
 * @since 0.1 */
JOBQ_API jobq_message *jobq_message_new(void);
JOBQ_API void jobq_message_free(jobq_message *m);
/* Clears the message and its options for reuse. The buffers are kept. */
JOBQ_API void jobq_message_reset(jobq_message *m);
/* Sets the job name, which is copied and must be 1 to 255 bytes of UTF-8 without control
 * characters. Returns 0, JOBQ_EINVAL or JOBQ_ENOMEM. */
JOBQ_API int jobq_message_set_name(jobq_message *m, const char *p, size_t n);
/* Returns the payload writer (borrowed), or NULL if out of memory. The payload is nil if nothing is
 * written. */
JOBQ_API jobq_writer *jobq_message_payload(jobq_message *m);
/* Sets an already encoded payload (JOBQ_FORMAT_*), which overrides the writer's output. The bytes
 * are copied now and validated by the push. Returns 0 or an error code. */
JOBQ_API int jobq_message_set_body(jobq_message *m, int format, const void *p, size_t n);
/* Copies a key and value into the job's context. Both must be UTF-8, keys must be unique, and the
 * whole context is limited to 8192 bytes. Returns 0, JOBQ_EINVAL or JOBQ_ENOMEM. */
JOBQ_API int jobq_message_add_context(jobq_message *m, const char *key, size_t key_n,
                                      const char *value, size_t value_n);
/* Returns the message's push options (borrowed). Change them with jobq_conf_set. */
JOBQ_API jobq_conf *jobq_message_options(jobq_message *m);

/* Sets a guard, which is a condition for the push: a Lua script that Redis evaluates atomically
 * with it. It is encoded like a payload in `format` (JOBQ_FORMAT_*), as a script, [script] or
 * [script, [parameter, ...]], and is copied. The guard passes unless it returns nil, false or 0.
 *
 * If the guard does not pass, the push stores nothing and fails with JOBQ_EGUARD. On other stores,
 * the push fails with JOBQ_EUNSUPPORTED. Returns 0, JOBQ_EINVAL, JOBQ_EPAYLOAD or JOBQ_ENOMEM.
 * @since 0.1 */
JOBQ_API int jobq_message_set_guard(jobq_message *m, int format, const void *p, size_t n);

/* These accessors describe the last push. The id is NULL before a push. If the push found an
 * existing job instead of storing a new one, it is that job's id. The result is a return value of
 * jobq_queue_push. The error is NULL on success. Pointers are borrowed until the message
 * changes. */
JOBQ_API const char *jobq_message_id(const jobq_message *m);
JOBQ_API int jobq_message_result(const jobq_message *m);
JOBQ_API const jobq_error *jobq_message_error(const jobq_message *m);
/* Returns the destination queue: the message's option `queue`, or else the handle's default. The
 * string is borrowed until the message is reset or that option changes. @since 0.1 */
JOBQ_API const char *jobq_message_queue(const jobq_message *m, const jobq_queue *queue);

/* The results of a push that are not errors. */
enum {
    JOBQ_PUSH_STORED = 0, /* the job was stored */
    /* Nothing was stored, as the options requested: another job has the unique key and on_duplicate
     * is "keep", or the id exists and `idempotent` is set. */
    JOBQ_PUSH_CONFLICT = 1,
    JOBQ_PUSH_REPLACED = 2 /* the job replaced a waiting job with the same unique key */
};

/* Pushes a message and waits for the store's confirmation. The caller still owns `m`. Returns
 * JOBQ_PUSH_STORED, JOBQ_PUSH_CONFLICT, JOBQ_PUSH_REPLACED or:
 *
 *     JOBQ_EFULL     the queue is at its capacity
 *     JOBQ_EGUARD    the guard did not pass
 *     JOBQ_EEXISTS   another job has the unique key and on_duplicate is "error", or the id exists
 *                    and `idempotent` is not set; jobq_error_subject is the existing job's id
 *     JOBQ_EUNKNOWN  the reply was lost, so the job (see jobq_message_id) may have been stored
 *
 * Validation and store errors are also possible. */
JOBQ_API int jobq_queue_push(jobq_queue *queue, jobq_message *m);
/* Pushes `n` messages. Each is accepted or rejected individually (see jobq_message_result). Up to
 * JOBQ_PUSH_CHUNK accepted messages are stored in a single operation.
 *
 * Returns the number of stored jobs, or an error code if the operation failed. Earlier chunks of a
 * larger bulk push may then have been stored, so check each message's result. */
JOBQ_API int jobq_queue_push_many(jobq_queue *queue, jobq_message *const *m, size_t n);
/* Recommended maximum count and total size for one call of jobq_queue_push_many. */
#define JOBQ_PUSH_CHUNK 500
#define JOBQ_PUSH_CHUNK_BYTES ((size_t)1 << 20)

/* ---- manual reservation ---------------------------------------------------------------------- */

/* Reserves one job for `lease_ms` (100 to 86400000) without a worker. It also does the maintenance
 * that is due, such as making delayed jobs ready. `queues` are tried in order; if `count` is 0, the
 * default queue is used.
 *
 * Returns 1 if a job was reserved, 0 if none is ready, or an error code. The caller must
 * acknowledge *job_out with jobq_job_settle and free it with jobq_job_free.
 *
 * If another worker's lease has expired, the call can block for up to ten seconds before it
 * requeues that worker's jobs. After an outage of the store, this gives a healthy worker time to
 * renew its lease. */
JOBQ_API int jobq_queue_reserve(jobq_queue *queue, const char *const *queues, size_t count,
                                int64_t lease_ms, jobq_job **job_out);

/* ---- capacity, counters and schema ----------------------------------------------------------- */

/* Limits the total number of waiting, reserved and dead jobs in a queue; 0 removes the
 * limit. The store enforces it on every push and never deletes existing jobs to meet it.
 * Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_queue_set_capacity(jobq_queue *queue, const char *name, size_t n,
                                     int64_t capacity);

/* Returns the handle's i-th in-process counter and sets *name_out to its name ("pushed",
 * "store_failures", ...), or to NULL if `i` is out of range. */
JOBQ_API int64_t jobq_queue_counter(const jobq_queue *queue, size_t i, const char **name_out);

/* Creates or upgrades the store's schema if necessary. Returns 0 or an error code. */
JOBQ_API int jobq_queue_migrate(jobq_queue *queue);
/* Returns the round-trip time to the store in microseconds, or an error code. */
JOBQ_API int64_t jobq_queue_ping(jobq_queue *queue);

/* For tests: moves the clock of a `memory:` store forward by `ms` (0 to ten years). Delays,
 * backoffs, deadlines, pauses and retention periods elapse, and due jobs become ready. Leases,
 * handler timeouts and the system clock are not affected. Returns 0, JOBQ_EINVAL, or
 * JOBQ_EUNSUPPORTED for any other store. @since 0.1 */
JOBQ_API int jobq_queue_advance_time(jobq_queue *queue, int64_t ms);

JOBQ_END_DECLS
#endif
