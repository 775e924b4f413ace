/* SPDX-License-Identifier: MIT
 *
 * Console::run(), which gives PHP applications the library's command line. The library parses and
 * runs every command. Only `work` needs PHP, so for it the library calls load(), to get a Worker
 * from the file of --bootstrap, and then work(), to run that Worker.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/console.h>
#include <zend_attributes.h>

#include <unistd.h>

enum { EXIT_USAGE = 2 };

static int usage_error(const char *fmt, const char *argument)
{
    dprintf(STDERR_FILENO, fmt, argument);
    return EXIT_USAGE;
}

/* ---- --bootstrap=FILE ------------------------------------------------------------------------ */

/* Does what `$result = require $path;` does. */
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

/* Makes the DSN of "work CONNECTION" the default of `new Queue()`. */
static void set_default_dsn(const char *dsn)
{
    if (dsn) {
        setenv("JOBQUEUE_DSN", dsn, 1);
        JQG(dsn_is_from_command) = true;
    }
}

/* Runs the bootstrap file, and stores the Worker that it returns in the zval `user_data`. Returns
 * 0, the exit code of a usage error, or JOBQ_ECALLBACK with an exception pending. */
static int load(void *user_data, const char *bootstrap_file, const char *dsn,
                jobq_worker **worker_out)
{
    zval *object = user_data;
    char path[MAXPATHLEN];
    zend_stat_t st;
    const bool is_readable = VCWD_REALPATH(bootstrap_file, path) && VCWD_ACCESS(path, R_OK) == 0;
    if (!is_readable || VCWD_STAT(path, &st) != 0 || S_ISDIR(st.st_mode)) {
        return usage_error("error: --bootstrap: cannot read the file \"%s\"\n", bootstrap_file);
    }

    set_default_dsn(dsn);
    const zend_result included = include_file(path, object);
    php_jobq_reload_report();
    if (included == FAILURE) {
        php_jobq_reload_report_exception();
        return JOBQ_ECALLBACK;
    }
    if (Z_TYPE_P(object) != IS_OBJECT || Z_OBJCE_P(object) != php_jobq_ce_worker) {
        return usage_error(
            "error: --bootstrap: the file \"%s\" does not return a JobQueue\\Worker\n",
            bootstrap_file);
    }
    *worker_out = php_jobq_worker_from(Z_OBJ_P(object))->worker;
    /* This throws if the Worker is unusable, as when its constructor was not called. */
    return php_jobq_worker_get(object) ? 0 : JOBQ_ECALLBACK;
}

/* ---- the commands ---------------------------------------------------------------------------- */

/* Runs the Worker in the zval `user_data`. Returns its exit code, or JOBQ_ECALLBACK with an
 * exception pending. `bootstrap_file` is NULL if the Worker was passed to Console::run(). */
static int work(void *user_data, const char *bootstrap_file, const char *dsn,
                const char *const *queues, size_t count, const jobq_conf *overrides)
{
    zval output;
    ZVAL_UNDEF(&output); /* keeps the Worker's own `output` option */
    if (!bootstrap_file) {
        set_default_dsn(dsn); /* for queues that handlers create */
    }
    php_jobq_reload_report();
    int code = php_jobq_run(php_jobq_worker_get(user_data), queues, count, overrides, &output);
    /* Options that contradict each other are found only when the worker starts. */
    if (EG(exception) && EG(exception)->ce == zend_ce_value_error) {
        code = usage_error("error: %s\n", php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE));
        zend_clear_exception();
    }
    return code < 0 ? JOBQ_ECALLBACK : code;
}

/* Returns the name for usage messages. `php -r` and scripts on standard input have no file name. */
static const char *program_name(const char *script)
{
    static const char *const placeholders[] = {"", "-", "Standard input code", "Command line code"};
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(placeholders); i++) {
        if (!script || strcmp(script, placeholders[i]) == 0) {
            return "jobqueue";
        }
    }
    return script;
}

/* Runs the command and assigns what it has printed to the reference `output`. The library prints to
 * the process's own streams, which PHP's output buffering cannot capture. */
static int run_captured(const jobq_console *console, const php_jobq_names *argv, zval *output)
{
    php_stream *file = php_stream_fopen_tmpfile();
    int fd;
    if (!file || php_stream_cast(file, PHP_STREAM_AS_FD, (void **)&fd, 0) == FAILURE) {
        zend_throw_error(NULL, "cannot create a temporary file for the output of the command");
        return 1;
    }

    const int saved_out = dup(STDOUT_FILENO), saved_err = dup(STDERR_FILENO);
    dup2(fd, STDOUT_FILENO);
    dup2(fd, STDERR_FILENO);
    const int code = jobq_console_main(console, (int)argv->count, (char *const *)argv->names);
    dup2(saved_out, STDOUT_FILENO);
    dup2(saved_err, STDERR_FILENO);
    close(saved_out);
    close(saved_err);
    php_stream_rewind(file);
    zend_string *text = php_stream_copy_to_mem(file, PHP_STREAM_COPY_ALL, 0);
    php_stream_close(file);
    ZEND_TRY_ASSIGN_REF_STR(output, text ? text : ZSTR_EMPTY_ALLOC());
    return code;
}

ZEND_METHOD(JobQueue_Console, run)
{
    HashTable *list;
    zval *given_worker = NULL, *output = NULL, loaded_worker;
    php_jobq_names argv;
    ZEND_PARSE_PARAMETERS_START(1, 3)
        Z_PARAM_ARRAY_HT(list)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(given_worker, php_jobq_ce_worker)
        Z_PARAM_ZVAL(output)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = given_worker ? php_jobq_worker_get(given_worker) : NULL;
    if (EG(exception) || php_jobq_strings_read(&argv, list, "argv") == FAILURE) {
        RETURN_THROWS();
    }
    ZVAL_UNDEF(&loaded_worker);
    const jobq_console console = {
        .size = sizeof(console),
        .program = program_name(argv.names[0]),
        .user_data = given_worker ? given_worker : &loaded_worker,
        .source_option = given_worker ? NULL : "bootstrap",
        .source_placeholder = "FILE",
        .source_help = "a PHP file that returns a JobQueue\\Worker",
        .ready_worker = worker ? worker->worker : NULL,
        .load = load,
        .work = work,
        .runtime = "php " PHP_VERSION,
    };
    /* These calls change the whole process, which must not happen inside a web server. */
    if (strcmp(sapi_module.name, "cli") == 0) {
        jobq_mask_process_title();
        php_jobq_signals_keep_nohup();
    }

    RETVAL_LONG(output ? run_captured(&console, &argv, output)
                       : jobq_console_main(&console, (int)argv.count, (char *const *)argv.names));
    zval_ptr_dtor(&loaded_worker);
    php_jobq_names_free(&argv);
}

/* Lets the work commands of Laravel and Symfony parse "1h30m" as this command line does. */
ZEND_METHOD(JobQueue_Internal_WorkerInternals, parseDuration)
{
    zend_string *option, *value;
    double seconds;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_STR(option)
        Z_PARAM_STR(value)
    ZEND_PARSE_PARAMETERS_END();
    if (jobq_console_parse_duration(ZSTR_VAL(option), ZSTR_VAL(value), &seconds) < 0) {
        zend_value_error("%s", jobq_error_message(jobq_error_last()));
        RETURN_THROWS();
    }
    RETURN_DOUBLE(seconds);
}
