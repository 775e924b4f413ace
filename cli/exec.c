/* SPDX-License-Identifier: MIT
 *
 * `jobqueue work --exec`: runs an external program for each job. Exit status 0 completes the job,
 * 75 returns it to the queue without using a try, and any other status fails the attempt.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/console.h>
#include <jobqueue/sys/worker.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "exec.h"

enum { EXIT_USAGE = 2, EXIT_RELEASE = 75 /* EX_TEMPFAIL in sysexits.h */ };

typedef struct {
    char **args;
    char path[PATH_MAX];
} exec_program;

/* ---- the command line ------------------------------------------------------------------------ */

/* It supports quoting, but no shell expansion or operators. */

static const char whitespace[] = " \t\r\n";

static bool is_escape(const char *p, char quote)
{
    return *p == '\\' && (quote == '\0' || (quote == '"' && (p[1] == '"' || p[1] == '\\')));
}

/* Copies the next argument to `out` and advances *input. `out` must be as large as the remaining
 * input. Returns an error message or NULL. */
static const char *parse_argument(const char **input, char *out)
{
    const char *p = *input;
    char quote = '\0'; /* the quotation mark that is open */

    for (; *p && (quote || !strchr(whitespace, *p)); p++) {
        if (is_escape(p, quote)) {
            p++;
            if (!*p)
                return "ends with a backslash";
            *out++ = *p;
        } else if (quote && *p == quote) {
            quote = '\0';
        } else if (!quote && (*p == '\'' || *p == '"')) {
            quote = *p;
        } else {
            *out++ = *p;
        }
    }
    *out = '\0';
    *input = p;
    return quote ? "has an unterminated quote" : NULL;
}

/* Splits a command line at unquoted whitespace. A backslash escapes the next character; inside
 * double quotes it only escapes " and \. Returns a NULL-terminated array in a single allocation,
 * which the caller frees, or NULL with *error_out set. */
static char **split_args(const char *command_line, const char **error_out)
{
    const size_t length = strlen(command_line);
    const size_t max_args = length / 2 + 2; /* one-letter arguments, and the final NULL */
    char **args = calloc(1, max_args * sizeof(*args) + length + 1); /* pointers, then strings */
    char *next = args ? (char *)(args + max_args) : NULL;

    *error_out = args ? NULL : "cannot be parsed: out of memory";
    for (size_t count = 0; !*error_out; count++) {
        command_line += strspn(command_line, whitespace);
        if (!*command_line)
            break;
        args[count] = next;
        *error_out = parse_argument(&command_line, next);
        next += strlen(next) + 1;
    }
    if (!*error_out && (!args[0] || !*args[0]))
        *error_out = "does not name a program";
    if (!*error_out)
        return args;
    free(args);
    return NULL;
}

/* ---- the environment ------------------------------------------------------------------------- */

/* Builds the environment for the program of work --exec: the worker's own, plus JOBQUEUE_ID and
 * the other variables that describe the job. */

typedef struct {
    const char *name;
    jobq_job_number field;
} job_variable;

static const job_variable numbers[] = {
    {"VERSION", JOBQ_JOB_VERSION},       {"PRIORITY", JOBQ_JOB_PRIORITY},
    {"ATTEMPT", JOBQ_JOB_ATTEMPT},       {"FAILURES", JOBQ_JOB_FAILURES},
    {"CRASHES", JOBQ_JOB_CRASHES},       {"RELEASES", JOBQ_JOB_RELEASES},
    {"DELIVERIES", JOBQ_JOB_DELIVERIES}, {"STALLS", JOBQ_JOB_STALLS},
    {"FENCE", JOBQ_JOB_FENCE},           {"TRIES", JOBQ_JOB_TRIES}};
/* The library has these in milliseconds, and the program receives them in seconds. */
static const job_variable times[] = {{"TIMEOUT", JOBQ_JOB_TIMEOUT_MS},
                                     {"ENQUEUED_AT", JOBQ_JOB_ENQUEUED_AT_MS}};
enum {
    NUMBER_COUNT = JOBQ_ARRAY_LENGTH(numbers),
    TIME_COUNT = JOBQ_ARRAY_LENGTH(times),
    STRING_COUNT = 4, /* ID, NAME, QUEUE and CONTEXT */
    JOB_VARIABLE_COUNT = STRING_COUNT + NUMBER_COUNT + TIME_COUNT
};

/* Returns "JOBQUEUE_name=value", or NULL if out of memory. */
static char *format_variable(const char *name, const char *value)
{
    char *entry;

    return asprintf(&entry, "JOBQUEUE_%s=%s", name, value) < 0 ? NULL : entry;
}

/* Returns the job's context as a JSON object, or NULL. The pairs are written as MessagePack and
 * then converted, so that the library escapes them. */
static char *context_to_json(const jobq_job *job)
{
    jobq_writer *writer = jobq_writer_new(/* max bytes */ 1 << 20);
    const char *key, *value;
    size_t key_n, value_n, packed_n, json_n, count = 0;
    const void *packed;
    char *json = NULL;
    int rc;

    if (!writer)
        return NULL;
    while (jobq_job_context(job, count, &key, &key_n, &value, &value_n))
        count++;
    jobq_writer_map(writer, count);
    for (size_t i = 0; jobq_job_context(job, i, &key, &key_n, &value, &value_n); i++) {
        jobq_writer_str(writer, key, key_n);
        jobq_writer_str(writer, value, value_n);
    }

    rc = jobq_writer_finish(writer, &packed, &packed_n);
    if (rc == 0)
        rc = jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, packed, packed_n, &json, &json_n);
    jobq_writer_free(writer);
    return rc < 0 ? NULL : json;
}

/* Whether one of the job's variables, at the start of `env`, has the name of this entry. */
static bool is_overridden(const char *inherited_entry, char *const *env)
{
    const size_t prefix_n = strcspn(inherited_entry, "=") + 1; /* "NAME=" */

    for (size_t i = 0; i < JOB_VARIABLE_COUNT; i++)
        if (strncmp(inherited_entry, env[i], prefix_n) == 0)
            return true;
    return false;
}

/* Fills the first JOB_VARIABLE_COUNT entries. An entry is NULL if there was no memory for it. */
static void add_job_variables(char **env, const jobq_job *job)
{
    char *context = context_to_json(job);
    size_t count = 0;
    char text[48];

    env[count++] = format_variable("ID", jobq_job_id(job));
    env[count++] = format_variable("NAME", jobq_job_name(job, NULL));
    env[count++] = format_variable("QUEUE", jobq_job_queue(job, NULL));
    env[count++] = format_variable("CONTEXT", context ? context : "{}");
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        snprintf(text, sizeof(text), "%lld", (long long)jobq_job_get(job, numbers[i].field));
        env[count++] = format_variable(numbers[i].name, text);
    }
    for (size_t i = 0; i < TIME_COUNT; i++) {
        snprintf(text, sizeof(text), "%.3f", (double)jobq_job_get(job, times[i].field) / 1000);
        env[count++] = format_variable(times[i].name, text);
    }
    jobq_text_free(context);
}

static void free_environment(char **env)
{
    for (size_t i = 0; env && i < JOB_VARIABLE_COUNT; i++)
        free(env[i]);
    free(env);
}

/* Returns NULL if out of memory. The job's variables come first and are allocated. The remaining
 * entries point into environ. */
static char **build_environment(const jobq_job *job)
{
    size_t inherited = 0, count = JOB_VARIABLE_COUNT;
    char **env;

    while (environ && environ[inherited])
        inherited++;
    env = calloc(JOB_VARIABLE_COUNT + inherited + 1, sizeof(*env));
    if (!env)
        return NULL;

    add_job_variables(env, job);
    for (size_t i = 0; i < JOB_VARIABLE_COUNT; i++)
        if (!env[i]) {
            free_environment(env);
            return NULL;
        }
    for (size_t i = 0; i < inherited; i++)
        if (!is_overridden(environ[i], env))
            env[count++] = environ[i];
    return env;
}

/* ---- the worker ------------------------------------------------------------------------------ */

/* Attaches an error to the job and returns `outcome`. `class_name` takes the place of an
 * exception's class. */
static int fail_with(jobq_job *job, jobq_outcome outcome, const char *class_name,
                     const char *message, size_t n)
{
    jobq_job_set_error(job, class_name, strlen(class_name), message, n, NULL, 0, NULL, 0);
    return outcome;
}

/* Records an error such as "exit status 3: <last line of stderr>". A timeout is mentioned first. */
static int fail_with_status(jobq_job *job, const program_result *result, jobq_outcome outcome)
{
    char message[LAST_LINE_SIZE + 192];
    const char *class_name = WIFSIGNALED(result->status) ? "Signal" : "ExitStatus";
    int n = 0;

    if (outcome == JOBQ_OUTCOME_TIMED_OUT)
        n = snprintf(message, sizeof(message), "the job exceeded its timeout of %g s: ",
                     (double)jobq_job_get(job, JOBQ_JOB_TIMEOUT_MS) / 1000);
    if (WIFSIGNALED(result->status))
        n += snprintf(message + n, sizeof(message) - (size_t)n, "killed by signal %d (%s)",
                      WTERMSIG(result->status), strsignal(WTERMSIG(result->status)));
    else
        n += snprintf(message + n, sizeof(message) - (size_t)n, "exit status %d",
                      WEXITSTATUS(result->status));
    if (result->last_line_n) {
        memcpy(message + n, ": ", 2);
        memcpy(message + n + 2, result->last_line, result->last_line_n);
        n += 2 + (int)result->last_line_n;
    }
    return fail_with(job, outcome, class_name, message, (size_t)n);
}

/* Returns the job's outcome, and attaches an error to the job if it has failed. An interrupted
 * program has not completed its job, even if it handles SIGTERM and exits with 0. */
static int outcome_from_exit(jobq_job *job, const exec_program *program,
                             const program_result *result)
{
    char message[PATH_MAX + 128];
    int n;

    if (result->start_errno) {
        n = snprintf(message, sizeof(message), "could not start %s: %s", program->path,
                     strerror(result->start_errno));
        return fail_with(job, JOBQ_OUTCOME_FAILED, "StartError", message, (size_t)n);
    }
    if (result->interrupt == JOBQ_INTERRUPT_STOP)
        return JOBQ_OUTCOME_STOPPED;
    if (result->interrupt == JOBQ_INTERRUPT_TIMEOUT)
        return fail_with_status(job, result, JOBQ_OUTCOME_TIMED_OUT);
    if (WIFEXITED(result->status) && WEXITSTATUS(result->status) == 0)
        return JOBQ_OUTCOME_DONE;
    if (WIFEXITED(result->status) && WEXITSTATUS(result->status) == EXIT_RELEASE)
        return JOBQ_OUTCOME_RELEASED;
    return fail_with_status(job, result, JOBQ_OUTCOME_FAILED);
}

/* The worker calls this handler for every job. Returns a jobq_outcome. */
static int run_job(jobq_job *job, void *user_data)
{
    const exec_program *program = user_data;
    program_result result;
    char **env, *json;
    size_t json_n, body_n;
    int format;
    const void *body = jobq_job_body(job, &body_n, &format);

    if (jobq_payload_to_json(format, body, body_n, &json, &json_n) < 0) {
        const char *message = jobq_error_message(jobq_error_last());

        return fail_with(job, JOBQ_OUTCOME_UNDECODABLE, "PayloadError", message, strlen(message));
    }
    env = build_environment(job);
    if (!env) {
        const char *message = "out of memory";

        jobq_text_free(json);
        return fail_with(job, JOBQ_OUTCOME_FAILED, "StartError", message, strlen(message));
    }

    program_run(job, program->path, program->args, env, json, json_n, &result);
    free_environment(env);
    jobq_text_free(json);
    return outcome_from_exit(job, program, &result);
}

static int run_worker(jobq_queue *queue, exec_program *program, const char *const *queues,
                      size_t count, const jobq_conf *overrides)
{
    const jobq_worker_hooks hooks = {.size = sizeof(hooks), .interrupt = program_interrupt};
    jobq_worker *worker;
    int rc = jobq_worker_new(queue, overrides, &worker);

    if (rc < 0)
        return rc;
    jobq_worker_set_resolver(worker, true); /* accept jobs of any name */
    rc = jobq_worker_set_hooks(worker, &hooks);
    if (rc >= 0)
        rc = jobq_worker_run(worker, queues, count, run_job, program);
    jobq_worker_free(worker);
    return rc;
}

/* Resolves the program at startup, so that a wrong path does not fail every job. */
static bool find_program(exec_program *program, const char *command_line)
{
    const char *error;
    int rc;

    program->args = split_args(command_line, &error);
    if (!program->args) {
        fprintf(stderr, "error: --exec: \"%s\" %s\n", command_line, error);
        return false;
    }
    rc = program_find(program->args[0], program->path, sizeof(program->path));
    if (rc == 0)
        return true;
    fprintf(stderr, "error: --exec: cannot run \"%s\": %s\n", program->args[0], strerror(rc));
    return false;
}

int exec_work(void *user_data, const char *command_line, const char *dsn, const char *const *queues,
              size_t count, const jobq_conf *overrides)
{
    exec_program program = {0};
    jobq_queue *queue;
    int rc;

    (void)user_data;
    if (!find_program(&program, command_line)) {
        free(program.args);
        return EXIT_USAGE;
    }
    /* With --reload, the worker restarts when the program's file changes. */
    jobq_console_loaded(program.path, strlen(program.path));

    rc = jobq_queue_new(dsn, NULL, &queue);
    if (rc >= 0) {
        rc = run_worker(queue, &program, queues, count, overrides);
        jobq_queue_free(queue);
    }
    free(program.args);
    return rc;
}
