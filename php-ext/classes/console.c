/* SPDX-License-Identifier: MIT
 *
 * Console: runs the library's command line, and implements its `work` command for PHP.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/console.h>
#include <zend_attributes.h>

#include <unistd.h>

#include "console_arginfo.h"

zend_class_entry *php_jobq_ce_console;

ZEND_METHOD(JobQueue_Console, __construct)
{
    ZEND_PARSE_PARAMETERS_NONE();
}

/* Prints a usage error to stderr and returns its exit code. */
static int usage_error(const char *fmt, const char *argument)
{
    char line[MAXPATHLEN + 256];
    int n = snprintf(line, sizeof(line), fmt, argument);
    size_t length = n < 0 ? 0 : MIN((size_t)n, sizeof(line) - 1);
    if (write(STDERR_FILENO, line, length) < 0) {
        return 2; /* the exit code still reports the error */
    }
    return 2;
}

/* ---- --bootstrap=FILE ------------------------------------------------------------------------ */

static zend_result include_file(const char *path, zval *result)
{
    zend_file_handle handle;
    ZVAL_UNDEF(result);
    zend_stream_init_filename(&handle, path);
    zend_op_array *code = zend_compile_file(&handle, ZEND_REQUIRE);
    if (code && handle.handle.stream.handle) {
        zend_string *opened = handle.opened_path ? zend_string_copy(handle.opened_path)
                                                 : zend_string_init(path, strlen(path), 0);
        zend_hash_add_empty_element(&EG(included_files), opened);
        zend_string_release(opened);
    }
    zend_destroy_file_handle(&handle);
    if (!code) {
        return FAILURE;
    }
    zend_execute(code, result);
    destroy_op_array(code);
    efree_size(code, sizeof(zend_op_array));
    return EG(exception) ? FAILURE : SUCCESS;
}

/* Returns 0, a positive exit code, or -1 after throwing. */
static int load_worker(const char *bootstrap_file, zval *out)
{
    char path[MAXPATHLEN];
    if (!bootstrap_file) {
        return usage_error("error: work needs %s, a file that returns a JobQueue\\Worker\n",
                           "--bootstrap=FILE");
    }
    zend_stat_t st;
    if (!VCWD_REALPATH(bootstrap_file, path) || VCWD_ACCESS(path, R_OK) != 0 ||
        VCWD_STAT(path, &st) != 0 || S_ISDIR(st.st_mode)) {
        return usage_error("error: --bootstrap: cannot read the file \"%s\"\n", bootstrap_file);
    }
    zend_result included = include_file(path, out);
    php_jobq_reload_report();
    if (included == FAILURE) {
        php_jobq_reload_report_exception();
        return -1;
    }
    if (Z_TYPE_P(out) != IS_OBJECT || Z_OBJCE_P(out) != php_jobq_ce_worker) {
        zval_ptr_dtor(out);
        return usage_error(
            "error: --bootstrap: the file \"%s\" does not return a JobQueue\\Worker\n",
            bootstrap_file);
    }
    return 0;
}

/* ---- work ------------------------------------------------------------------------------------ */

/* The state of the store before the application was loaded. */
typedef struct {
    const char *requested_dsn; /* DSN from the command line, or NULL */
    zend_string *masked_dsn;   /* DSN without its password, or NULL if unknown */
    jobq_restart_mark mark;    /* valid if masked_dsn is set */
} store_snapshot;

/* Reads the restart mark before the application loads, so that a restart requested during loading
 * is not missed. Connection errors are left for the worker to handle.
 * Also makes the DSN of "work CONNECTION" the default for `new Queue()` in the bootstrap file.
 * Returns 0 or a negative library error code. */
static int snapshot_store(const char *dsn, store_snapshot *snapshot)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_CAMEL);
    jobq_queue *queue = NULL;
    *snapshot = (store_snapshot){.requested_dsn = dsn};
    int rc = conf ? jobq_conf_set(conf, "migrate", ZEND_STRL("false")) : JOBQ_ENOMEM;
    rc = rc < 0 ? rc : jobq_queue_new(dsn, conf, &queue);
    jobq_conf_free(conf);
    if (rc < 0 && dsn) {
        return rc;
    }
    if (queue) {
        const char *masked_dsn = jobq_queue_dsn(queue);
        snapshot->masked_dsn = zend_string_init(masked_dsn, strlen(masked_dsn), 0);
        snapshot->mark = jobq_queue_restart_mark(queue);
        jobq_queue_free(queue);
    }
    if (dsn) {
        setenv("JOBQUEUE_DSN", dsn, 1);
    }
    return 0;
}

/* Returns 0, or an exit code if the bootstrap file and command line name different stores. */
static int check_same_store(php_jobq_worker *worker, const store_snapshot *snapshot)
{
    jobq_queue *queue = php_jobq_queue_from(Z_OBJ(worker->queue))->queue;
    bool same =
        snapshot->masked_dsn && strcmp(jobq_queue_dsn(queue), ZSTR_VAL(snapshot->masked_dsn)) == 0;
    if (same && snapshot->mark.generation >= 0) {
        jobq_worker_set_restart_mark(worker->worker, snapshot->mark);
    } else if (!same && snapshot->requested_dsn) {
        return usage_error(
            "error: work CONNECTION: the worker from --bootstrap uses a different connection, %s\n",
            jobq_queue_dsn(queue));
    }
    return 0;
}

static int run_worker(zval *object, const char *const *queues, size_t count,
                      const jobq_conf *overrides, const store_snapshot *snapshot)
{
    zval output;
    ZVAL_UNDEF(&output);
    php_jobq_worker *worker = php_jobq_worker_get(object);
    int code = worker && snapshot ? check_same_store(worker, snapshot) : 0;
    if (!worker || code != 0) {
        return worker ? code : -1;
    }
    code = php_jobq_run(worker, queues, count, overrides, &output);
    /* Options that contradict each other are found only when the worker starts. */
    if (EG(exception) && EG(exception)->ce == zend_ce_value_error) {
        zval unused;
        zval *message = zend_read_property(zend_ce_error, EG(exception), ZEND_STRL("message"),
                                           /* silent */ true, &unused);
        code = usage_error("error: %s\n", Z_STRVAL_P(message));
        zend_clear_exception();
    }
    return code;
}

static int work(void *user_data, const char *bootstrap_file, const char *dsn,
                const char *const *queues, size_t count, const jobq_conf *overrides)
{
    zval *given_worker = user_data, loaded_worker;
    store_snapshot snapshot;
    if (given_worker) {
        if (dsn) { /* for queues that handlers create */
            setenv("JOBQUEUE_DSN", dsn, 1);
        }
        php_jobq_reload_report();
        int code = run_worker(given_worker, queues, count, overrides, NULL);
        return code < 0 ? JOBQ_ECALLBACK : code;
    }
    ZVAL_UNDEF(&loaded_worker);
    int code = snapshot_store(dsn, &snapshot);
    if (code < 0) {
        return code;
    }
    code = load_worker(bootstrap_file, &loaded_worker);
    code = code ? code : run_worker(&loaded_worker, queues, count, overrides, &snapshot);
    zval_ptr_dtor(&loaded_worker);
    if (snapshot.masked_dsn) {
        zend_string_release(snapshot.masked_dsn);
    }
    return code < 0 ? JOBQ_ECALLBACK : code;
}

/* ---- run ------------------------------------------------------------------------------------- */

static char **make_argv(HashTable *list, int *argc_out)
{
    char **argv = safe_emalloc(zend_hash_num_elements(list) + 1, sizeof(*argv), 0);
    zval *item;
    int n = 0;
    ZEND_HASH_FOREACH_VAL (list, item) {
        ZVAL_DEREF(item);
        if (Z_TYPE_P(item) != IS_STRING || strlen(Z_STRVAL_P(item)) != Z_STRLEN_P(item)) {
            php_jobq_throw_type("argv: expected a list of strings without NUL bytes");
            efree(argv);
            return NULL;
        }
        argv[n++] = Z_STRVAL_P(item);
    }
    ZEND_HASH_FOREACH_END();
    argv[n] = NULL;
    *argc_out = n;
    return argv;
}

/* Returns the name for usage messages. `php -r` and scripts on standard input have no file name. */
static const char *program_name(int argc, char *const *argv)
{
    static const char *const placeholders[] = {"", "-", "Standard input code", "Command line code"};
    if (argc < 1) {
        return "jobqueue";
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(placeholders); i++) {
        if (strcmp(argv[0], placeholders[i]) == 0) {
            return "jobqueue";
        }
    }
    return argv[0];
}

ZEND_METHOD(JobQueue_Console, run)
{
    HashTable *list;
    zval *given_worker = NULL;
    int argc;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_ARRAY_HT(list)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(given_worker, php_jobq_ce_worker)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = given_worker ? php_jobq_worker_get(given_worker) : NULL;
    char **argv = EG(exception) ? NULL : make_argv(list, &argc);
    if (!argv) {
        RETURN_THROWS();
    }
    const jobq_console console = {
        .size = sizeof(console),
        .program = program_name(argc, argv),
        .user_data = given_worker,
        .source_option = given_worker ? NULL : "bootstrap",
        .source_help = given_worker ? NULL : "FILE: a PHP file that returns a JobQueue\\Worker",
        .ready_worker = worker ? worker->worker : NULL,
        .work = work,
        .runtime = "php " PHP_VERSION,
    };
    if (strcmp(sapi_module.name, "cli") == 0) { /* a web server may still need its argv */
        jobq_mask_process_title();
    }
    RETVAL_LONG(jobq_console_main(&console, argc, argv));
    efree(argv);
}

void php_jobq_register_console(void)
{
    php_jobq_ce_console = register_class_JobQueue_Console();
}
