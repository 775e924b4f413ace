/* SPDX-License-Identifier: MIT
 *
 * Internal declarations of the PHP extension. classes/ implements the PHP classes, codec/ converts
 * between PHP values and the library's types, and worker/ runs user code for the worker.
 *
 * A function that returns FAILURE has thrown an exception.
 */
#ifndef PHP_JOBQUEUE_H
#define PHP_JOBQUEUE_H

#include <php.h>

#include <ext/spl/spl_exceptions.h>
#include <zend_exceptions.h>
#include <zend_interfaces.h>

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/fields.h>
#include <jobqueue/sys/persistent.h>
#include <jobqueue/sys/worker.h>

extern zend_module_entry jobqueue_module_entry;
#define phpext_jobqueue_ptr &jobqueue_module_entry

#if defined(ZTS) && defined(COMPILE_DL_JOBQUEUE)
ZEND_TSRMLS_CACHE_EXTERN()
#endif

enum { PHP_JOBQ_NO_DELAY = -1 };        /* a delay_ms that the application did not specify */
enum { PHP_JOBQ_MAX_VALUE = 64 << 20 }; /* the largest possible payload limit, in bytes */

typedef struct php_jobq_attempt php_jobq_attempt;

/* The path to a value in a payload: a linked list on the stack, formatted only for errors. */
typedef struct php_jobq_path {
    const struct php_jobq_path *parent;
    zend_string *key; /* NULL if `index` applies */
    zend_long index;
    unsigned depth;
} php_jobq_path;

ZEND_BEGIN_MODULE_GLOBALS(jobqueue)
php_jobq_attempt *attempt; /* the running attempt, or NULL */
jobq_reader *reader;       /* shared, because decoding is never re-entered */
struct php_jobq_queue *queues;
jobq_connection_cache *connections; /* persistent connections; outlives the request */
bool worker_running;                /* only one worker may run per process */
HashTable *as_jobs;                 /* cache: class name -> parsed #[AsJob] */
uint32_t files_reported;            /* included files already reported to `work --reload` */
HashTable database_handles;         /* object handles; see worker/database_list.c */
bool saves_signals;                 /* a job or event is being processed */
HashTable *saved_signals;           /* what it has replaced, or NULL; see worker/signals.c */
ZEND_END_MODULE_GLOBALS(jobqueue)
ZEND_EXTERN_MODULE_GLOBALS(jobqueue)
#define JQG(v) ZEND_MODULE_GLOBALS_ACCESSOR(jobqueue, v)

/* ---- classes --------------------------------------------------------------------------------- */

extern zend_class_entry *php_jobq_ce_queue, *php_jobq_ce_worker, *php_jobq_ce_next,
    *php_jobq_ce_job, *php_jobq_ce_job_info, *php_jobq_ce_stats, *php_jobq_ce_event,
    *php_jobq_ce_console, *php_jobq_ce_bigint, *php_jobq_ce_bytes, *php_jobq_ce_as_job,
    *php_jobq_ce_state;
extern zend_class_entry *php_jobq_ce_exception_interface, *php_jobq_ce_not_retryable,
    *php_jobq_ce_queue_exception, *php_jobq_ce_store_error, *php_jobq_ce_outcome_unknown,
    *php_jobq_ce_duplicate_job, *php_jobq_ce_lease_lost, *php_jobq_ce_payload_error,
    *php_jobq_ce_not_found, *php_jobq_ce_job_timeout, *php_jobq_ce_job_stop,
    *php_jobq_ce_retry_after, *php_jobq_ce_queue_full, *php_jobq_ce_guard_failed,
    *php_jobq_ce_job_dead, *php_jobq_ce_wait_timeout, *php_jobq_ce_uncommitted,
    *php_jobq_ce_suspended, *php_jobq_ce_signal_timed_out, *php_jobq_ce_step_failed,
    *php_jobq_ce_child_failed, *php_jobq_ce_invalid_step_value;

void php_jobq_register_exceptions(void);
void php_jobq_register_queue(void);
void php_jobq_register_worker(void);
void php_jobq_register_pools(void);
void php_jobq_register_next(void);
void php_jobq_register_job(void);
void php_jobq_register_step(void);
void php_jobq_register_job_info(void);
void php_jobq_register_stats(void);
void php_jobq_register_flow_info(void);
void php_jobq_register_event(void);
void php_jobq_register_console(void);
void php_jobq_register_value_types(void);
void php_jobq_register_as_job(void);
void php_jobq_register_as_job_types(void);
void php_jobq_register_state(void);
void php_jobq_register_transactions(void);
void php_jobq_register_dashboard(void);
/* Initialize an UncommittedTransaction, or return its message. */
void php_jobq_uncommitted_init(zend_object *exception, const zend_string *connection);
zend_string *php_jobq_uncommitted_message(const zend_string *connection);

typedef struct php_jobq_queue {
    jobq_queue *queue;
    struct php_jobq_queue *next, **link; /* list of all Queue objects in the request */
    jobq_message *message;               /* reused by every push */
    jobq_conf *extras; /* additional camelCase push options; allocated on first use */
    zval listeners;    /* event name -> list of callables, or undefined */
    /* Set in the result of using(), whose `queue` is a view: the original Queue, and the PDO or
     * callable. */
    zval parent, connection;
    bool is_executing; /* the connection is running a statement of this view */
    zend_object std;
} php_jobq_queue;

typedef struct {
    zend_string *name;
    zval callable;            /* a callable, or the name of a class or container service */
    zval failed;              /* the failure hook, or undefined */
    zend_class_entry *as_job; /* the #[AsJob] class to build from the payload, or NULL */
} php_jobq_handler;

typedef struct {
    jobq_worker *worker;
    zval queue;                 /* the Queue object: outlives the worker */
    php_jobq_handler *handlers; /* same indexes as in the library */
    uint32_t handler_count, handler_capacity;
    zval resolver, middleware, listeners;
    zval pools;           /* from php_jobq_pools_read, or undefined */
    zval output;          /* the constructor's `output` option, if it is a stream or callable */
    zval output_callable; /* the output callable of the current run */
    /* muted: the output callable must not be called. output_fatal: that callable had a fatal error,
     * so the process ends as soon as the library returns. */
    bool muted, output_fatal;
    int exit_status; /* status that user code passed to exit() in inline mode */
    bool child;      /* this process is a child of the master */
    bool started;    /* an inline run has fired child.started */
    /* The set of connections that have not been idle since the run began, or NULL. */
    HashTable *foreign_databases;
    /* The set of MySQL connections that had autocommit on at the last check, or NULL. */
    HashTable *autocommit_databases;
    zend_object std;
} php_jobq_worker;

/* A HANDLER job is settled by the worker after its handler ends. A RESERVED job comes from
 * Queue::reserve() and is settled immediately by its methods. An EVENT job is read-only. */
enum { PHP_JOBQ_HANDLER, PHP_JOBQ_RESERVED, PHP_JOBQ_EVENT };

typedef struct {
    jobq_job *job; /* NULL once it has ended */
    int kind;
    bool decided; /* release, fail or delete was called */
    bool lost;    /* RESERVED: the lease was lost */
    jobq_outcome decision;
    int64_t delay_ms;
    zval on_interrupt;            /* the callback of Job::onInterrupt(), or undefined */
    zval defers;                  /* list of callables, or undefined */
    zval queue;                   /* RESERVED: the Queue object it came from */
    zval step_guard;              /* the callback of Job::guardSteps(), or undefined */
    const char *running_step;     /* the name of the step whose function is running, or NULL */
    HashTable *foreign_databases; /* RESERVED: from php_jobq_transactions_snapshot() */
    zend_object std;
} php_jobq_job;

#define PHP_JOBQ_FROM(type, object) ((type *)((char *)(object)-offsetof(type, std)))
#define php_jobq_queue_from(object) PHP_JOBQ_FROM(php_jobq_queue, object)
#define php_jobq_worker_from(object) PHP_JOBQ_FROM(php_jobq_worker, object)
#define php_jobq_job_from(object) PHP_JOBQ_FROM(php_jobq_job, object)

/* Sets up the handlers of a class that has a native part and cannot be cloned. */
static inline void php_jobq_handlers_init(zend_object_handlers *handlers, int offset,
                                          zend_object_free_obj_t free_obj,
                                          zend_object_get_gc_t get_gc)
{
    *handlers = std_object_handlers;
    handlers->offset = offset;
    handlers->free_obj = free_obj;
    handlers->get_gc = get_gc;
    handlers->clone_obj = NULL;
}

/* Returns the named arguments collected by a variadic parameter, or NULL. */
static inline HashTable *php_jobq_named_arguments(zend_execute_data *execute_data)
{
    return EX_CALL_INFO() & ZEND_CALL_HAS_EXTRA_NAMED_PARAMS ? EX(extra_named_params) : NULL;
}

static inline const char *php_jobq_connection_name(const php_jobq_worker *worker)
{
    return jobq_queue_connection(php_jobq_queue_from(Z_OBJ(worker->queue))->queue);
}

/* Return the native part of the object. Throw and return NULL if its constructor was not called. */
php_jobq_queue *php_jobq_queue_get(zval *object);
/* The same for the push methods, which use a view instead of its parent. */
php_jobq_queue *php_jobq_queue_get_pusher(zval *object);
/* Returns the parent of a view, and otherwise `queue`. */
static inline php_jobq_queue *php_jobq_queue_root(php_jobq_queue *queue)
{
    return Z_ISUNDEF(queue->parent) ? queue : php_jobq_queue_from(Z_OBJ(queue->parent));
}
php_jobq_worker *php_jobq_worker_get(zval *object);
/* Closes the connection of every Queue, so that no child inherits one. They reopen on next use. */
void php_jobq_queues_disconnect(void);

/* Creates a Job and takes ownership of `payload`. It owns `job` only if `kind` is RESERVED. */
void php_jobq_job_make(zval *out, jobq_job *job, int kind, zval *payload);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void php_jobq_job_detach(php_jobq_job *job);
/* Returns the Queue that the job came from. Throws and returns NULL if its handler has ended. */
php_jobq_queue *php_jobq_job_queue(php_jobq_job *job);
void php_jobq_job_info_make(zval *out, const jobq_info *info, bool with_payload);
/* Creates a RecordedException from a dead job's last error, or null if there is none. */
void php_jobq_recorded_make(zval *out, const jobq_info *info);
/* `minutes` may be NULL if minute_count is 0. */
void php_jobq_stats_make(zval *out, const char *name, size_t n, const int64_t *values,
                         const jobq_metrics *minutes, size_t minute_count);
/* `job` and `data` are borrowed and may be NULL. */
void php_jobq_event_make(zval *out, const char *name, zval *job, const char *queue, size_t queue_n,
                         const char *connection, zval *data);
void php_jobq_state_make(zval *out, jobq_state state);
bool php_jobq_state_value(zend_object *state, jobq_state *out);
/* Sets the i-th declared property of a new object and takes ownership of the value. */
static inline void php_jobq_init_property(zend_object *object, uint32_t i, zval *value)
{
    ZVAL_COPY_VALUE(OBJ_PROP_NUM(object, i), value);
}

/* ---- jobqueue.c ------------------------------------------------------------------------------ */

/* Replace and restore the implementation of a built-in function, if it exists. */
void php_jobq_wrap_function(const char *name, zif_handler wrapper, zif_handler *original_out);
void php_jobq_unwrap_function(const char *name, zif_handler wrapper, zif_handler original);

/* ---- error.c --------------------------------------------------------------------------------- */

/* Creates the exception for `err`, or for the last error if `err` is NULL. Usage errors become
 * \ValueError. */
void php_jobq_error_make(zval *out, const jobq_error *err);
/* Throws the library's last error, unless an exception is already pending. Returns FAILURE. */
zend_result php_jobq_throw_last(void);
/* Throws the last error and returns FAILURE if the library's return code `rc` is negative. */
static inline zend_result php_jobq_check(int64_t rc)
{
    return UNEXPECTED(rc < 0) ? php_jobq_throw_last() : SUCCESS;
}
/* Throws an exception of class `ce` and returns FAILURE. */
zend_result php_jobq_throw(zend_class_entry *ce, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 2, 3);
#define php_jobq_throw_usage(...) php_jobq_throw(zend_ce_value_error, __VA_ARGS__)
#define php_jobq_throw_type(...) php_jobq_throw(zend_ce_type_error, __VA_ARGS__)
#define php_jobq_throw_logic(...) php_jobq_throw(spl_ce_LogicException, __VA_ARGS__)
/* These throw a QueueException or one of its subclasses. */
void php_jobq_throw_unsupported(const char *fmt, ...) ZEND_ATTRIBUTE_FORMAT(printf, 1, 2);
void php_jobq_throw_payload(zend_string *path, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 2, 3);
void php_jobq_throw_not_found(zval *ids, const char *fmt, ...) ZEND_ATTRIBUTE_FORMAT(printf, 2, 3);
void php_jobq_throw_interrupt(int kind, jobq_job *job);
void php_jobq_throw_lease_lost(void);
/* Moves the pending exception into `out` and clears it. */
void php_jobq_error_take(zval *out);
/* Throws the exception for an error code returned by jobq_queue_wait(). */
void php_jobq_throw_wait(int rc, const char *id, const jobq_info *info);
void php_jobq_set_error_code(zend_object *exception, const char *error_code);
/* Reads a built-in property, such as ZEND_STR_MESSAGE, of any Throwable. Runs no user code. */
zval *php_jobq_exception_property(zend_object *exception, zend_known_string_id name, zval *rv);
zend_object *php_jobq_exception_previous(zend_object *exception); /* or NULL */

/* ---- options.c ------------------------------------------------------------------------------- */

/* Set options, and fail on an invalid name or value. A null value keeps the default. */
zend_result php_jobq_conf_set(jobq_conf *conf, const char *name, zval *value);
zend_result php_jobq_conf_named(jobq_conf *conf, zend_string *name, zval *value);
/* Builds an option set from camelCase options, omitting `except` (may be NULL), which the caller
 * handles itself. Returns NULL after throwing. */
jobq_conf *php_jobq_conf_new(int scope, HashTable *options, const char *except);
/* Converts seconds to milliseconds. Rejects negative values and NaN. */
zend_result php_jobq_seconds(double seconds, const char *name, int64_t *ms_out);

/* Parses a bool parameter without type coercion, regardless of strict_types. */
#define PHP_JOBQ_PARAM_FLAG(dest)                                  \
    Z_PARAM_PROLOGUE(0, 0);                                        \
    if (Z_TYPE_P(_arg) != IS_TRUE && Z_TYPE_P(_arg) != IS_FALSE) { \
        _expected_type = Z_EXPECTED_BOOL;                          \
        _error_code = ZPP_ERROR_WRONG_ARG;                         \
        break;                                                     \
    }                                                              \
    (dest) = Z_TYPE_P(_arg) == IS_TRUE;

/* Converts "retry_until" to "retryUntil" and returns the length. */
size_t php_jobq_camel(const char *snake, char *out, size_t size);
zend_string *php_jobq_snake(zend_string *camel); /* the inverse conversion */
double php_jobq_now(void);                       /* monotonic, seconds */

typedef struct {
    const char **names;
    zval list; /* owns the strings */
    size_t count;
} php_jobq_names;
/* Reads queue names from a comma-separated string or a list of strings. */
zend_result php_jobq_names_read(php_jobq_names *names, HashTable *list, zend_string *comma_list);
void php_jobq_names_free(php_jobq_names *names);

/* ---- classes/queue_push.c -------------------------------------------------------------------- */

/* Fills a message from a name and payload, or from a job object. */
zend_result php_jobq_message_fill(jobq_message *m, zval *job, zval *payload);
/* Fills a message from an item like those of pushMany() (classes/queue_push_many.c). */
zend_result php_jobq_message_fill_item(php_jobq_queue *queue, jobq_message *m, zval *item);
/* Sets a named push option, including context and guard. Call php_jobq_extras_begin() first. */
zend_result php_jobq_message_option(php_jobq_queue *queue, jobq_message *m, zend_string *name,
                                    zval *value);
/* begin resets queue->extras, and end merges the options collected there into the message. */
zend_result php_jobq_extras_begin(php_jobq_queue *queue);
zend_result php_jobq_extras_end(php_jobq_queue *queue, jobq_message *m);
void php_jobq_fire_pushed(php_jobq_queue *queue, const jobq_message *m, zval *job);
/* Fires job.pushed for the members that the flow has stored since the last call. */
void php_jobq_fire_stored_members(php_jobq_queue *queue, jobq_flow *flow);

/* ---- classes/queue_flows.c, flow_info.c ------------------------------------------------------ */

void php_jobq_flow_info_make(zval *out, const jobq_flow_status *status);
/* Converts a string or int to the key of a flow's member, which the caller must release. */
zend_result php_jobq_member_key(zval *value, const char *argument, zend_string **key_out);
/* Decodes the result, or throws the library's error if `rc` is negative. */
void php_jobq_return_flow_result(int rc, const jobq_flow_result *result, zval *return_value);
/* Returns a NULL-terminated array with a message for each item, or NULL after throwing. */
jobq_message **php_jobq_messages_new(php_jobq_queue *queue, HashTable *items);
void php_jobq_messages_free(jobq_message **messages);

/* ---- classes/as_job.c, as_job_flatten.c, as_job_build.c -------------------------------------- */

enum {
    PHP_JOBQ_AS_NAME,
    PHP_JOBQ_AS_QUEUE,
    PHP_JOBQ_AS_TRIES,
    PHP_JOBQ_AS_TIMEOUT,
    PHP_JOBQ_AS_BACKOFF,
    PHP_JOBQ_AS_PRIORITY,
    PHP_JOBQ_AS_DELAY,
    PHP_JOBQ_AS_EXPIRES,
    PHP_JOBQ_AS_VERSION,
    PHP_JOBQ_AS_UNIQUE,
    PHP_JOBQ_AS_GROUP,
    PHP_JOBQ_AS_CRON,
    PHP_JOBQ_AS_EVERY,
    PHP_JOBQ_AS_TIMEZONE,
    PHP_JOBQ_AS_MISSED,
    PHP_JOBQ_AS_OVERLAP,
    PHP_JOBQ_AS_FIELDS
};

typedef struct {
    zval fields[PHP_JOBQ_AS_FIELDS]; /* undefined = not given */
} php_jobq_as_job;

/* Returns the class's #[AsJob] arguments, cached per request. Throws if the attribute is
 * missing. */
const php_jobq_as_job *php_jobq_as_job_of(zend_class_entry *ce);
zend_result php_jobq_as_job_fill(jobq_message *m, zend_object *object);
/* Returns whether the class (may be NULL) has the attribute #[AsJob]. */
bool php_jobq_is_job_class(const zend_class_entry *ce);
zend_long php_jobq_as_job_version(const php_jobq_as_job *entry);
/* Returns the attribute's handler options, which the caller frees, or NULL after throwing. */
jobq_conf *php_jobq_as_job_options(const php_jobq_as_job *entry);
/* Declares the schedule of a job class with the worker, if its attribute has one. */
zend_result php_jobq_as_job_declare(jobq_worker *worker, const zend_class_entry *ce,
                                    const php_jobq_as_job *entry);
/* Converts a job object to its payload. May run user code. On failure, there is nothing to free. */
zend_result php_jobq_as_job_flatten(zend_object *object, zval *out);
/* Constructs a job object from its payload. On failure, *mismatch_out is true if the payload does
 * not match the constructor's parameters, and false if user code threw. */
zend_result php_jobq_as_job_build(zend_class_entry *ce, zval *payload, zval *out,
                                  bool *mismatch_out);

/* ---- classes/as_job_types.c ------------------------------------------------------------------ */

/* How the objects of a class are stored as constructor arguments of a job. */
typedef enum {
    PHP_JOBQ_CLASS_UNSUPPORTED,
    PHP_JOBQ_CLASS_BUILT_IN,     /* dates, stdClass, BigInt and Bytes: as in any payload */
    PHP_JOBQ_CLASS_ENUM,         /* the case's value, or its name if the enum is not backed */
    PHP_JOBQ_CLASS_VALUE_OBJECT, /* a map of the constructor parameters */
    PHP_JOBQ_CLASS_CUSTOM        /* the result of PayloadValue::toPayload() */
} php_jobq_class_kind;

/* The declared type of a constructor parameter, or of the elements of an array parameter. */
typedef struct {
    zend_type type;
    zend_string *parameter;
    zend_class_entry *scope; /* the class that declares the constructor */
} php_jobq_declared;

php_jobq_class_kind php_jobq_class_kind_of(const zend_class_entry *ce);
/* These describe the parameters of the class's constructor. */
uint32_t php_jobq_parameter_count(const zend_class_entry *ce);
bool php_jobq_has_parameter(const zend_class_entry *ce, const char *name, size_t n);
php_jobq_declared php_jobq_parameter(const zend_class_entry *ce, uint32_t i);
/* Reads #[ArrayOf] of the i-th parameter. Without the attribute, out->type is not set. */
zend_result php_jobq_element_type(const zend_class_entry *ce, uint32_t i, php_jobq_declared *out);
/* Returns the case that is stored as `value`, or NULL. */
zend_object *php_jobq_enum_case(zend_class_entry *ce, const zval *value);
/* Returns whether the type accepts the value as it is, so that no object has to be built: the
 * parameter has no type, or its type includes the value's built-in type (such as int or array). */
bool php_jobq_accepts_unchanged(const php_jobq_declared *declared, const zval *value);
/* Returns the class in the type through which the object can be rebuilt, or NULL. */
zend_class_entry *php_jobq_class_for_object(const php_jobq_declared *declared,
                                            const zend_object *object);
/* Returns the class to build from a stored value, or NULL. In a union type, the first class that
 * fits the value wins: an enum that has this case, or a value object that has these keys. If none
 * fits, returns the first class that is stored as the same PHP type (such as string or array), so
 * that the error can say what is wrong with the value. */
zend_class_entry *php_jobq_class_for_value(const php_jobq_declared *declared, const zval *value);
/* Throws a PayloadException that names the parameter and both types, and returns FAILURE. */
zend_result php_jobq_reject_type(const php_jobq_declared *declared, const zval *value,
                                 const php_jobq_path *location, const char *explanation);
/* Adds null to an array under `key`, or under `index` if `key` is NULL, and returns the element. */
static inline zval *php_jobq_add_null(zval *array, zend_string *key, zend_ulong index)
{
    return key ? zend_hash_lookup(Z_ARRVAL_P(array), key)
               : zend_hash_index_lookup(Z_ARRVAL_P(array), index);
}

/* ---- codec/value_write.c, value_read.c, result.c --------------------------------------------- */

/* Serializes a value. Throws PayloadException with the path of an unsupported value. */
zend_result php_jobq_encode(jobq_writer *w, zval *value);
/* Throws a PayloadException whose message starts with the path, and returns FAILURE. */
zend_result php_jobq_reject_value(const php_jobq_path *location, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 2, 3);
/* Sets the job's result. Does nothing if the job is not retained after completion. */
zend_result php_jobq_result_set(jobq_job *job, zval *result);
/* Like php_jobq_result_set(), but records an error with the job instead of throwing. */
void php_jobq_result_set_or_report(jobq_job *job, zval *result);
bool php_jobq_is_utf8(const char *p, size_t n);
bool php_jobq_is_decimal(const char *p, size_t n);
/* Reads a date object as Unix time. Returns false if the object is not initialized. */
bool php_jobq_time_read(zval *object, int64_t *seconds_out, uint32_t *microseconds_out);
/* Returns 0 or a negative library error code. Never throws. */
int php_jobq_decode(int format, const void *p, size_t n, bool maps_as_objects, zval *out);
void php_jobq_time_make(zval *out, int64_t seconds, uint32_t microseconds);
void php_jobq_time_from_ms(zval *out, int64_t ms);
/* Creates a BigInt or Bytes object and takes ownership of `string`. */
void php_jobq_value_type_make(zval *out, zend_class_entry *ce, zend_string *string);

/* ---- codec/statement.c ----------------------------------------------------------------------- */

typedef struct {
    jobq_statement statement; /* borrows its strings from the zval */
    jobq_param *params;
} php_jobq_statement;
/* Reads [SQL] or [SQL, [parameter, ...]], or a plain string if allow_string is set. `argument` is
 * the name used in errors. There is nothing to free after a failure. */
zend_result php_jobq_statement_read(const char *argument, bool allow_string, zval *value,
                                    php_jobq_statement *out);
void php_jobq_statement_free(php_jobq_statement *statement);
void php_jobq_statement_make(zval *out, const jobq_statement *statement);
void php_jobq_param_make(zval *out, const jobq_param *param);
/* Converts the `placeholders` argument to JOBQ_PLACEHOLDER_*. */
zend_result php_jobq_placeholders(zend_string *style, int *out);

/* ---- codec/fields.c -------------------------------------------------------------------------- */

/* Collects the fields of a library record (see jobqueue/sys/fields.h) in `array`. */
typedef struct {
    zval array;
    HashTable *arrays[JOBQ_FIELD_MAX_DEPTH + 1]; /* `array` and the open arrays nested in it */
    int depth;
    jobq_field_visitor visitor;
} php_jobq_record;

/* Creates the array and returns a visitor that fills it. The caller owns the array. */
const jobq_field_visitor *php_jobq_record_begin(php_jobq_record *record);
/* Creates an object with the record's fields as properties, and frees the array. */
void php_jobq_record_to_object(php_jobq_record *record, zend_class_entry *ce, zval *out);

/* Returns the i-th counter and sets *name. Leaves *name unchanged if i is out of range. */
typedef int64_t (*php_jobq_counter)(const void *source, size_t i, const char **name);
void php_jobq_counters(zval *out, php_jobq_counter get, const void *source);

typedef struct {
    const char *key, *value;
    size_t key_n, value_n;
} php_jobq_pair;

/* Builds a context array. `get` returns false after the last pair. */
void php_jobq_context(zval *out, bool (*get)(const void *source, size_t i, php_jobq_pair *pair),
                      const void *source);

/* ---- worker/callback.c: protected calls ------------------------------------------------------ */

/* A protected call runs user code and catches exit() and fatal errors. This is how it ended. After
 * THREW, EG(exception) is pending. After EXITED, *status_out holds the argument of exit(). After
 * FATAL, the process must end. */
typedef enum {
    PHP_JOBQ_RETURNED,
    PHP_JOBQ_THREW,
    PHP_JOBQ_EXITED,
    PHP_JOBQ_FATAL
} php_jobq_call_status;

/* Must be called once before the first protected call. */
void php_jobq_fork_startup(void);
/* Runs `body` under zend_try. A process forked inside `body` exits instead of returning. */
php_jobq_call_status php_jobq_protected_call(void (*body)(void *argument), void *argument,
                                             int *status_out);
void php_jobq_method_callable(zval *out, zval *object, const char *method);
/* Calls a callable. Surplus arguments are dropped for internal functions, which reject them. */
zend_result php_jobq_call(zval *callable, uint32_t n, zval *arguments, zval *result);
/* Throw a TypeError and return FAILURE if the function (may be NULL) or callable contains yield. */
zend_result php_jobq_reject_generator(const zend_function *function);
zend_result php_jobq_reject_generator_callable(zval *callable);
/* Formats the last PHP error into a buffer without allocating memory. */
size_t php_jobq_last_error(char *out, size_t size);
/* Writes the pending exception to PHP's error log and clears it. */
void php_jobq_report_exception(const char *source);
void php_jobq_report(const char *fmt, ...) ZEND_ATTRIBUTE_FORMAT(printf, 1, 2);
/* Flushes the output and exits without running PHP's shutdown sequence. */
ZEND_COLD void php_jobq_exit_process(int status);
void php_jobq_end_output(void);

/* ---- worker/events.c ------------------------------------------------------------------------- */

/* Adds a listener, and fails on an unknown event. `producer` is true for a Queue's events. */
zend_result php_jobq_listen(zval *listeners, zend_string *name, zval *callable, bool producer);
static inline zval *php_jobq_listeners(zval *listeners, const char *name, size_t n)
{
    return Z_TYPE_P(listeners) == IS_ARRAY ? zend_hash_str_find(Z_ARRVAL_P(listeners), name, n)
                                           : NULL;
}
/* Calls an event's listeners in order, and rolls back the transactions that each has left open.
 * With stop_on_error, the first exception ends the calls and stays pending. Otherwise exceptions
 * are logged. */
php_jobq_call_status php_jobq_fire(php_jobq_worker *worker, const char *name, zval *job,
                                   const char *queue, size_t queue_n, zval *data,
                                   bool stop_on_error, int *status_out);
/* Calls the listeners of `looping`, and sets *vetoed_out if one returned false. */
php_jobq_call_status php_jobq_fire_looping(php_jobq_worker *worker, bool *vetoed_out,
                                           int *status_out);
/* Calls the listeners of a Queue's event, and logs their exceptions. */
php_jobq_call_status php_jobq_fire_producer(php_jobq_queue *producer, const char *name,
                                            const char *queue, size_t queue_n, zval *data,
                                            int *status_out);

/* ---- worker/handler.c, attempt.c, failure_hook.c, job_error.c, cwd.c ------------------------- */

struct php_jobq_attempt {
    php_jobq_worker *worker;
    jobq_job *job;
    zval object; /* the Job */
    zval payload;
    zval spec;    /* as registered or from the resolver: callable, object, or class name */
    zval handler; /* the callable built from `spec` */
    zend_class_entry *as_job;   /* build the handler's object from the payload */
    int decode_rc;              /* return code of php_jobq_decode() */
    bool has_handler, mismatch; /* mismatch: the payload does not match the constructor */
    bool settled;
    int interrupt; /* the JOBQ_INTERRUPT_* that the attempt received */
    bool exited;   /* user code called exit() */
    bool decided;  /* release(), fail() or delete() set the outcome */
    jobq_outcome outcome;
    int64_t delay_ms;
    zval exception; /* thrown by the handler; passed to listeners */
    int output_level;
    zend_long time_limit; /* max_execution_time before the job */
    char *saved_cwd;      /* directory before the job's first chdir(), or NULL */
    php_jobq_attempt *outer;
};

/* Finds the handler. If none may run now, a->has_handler is false and a->outcome gives the reason.
 * Returns FAILURE after throwing. */
zend_result php_jobq_handler_find(php_jobq_attempt *a);
/* Builds a->handler from a->spec, instantiating a handler class or job class if necessary. */
zend_result php_jobq_handler_build(php_jobq_attempt *a);
/* Calls the handler through the middleware chain and records its result. */
zend_result php_jobq_handler_run(php_jobq_attempt *a);
/* Calls the middleware at `position`, or the handler after the last middleware. */
zend_result php_jobq_chain_run(php_jobq_attempt *a, uint32_t position, zval *payload, zval *result);
/* The closure given to a middleware as its $next. */
void php_jobq_next_make(zval *out, php_jobq_attempt *a, uint32_t position, zval *payload);

/* Runs one attempt of a job and settles it. */
php_jobq_call_status php_jobq_attempt_run(php_jobq_worker *worker, jobq_job *job);
/* Sets the attempt's outcome if a protected call failed. Returns whether the attempt continues. */
bool php_jobq_attempt_apply_status(php_jobq_attempt *a, php_jobq_call_status call_status,
                                   int status);
/* Runs `body` as a protected call and applies its status as above. */
bool php_jobq_attempt_call(php_jobq_attempt *a, void (*body)(void *argument), void *argument);
/* Calls php_jobq_handler_find() as a protected call. Returns whether a handler may run. */
bool php_jobq_attempt_find_handler(php_jobq_attempt *a);
/* Call after the handler. A handler that caught JobTimeout or JobStop has not finished its work, so
 * the outcome becomes timed out or stopped, unless release(), fail() or delete() has set it. A
 * suspension overrides every other outcome. */
void php_jobq_attempt_resolve(php_jobq_attempt *a);
/* begin initializes an attempt. finish frees its values and settles the job. */
void php_jobq_attempt_begin(php_jobq_attempt *a, php_jobq_worker *worker, jobq_job *job);
php_jobq_call_status php_jobq_attempt_finish(php_jobq_attempt *a);
/* Fires job.failed and runs the failure hook of a dead job. */
php_jobq_call_status php_jobq_failure_hook_run(php_jobq_worker *worker, jobq_job *job);
/* Called by the VM between two instructions of user code. */
void php_jobq_attempt_interrupt(php_jobq_attempt *a);
/* Set the job's last error. They run no user code. */
void php_jobq_record_exception(jobq_job *job, zend_object *exception);
void php_jobq_record_error(jobq_job *job, const char *class_name, const char *message, size_t n);
void php_jobq_record_payload_error(jobq_job *job); /* from the library's last error */
/* Wrap chdir(), so that the working directory can be restored after each job. */
void php_jobq_cwd_startup(void);
void php_jobq_cwd_shutdown(void);
void php_jobq_cwd_restore(php_jobq_attempt *a);

/* ---- worker/database_list.c ------------------------------------------------------------------ */

/* Start and stop recording the application's database connections. */
void php_jobq_databases_startup(void);
void php_jobq_databases_shutdown(void);

/* ---- worker/transaction.c -------------------------------------------------------------------- */

/* Returns the set of connections that are not idle, which the caller frees, or NULL if empty. */
HashTable *php_jobq_transactions_snapshot(void);
/* Returns the name of a connection that is in a transaction and not in the snapshot, or NULL. */
zend_string *php_jobq_transactions_find_open(const HashTable *snapshot);
/* Notes the transactions that are open already, such as a test's. They are never rolled back. */
void php_jobq_transactions_begin_run(php_jobq_worker *worker);
/* Rolls back all other transactions, and gives up the process if that fails. Returns the name of a
 * connection that has lost writes, or NULL. Sets *unusable_out if a connection without a
 * transaction is lost or busy. It is NULL after a listener, which, unlike a job, may turn off
 * autocommit without ending the child. Runs no user code. */
zend_string *php_jobq_transactions_roll_back(php_jobq_worker *worker, bool *unusable_out);
/* Logs and releases the result of the function above. The line starts with `source` and `name`. */
void php_jobq_transactions_report(zend_string *connection, const char *source, const char *name);

/* ---- worker/signals.c, sentry.c -------------------------------------------------------------- */

void php_jobq_signals_startup(void);
void php_jobq_signals_shutdown(void);
/* restore undoes the calls of pcntl_signal() and pcntl_async_signals() since save. It may run user
 * code. */
void php_jobq_signals_save(void);
void php_jobq_signals_restore(jobq_worker *worker);

typedef struct {
    zval hub;       /* undefined if no scope was pushed */
    uint32_t depth; /* the hub's number of scopes before */
} php_jobq_sentry_scope;

/* Both run user code. The scope must be zeroed before the push. */
void php_jobq_sentry_push(php_jobq_sentry_scope *scope);
void php_jobq_sentry_pop(php_jobq_sentry_scope *scope);

/* ---- worker/output.c ------------------------------------------------------------------------- */

/* Copies the `output` option to `out` if it is a stream or callable; otherwise `out` is
 * undefined. */
zend_result php_jobq_output_read(HashTable *options, zval *out);
/* Install the output before a run, and remove it afterwards. */
zend_result php_jobq_output_apply(php_jobq_worker *worker, zval *output);
void php_jobq_output_release(php_jobq_worker *worker);
void php_jobq_output_reopen(void);

/* ---- worker/run.c ---------------------------------------------------------------------------- */

/* Runs the worker. Returns the exit code, or -1 with an exception pending; never returns in a
 * child. If `output` is undefined, the constructor's output is used. */
int php_jobq_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                 const jobq_conf *overrides, zval *output);
/* The same, but ignores the worker's pools. */
int php_jobq_run_worker(php_jobq_worker *worker, const char *const *queues, size_t count,
                        const jobq_conf *overrides, zval *output);
/* Throws and returns false if no worker may start here. */
bool php_jobq_check_can_run(void);
/* classes/pools.c: validates the pools. The caller destroys *checked, even after a failure. */
zend_result php_jobq_pools_read(HashTable *pools, zval *checked);
/* classes/pools.c: supervises the worker's pools or runs one. Returns like php_jobq_run. */
int php_jobq_pools_run(php_jobq_worker *worker, const jobq_conf *overrides, zval *output);
/* Returns 1 if a job ran, 0 if there was none, or -1 with an exception pending. */
int php_jobq_run_next(php_jobq_worker *worker, const char *const *queues, size_t count);
zend_result php_jobq_install_hooks(jobq_worker *worker);
/* Reports a fatal error to the library, then exits (in a child) or bails out. Does not return. */
ZEND_COLD void php_jobq_fatal(php_jobq_worker *worker);

/* ---- worker/reload.c ------------------------------------------------------------------------- */

/* Report newly included files, or the file of the pending exception, to `work --reload`. */
void php_jobq_reload_report(void);
void php_jobq_reload_report_exception(void);

/* ---- worker/process.c ------------------------------------------------------------------------ */

/* Called before the fork. If a PDO, mysqli or pgsql connection is open, writes the name of that
 * extension to `client`. */
void php_jobq_process_find_connection(void *user_data, char *client, size_t size);
/* In a forked child: prevents inherited shutdown functions, destructors and buffered log records
 * from running or being written a second time. */
void php_jobq_process_disown_inherited(void);
/* Before a child exits: runs its shutdown functions and destructors, and flushes its logs. */
void php_jobq_process_shut_down(bool interrupted);
/* Before a child exits after a fatal error: runs the shutdown functions inherited from the master,
 * because frameworks report fatal errors there, and then the child's own. */
void php_jobq_process_shut_down_after_fatal(void);
/* Gives the constants STDOUT and STDERR a new stream if a job has closed theirs. */
void php_jobq_process_reopen_stdio(void);

#endif
