/* SPDX-License-Identifier: MIT
 *
 * Internal declarations of the PHP extension, which wraps libjobqueue ("the library"). In order:
 *
 * 1. Global state, the extension's classes, and the C structs behind Queue, Worker and Job.
 * 2. Helpers for PHP values and for those objects, and for errors and options.
 * 3. classes/: pushing jobs, and converting job objects to payloads and back.
 * 4. codec/: converting between PHP values and the library's types.
 * 5. worker/: running the application's code for the worker.
 *
 * All files use these parts of PHP's C interface:
 *
 *     zval              a PHP value. ZVAL_COPY adds a reference and zval_ptr_dtor releases one.
 *                       An undefined zval holds no value, not even null.
 *     HashTable         a PHP array. An element has a string `key`, or else an integer `index`.
 *     zend_class_entry  a class, by convention called `ce`. Methods are looked up in lower case.
 *     EG(exception)     the pending exception. Throwing only sets it, and the C code continues.
 *     bailout           the longjmp with which PHP ends a script after a fatal error.
 *
 * A function that returns FAILURE has thrown an exception. One named *_make creates a PHP value in
 * `out`.
 */
#ifndef PHP_JOBQUEUE_H
#define PHP_JOBQUEUE_H

#include <php.h>

#include <ext/spl/spl_exceptions.h>
#include <zend_attributes.h>
#include <zend_exceptions.h>
#include <zend_interfaces.h>

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/admin.h>
#include <jobqueue/sys/persistent.h>
#include <jobqueue/sys/worker.h>

extern zend_module_entry jobqueue_module_entry;
#define phpext_jobqueue_ptr &jobqueue_module_entry

#if defined(ZTS) && defined(COMPILE_DL_JOBQUEUE)
ZEND_TSRMLS_CACHE_EXTERN()
#endif

/* ---- common types and global state ----------------------------------------------------------- */

enum { PHP_JOBQ_NO_DELAY = -1 }; /* a delay_ms that the application did not specify */

/* One execution of a job. The struct is defined with worker/attempt.c below. */
typedef struct php_jobq_attempt php_jobq_attempt;

/* The keys that lead to a value in a nested payload, so that an error can say which value is wrong.
 * It is a linked list on the stack, from the value up to the root. */
typedef struct php_jobq_path {
    const struct php_jobq_path *parent;
    zend_string *key; /* NULL if `index` applies; at the top, NULL means "payload" */
    zend_long index;
    unsigned depth;
} php_jobq_path;

/* Returns the path of an element of the value at `parent`. */
static inline php_jobq_path php_jobq_subpath(const php_jobq_path *parent, zend_string *key,
                                             zend_ulong index)
{
    return (php_jobq_path){parent, key, (zend_long)index, parent->depth + 1};
}

/* The extension's global variables, one set per thread. JQG(name) accesses them. */
ZEND_BEGIN_MODULE_GLOBALS(jobqueue)
php_jobq_attempt *attempt;          /* the running attempt, or NULL */
jobq_reader *reader;                /* shared, because decoding is never re-entered */
struct php_jobq_queue *queues;      /* the list of all Queue objects */
jobq_connection_cache *connections; /* persistent connections; outlives the request */
bool worker_running;                /* only one worker may run per process */
bool dsn_is_from_command;           /* "work CONNECTION" has set $JOBQUEUE_DSN */
zval as_jobs;                       /* cache: class name -> its AsJob object */

/* These three are set only in an application's tests, by QueueInternals::replaceAll(). */
zval test_queue;        /* the Queue that replaces all others */
zval run_test_jobs;     /* the closure that runs the jobs of test_queue */
zval test_transactions; /* the object that imitates database transactions for test_queue */

zend_string *secret_keys; /* the argument of Secret::useKeys() */
uint32_t files_reported;  /* included files already reported to `work --reload` */
ZEND_END_MODULE_GLOBALS(jobqueue)
ZEND_EXTERN_MODULE_GLOBALS(jobqueue)
#define JQG(v) ZEND_MODULE_GLOBALS_ACCESSOR(jobqueue, v)

/* ---- class registration ---------------------------------------------------------------------- */

/* The classes that several files use. For example, php_jobq_ce_job_info is JobQueue\JobInfo. */
extern zend_class_entry *php_jobq_ce_queue, *php_jobq_ce_worker, *php_jobq_ce_job,
    *php_jobq_ce_job_info, *php_jobq_ce_stats, *php_jobq_ce_bigint, *php_jobq_ce_bytes,
    *php_jobq_ce_state, *php_jobq_ce_flow_info, *php_jobq_ce_secret;

/* The exception classes and their interfaces. */
extern zend_class_entry *php_jobq_ce_exception_interface, *php_jobq_ce_not_retryable,
    *php_jobq_ce_queue_exception, *php_jobq_ce_store_error, *php_jobq_ce_outcome_unknown,
    *php_jobq_ce_duplicate_job, *php_jobq_ce_lease_lost, *php_jobq_ce_payload_error,
    *php_jobq_ce_not_found, *php_jobq_ce_job_timeout, *php_jobq_ce_job_stop,
    *php_jobq_ce_retry_after, *php_jobq_ce_queue_full, *php_jobq_ce_guard_failed,
    *php_jobq_ce_job_dead, *php_jobq_ce_wait_timeout, *php_jobq_ce_action_incomplete,
    *php_jobq_ce_uncommitted, *php_jobq_ce_signal_timed_out, *php_jobq_ce_step_failed,
    *php_jobq_ce_child_failed, *php_jobq_ce_invalid_step_value, *php_jobq_ce_invalid_secret,
    *php_jobq_ce_step_exception, *php_jobq_ce_job_undone, *php_jobq_ce_undo_failed;

/* Each of these declares one or more classes to PHP when the extension is loaded. */
void php_jobq_register_exceptions(void);
void php_jobq_register_queue(void);
void php_jobq_register_worker(void);
void php_jobq_register_next(void); /* a middleware's $next */
void php_jobq_register_job(void);
void php_jobq_register_step(void);
void php_jobq_register_event(void);
void php_jobq_register_value_types(void); /* BigInt, Bytes and the like */
void php_jobq_register_secret(void);
void php_jobq_register_as_job(void);   /* the attribute #[AsJob] */
void php_jobq_register_array_of(void); /* the attribute #[ArrayOf] */
void php_jobq_register_payload_value(void);

/* ---- the structs behind Queue, Worker and Job ------------------------------------------------ */

/* Each starts with the library's object, and ends with the PHP object, `std`. */

/* A JobQueue\Queue. $queue->using($pdo) returns a second Queue, a "view", which pushes through the
 * application's database connection and thus inside its transaction. */
typedef struct php_jobq_queue {
    jobq_queue *queue;
    struct php_jobq_queue *next;  /* in the list JQG(queues) */
    struct php_jobq_queue **link; /* the pointer in that list that points to this object */
    jobq_message *message;        /* the job that is being pushed; reused by every push */
    zval listeners;               /* event name -> list of callables, or undefined */

    /* From QueueInternals::setEraser(), or undefined. When jobs are erased, for example all of one
     * user's, these let a framework delete its own copies too. */
    zval eraser;        /* closure: deletes the framework's matching failed jobs */
    zval eraser_name;   /* the framework's name */
    zval list_embedded; /* closure: returns the later jobs that a job's payload contains */
    zval job_deleted;   /* closure: tells the framework that one of its jobs was erased */

    /* Only in a view. */
    zval parent;                     /* the Queue on which using() was called */
    zval connection, in_transaction; /* the arguments of using() */
    bool is_executing;               /* the connection is running a statement of this view */

    /* Only in the parent of views, to recognize when using() gets the same connection again. */
    zval last_connection;        /* a WeakReference */
    uint64_t last_connection_id; /* incremented whenever the connection is a different one */
    zend_object std;
} php_jobq_queue;

/* A handler that is registered with a Worker. Its "failure hook", such as failed(), runs once a job
 * is "dead", that is, has failed permanently. */
typedef struct {
    zval callable;               /* a callable, or the name of a class or container service */
    zval failed;                 /* the failure hook, or undefined */
    zend_class_entry *job_class; /* the #[AsJob] class that handles its own jobs, or NULL */
} php_jobq_handler;

/* A JobQueue\Worker. Its "master" process starts "children" to run the jobs. An "inline" worker has
 * no children and runs the jobs itself. */
typedef struct {
    jobq_worker *worker;
    zval queue; /* the Queue object: outlives the worker */

    /* What the application has registered. */
    php_jobq_handler *handlers; /* same indexes as in the library */
    uint32_t handler_count;
    zval resolver; /* finds handlers and services by name, as a container does */
    zval middleware, listeners;
    zval pools; /* the options of each pool of processes, or undefined */

    /* Where the worker's log goes. */
    zval output;          /* the constructor's `output` option, if it is a stream or callable */
    zval output_callable; /* the output callable of the current run */
    bool output_muted;    /* output_callable must no longer be called */
    bool output_fatal;    /* output_callable had a fatal error, so the process must end */

    /* The state of this process. */
    int exit_status;            /* status that user code passed to exit() in inline mode */
    bool child;                 /* this process is a child of the master */
    uint32_t started_listeners; /* how many listeners of child.started have succeeded */
    bool runs_jobs;             /* this process is a child, or is in an inline run */
    struct php_jobq_connection *connections; /* from addConnection(); see worker/transaction.c */
    zend_object std;
} php_jobq_worker;

/* Where a Job object comes from. That decides who "settles" the job, that is, stores its outcome:
 *
 *     HANDLER   passed to a handler; the worker settles it after the handler ends
 *     RESERVED  returned by Queue::reserve(); its own methods settle it immediately
 *     EVENT     part of an event; read-only */
enum { PHP_JOBQ_HANDLER, PHP_JOBQ_RESERVED, PHP_JOBQ_EVENT };

/* A JobQueue\Job. */
typedef struct {
    jobq_job *job;       /* NULL once it has ended */
    int kind;            /* one of the constants above */
    bool is_outcome_set; /* by release(), fail() or delete(), or because the handler has ended */
    bool lost;           /* RESERVED: the lease was lost */
    jobq_outcome outcome;
    int64_t delay_ms;  /* before the job runs again, or PHP_JOBQ_NO_DELAY */
    zval on_interrupt; /* a framework's callback for interrupts, or undefined */
    zval defers;       /* the cleanups from Job::defer(), or undefined */
    zval queue;        /* RESERVED: the Queue object it came from */

    /* A "step" is a part of a handler whose result is stored (Job::step()). It can suspend the job
     * until later, and can have an "undo", which reverses it if the job fails. */
    zval invalid_value;       /* the InvalidStepValue that a step has thrown, or undefined */
    zval step_guard;          /* a framework's callback that may refuse a step, or undefined */
    const char *running_step; /* the name of the step whose function is running, or NULL */
    /* A step that suspends the job unwinds the PHP stack up to the nearest "boundary": the worker's
     * call of the handler, or JobInternals::untilSuspended(). */
    unsigned boundaries; /* how many are on the stack */
    bool has_unwound;    /* a step has started to unwind the stack */
    zend_object std;
} php_jobq_job;

/* ---- helpers for PHP objects and values ------------------------------------------------------ */

/* Returns the C struct in which a PHP object is embedded as `std`. */
#define PHP_JOBQ_FROM(type, object) ((type *)((char *)(object)-offsetof(type, std)))
#define php_jobq_queue_from(object) PHP_JOBQ_FROM(php_jobq_queue, object)
#define php_jobq_worker_from(object) PHP_JOBQ_FROM(php_jobq_worker, object)
#define php_jobq_job_from(object) PHP_JOBQ_FROM(php_jobq_job, object)

/* Sets up PHP's table of object callbacks (unrelated to job handlers) for a class that has a C
 * struct and cannot be cloned. `offset` is that of `std` in the struct. */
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

/* Creates an object of such a class. */
static inline zend_object *php_jobq_object_new(zend_class_entry *ce,
                                               const zend_object_handlers *handlers)
{
    char *memory = zend_object_alloc((size_t)handlers->offset + sizeof(zend_object), ce);
    zend_object *object = (zend_object *)(memory + handlers->offset);
    zend_object_std_init(object, ce);
    object_properties_init(object, ce);
    object->handlers = handlers;
    return object;
}

/* PHP's `$value instanceof Class`. */
static inline bool php_jobq_is_instance(const zval *value, const zend_class_entry *ce)
{
    return Z_TYPE_P(value) == IS_OBJECT && instanceof_function(Z_OBJCE_P(value), ce);
}

/* Returns whether the pending exception is one that PHP code could catch. PHP also uses internal
 * exceptions to unwind the stack, for example for exit(), and those must be left alone. */
static inline bool php_jobq_is_catchable(void)
{
    return instanceof_function(EG(exception)->ce, zend_ce_throwable);
}

/* Replaces *slot by a copy of `value`. The old value's destructor sees the new one. */
static inline void php_jobq_assign(zval *slot, zval *value)
{
    zval previous = *slot;
    ZVAL_COPY(slot, value);
    zval_ptr_dtor(&previous);
}

/* Releases the value in *slot, which becomes undefined. */
static inline void php_jobq_unset(zval *slot)
{
    php_jobq_assign(slot, &(zval){0});
}

/* Appends a copy of `value` to *list, which may be undefined or null at first. */
static inline void php_jobq_append(zval *list, zval *value)
{
    if (Z_TYPE_P(list) != IS_ARRAY) {
        array_init(list);
    }
    Z_TRY_ADDREF_P(value);
    add_next_index_zval(list, value);
}

/* Returns the named arguments collected by a variadic parameter, or NULL. */
static inline HashTable *php_jobq_named_arguments(zend_execute_data *execute_data)
{
    return EX_CALL_INFO() & ZEND_CALL_HAS_EXTRA_NAMED_PARAMS ? EX(extra_named_params) : NULL;
}

/* ---- Queue and Worker objects ---------------------------------------------------------------- */

/* Returns the C struct on which a method of the Queue `object` acts. This is normally the object's
 * own. A view yields its parent, and during a test every Queue yields JQG(test_queue). Throws and
 * returns NULL if the constructor was not called. */
php_jobq_queue *php_jobq_queue_get(zval *object);
/* Like php_jobq_queue_get(), but does not replace a view by its parent. */
php_jobq_queue *php_jobq_queue_get_for_push(zval *object);
/* Tells a view whether its connection is in a transaction. Returns false after an exception. */
bool php_jobq_view_sync_transaction(php_jobq_queue *view);
/* Returns the parent of a view, and otherwise `queue`. */
static inline php_jobq_queue *php_jobq_queue_root(php_jobq_queue *queue)
{
    return Z_ISUNDEF(queue->parent) ? queue : php_jobq_queue_from(Z_OBJ(queue->parent));
}
/* Returns the C struct of a Worker. Throws and returns NULL if its constructor was not called, or
 * if a test has replaced its Queue. */
php_jobq_worker *php_jobq_worker_get(zval *object);

/* Closes the connection of every Queue, so that no child inherits one. They reopen on next use. */
void php_jobq_queues_disconnect(void);

/* ---- queues in an application's tests -------------------------------------------------------- */

/* A test redirects every Queue to its own, JQG(test_queue), so that no job reaches the real
 * store. */

/* Returns whether QueueInternals::replaceAll() has put another queue in the place of this one. */
static inline bool php_jobq_queue_is_replaced(php_jobq_queue *queue)
{
    return Z_TYPE(JQG(test_queue)) == IS_OBJECT &&
           Z_OBJ(JQG(test_queue)) != &php_jobq_queue_root(queue)->std;
}
/* Implements QueueInternals::replaceAll(). Any argument may be NULL. */
void php_jobq_queues_replace(zval *queue, zval *run_jobs, zval *transactions);
/* Returns whether the push method of `object` must call php_jobq_view_push_in_test instead. */
static inline bool php_jobq_is_view_in_test(zval *object)
{
    return Z_TYPE(JQG(test_transactions)) == IS_OBJECT &&
           !Z_ISUNDEF(php_jobq_queue_from(Z_OBJ_P(object))->parent);
}
/* Forwards the running push method to JQG(test_transactions), because a test's store is in memory
 * and cannot join the transaction of the view's connection. */
void php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAMETERS);

/* ---- Job objects ----------------------------------------------------------------------------- */

/* Creates a Job and takes ownership of `payload`. It owns `job` only if `kind` is RESERVED. */
void php_jobq_job_make(zval *out, jobq_job *job, int kind, zval *payload);
/* Copies the library's counters, such as `failures`, to the properties of the Job. They change
 * during a run, because a completed step resets them. */
void php_jobq_job_read_counters(php_jobq_job *job);
/* Tells the library that the job is about to fail permanently with its last error. If the job has
 * steps to undo, it is suspended, so that the undos run before the failure is reported. */
void php_jobq_give_up(jobq_job *job, jobq_outcome outcome);
/* Throws JobUndone if the job's last undo has run, or UndoFailed if its undos cannot be
 * completed. */
void php_jobq_throw_if_undos_ended(jobq_job *job);
/* Decrements job->boundaries, and stops the unwinding if a step of this job has started it. */
void php_jobq_job_leave_boundary(php_jobq_job *job);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void php_jobq_job_detach(php_jobq_job *job);
/* Settles the open jobs of Queue::reserve() as crashed, with the last error of PHP. */
void php_jobq_reserved_jobs_report_crash(void);

/* ---- other objects --------------------------------------------------------------------------- */

/* Creates a JobInfo, the read-only description of a stored job. `with_payload` is false if decoding
 * the payload may have crashed an earlier attempt. */
void php_jobq_job_info_make(zval *out, const jobq_info *info, bool with_payload);
/* Creates a RecordedException from a dead job's last error, or null if there is none. */
void php_jobq_recorded_exception_make(zval *out, const jobq_info *info);
/* Creates the Event that listeners receive. `queue` is a name of queue_n bytes, and `connection`
 * supplies the name of the store. `job` and `data` are borrowed and may be NULL. */
void php_jobq_event_make(zval *out, const char *name, zval *job, const char *queue, size_t queue_n,
                         const php_jobq_queue *connection, zval *data);
/* Sets `out` to the case of the PHP enum for a job's state. */
void php_jobq_state_make(zval *out, jobq_state state);

/* Initializes a StepFailed from a FAILED step and its decoded error code. */
void php_jobq_step_failed_init(zend_object *self, const char *name, const jobq_step *step,
                               zval *code);
/* Initializes an UncommittedTransaction, the exception for a transaction left open on
 * `connection`. */
void php_jobq_uncommitted_init(zend_object *exception, const zend_string *connection);
/* Returns the message of that exception, which the caller releases. */
zend_string *php_jobq_uncommitted_message(const zend_string *connection);
/* Sets the keys with which Secret values are encrypted. NULL selects $JOBQUEUE_KEYS. */
void php_jobq_secret_keys_replace(zend_string *keys);

/* ---- environment.c --------------------------------------------------------------------------- */

/* Makes the library read variables such as $JOBQUEUE_DSN through the function below. */
void php_jobq_environment_register(void);
/* Like getenv(), but also searches $_SERVER and $_ENV, to which loaders of .env files write.
 * The result is borrowed, or NULL if the variable is not set. */
char *php_jobq_environment_get(const char *name);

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
#define php_jobq_throw(ce, ...) php_jobq_throw_coded(ce, NULL, __VA_ARGS__)
#define php_jobq_throw_usage(...) php_jobq_throw(zend_ce_value_error, __VA_ARGS__)
#define php_jobq_throw_type(...) php_jobq_throw(zend_ce_type_error, __VA_ARGS__)
#define php_jobq_throw_logic(...) php_jobq_throw(spl_ce_LogicException, __VA_ARGS__)
/* `error_code`, unless NULL, becomes the errorCode of a QueueException. */
zend_result php_jobq_throw_coded(zend_class_entry *ce, const char *error_code, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 3, 4);
/* Throws JobTimeout or JobStop for the JOBQ_INTERRUPT_* value `kind`. */
void php_jobq_throw_interrupt(int kind, jobq_job *job);
/* Throws the exception for a job that is no longer reserved for this process. */
void php_jobq_throw_lease_lost(void);

/* Puts `prefix` and `subject` before the message of the pending exception. Returns FAILURE. */
zend_result php_jobq_error_prefix(const char *prefix, const zend_string *subject);
/* Moves the pending exception into `out` and clears it. */
void php_jobq_catch(zval *out);
/* Sets the errorCode of a QueueException. Does nothing for other exceptions. */
void php_jobq_set_error_code(zend_object *exception, const char *error_code);
/* Reads a built-in property, such as ZEND_STR_MESSAGE, of any Throwable. Runs no user code. */
zval *php_jobq_exception_property(zend_object *exception, zend_known_string_id name, zval *rv);
const char *php_jobq_exception_text(zend_object *exception, zend_known_string_id name); /* or "" */
zend_object *php_jobq_exception_previous(zend_object *exception); /* or NULL */

/* ---- options.c ------------------------------------------------------------------------------- */

/* Sets an option, and fails on an invalid name or value. A null value keeps the default. */
zend_result php_jobq_conf_set(jobq_conf *conf, const char *name, zval *value);
/* Returns the name of an option as a C string, or NULL after throwing. `name` may be NULL. */
const char *php_jobq_option_name(const zend_string *name);
/* Builds an option set from camelCase options, omitting `except` (may be NULL), which the caller
 * handles itself. Returns NULL after throwing. */
jobq_conf *php_jobq_conf_new(int scope, HashTable *options, const char *except);
/* Builds an option set from a method's arguments. values[i] is the value of the option names[i], or
 * NULL if it was omitted. `names` ends with NULL. */
jobq_conf *php_jobq_conf_of_arguments(int scope, const char *const *names, zval *const *values);
/* Converts seconds to milliseconds. Rejects negative values and NaN. */
zend_result php_jobq_seconds_to_ms(double seconds, const char *name, int64_t *ms_out);
/* Replaces the argument at `position` (from 1) by its seconds if it is a DateInterval. Call it
 * before the arguments are parsed. */
void php_jobq_accept_interval(zend_execute_data *execute_data, uint32_t position);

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

/* A PHP list of strings, as the array of C strings that the library takes. */
typedef struct {
    const char **names;
    zval list; /* owns the strings */
    size_t count;
} php_jobq_names;
/* Reads a list of C strings, which then ends with NULL. `argument` is the name used in errors. */
zend_result php_jobq_strings_read(php_jobq_names *names, HashTable *list, const char *argument);
/* Reads queue names from a comma-separated string or a list of strings. */
zend_result php_jobq_queue_names_read(php_jobq_names *names, HashTable *list,
                                      zend_string *comma_list);
void php_jobq_names_free(php_jobq_names *names);

/* Calls `visit` for each element of an array or Traversable, until an exception is pending. */
typedef void (*php_jobq_visitor)(void *state, zval *key, zval *item);
void php_jobq_each(zval *iterable, php_jobq_visitor visit, void *state);

/* ---- classes/queue_push.c -------------------------------------------------------------------- */

/* A "message" is a job that is about to be pushed. A "flow" is a chain, batch or graph of jobs,
 * which are its "members". */

/* The positions in an item of pushMany(): [name or job object, payload, option => value, ...]. */
enum { PHP_JOBQ_ITEM_JOB, PHP_JOBQ_ITEM_PAYLOAD };

/* Fills a message from a name and payload, or from a job object. */
zend_result php_jobq_message_fill(jobq_message *message, zval *job, zval *payload);
/* Throws and returns false unless the item has a form that pushMany() accepts. */
bool php_jobq_check_item(zval *item);
/* Fills a message from such an item. */
zend_result php_jobq_message_fill_item(jobq_message *message, zval *item);
/* Sets a push option, including context and guard. */
zend_result php_jobq_message_set_option(jobq_message *message, const char *name, zval *value);
/* Fires the event job.pushed. `job` is the name or the job object that was pushed. */
void php_jobq_fire_pushed(php_jobq_queue *queue, const jobq_message *message, zval *job);
/* A large flow is stored in parts. This fires job.pushed for the members that were stored since the
 * last call. */
void php_jobq_fire_stored_members(php_jobq_queue *queue, jobq_flow *flow);

/* ---- classes/queue_flows.c, flow_info.c ------------------------------------------------------ */

/* Converts a string or int to the key of a flow's member, which the caller must release. */
zend_result php_jobq_member_key(zval *value, const char *argument, zend_string **key_out);
/* Returns a NULL-terminated array with a message for each item, or NULL after throwing. */
jobq_message **php_jobq_messages_new(HashTable *items);
void php_jobq_messages_free(jobq_message **messages);

/* ---- classes/as_job.c, as_job_flatten.c, as_job_build.c -------------------------------------- */

/* A job class is a class with the attribute #[AsJob]. A push "flattens" its object to a payload of
 * constructor arguments, from which the worker "builds" the object again. These are the indexes of
 * the attribute's properties. */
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
    PHP_JOBQ_AS_FIELD_COUNT
};

/* An instance of the attribute #[AsJob]. */
typedef zend_object php_jobq_as_job;
#define PHP_JOBQ_AS(attribute, field) OBJ_PROP_NUM(attribute, PHP_JOBQ_AS_##field)

/* Returns the class's #[AsJob], cached per request. Throws if the attribute is missing. */
php_jobq_as_job *php_jobq_as_job_of(zend_class_entry *ce);
/* Fills a message from a job object and the #[AsJob] of its class. */
zend_result php_jobq_as_job_fill(jobq_message *message, zend_object *object);
/* Returns whether the class (may be NULL) has the attribute #[AsJob]. */
bool php_jobq_is_job_class(const zend_class_entry *ce);
/* Returns the attribute's handler options, which the caller frees, or NULL after throwing. */
jobq_conf *php_jobq_as_job_options(php_jobq_as_job *attribute);
/* Declares the schedule of a job class with the worker, if its attribute has one. */
zend_result php_jobq_as_job_declare_schedule(jobq_worker *worker, const zend_class_entry *ce,
                                             php_jobq_as_job *attribute);

/* Converts a job object to its payload. May run user code. On failure, there is nothing to free. */
zend_result php_jobq_as_job_flatten(zend_object *object, zval *out);
/* Constructs an object. The keys of `arguments` (may be NULL) are positions or names. The caller
 * frees `out` even after a failure. */
zend_result php_jobq_construct(zend_class_entry *ce, HashTable *arguments, zval *out);
/* Constructs a job object from its payload. On failure, *mismatch_out is true if the payload does
 * not match the constructor's parameters, and false if user code threw. */
zend_result php_jobq_as_job_build(zend_class_entry *ce, zval *payload, zval *out,
                                  bool *mismatch_out);

/* ---- classes/sensitive.c --------------------------------------------------------------------- */

/* These look for #[\SensitiveParameter] in the constructors of a class and of its ancestors. A
 * class is sensitive if any parameter has the attribute. */
bool php_jobq_is_sensitive_class(const zend_class_entry *ce);
bool php_jobq_is_sensitive_parameter(const zend_class_entry *ce, const zend_string *name);
/* Returns whether the parameter exists and is not sensitive. */
bool php_jobq_is_ordinary_parameter(const zend_class_entry *ce, const zend_string *name);
/* Returns whether the value is or refers to an object of a sensitive class. Runs no user code. */
bool php_jobq_contains_sensitive(zval *value);

/* ---- classes/as_job_types.c, as_job_class_kind.c, as_job_class_choice.c ---------------------- */

/* How the objects of a class are stored as constructor arguments of a job. */
typedef enum {
    PHP_JOBQ_CLASS_UNSUPPORTED,
    PHP_JOBQ_CLASS_BUILT_IN,     /* dates, stdClass, BigInt and Bytes: as in any payload */
    PHP_JOBQ_CLASS_ENUM,         /* the case's value, or its name if the enum is not backed */
    PHP_JOBQ_CLASS_VALUE_OBJECT, /* a map of the constructor parameters */
    PHP_JOBQ_CLASS_CUSTOM        /* the result of PayloadValue::toPayload() */
} php_jobq_class_kind;

/* The declared type of a constructor parameter, of a result, or of the elements of either. */
typedef struct {
    zend_type type;
    zend_string *parameter;                 /* NULL for a result */
    zend_class_entry *scope, *called_scope; /* `self` and `static` */
    zend_attribute *array_of;               /* #[ArrayOf], the type of the elements, or NULL */
} php_jobq_declared;

/* Which objects may be stored where no class is declared. */
typedef enum {
    PHP_JOBQ_ANY_ENCODABLE,       /* all that the encoder takes; for payloads and results of jobs */
    PHP_JOBQ_LOSSLESS,            /* only those that are decoded as the same class; for steps */
    PHP_JOBQ_LOSSLESS_OR_STDCLASS /* also stdClass, if the handler has maps decoded as objects */
} php_jobq_object_policy;

/* Replaces the objects in a value by their stored form (see php_jobq_class_kind). `location` is for
 * errors. The caller frees `out`, also after a failure. */
zend_result php_jobq_flatten(const php_jobq_declared *declared, zval *value,
                             const php_jobq_path *location, zval *out,
                             php_jobq_object_policy policy);
/* The inverse: rebuilds the objects that the declared type asks for. The caller always frees
 * `out`. */
zend_result php_jobq_build(const php_jobq_declared *declared, zval *value,
                           const php_jobq_path *location, zval *out);

/* Returns the function's declared return type. It is unset if there is none or `function` is
 * NULL. */
php_jobq_declared php_jobq_return_type(const zend_function *function,
                                       zend_class_entry *called_scope);
/* Returns the return type of a job class's handler if the result must be converted, as for
 * "handle(): Invoice". The type is unset for a plain type such as int, or if `ce` is NULL. */
php_jobq_declared php_jobq_result_type(zend_class_entry *ce);
/* Throws if the return type names a class whose objects can never be stored. */
zend_result php_jobq_check_return_type(const php_jobq_declared *declared, const char *step);
php_jobq_class_kind php_jobq_class_kind_of(const zend_class_entry *ce);

/* These describe the parameters of the class's constructor. */
uint32_t php_jobq_parameter_count(const zend_class_entry *ce);
bool php_jobq_has_parameter(const zend_class_entry *ce, const char *name, size_t n);
php_jobq_declared php_jobq_parameter(const zend_class_entry *ce, uint32_t i);
/* Reads #[ArrayOf]. Without the attribute, out->type is not set. */
zend_result php_jobq_element_type(const php_jobq_declared *array, php_jobq_declared *out);

/* Returns what is stored for an enum's case (borrowed): its value, or else its name. */
zval *php_jobq_enum_scalar(zend_object *enum_case);
/* Returns the case that is stored as `value`, or NULL. */
zend_object *php_jobq_enum_case(zend_class_entry *ce, const zval *value);

/* Returns whether the type accepts the value as it is, so that no object has to be built: the
 * parameter has no type, or its type includes the value's built-in type (such as int or array). */
bool php_jobq_accepts_unchanged(const php_jobq_declared *declared, const zval *value);
/* A type can name several classes, as in "Invoice|Order". Returns the one as which the worker can
 * rebuild `object`, or NULL. */
zend_class_entry *php_jobq_class_for_object(const php_jobq_declared *declared,
                                            const zend_object *object);
/* Returns the class in the type that fits a decoded value best, or NULL if no object is to be
 * built. */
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
zend_result php_jobq_encode(jobq_writer *writer, zval *value);
/* The same, into a string, or NULL after throwing. The path starts with `root`. */
zend_string *php_jobq_encode_string(zval *value, const char *root);
/* Throws a PayloadException whose message starts with the path, and returns FAILURE. */
zend_result php_jobq_reject_value(const php_jobq_path *location, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 2, 3);

/* Sets the job's result. Does nothing if the job is not retained after completion. */
zend_result php_jobq_result_set(jobq_job *job, zval *result);
/* Like php_jobq_result_set(), but records an error with the job instead of throwing. The result of
 * a job class, if `job_class` is one, is converted by its return type. */
void php_jobq_result_set_or_report(jobq_job *job, zend_class_entry *job_class, zval *result);

/* Returns whether the string is an integer in decimal digits, without leading zeros. */
bool php_jobq_is_decimal(const char *p, size_t n);
/* Reads a date object as Unix time. Returns false if the object is not initialized. */
bool php_jobq_time_read(zval *object, int64_t *seconds_out, uint32_t *microseconds_out);
/* Returns the UTC offset of an initialized date, in seconds. */
int32_t php_jobq_time_offset(zval *object);

/* These decode n bytes in a JOBQ_FORMAT_*, or a job's payload, to a PHP value. They return 0 or a
 * negative library error code, and never throw. */
int php_jobq_decode(int format, const void *p, size_t n, bool maps_as_objects, zval *out);
int php_jobq_decode_payload(const jobq_job *job, bool maps_as_objects, zval *out);
/* Creates a date object from Unix time in milliseconds. */
void php_jobq_time_from_ms(zval *out, int64_t ms);

/* Returns the only property of a BigInt, Bytes or Secret: a string, unless it is uninitialized. */
#define php_jobq_wrapped_string(object) OBJ_PROP_NUM(object, 0)
/* Creates a BigInt, Bytes or Secret, and takes ownership of `string`. */
void php_jobq_value_type_make(zval *out, zend_class_entry *ce, zend_string *string);
bool php_jobq_is_ciphertext(const zval *value); /* whether it is the stored form of a Secret */

/* ---- codec/statement.c ----------------------------------------------------------------------- */

/* Constants of the class PDO, on whose headers the extension does not depend. */
enum {
    PDO_FETCH_NUM = 3,
    PDO_ATTR_AUTOCOMMIT = 0,
    PDO_ATTR_DRIVER_NAME = 16,
    PDO_PGSQL_ATTR_DISABLE_PREPARES = 1000
};
enum { PDO_ERROR_INFO_CODE = 1, PDO_ERROR_INFO_MESSAGE = 2 }; /* positions in PDO::errorInfo() */

/* Creates the array [SQL text, parameters], for the application's own connection to execute. */
void php_jobq_statement_make(zval *out, const jobq_statement *statement);
/* Converts one of those parameters to a PHP value. */
void php_jobq_param_make(zval *out, const jobq_param *param);
/* Converts the `placeholders` argument to JOBQ_PLACEHOLDER_*. */
zend_result php_jobq_placeholders(zend_string *style, int *out);

/* ---- codec/fields.c -------------------------------------------------------------------------- */

/* Converts a document (the library's structured result of a method such as stats()) to a PHP value,
 * and frees it. If a value in it cannot be decoded, this throws but still sets `out`. */
void php_jobq_document_read(zval *out, jobq_document *document);

/* Returns the i-th counter and sets *name. Leaves *name unchanged if i is out of range. */
typedef int64_t (*php_jobq_counter)(const void *source, size_t i, const char **name);
/* Creates an array of all counters of `source`, by name. */
void php_jobq_counters(zval *out, php_jobq_counter get, const void *source);

/* ---- worker/callback.c: protected calls ------------------------------------------------------ */

/* A protected call runs user code and catches exit() and fatal errors. This is how it ended. After
 * THREW, EG(exception) is pending. After EXITED, EG(exit_status) is the argument of exit(). After
 * FATAL, the process must end. */
typedef enum {
    PHP_JOBQ_RETURNED,
    PHP_JOBQ_THREW,
    PHP_JOBQ_EXITED,
    PHP_JOBQ_FATAL
} php_jobq_call_status;

enum { PHP_JOBQ_FATAL_EXIT_STATUS = 255 }; /* PHP's own exit status after a fatal error */

/* Runs `body` under zend_try. A process forked inside `body` exits instead of returning. */
php_jobq_call_status php_jobq_protected_call(void (*body)(void *argument), void *argument);
/* The same, but calls php_jobq_exit_after_fatal() instead of returning FATAL. */
php_jobq_call_status php_jobq_worker_call(php_jobq_worker *worker, void (*body)(void *argument),
                                          void *argument);

/* Creates the callable [$object, 'method']. */
void php_jobq_method_callable(zval *out, zval *object, const char *method);
/* Calls a callable. Surplus arguments are dropped for internal functions, which reject them. */
zend_result php_jobq_call(zval *callable, uint32_t n, zval *arguments, zval *result);
/* Returns the function behind a callable, or NULL for __call() and for other values. */
const zend_function *php_jobq_function_of(zval *callable);
/* Throws a TypeError and returns FAILURE if the function (may be NULL) contains yield. */
zend_result php_jobq_reject_generator(const zend_function *function);

/* Formats the last PHP error into a buffer without allocating memory. */
size_t php_jobq_last_error(char *out, size_t size);
bool php_jobq_is_last_error_fatal(void);
/* Writes the pending exception to PHP's error log and clears it. */
void php_jobq_catch_and_log(const char *source);
/* Writes a line to PHP's error log, with spaces in place of control characters. */
void php_jobq_log(const char *fmt, ...) ZEND_ATTRIBUTE_FORMAT(printf, 1, 2);

/* Flushes the output and exits without running PHP's shutdown sequence. */
ZEND_COLD void php_jobq_exit_process(int status);
/* Flushes and closes all output buffers. */
void php_jobq_end_output(void);

/* ---- worker/events.c ------------------------------------------------------------------------- */

/* Adds a listener, and fails on an unknown event. `producer` is true for a Queue's events. */
zend_result php_jobq_listen(zval *listeners, zend_string *name, zval *callable, bool producer);
/* Returns the list of callables for the event `name`, or NULL. */
static inline zval *php_jobq_listeners(zval *listeners, const char *name)
{
    return Z_TYPE_P(listeners) == IS_ARRAY
               ? zend_hash_str_find(Z_ARRVAL_P(listeners), name, strlen(name))
               : NULL;
}
/* Calls an event's listeners in order, and rolls back the transactions that each has left open.
 * `job`, `queue` and `data` may be NULL. Releases `data`, and never returns FATAL. If a listener
 * throws, the effect depends on the event:
 *
 *     job.processing          returns THREW with the exception pending
 *     looping, child.started  calls php_jobq_back_off(), clears the exception and returns THREW
 *     any other               logs the exception and calls the next listener */
php_jobq_call_status php_jobq_fire(php_jobq_worker *worker, const char *name, zval *job,
                                   const char *queue, size_t queue_n, zval *data);
/* Makes this process take no jobs for a while, because something that all jobs need has failed with
 * `exception`. Returns true only for the first failure of an outage, so that it is reported
 * once. */
bool php_jobq_back_off(php_jobq_worker *worker, zend_object *exception);
/* Calls the listeners of job.pushed, and logs their exceptions. Releases `data`. */
void php_jobq_fire_producer(php_jobq_queue *producer, const char *queue, zval *data);

/* ---- worker/handler.c, attempt.c, failure_hook.c, job_error.c -------------------------------- */

/* One execution of a job, from finding its handler to settling it. */
struct php_jobq_attempt {
    php_jobq_worker *worker;
    jobq_job *job;
    zval object; /* the Job */
    zval payload;

    /* Preparing the call of the handler. */
    zval given_handler; /* as registered or from the resolver: callable, object, or class name */
    zval handler;       /* the callable built from `given_handler` */
    zend_class_entry *job_class; /* the #[AsJob] class to build from the payload, or NULL */
    int decode_rc;               /* return code of php_jobq_decode() */
    bool has_handler;            /* a handler was found and may run now */
    bool payload_mismatch;       /* the payload does not fit the job class's constructor */

    /* How the attempt has ended. */
    bool settled;              /* the outcome is final, and interrupts are ignored */
    int interrupt;             /* the timeout or stop request received (JOBQ_INTERRUPT_*) */
    bool exited;               /* user code called exit() */
    bool has_explicit_outcome; /* release(), fail() or delete() set the outcome */
    jobq_outcome outcome;
    int64_t delay_ms; /* before the job runs again, or PHP_JOBQ_NO_DELAY */
    zval exception;   /* thrown by the handler; passed to listeners */

    /* What to restore afterwards. */
    int output_level;        /* ob_get_level() before the job */
    zend_long time_limit;    /* max_execution_time before the job */
    php_jobq_attempt *outer; /* the previous value of JQG(attempt) */
};

/* Sets `out` to the service `id` from the worker's resolver, or to null. With `required`, a
 * container's has() is not asked first, so that get() can autowire the service or explain why it is
 * missing. */
zend_result php_jobq_resolve_service(php_jobq_worker *worker, zend_string *id, bool required,
                                     zval *out);
/* Finds the handler. If none may run now, `has_handler` is false and `outcome` gives the reason.
 * May throw. */
void php_jobq_handler_find(void *attempt);
/* Builds `handler` from `given_handler`, and instantiates a class if necessary. */
zend_result php_jobq_handler_build(php_jobq_attempt *attempt);
/* Calls the handler through the middleware chain and records its result. */
void php_jobq_handler_run(php_jobq_attempt *attempt);
/* Calls the middleware at `position`, or the handler after the last middleware. */
zend_result php_jobq_middleware_run(php_jobq_attempt *attempt, uint32_t position, zval *payload,
                                    zval *result);
/* The closure given to a middleware as its $next. */
void php_jobq_next_make(zval *out, php_jobq_attempt *attempt, uint32_t position, zval *payload);
/* Returns what that $next last returned, or null. The value is borrowed. */
zval *php_jobq_next_result(zval *closure);

/* Runs one attempt of a job and settles it. */
php_jobq_call_status php_jobq_attempt_run(php_jobq_worker *worker, jobq_job *job);

/* The parts of such a run. */

/* Initializes an attempt. */
void php_jobq_attempt_begin(php_jobq_attempt *attempt, php_jobq_worker *worker, jobq_job *job);
/* Calls php_jobq_handler_find() as a protected call, and pings the connections of
 * Worker::addConnection(). Returns whether a handler may run. */
bool php_jobq_attempt_prepare(php_jobq_attempt *attempt);
/* Sets the attempt's outcome if a protected call failed. Returns whether the attempt continues. */
bool php_jobq_attempt_apply_status(php_jobq_attempt *attempt, php_jobq_call_status call_status);
/* Runs `body` as a protected call and applies its status as above. */
bool php_jobq_attempt_call(php_jobq_attempt *attempt, void (*body)(void *argument), void *argument);
/* Call after the handler. A handler that caught JobTimeout or JobStop has not finished its work, so
 * the outcome becomes timed out or stopped, unless release(), fail() or delete() has set it. A
 * suspension overrides every other outcome. */
void php_jobq_attempt_override_outcome(php_jobq_attempt *attempt);
/* Frees the attempt's values and settles the job. */
php_jobq_call_status php_jobq_attempt_finish(php_jobq_attempt *attempt);

/* Fires job.failed and runs the failure hook of a dead job. */
php_jobq_call_status php_jobq_failure_hook_run(php_jobq_worker *worker, jobq_job *job);
/* Throws JobTimeout or JobStop if a timeout or stop request has arrived since the last call. */
void php_jobq_throw_if_interrupted(php_jobq_attempt *attempt);
/* Returns whether the class implements NotRetryable, or dont_retry or retry_on excludes it.
 * `attempt` is NULL outside a worker. */
bool php_jobq_is_not_retryable(const php_jobq_attempt *attempt, zend_class_entry *thrown);

/* An exception as it is stored. For a StepFailed, this describes the original exception. */
typedef struct {
    zend_string *class_name, *message, *location, *trace;
} php_jobq_error_text;
php_jobq_error_text php_jobq_error_text_of(zend_object *exception, jobq_job *job /* or NULL */);
void php_jobq_error_text_free(php_jobq_error_text *text);
/* Set the job's last error. They run no user code. */
void php_jobq_set_job_exception(jobq_job *job, zend_object *exception);
void php_jobq_set_job_error(jobq_job *job, const char *class_name, const char *message, size_t n);
void php_jobq_set_job_payload_error(jobq_job *job); /* from the library's last error */

/* ---- worker/arguments.c ---------------------------------------------------------------------- */

/* Returns the first #[AsJob] class among the parameters of the function (may be NULL), or NULL. */
zend_class_entry *php_jobq_job_class_parameter(const zend_function *function);
/* Calls a handler or failure hook. `standard` has the two arguments that each one is offered, such
 * as the Job and its payload. Other parameters get a service from the resolver or, if their type is
 * a job class, an object built from `payload`. `result` may be NULL. */
zend_result php_jobq_call_with_services(php_jobq_attempt *attempt, zval *callable, zval *standard,
                                        zval *payload, zval *result);

/* ---- worker/transaction.c -------------------------------------------------------------------- */

/* Adds a connection to those that the functions below check. They all may run user code. */
zend_result php_jobq_connections_add(php_jobq_worker *worker, zval *db);
void php_jobq_connections_free(php_jobq_worker *worker);
/* Returns false if a connection is lost. This process then runs no more jobs. */
bool php_jobq_connections_ping(php_jobq_worker *worker);
/* Sets worker->runs_jobs, and notes the transactions that are open already, such as a test's. They
 * are never rolled back. */
void php_jobq_transactions_begin_run(php_jobq_worker *worker);
/* Returns the name of a connection with an open transaction that user code has explicitly begun
 * during the run, or NULL. May throw. */
const char *php_jobq_transactions_find_open(const php_jobq_worker *worker);
/* Rolls back the transactions that user code has left open. Returns the name of a connection to
 * report, because its transaction was begun explicitly or could not be rolled back, or else NULL.
 *
 * This process runs no more jobs if a rollback fails, or if a job has turned autocommit off.
 * `after_job` is false after a listener, which is allowed to turn it off. */
zend_string *php_jobq_transactions_roll_back(php_jobq_worker *worker, bool after_job);
/* Logs and releases the result of the function above. The line starts with `source` and `id`. */
void php_jobq_transactions_log_rollback(zend_string *name, const char *source, const char *id);

/* ---- worker/signals.c ------------------------------------------------------------------------ */

/* The signal handlers of PHP's pcntl extension, saved so that they can be restored after user code
 * has changed them. Set `worker` and zero the rest before saving. */
typedef struct {
    jobq_worker *worker;
    zend_function *async_signals, *get_handler, *set_handler;
    zval values[32]; /* the asynchronous mode, then the handler of each standard signal */
} php_jobq_signals;

/* Bodies of protected calls that take a php_jobq_signals. They may run user code. */
void php_jobq_signals_save(void *signals);
void php_jobq_signals_restore(void *signals);
void php_jobq_signals_free(php_jobq_signals *saved);
/* Under nohup, PHP installs a handler that discards SIGHUP. This restores SIG_IGN, so that the
 * library and its child processes can tell that SIGHUP is to be ignored. */
void php_jobq_signals_keep_nohup(void);

/* ---- worker/trace.c -------------------------------------------------------------------------- */

void php_jobq_trace_write(jobq_trace *out); /* the library's `trace` hook */
/* An error observer. It records the trace of a job's fatal error, before PHP unwinds the stack. */
void php_jobq_trace_on_error(int type, zend_string *file, uint32_t line, zend_string *message);
/* Sets the exception's file, line and trace from stored text. Both strings may be NULL. */
void php_jobq_trace_apply(zend_object *exception, const char *location, const char *trace);

/* ---- worker/output.c ------------------------------------------------------------------------- */

/* Copies the `output` option to `out` if it is a stream or callable; otherwise `out` is
 * undefined. */
zend_result php_jobq_output_read(HashTable *options, zval *out);
/* Install the output before a run, and remove it afterwards. */
zend_result php_jobq_output_apply(php_jobq_worker *worker, zval *output);
void php_jobq_output_release(php_jobq_worker *worker);
/* Enables PHP's output again, which PHP disables after a broken pipe or a full disk. */
void php_jobq_output_reopen(void);

/* ---- worker/run.c ---------------------------------------------------------------------------- */

/* Runs the worker. Returns the exit code, or -1 with an exception pending; never returns in a
 * child. If `output` is undefined, the constructor's output is used. */
int php_jobq_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                 const jobq_conf *overrides, zval *output);
/* Like php_jobq_run(), but ignores worker->pools. */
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
/* Gives the library the callbacks that PHP needs for forks, interrupts and stack traces. */
zend_result php_jobq_install_hooks(jobq_worker *worker);
/* Reports a fatal error to the library, then exits (in a child) or bails out. Does not return. */
ZEND_COLD void php_jobq_exit_after_fatal(php_jobq_worker *worker);

/* ---- worker/opcache.c ------------------------------------------------------------------------ */

/* While PHP starts: turns OPcache on in a worker, unless the user has set opcache.enable_cli. */
void php_jobq_opcache_enable(void);
/* Before a job: lets OPcache store files that were written after the worker started, such as
 * compiled templates, once they are two seconds old. */
void php_jobq_opcache_allow_new_files(void);

/* ---- worker/reload.c ------------------------------------------------------------------------- */

/* Report newly included files, or the file of the pending exception, to `work --reload`. */
void php_jobq_reload_report(void);
void php_jobq_reload_report_exception(void);

/* ---- worker/process.c ------------------------------------------------------------------------ */

/* Called before the fork. If a PDO, mysqli or pgsql connection is open, writes the name of that
 * extension to `client`. */
void php_jobq_process_find_connection(void *user_data, char *client, size_t size);
/* In a forked child: prevents inherited shutdown functions and destructors from running. */
void php_jobq_process_disown_inherited(void);
/* Before a child exits: runs its shutdown functions and destructors. `interrupted` means that a job
 * was cut short in this process, for example by its timeout. */
void php_jobq_process_shut_down(bool interrupted);
/* Before a child exits after a fatal error: runs the shutdown functions inherited from the master,
 * because frameworks report fatal errors there, and then the child's own. */
void php_jobq_process_shut_down_after_fatal(void);
/* Save the working directory, and return to it after a job that has called chdir(). */
void php_jobq_process_save_cwd(void);
void php_jobq_process_restore_cwd(const jobq_job *job);
/* Gives the constants STDOUT and STDERR a new stream if a job has closed theirs. */
void php_jobq_process_reopen_stdio(void);

#endif
