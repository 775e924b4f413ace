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
    JOBQ_ARGUMENT_AGE,       /* a DURATION, or with `is_time` a Unix time in milliseconds */
    JOBQ_ARGUMENT_TIME,      /* `integer`: Unix milliseconds; the methods take a date or seconds */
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
    bool is_set, is_time;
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

/* ---- deletions ------------------------------------------------------------------------------- */

/* Lets a framework remove its own records of deleted jobs, such as Laravel's failed_jobs rows.
 *
 * It is called after each batch of a deletion or of jobq_queue_clear, but never in a dry run.
 * `jobs` are the deleted jobs as they were before. A done job may be a summary without a payload.
 * The listener may use the handle. If it cannot do all of its work, it says in `problem` what
 * remains, and the action stops with JOBQ_ECALLBACK. */
typedef void jobq_deletion_listener(void *user_data, const jobq_info *const *jobs, size_t count,
                                    char problem[JOBQ_SKIP_REASON_SIZE]);

/* Replaces the handle's listener. NULL removes it. A clone starts without one. @since 0.1 */
JOBQ_API void jobq_queue_set_deletion_listener(jobq_queue *queue, jobq_deletion_listener *listener,
                                               void *user_data);
/* Whether the handle has a listener. @since 0.1 */
JOBQ_API bool jobq_queue_has_deletion_listener(const jobq_queue *queue);

/* ---- diagnostics ----------------------------------------------------------------------------- */

/* Runs the health checks of jobq_queue_doctor, but reuses job counts that the caller has cached.
 * `get_stats` writes the JOBQ_STATS values of the queue `name`. If it is NULL or returns false, the
 * queue's jobs are counted in the store. With `hide_payloads`, no finding quotes the value of an
 * argument. @since 0.1 */
JOBQ_API int jobq_queue_doctor_with_stats(
    jobq_queue *queue, bool hide_payloads,
    bool (*get_stats)(void *user_data, const char *name, int64_t *values_out),
    void (*found)(void *user_data, const jobq_finding *finding), void *user_data);

JOBQ_END_DECLS
#endif
