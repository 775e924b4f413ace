/* SPDX-License-Identifier: MIT
 *
 * Builds the environment for the program of work --exec: the worker's own, plus JOBQUEUE_ID and
 * the other variables that describe the job.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "exec.h"

extern char **environ;

typedef struct {
    const char *name;
    jobq_job_number field;
} job_variable;

/* STALLS counts consecutive deliveries lost to an expired lease. FENCE is a fencing token, which
 * increases with every delivery. */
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
    STRING_COUNT = 4 /* ID, NAME, QUEUE and CONTEXT */
};

/* Returns "JOBQUEUE_name=value", or NULL if out of memory. */
static char *format_variable(const char *name, const char *value)
{
    char *entry;

    return asprintf(&entry, "JOBQUEUE_%s=%s", name, value) < 0 ? NULL : entry;
}

/* Returns the entry for JOBQUEUE_CONTEXT: the key-value pairs that the push attached, as a JSON
 * object, or "{}" if they cannot be encoded. They are written as MessagePack and then converted, so
 * that the library does the escaping. */
static char *format_context(const jobq_job *job)
{
    jobq_writer *w = jobq_writer_new(/* max bytes */ 1 << 20);
    const char *key, *value;
    size_t key_n, value_n, count = 0, n;
    const void *body;
    char *json = NULL, *string;

    while (jobq_job_context(job, count, &key, &key_n, &value, &value_n))
        count++;
    if (w)
        jobq_writer_map(w, count);
    for (size_t i = 0; w && jobq_job_context(job, i, &key, &key_n, &value, &value_n); i++) {
        jobq_writer_str(w, key, key_n);
        jobq_writer_str(w, value, value_n);
    }
    if (w && jobq_writer_finish(w, &body, &n) == 0)
        (void)(jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, body, n, &json, &n) == 0);
    string = format_variable("CONTEXT", json ? json : "{}");
    jobq_text_free(json);
    jobq_writer_free(w);
    return string;
}

/* Whether a job variable overrides this inherited environment entry. */
static bool is_overridden(const char *entry, char *const *env, size_t count)
{
    const size_t n = strcspn(entry, "=") + 1;

    for (size_t i = 0; i < count; i++)
        if (env[i] && strncmp(entry, env[i], n) == 0)
            return true;
    return false;
}

/* Fills the start of `env`, and returns the number of entries. An entry is NULL if there was no
 * memory for it. */
static size_t add_job_variables(char **env, const jobq_job *job)
{
    size_t count = 0;
    char text[48];

    env[count++] = format_variable("ID", jobq_job_id(job));
    env[count++] = format_variable("NAME", jobq_job_name(job, NULL));
    env[count++] = format_variable("QUEUE", jobq_job_queue(job, NULL));
    env[count++] = format_context(job);
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        snprintf(text, sizeof(text), "%lld", (long long)jobq_job_get(job, numbers[i].field));
        env[count++] = format_variable(numbers[i].name, text);
    }
    for (size_t i = 0; i < TIME_COUNT; i++) {
        snprintf(text, sizeof(text), "%.3f", (double)jobq_job_get(job, times[i].field) / 1000);
        env[count++] = format_variable(times[i].name, text);
    }
    return count;
}

void job_env_free(char **env)
{
    for (size_t i = 0; env && i < STRING_COUNT + NUMBER_COUNT + TIME_COUNT; i++)
        free(env[i]);
    free(env);
}

/* The job's variables come first and are allocated. The remaining entries point into environ. */
char **job_env_new(const jobq_job *job)
{
    size_t inherited = 0, count;
    char **env;

    while (environ && environ[inherited])
        inherited++;
    env = calloc(STRING_COUNT + NUMBER_COUNT + TIME_COUNT + inherited + 1, sizeof(*env));
    if (!env)
        return NULL;
    count = add_job_variables(env, job);
    for (size_t i = 0; i < count; i++)
        if (!env[i]) {
            job_env_free(env);
            return NULL;
        }
    for (size_t i = 0, job_variables = count; i < inherited; i++)
        if (!is_overridden(environ[i], env, job_variables))
            env[count++] = environ[i];
    return env;
}
