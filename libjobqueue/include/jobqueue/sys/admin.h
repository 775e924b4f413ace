/* SPDX-License-Identifier: MIT
 *
 * The administrative methods of the bindings' Queue classes, as operations that take their
 * arguments as data and return a document, a JSON-like tree of values. A binding only converts
 * values in both directions.
 *
 * An operation has the name of its method in snake_case, and the method's parameters in the same
 * order. The files in api/operations/ define them.
 */
#ifndef JOBQUEUE_SYS_ADMIN_H
#define JOBQUEUE_SYS_ADMIN_H

#include <jobqueue/filter.h>
#include <jobqueue/sys/fields.h>

JOBQ_BEGIN_DECLS

/* ---- documents ------------------------------------------------------------------------------- */

/* A copy of one value, which may be a list or a map. It does not depend on the queue handle. */
typedef struct jobq_document jobq_document;

/* Returns the document as a flat array of fields (borrowed). The first is the value itself. If that
 * is a list or a map, its contents follow, up to the matching end marker (fields.h). */
JOBQ_API const jobq_field *jobq_document_fields(const jobq_document *document);
/* Frees a document, which may be NULL. */
JOBQ_API void jobq_document_free(jobq_document *document);
/* Describes a job as a JOBQ_RECORD_JOB. If `payload_error` is not NULL, the document has that
 * message instead of the payload. Returns NULL if out of memory. @since 0.1 */
JOBQ_API jobq_document *jobq_info_document(const jobq_info *info, const char *payload_error);

/* ---- operations ------------------------------------------------------------------------------ */

/* The comments name the members of jobq_argument that hold the value. */
typedef enum {
    JOBQ_ARGUMENT_STRING,    /* `string`, without NUL bytes */
    JOBQ_ARGUMENT_ANY_ID,    /* `string`; an invalid id, even with a NUL byte, is just not found */
    JOBQ_ARGUMENT_STATE,     /* `string`: the `state` of a jobq_filter */
    JOBQ_ARGUMENT_KEY,       /* `string`: the key of a flow's member, or its position in decimal */
    JOBQ_ARGUMENT_IDS,       /* `ids` and `id_count`; the methods also accept a single id */
    JOBQ_ARGUMENT_BOOL,      /* `integer` is 0 or 1; never coerced, because "no" would be true */
    JOBQ_ARGUMENT_INT,       /* `integer` */
    JOBQ_ARGUMENT_EXACT_INT, /* `integer`; never coerced: 0.9 would become 0 (unlimited) */
    JOBQ_ARGUMENT_DURATION,  /* `integer`: milliseconds; the methods take seconds */
    JOBQ_ARGUMENT_OPTIONS    /* `options`, with the scope JOBQ_SCOPE_LIMIT */
} jobq_argument_type;

typedef struct {
    const char *name; /* in snake_case, for error messages */
    jobq_argument_type type;
    bool is_nullable;
    int64_t default_integer; /* the `integer` of an argument that is not set */
} jobq_parameter;

/* An argument, whose pointers are borrowed. One that is omitted or null is all zeros. */
typedef struct {
    bool is_set;
    const char *string; /* NUL-terminated */
    size_t length;      /* of `string`; required for the types STRING and ANY_ID */
    int64_t integer;
    const char *const *ids;
    size_t id_count;
    const jobq_conf *options;
} jobq_argument;

#define JOBQ_MAX_ARGUMENTS 20

typedef struct jobq_operation jobq_operation;

/* Returns the operation with this name, or NULL. @since 0.1 */
JOBQ_API const jobq_operation *jobq_operation_find(const char *name);
/* Returns the operation's i-th parameter, or NULL if `i` is out of range. @since 0.1 */
JOBQ_API const jobq_parameter *jobq_operation_parameter(const jobq_operation *operation, size_t i);
/* Runs the operation with one argument for each parameter. The arguments that the method requires
 * must be set.
 *
 * Returns 0 and the method's result in *document_out, or an error code. After an error, the
 * document is NULL, or a map of further properties for the exception, such as `ids`. Free it with
 * jobq_document_free in both cases. @since 0.1 */
JOBQ_API int jobq_operation_run(const jobq_operation *operation, jobq_queue *queue,
                                const jobq_argument *arguments, jobq_document **document_out);

/* ---- erasure --------------------------------------------------------------------------------- */

/* An erasure (see jobq_queue_apply) deletes one person's data: all jobs that match a filter such as
 * the tag user:42, and the data that derives from them. It needs a framework's help in two places:
 *
 * - The framework has records of its own, such as Laravel's failed_jobs table or Celery's results.
 * - A job can be embedded in another. In the Laravel chain [Mail(42), Mail(43)], the first job has
 *   the second in its payload, so deleting the first would lose the mail to user 43. Only the
 *   framework can read that payload.
 *
 * The framework's adapter provides this help by registering a jobq_eraser. */

/* Collects the jobs that are embedded in one outer job, during a call of `list_embedded`. */
typedef struct jobq_embedded_jobs jobq_embedded_jobs;

/* Reports one embedded job, so that the erasure can compare it with its filter. `message` has its
 * name, payload, tags and group.
 *
 * The embedded job inherits the tags and arguments of the outer job. If it derives from a different
 * job, name that job in the entry "$origin" of the message's context (doc/reference/payload.md).
 *
 * Set the message's id if the framework has assigned one. When a task fails, Celery stores its
 * error under the ids of the rest of its chain too. Erasing a dead outer job therefore also passes
 * the ids of its embedded jobs to `erase`.
 *
 * The call may change the message, which the caller frees. An invalid message fails the erasure.
 * @since 0.1 */
JOBQ_API void jobq_embedded_jobs_add(jobq_embedded_jobs *jobs, jobq_message *message);

/* A framework's callbacks. They run in the thread of the erasure. A callback that cannot do all of
 * its work writes the reason into `problem`.
 *
 * `list_embedded` and `job_deleted` are called only for marked jobs. The adapter marks a job when
 * pushing it, by setting the entry "$eraser" of the job's context to the name in `framework`. */
typedef struct {
    const char *framework; /* the framework's name; borrowed */
    /* Deletes the framework's records that match the filter's queue, name, tag, arg, group and
     * search, or that belong to one of the erased jobs in `ids`. Returns their number. A dry run
     * only counts them. The callback may use the queue handle. */
    int64_t (*erase)(void *user_data, const jobq_filter *filter, const jobq_slice *ids,
                     size_t id_count, bool dry_run, char problem[JOBQ_SKIP_REASON_SIZE]);
    /* Calls jobq_embedded_jobs_add for each job that is embedded in `job`. It may be called several
     * times for one job. If the callback is NULL or reports a problem, `job` is not deleted. */
    void (*list_embedded)(void *user_data, const jobq_info *job, jobq_embedded_jobs *out,
                          char problem[JOBQ_SKIP_REASON_SIZE]);
    /* Optional. Releases the locks of a deleted job and updates its batch, as the framework would
     * have done when the job ended. It is called if the job was still waiting, or was dead but its
     * `failed` callback had not run yet. It is never called in a dry run. */
    void (*job_deleted)(void *user_data, const jobq_info *job, char problem[JOBQ_SKIP_REASON_SIZE]);
    void *user_data;
} jobq_eraser;

/* Replaces the handle's eraser with a copy of `eraser`, which may be NULL. @since 0.1 */
JOBQ_API void jobq_queue_set_eraser(jobq_queue *queue, const jobq_eraser *eraser);

/* ---- diagnostics ----------------------------------------------------------------------------- */

/* Runs the health checks of jobq_queue_doctor, but reuses job counts that the caller has cached.
 * `get_stats` writes the JOBQ_STATS values of the queue `name`. If it is NULL or returns false, the
 * queue's jobs are counted in the store. @since 0.1 */
JOBQ_API int jobq_queue_doctor_with_stats(
    jobq_queue *queue, bool (*get_stats)(void *user_data, const char *name, int64_t *values_out),
    void (*found)(void *user_data, const jobq_finding *finding), void *user_data);

JOBQ_END_DECLS
#endif
