/* SPDX-License-Identifier: MIT
 *
 * The setters and getters of jobq_message.
 */
#include "core/client/message.h"

#include <string.h>

#include "core/job/statement.h"
#include "util/alloc.h"
#include "util/str.h"

_Atomic bool jobq__has_pushed;

jobq_message *jobq_message_new(void)
{
    jobq_message *m;

    jobq__error_clear();
    m = jobq__zalloc(sizeof(*m));
    if (m)
        m->options = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_SNAKE);
    if (!m || !m->options) {
        jobq_message_free(m);
        jobq__error_nomem();
        return NULL;
    }
    return m;
}

void jobq_message_free(jobq_message *m)
{
    if (!m)
        return;
    jobq_conf_free(m->options);
    jobq_writer_free(m->writer);
    jobq__buf_free(&m->name);
    jobq__buf_free(&m->body);
    jobq__buf_free(&m->normalized_body);
    jobq__buf_free(&m->header);
    jobq__buf_free(&m->deferred);
    jobq__arena_free(&m->context_arena);
    jobq__arena_free(&m->guard_arena);
    jobq__batch_free(&m->scratch);
    jobq__free(m);
}

void jobq_message_reset(jobq_message *m)
{
    if (!m)
        return;
    jobq_conf_reset(m->options);
    if (m->writer)
        jobq_writer_reset(m->writer);
    jobq__buf_reset(&m->name);
    jobq__buf_reset(&m->body);
    jobq__buf_reset(&m->header);
    jobq__arena_reset(&m->context_arena);
    m->has_body = m->has_guard = false;
    m->context = NULL;
    m->context_count = m->context_bytes = 0;
    m->result = 0;
    m->id[0] = '\0';
    m->error.code = 0;
}

int jobq_message_set_name(jobq_message *m, const char *p, size_t n)
{
    int rc;

    jobq__error_clear();
    rc = jobq__check_name(p, n);
    if (rc < 0)
        return rc;
    jobq__buf_reset(&m->name);
    jobq__buf_add(&m->name, p, n);
    return m->name.failed ? jobq__error_nomem() : 0;
}

jobq_writer *jobq_message_payload(jobq_message *m)
{
    if (!m->writer)
        m->writer = jobq_writer_new(JOBQ_MAX_PAYLOAD);
    return m->writer;
}

int jobq_message_set_body(jobq_message *m, int format, const void *p, size_t n)
{
    jobq__error_clear();
    if (format != JOBQ_FORMAT_MSGPACK && format != JOBQ_FORMAT_JSON)
        return jobq__error_set(JOBQ_EINVAL, "body format must be msgpack (0) or json (1), got %d",
                               format);
    if (n > JOBQ_MAX_PAYLOAD)
        return jobq__error_set(JOBQ_EPAYLOAD,
                               "the payload has %zu bytes, which exceeds the hard limit of %d", n,
                               JOBQ_MAX_PAYLOAD);
    jobq__buf_reset(&m->body);
    jobq__buf_add(&m->body, p, n);
    if (m->body.failed)
        return jobq__error_nomem();
    m->has_body = true;
    m->format = format;
    return 0;
}

static int fail_context(const char *key, size_t n, const char *problem)
{
    char printable[96];

    jobq__str_one_line(printable, sizeof(printable), key ? key : "", key ? n : 0);
    return jobq__error_invalid("context", "context key \"%s\": %s", printable, problem);
}

static bool is_utf8(const char *p, size_t n)
{
    return n == 0 || (p && jobq__utf8_valid(p, n));
}

static int check_context_entry(const jobq_message *m, const char *key, size_t key_n,
                               const char *value, size_t value_n)
{
    if (key_n == 0 || !is_utf8(key, key_n))
        return fail_context(key, key_n, "a key must be UTF-8 and not empty");
    if (!is_utf8(value, value_n))
        return fail_context(key, key_n, "a value must be UTF-8");
    for (size_t i = 0; i < m->context_count; i++)
        if (m->context[i].key.n == key_n && memcmp(m->context[i].key.p, key, key_n) == 0)
            return fail_context(key, key_n, "duplicate key");
    if (key_n > JOBQ__CONTEXT_MAX || value_n > JOBQ__CONTEXT_MAX ||
        m->context_bytes + key_n + value_n > JOBQ__CONTEXT_MAX)
        return fail_context(key, key_n, "the context is limited to 8192 bytes in total");
    return 0;
}

int jobq_message_add_context(jobq_message *m, const char *key, size_t key_n, const char *value,
                             size_t value_n)
{
    jobq__pair pair, *pairs;
    int rc;

    jobq__error_clear();
    rc = check_context_entry(m, key, key_n, value, value_n);
    if (rc < 0)
        return rc;
    pair.key = jobq__arena_slice(&m->context_arena, key, key_n);
    pair.value = jobq__arena_slice(&m->context_arena, value, value_n);
    pairs = jobq__arena_grow(&m->context_arena, m->context, m->context_count, sizeof(pair));
    if (!pairs || !pair.key.p || !pair.value.p)
        return jobq__error_nomem();
    m->context = pairs;
    m->context[m->context_count++] = pair;
    m->context_bytes += key_n + value_n;
    return 0;
}

jobq_conf *jobq_message_options(jobq_message *m)
{
    return m->options;
}

int jobq_message_set_guard(jobq_message *m, int format, const void *p, size_t n)
{
    int rc;

    jobq__arena_reset(&m->guard_arena);
    rc = jobq__statement_decode(&m->guard_arena, "guard", format, jobq__slice(p, n), &m->guard);
    if (rc >= 0)
        rc = jobq__statement_check("guard", &m->guard);
    m->has_guard = rc == 0;
    return rc;
}

const char *jobq_message_id(const jobq_message *m)
{
    return m->id[0] ? m->id : NULL;
}

const char *jobq_message_queue(const jobq_message *m, const jobq_queue *queue)
{
    const char *name = m->options->s.queue;

    return name ? name : jobq_queue_default(queue);
}

int jobq_message_result(const jobq_message *m)
{
    return m->result;
}

const jobq_error *jobq_message_error(const jobq_message *m)
{
    return m->error.code ? &m->error : NULL;
}
