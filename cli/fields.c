/* SPDX-License-Identifier: MIT
 *
 * Builds the environment of a job's program.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "exec.h"

extern char **environ;

typedef struct {
    const char *name;
    jobq_job_number which;
} number_field;

static const number_field numbers[] = {
    {"VERSION", JOBQ_JOB_VERSION},       {"PRIORITY", JOBQ_JOB_PRIORITY},
    {"ATTEMPT", JOBQ_JOB_ATTEMPT},       {"FAILURES", JOBQ_JOB_FAILURES},
    {"CRASHES", JOBQ_JOB_CRASHES},       {"RELEASES", JOBQ_JOB_RELEASES},
    {"DELIVERIES", JOBQ_JOB_DELIVERIES}, {"STALLS", JOBQ_JOB_STALLS},
    {"FENCE", JOBQ_JOB_FENCE},           {"TRIES", JOBQ_JOB_TRIES}};
static const number_field times[] = {{"TIMEOUT", JOBQ_JOB_TIMEOUT_MS},
                                     {"ENQUEUED_AT", JOBQ_JOB_ENQUEUED_AT_MS}};
enum {
    NUMBERS = sizeof(numbers) / sizeof(numbers[0]),
    TIMES = sizeof(times) / sizeof(times[0]),
    STRINGS = 4
};

static char *format_variable(const char *name, const char *value, size_t n)
{
    const size_t head = strlen("JOBQUEUE_") + strlen(name) + 1;
    char *text = malloc(head + n + 1);

    if (text) {
        snprintf(text, head + 1, "JOBQUEUE_%s=", name);
        memcpy(text + head, value, n);
        text[head + n] = '\0';
    }
    return text;
}

static char *format_number(const number_field *f, int64_t value, int64_t unit)
{
    char text[48];
    int n = unit == 1 ? snprintf(text, sizeof(text), "%lld", (long long)value)
                      : snprintf(text, sizeof(text), "%lld.%03lld", (long long)(value / unit),
                                 (long long)(value % unit));

    return format_variable(f->name, text, (size_t)n);
}

/* Encodes the context as a JSON object, using the payload writer for escaping. */
static char *format_context(const jobq_job *job)
{
    jobq_writer *w = jobq_writer_new(1 << 20);
    const char *key, *value;
    size_t key_n, value_n, count = 0, n;
    const void *body;
    char *json = NULL, *text;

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
    text = json ? format_variable("CONTEXT", json, n) : format_variable("CONTEXT", "{}", 2);
    jobq_text_free(json);
    jobq_writer_free(w);
    return text;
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

static size_t add_job_variables(char **env, const jobq_job *job)
{
    size_t n, count = 0;
    const char *text;

    text = jobq_job_id(job);
    env[count++] = format_variable("ID", text, strlen(text));
    text = jobq_job_name(job, &n);
    env[count++] = format_variable("NAME", text, n);
    text = jobq_job_queue(job, &n);
    env[count++] = format_variable("QUEUE", text, n);
    env[count++] = format_context(job);
    for (size_t i = 0; i < NUMBERS; i++)
        env[count++] = format_number(&numbers[i], jobq_job_get(job, numbers[i].which), 1);
    for (size_t i = 0; i < TIMES; i++)
        env[count++] = format_number(&times[i], jobq_job_get(job, times[i].which), 1000);
    return count;
}

void job_env_free(char **env)
{
    for (size_t i = 0; env && i < STRINGS + NUMBERS + TIMES; i++)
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
    env = calloc(STRINGS + NUMBERS + TIMES + inherited + 1, sizeof(*env));
    if (!env)
        return NULL;
    count = add_job_variables(env, job);
    for (size_t i = 0; i < count; i++)
        if (!env[i]) {
            job_env_free(env);
            return NULL;
        }
    for (size_t i = 0, own = count; i < inherited; i++)
        if (!is_overridden(environ[i], env, own))
            env[count++] = environ[i];
    return env;
}
