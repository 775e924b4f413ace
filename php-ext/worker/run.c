/* SPDX-License-Identifier: MIT
 *
 * Implements Worker::run() and runNext(). jobq_worker_start() returns in one of three roles:
 *
 *     master  the calling process, after it has supervised its child processes until the end
 *     child   a process that runs loop() and then exits, without returning to the script
 *     inline  the calling process, which runs loop() itself (processes=0)
 *
 * The file reads best from the entry points at its end:
 *
 *     php_jobq_run -> php_jobq_run_worker -> start_and_run -> child_main or run_inline -> loop
 *
 * If a handler calls exit(), that is caught so that the job's outcome can be stored. A child is
 * then "retired": it takes no more jobs, and the master replaces it. An inline worker stops, and
 * continues the exit() afterwards.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <ext/random/php_random.h>
#include <ext/standard/basic_functions.h>
#include <main/php_output.h>

#include <unistd.h>

/* ---- fork and signal hooks ------------------------------------------------------------------- */

/* Reseeds PHP's random number generators, so that children do not repeat each other's numbers. */
static void after_fork_child(void *user_data)
{
    uint32_t seed;
    (void)user_data;
#if PHP_VERSION_ID < 80400
    RANDOM_G(combined_lcg_seeded) = false;
#endif
    if (php_random_bytes_silent(&seed, sizeof(seed)) == SUCCESS) {
        php_mt_srand(seed);
    }
}

/* Runs in a signal handler, and sets the flag that makes PHP call interrupt_vm() in jobqueue.c. The
 * flag's address is passed in to avoid a thread-local lookup here. */
static void interrupt(void *user_data)
{
    zend_atomic_bool_store_ex((zend_atomic_bool *)user_data, true);
}

/* Lists the loaded PHP files, so that the master can notice when the code has changed. */
static void list_sources(void (*add)(void *list, const char *path), void *list)
{
    zend_string *path;
    ZEND_HASH_FOREACH_STR_KEY(&EG(included_files), path)
    {
        if (path) {
            add(list, ZSTR_VAL(path));
        }
    }
    ZEND_HASH_FOREACH_END();
    /* Those paths are resolved, but the command line may name the script through a link. */
    if (SG(request_info).argc > 0) {
        add(list, SG(request_info).argv[0]);
    }
}

/* Gives the library the callbacks through which it reaches the PHP runtime. */
zend_result php_jobq_install_hooks(jobq_worker *worker)
{
    const jobq_worker_hooks hooks = {
        .size = sizeof(hooks),
        .user_data = &EG(vm_interrupt),
        .prepare_pool = php_jobq_process_find_connection,
        .after_fork_child = after_fork_child,
        .interrupt = interrupt,
        .trace = php_jobq_trace_write,
        .list_sources = list_sources,
    };
    if (jobq_worker_set_hooks(worker, &hooks) < 0) {
        return php_jobq_throw_last();
    }

    /* Also ask for "failure hooks", the calls of failed() for jobs that have failed for good. */
    jobq_worker_set_failure_hooks(worker, true);
    return SUCCESS;
}

/* ---- fatal errors and lifecycle events ------------------------------------------------------- */

/* Reports PHP's fatal error as a crash of the running job, and does not return. A child exits, and
 * any other process continues with PHP's own handling of the error. */
ZEND_COLD void php_jobq_exit_after_fatal(php_jobq_worker *worker)
{
    char message[4096];
    size_t n = php_jobq_last_error(message, sizeof(message));
    worker->output_muted = true; /* the application's log callable can no longer be called */
    jobq_worker_fatal(worker->worker, message, n);
    JQG(attempt) = NULL;
    if (!worker->child) {
        zend_bailout();
    }
#ifdef ZEND_HAS_OOM
    /* After exhausting its memory limit, PHP calls no function until this state is reset. */
    EG(delayed_oom).state = ZEND_OOM_STATE_NONE;
#endif
    php_jobq_process_shut_down_after_fatal();
    php_jobq_exit_process(PHP_JOBQ_FATAL_EXIT_STATUS);
}

/* The application can pass a callable that receives the worker's log lines. The library calls it,
 * and PHP must not jump out of the library on a fatal error. output.c therefore only sets a flag,
 * and this function ends the process once the library has returned. */
static void end_if_output_was_fatal(php_jobq_worker *worker)
{
    if (worker->output_fatal) {
        php_jobq_exit_after_fatal(worker);
    }
}

/* Fires an event that has no job. Returns true if a listener called exit(). */
static bool fire_and_catch_exit(php_jobq_worker *worker, const char *name, zval *data)
{
    return php_jobq_fire(worker, name, NULL, NULL, 0, data) == PHP_JOBQ_EXITED;
}

/* Fires child.started until its listeners succeed. If one throws, for example because a database is
 * down, jobq_worker_next() waits for a backoff. It then returns JOBQ_STEP_EVENT to ask for another
 * try, unless the worker is stopping. Returns true if a listener called exit(). */
static bool fire_child_started(php_jobq_worker *worker)
{
    php_jobq_call_status call_status;
    jobq_job *job;
    jobq_event *event;
    do {
        call_status = php_jobq_fire(worker, "child.started", NULL, NULL, 0, NULL);
        php_jobq_reload_report(); /* tells --reload which files have been included */
    } while (call_status == PHP_JOBQ_THREW &&
             jobq_worker_next(worker->worker, &job, &event) == JOBQ_STEP_EVENT);
    return call_status == PHP_JOBQ_EXITED;
}

/* Fires child.stopping, unless a timeout or stop request has interrupted a job in this process.
 * That job may have left objects half updated. */
static void fire_child_stopping(php_jobq_worker *worker)
{
    if (!jobq_worker_is_interrupted(worker->worker)) {
        fire_and_catch_exit(worker, "child.stopping", NULL);
    }
}

static void fire_worker_stopping(php_jobq_worker *worker, int code)
{
    zval data;
    const char *reason = jobq_worker_stop_reason(worker->worker);
    array_init_size(&data, 3);
    add_assoc_string(&data, "reason", reason ? reason : "");
    add_assoc_long(&data, "code", code);
    add_assoc_long(&data, "jobs", (zend_long)jobq_worker_jobs_run(worker->worker));
    fire_and_catch_exit(worker, "worker.stopping", &data);
}

/* ---- events from the library ----------------------------------------------------------------- */

/* Converts the event's fields to a PHP array with camelCase keys. */
static void convert_event_data(const jobq_event *event, zval *out)
{
    const jobq_event_field *field;
    array_init(out);
    for (size_t i = 0; (field = jobq_event_data(event, i)); i++) {
        char camel_name[64];
        zval value;
        if (field->text) {
            ZVAL_STRING(&value, field->text);
        } else if (field->number == (double)(zend_long)field->number) {
            ZVAL_LONG(&value, (zend_long)field->number);
        } else {
            ZVAL_DOUBLE(&value, field->number);
        }
        zend_hash_str_update(Z_ARRVAL_P(out), camel_name,
                             php_jobq_camel(field->key, camel_name, sizeof(camel_name)), &value);
    }
}

static void retire_if_exited(php_jobq_worker *worker, php_jobq_call_status call_status)
{
    if (call_status == PHP_JOBQ_EXITED) {
        jobq_worker_retire(worker->worker, ZEND_STRL("a listener called exit()"));
    }
}

/* Calls the listeners of an event, with a temporary Job object if the event concerns a job. */
static void fire_library_event(php_jobq_worker *worker, jobq_event *event)
{
    zval data, object, payload;
    size_t queue_n = 0;
    const char *queue = jobq_event_queue(event, &queue_n);
    jobq_job *job = jobq_event_job(event);
    convert_event_data(event, &data);
    ZVAL_NULL(&object);
    if (job) { /* a payload that cannot be decoded is null */
        php_jobq_decode_payload(job, /* maps_as_objects */ false, &payload);
        php_jobq_job_make(&object, job, PHP_JOBQ_EVENT, &payload);
    }
    retire_if_exited(worker,
                     php_jobq_fire(worker, jobq_event_name(event), &object, queue, queue_n, &data));
    if (job) {
        php_jobq_job_detach(php_jobq_job_from(Z_OBJ(object)));
    }
    zval_ptr_dtor(&object);
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* Calls php_jobq_signals_save() or _restore(), which keep a job's pcntl_signal() from affecting
 * later jobs. A signal handler may run meanwhile, so its exception or exit() is caught. */
static void save_or_restore_signals(php_jobq_worker *worker, void (*body)(void *),
                                    php_jobq_signals *saved)
{
    retire_if_exited(worker, php_jobq_worker_call(worker, body, saved));
    php_jobq_catch_and_log("a signal handler");
}

/* Runs what jobq_worker_next() has returned. `kind` is JOBQ_STEP_JOB for a job's handler,
 * JOBQ_STEP_HOOK for its failed() callback, or JOBQ_STEP_EVENT for an event's listeners. Returns
 * true if the handler or failed() called exit(). */
static bool run_work(php_jobq_worker *worker, int kind, jobq_job *job, jobq_event *event)
{
    if (kind == JOBQ_STEP_EVENT) {
        fire_library_event(worker, event);
        return false;
    }
    php_jobq_opcache_allow_new_files();
    const php_jobq_call_status call_status = kind == JOBQ_STEP_JOB
                                                 ? php_jobq_attempt_run(worker, job)
                                                 : php_jobq_failure_hook_run(worker, job);
    php_jobq_reload_report();
    return call_status == PHP_JOBQ_EXITED;
}

typedef struct {
    int64_t jobs; /* how many have run */
    bool exited;  /* the application has called exit() in an inline worker */
    bool failed;  /* the library has reported an error */
} loop_result;

/* Runs jobs, failure hooks and events until the worker stops. */
static loop_result loop(php_jobq_worker *worker)
{
    php_jobq_signals signals = {.worker = worker->worker};
    loop_result result = {0};
    php_jobq_process_save_cwd();
    save_or_restore_signals(worker, php_jobq_signals_save, &signals);
    while (!result.exited) {
        jobq_job *job = NULL;
        jobq_event *event = NULL;
        const int kind = jobq_worker_next(worker->worker, &job, &event);
        end_if_output_was_fatal(worker);
        if (kind != JOBQ_STEP_JOB && kind != JOBQ_STEP_HOOK && kind != JOBQ_STEP_EVENT) {
            result.failed = kind < 0;
            break;
        }
        result.jobs += kind == JOBQ_STEP_JOB;
        const bool called_exit = run_work(worker, kind, job, event);
        result.exited = called_exit && !worker->child; /* a child is retired instead */
        save_or_restore_signals(worker, php_jobq_signals_restore, &signals);
    }
    php_jobq_signals_free(&signals);
    return result;
}

static void run_child(php_jobq_worker *worker)
{
    /* A forked child has inherited the master's objects, whose destructors must not run here. A
     * spawned child (preload=false) has run the script anew, and inherits nothing. */
    if (!jobq_worker_is_spawned()) {
        php_jobq_process_disown_inherited();
    }
    /* Note the database transactions that are already open, to tell them from those of a job. */
    php_jobq_transactions_begin_run(worker);
    if (fire_child_started(worker)) {
        jobq_worker_retire(worker->worker, ZEND_STRL("a listener of child.started called exit()"));
    }
    loop(worker);
    const bool interrupted = jobq_worker_begin_exit(worker->worker);
    fire_child_stopping(worker);
    php_jobq_process_shut_down(interrupted);
}

/* An atexit() handler that reports the running job as crashed. PHP's exit() never gets here. The C
 * function is called only by an extension, or by PHP when the system is out of memory. */
static void handle_native_exit(void)
{
    const php_jobq_attempt *attempt = JQG(attempt);
    if (attempt && !attempt->settled) {
        jobq_worker_fatal(attempt->worker->worker,
                          ZEND_STRL("PHP or an extension ended the process with exit(); "
                                    "the system may be out of memory"));
        _exit(EXIT_FAILURE);
    }
}

/* Runs a child until its process exits. A child must not run PHP's normal shutdown, which would
 * release the master's resources. So this also catches fatal errors outside user code, such as
 * running out of memory while building an event. */
static ZEND_COLD void child_main(php_jobq_worker *worker)
{
    zend_execute_data *frame = EG(current_execute_data);
    worker->child = true;
    /* This handler runs before those inherited from the master. */
    atexit(handle_native_exit);
    php_jobq_end_output();
    zend_try
    {
        run_child(worker);
    }
    zend_catch
    {
        EG(current_execute_data) = frame;
        php_jobq_exit_after_fatal(worker);
    }
    zend_end_try();
    php_jobq_end_output();
    jobq_worker_finish(worker->worker);
    php_jobq_exit_process(0); /* not reached: finish does not return in a child */
}

/* Continues an exit() that was caught. Returns -1, because PHP implements it as an exception. */
static int rethrow_exit(int status)
{
    EG(exit_status) = status;
    zend_throw_unwind_exit();
    return -1;
}

/* Runs jobs in the calling process. Returns the exit code, or -1 with an exception pending. */
static int run_inline(php_jobq_worker *worker, bool single_job, int64_t *jobs_out)
{
    end_if_output_was_fatal(worker);
    php_jobq_transactions_begin_run(worker);
    loop_result result = {.exited = fire_child_started(worker)};
    /* The next call of PHP code resets EG(exit_status), the argument of exit(), so it is saved:
     * here for a listener of child.started, and during loop() for a job (attempt.c). */
    worker->exit_status = EG(exit_status);
    if (!result.exited) {
        result = loop(worker);
    }
    *jobs_out = result.jobs;
    const int exit_argument = worker->exit_status;
    if (result.failed) {
        php_jobq_throw_last();
    }

    if (!single_job) {
        zend_object *pending = EG(exception); /* PHP calls no listener while one is pending */
        EG(exception) = NULL;
        fire_child_stopping(worker);
        EG(exception) = pending;
    }

    worker->runs_jobs = false;
    int code = jobq_worker_finish(worker->worker);
    end_if_output_was_fatal(worker);
    if (EG(exception) || php_jobq_check(code) == FAILURE) {
        return -1;
    }
    if (result.exited) {
        /* Even after exit(0), the worker has ended early, which must not look like success. */
        return rethrow_exit(exit_argument ? exit_argument : JOBQ_EXIT_INTERRUPTED);
    }
    return code;
}

/* ---- entry points ---------------------------------------------------------------------------- */

bool php_jobq_check_can_run(void)
{
    if (strcmp(sapi_module.name, "cli") != 0 && strcmp(sapi_module.name, "phpdbg") != 0) {
        php_jobq_throw_coded(
            php_jobq_ce_queue_exception, jobq_error_name(JOBQ_EUNSUPPORTED),
            "a worker can only run from the command line, not under the SAPI \"%s\"",
            sapi_module.name);
        return false;
    }
    if (JQG(worker_running)) {
        php_jobq_throw_logic("a worker is already running in this process");
        return false;
    }

    /* A handler could suspend the worker's loop, and a child would then run the caller's code. */
    if (EG(active_fiber)) {
        php_jobq_throw_logic("a worker cannot run inside a Fiber; start it from the main program, "
                             "outside the event loop (handlers may use fibers)");
        return false;
    }
    return true;
}

static void flush_output(void)
{
    if (php_output_get_level() > 0) {
        php_output_flush_all();
    }
    sapi_flush();
}

/* Continues in the role that jobq_worker_start() has returned, which is negative after an error.
 * Returns the exit code, or -1 with an exception pending. */
static int run_role(php_jobq_worker *worker, int role, int master_code)
{
    int64_t jobs = 0;
    switch (role) {
    case JOBQ_ROLE_CHILD:
        child_main(worker);
        return 0;
    case JOBQ_ROLE_INLINE:
        return run_inline(worker, /* single_job */ false, &jobs);
    case JOBQ_ROLE_MASTER:
        end_if_output_was_fatal(worker);
        return master_code;
    default:
        php_jobq_throw_last();
        return -1;
    }
}

/* Runs the worker between the events worker.starting and worker.stopping. Returns the exit code, or
 * -1 with an exception pending. */
static int start_and_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides)
{
    const int saved_status = EG(exit_status); /* calls of the application's code overwrite it */
    int master_code = 0;
    JQG(worker_running) = true;
    worker->started_listeners = 0; /* no listener of child.started has run yet */

    /* A spawned child runs the script anew and also gets here, but its master has fired the
     * event. */
    if (!jobq_worker_is_spawned() && fire_and_catch_exit(worker, "worker.starting", NULL)) {
        JQG(worker_running) = false;
        return rethrow_exit(EG(exit_status));
    }

    /* Children must not inherit connections, including those of unreachable objects. */
    gc_collect_cycles();
    php_jobq_queues_disconnect();
    jobq_mask_process_title(); /* hides passwords from ps */
    php_jobq_signals_keep_nohup();

    int role = jobq_worker_start(worker->worker, queues, count, overrides, &master_code);
    const int code = run_role(worker, role, master_code);
    JQG(worker_running) = false;
    if (role >= 0 && !EG(exception)) {
        fire_worker_stopping(worker, code);
        EG(exit_status) = saved_status;
    }
    return code;
}

/* Runs one worker. Its log goes to `output` or, if that is undefined, to the constructor's option.
 * Returns the exit code, or -1 with an exception pending. */
int php_jobq_run_worker(php_jobq_worker *worker, const char *const *queues, size_t count,
                        const jobq_conf *overrides, zval *output)
{
    if (!php_jobq_check_can_run()) {
        return -1;
    }
    flush_output();
    zval *chosen_output = Z_ISUNDEF_P(output) ? &worker->output : output;
    if (EG(exception) || php_jobq_output_apply(worker, chosen_output) == FAILURE) {
        return -1;
    }
    const bool saved_ignore_abort = PG(ignore_user_abort);
    PG(ignore_user_abort) = true; /* or PHP aborts a handler whose output pipe is closed */
    int code = start_and_run(worker, queues, count, overrides);
    PG(ignore_user_abort) = saved_ignore_abort;
    php_jobq_output_release(worker);
    return code;
}

/* Runs the pools of Worker::pools() if there are any and no queues are given, and otherwise one
 * worker. */
int php_jobq_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                 const jobq_conf *overrides, zval *output)
{
    return count == 0 && !Z_ISUNDEF(worker->pools)
               ? php_jobq_pools_run(worker, overrides, output)
               : php_jobq_run_worker(worker, queues, count, overrides, output);
}

/* Returns 1 if a job ran, 0 if there was none, or -1 with an exception pending. */
int php_jobq_run_next(php_jobq_worker *worker, const char *const *queues, size_t count)
{
    int64_t jobs = 0;
    int saved_status = EG(exit_status);
    if (!php_jobq_check_can_run()) {
        return -1;
    }
    if (jobq_worker_start_one(worker->worker, queues, count) < 0) {
        php_jobq_throw_last();
        return -1;
    }

    JQG(worker_running) = true;
    const bool saved_ignore_abort = PG(ignore_user_abort);
    PG(ignore_user_abort) = true; /* or PHP aborts a handler whose output pipe is closed */
    int code = run_inline(worker, /* single_job */ true, &jobs);
    PG(ignore_user_abort) = saved_ignore_abort;
    JQG(worker_running) = false;
    if (code < 0) {
        return -1;
    }
    EG(exit_status) = saved_status;
    return jobs > 0;
}
