/* SPDX-License-Identifier: MIT
 *
 * Helpers for language bindings.
 *
 * The headers in jobqueue/sys/ are for bindings and the command line, not for applications. They
 * may change incompatibly between minor versions, so build a binding with the library it runs on.
 */
#ifndef JOBQUEUE_SYS_BINDING_H
#define JOBQUEUE_SYS_BINDING_H

#include <jobqueue/conf.h>
#include <jobqueue/control.h>
#include <jobqueue/flow.h>

JOBQ_BEGIN_DECLS

/* ---- options --------------------------------------------------------------------------------- */

/* Returns 0 if `name` is an option of this scope, or JOBQ_ECONF. @since 0.1 */
JOBQ_API int jobq_conf_check(jobq_conf *conf, const char *name);
/* Changes the JOBQ_STYLE_* of the option names that are given from now on. @since 0.1 */
JOBQ_API void jobq_conf_set_style(jobq_conf *conf, int style);
/* Sets an option to a PHP or Python value, which the binding describes as a jobq_token (payload.h).
 * Unlike the functions of conf.h it checks the type, so that "no" is not taken as a bool. A numeric
 * option accepts a string only if it is a keyword such as "auto", or with `numeric_strings`. A
 * string must be followed by a NUL.
 *
 * The kind JOBQ_NIL keeps the default. After a JOBQ_LIST, pass each element to jobq_conf_add_value.
 * For a value that fits no kind, such as an object, pass JOBQ_MAP. No option accepts that, so it
 * produces the type error.
 *
 * Both return what jobq_conf_set returns. If the type is wrong, *expected_out is a static
 * description of the right one ("a number") for the binding's own error. Otherwise it is NULL.
 * @since 0.1 */
JOBQ_API int jobq_conf_set_value(jobq_conf *conf, const char *name, const jobq_token *value,
                                 bool numeric_strings, const char **expected_out);
JOBQ_API int jobq_conf_add_value(jobq_conf *conf, const char *name, const jobq_token *element,
                                 const char **expected_out);
/* Copies the options that were set explicitly in `overrides` into `conf`. Returns 0, JOBQ_EINVAL if
 * the scopes differ, or JOBQ_ENOMEM. */
JOBQ_API int jobq_conf_merge(jobq_conf *conf, const jobq_conf *overrides);
/* Calls jobq_job_report_cost with a number or a numeric string, rounded up. Nil and an empty string
 * report nothing. @since 0.2 */
JOBQ_API int jobq_job_report_cost_value(jobq_job *job, const jobq_token *value, bool group_only);
/* Where help and the reference list an option. */
enum {
    JOBQ_OPTION_COMMON,
    JOBQ_OPTION_ADVANCED, /* rarely needed, and listed after the common options */
    JOBQ_OPTION_ALIAS,    /* Laravel's name for what other options do */
    JOBQ_OPTION_INTERNAL  /* set by the framework adapters, and not listed */
};
/* Describes an option, for help and documentation. The strings are static. */
typedef struct {
    const char *name, *type, *range, *description;
    const char *default_value;   /* NULL if there is none */
    const char *const *keywords; /* the values of the type "keyword", ending in NULL; else NULL */
    int scopes;                  /* bit mask of JOBQ_SCOPE_* */
    int category;                /* JOBQ_OPTION_* */
} jobq_option_info;
/* Gets the i-th option that is not internal. Returns false if `i` is out of range. */
JOBQ_API bool jobq_conf_describe(size_t i, jobq_option_info *info_out);

/* ---- queues ---------------------------------------------------------------------------------- */

/* How the host program's DSNs are resolved. */
typedef struct {
    /* Replaces getenv for $JOBQUEUE_DSN and $JOBQUEUE_DSN_<NAME>. It is called by jobq_queue_new,
     * and its result must stay valid until its next call in that thread. */
    char *(*get_variable)(const char *name);
    /* The working directory is a web server's, which workers do not share. The default store is
     * refused, and so is a relative path of a file that does not exist. */
    bool is_web_server;
} jobq_environment;
/* Applies to the whole process. Call it before the first queue is created. @since 0.1 */
JOBQ_API void jobq_environment_set(jobq_environment environment);

/* Points a handle that was created without a DSN at another connection (a name or a DSN), keeping
 * its options. The handle must not be in use by a thread, a running worker or a reserved job.
 * Returns JOBQ_EINVAL if it was created with a DSN, or an error of jobq_queue_new; the handle is
 * then unchanged. @since 0.1 */
JOBQ_API int jobq_queue_select(jobq_queue *queue, const char *connection);

/* For tests: points the handle at an empty memory store, keeping its options, or back at its own
 * store. Does nothing if that is a memory store. The handle must not be in use, as for
 * jobq_queue_select. Returns 0 or an error of jobq_queue_new. @since 0.1 */
JOBQ_API int jobq_queue_use_memory(jobq_queue *queue, bool enable);

/* A snapshot of the store's counters, by which a worker tells new restart requests from old ones. A
 * worker reads the mark when it is created, and obeys only later requests. Both numbers are -1 if
 * the mark is unknown. */
typedef struct {
    int64_t generation;      /* grows with each request to restart all workers */
    int64_t control_version; /* changes with each pause, resume, restart and cancellation */
} jobq_restart_mark;
/* Returns the current mark, or the unknown mark if the store is unavailable. @since 0.1 */
JOBQ_API jobq_restart_mark jobq_queue_restart_mark(jobq_queue *queue);

/* ---- flows ----------------------------------------------------------------------------------- */

/* Makes a flow validate its member jobs and callbacks without changing the store. A dry run and
 * jobq_flow_set_id let a caller report errors and the id at once, but store the flow after its own
 * database transaction. Has no effect after the first member.
 * @since 0.1 */
JOBQ_API void jobq_flow_set_dry_run(jobq_flow *flow);
/* Gives the flow the id of a dry run with the same members. Use each id only once. Returns 0, or
 * JOBQ_EINVAL if `id` is not a flow id or a member was already added. @since 0.1 */
JOBQ_API int jobq_flow_set_id(jobq_flow *flow, const char *id);
/* Keeps a copy of each member that is added from now on, so that the binding can fire job.pushed
 * for it once it is stored. @since 0.1 */
JOBQ_API void jobq_flow_track_members(jobq_flow *flow);
/* Returns the next tracked member that has been stored, or NULL. Call it until it returns NULL
 * after each jobq_flow_add and after the commit. The result describes the member as it was added;
 * its state is JOBQ_BLOCKED if it has dependencies. Free it with jobq_info_free. @since 0.1 */
JOBQ_API jobq_info *jobq_flow_next_stored(jobq_flow *flow);

/* ---- Redis scripts --------------------------------------------------------------------------- */

/* Like jobq_job_execute_fenced, for a statement that is encoded as for jobq_message_set_guard.
 * @since 0.1 */
JOBQ_API int jobq_job_execute_encoded(jobq_job *job, int format, const void *p, size_t n,
                                      jobq_param *value_out);

/* ---- secrets --------------------------------------------------------------------------------- */

/* Registers the plaintext of a secret that the application has just decrypted. From now on, "***"
 * replaces it in the error messages, stack traces and logs of all attempts that are running in this
 * process. The bytes are copied. Thread-safe. Returns 0 or JOBQ_ENOMEM. @since 0.1 */
JOBQ_API int jobq_secret_register(const char *plaintext, size_t n);
/* Masks those secrets in text that the caller stores or truncates itself. Returns a NUL-terminated
 * copy that lives as long as the job, or `text` itself if there is nothing to mask or `job` is
 * NULL. @since 0.1 */
JOBQ_API jobq_slice jobq_job_mask(jobq_job *job, jobq_slice text);
/* Like jobq_secret_register, for a string in those arguments of the job that are marked as
 * sensitive. Ignores one of less than 4 or more than 8192 bytes. Returns false if `job` is NULL or
 * already has 256 such values, or if out of memory. @since 0.1 */
JOBQ_API bool jobq_job_add_hidden_value(jobq_job *job, jobq_slice value);
/* Makes jobq_job_mask_message return "(hidden)" for the rest of the attempt. `job` may be NULL.
 * @since 0.1 */
JOBQ_API void jobq_job_hide_messages(jobq_job *job);
/* Like jobq_job_mask, for the message of an exception. @since 0.1 */
JOBQ_API jobq_slice jobq_job_mask_message(jobq_job *job, jobq_slice message);

/* ---- utilities ------------------------------------------------------------------------------- */

/* Converts a method's argument from seconds to milliseconds. A positive duration is never rounded
 * to zero, which would mean "off" or "forever". Returns 0, or JOBQ_EINVAL if the value is negative,
 * above 1e12 or NaN. `name` identifies the argument in that error. @since 0.1 */
JOBQ_API int jobq_seconds_to_ms(double seconds, const char *name, int64_t *ms_out);
/* Returns whether the bytes are valid UTF-8, which jobq_writer_str requires. @since 0.1 */
JOBQ_API bool jobq_is_utf8(const char *p, size_t n);
/* Like jobq_writer_map, but faster, because the map is not searched for duplicate keys. The caller
 * guarantees that it has none, not even 1 and "1" (rule A2). @since 0.2 */
JOBQ_API int jobq_writer_distinct_map(jobq_writer *w, size_t n);
/* Returns a number that is constant within a process and different in each forked child. Unlike
 * getpid(), it makes no system call. @since 0.1 */
JOBQ_API int64_t jobq_fork_generation(void);

/* Whether the loaded library suits these headers: it has the same minor version and is not older.
 * Call no other sys/ function unless this is true. */
#define JOBQ_LIBRARY_IS_COMPATIBLE()                 \
    (jobq_version_number() >= JOBQ_VERSION_NUMBER && \
     jobq_version_number() / 1000 == JOBQ_VERSION_NUMBER / 1000)

JOBQ_END_DECLS
#endif
