/* SPDX-License-Identifier: MIT
 *
 * Builds a jobq_message, and encodes it as the jobq_push that a driver stores.
 */
#include "core/push/message.h"

#include <string.h>

#include <jobqueue/sys/array.h>

#include "config/settings.h"
#include "core/job/statement.h"
#include "core/record/large_body.h"
#include "payload/arguments.h"
#include "payload/writer.h"
#include "util/alloc.h"
#include "util/str.h"

_Atomic bool jobq__has_pushed;

/* ---- setters and getters --------------------------------------------------------------------- */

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
    jobq__buf_free(&m->derived_text);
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

/* ---- encoding -------------------------------------------------------------------------------- */

/* The options that the store needs, such as the queue and delay, become fields of the jobq_push.
 * The others, such as `tries`, go into the header. */

static int check_due_time(const jobq_conf *options)
{
    if (jobq__conf_is_set(options, at_ms) && jobq__conf_is_set(options, delay_ms))
        return jobq__error_invalid("at", "options \"at\" and \"delay\" cannot both be set");
    return options->s.at_ms ? jobq__check_due_time(options->s.at_ms) : 0;
}

/* Whether an option is set that requires another one. Most pushes can skip the check below. */
static bool has_dependent_options(const jobq_conf *options)
{
    return options->s.idempotent || jobq__conf_is_set(options, idempotent_for_ms) ||
           jobq__conf_is_set(options, unique_scope) || jobq__conf_is_set(options, on_duplicate) ||
           jobq__conf_is_set(options, max_wait_ms) || jobq__conf_is_set(options, on_expire);
}

static int check_dependent_options(const jobq_conf *options)
{
    const struct {
        bool violated;
        const char *name, *needs;
    } rules[] = {
        {!options->s.unique && jobq__conf_is_set(options, unique_scope), "unique_scope", "unique"},
        {!options->s.unique && jobq__conf_is_set(options, on_duplicate), "on_duplicate", "unique"},
        {!options->s.unique && jobq__conf_is_set(options, max_wait_ms), "max_wait", "unique"},
        {options->s.max_wait_ms > 0 && options->s.on_duplicate != JOBQ__ON_DUPLICATE_REPLACE,
         "max_wait", "on_duplicate"},
        {jobq__conf_is_set(options, on_expire) && !jobq__conf_is_set(options, expires), "on_expire",
         "expires"},
        {options->s.idempotent && !options->s.id, "idempotent", "id"},
        {!options->s.idempotent && jobq__conf_is_set(options, idempotent_for_ms), "idempotent_for",
         "idempotent"},
    };
    char name[JOBQ__OPTION_NAME_SIZE], needs[JOBQ__OPTION_NAME_SIZE];

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(rules); i++) {
        if (!rules[i].violated)
            continue;
        jobq__conf_format_merged_name(options, rules[i].name, name, sizeof(name));
        jobq__conf_format_merged_name(options, rules[i].needs, needs, sizeof(needs));
        /* Only `on_duplicate` is needed with a particular value. */
        return jobq__error_invalid(
            name, "option \"%s\" needs option \"%s\"%s", name, needs,
            strcmp(rules[i].needs, "on_duplicate") == 0 ? " to be \"replace\"" : "");
    }
    if (options->s.idempotent && options->s.on_duplicate == JOBQ__ON_DUPLICATE_REPLACE) {
        jobq__conf_format_merged_name(options, "idempotent", name, sizeof(name));
        jobq__conf_format_merged_name(options, "on_duplicate", needs, sizeof(needs));
        return jobq__error_invalid(
            name,
            "option \"%s\" cannot be used when option \"%s\" is \"replace\", "
            "because a push that replaces a job does not store its own id",
            name, needs);
    }
    return 0;
}

static void copy_store_options(jobq_message *m, const char *default_queue, jobq_push *item)
{
    const jobq__settings *s = &m->options->s;

    /* key_owner, the last field, is an output buffer. Clearing its first byte is enough. */
    memset(item, 0, offsetof(jobq_push, key_owner));
    item->key_owner[0] = '\0';
    item->queue = jobq__slice_text(s->queue ? s->queue : default_queue);
    item->name = jobq__slice(m->name.p, m->name.n);
    item->unique = jobq__slice_text(s->unique);
    item->group = jobq__slice_text(s->group);
    item->version = (int32_t)s->version;
    item->priority = (uint8_t)s->priority;
    item->delay_ms = s->delay_ms;
    item->at_ms = s->at_ms;
    item->guard = m->has_guard ? &m->guard : NULL;
    item->max_wait_ms = s->max_wait_ms;
    item->idempotent = s->idempotent;
    item->tracked = s->track;
    item->dedup_ms = s->idempotent ? s->idempotent_for_ms : 0;
    item->on_duplicate = (uint8_t)s->on_duplicate;
}

/* Returns the encoded payload in *p and *n: the body if one was set, or else what was written to
 * the writer, or else null. The result is 0 or the writer's error code. */
static int finish_body(jobq_message *m, const void **p, size_t *n, int *format)
{
    static const unsigned char nil[] = {0xc0}; /* in MessagePack */

    *format = m->has_body ? m->format : JOBQ_FORMAT_MSGPACK;
    if (m->has_body) {
        *p = m->body.p ? m->body.p : (const void *)"";
        *n = m->body.n;
        return 0;
    }
    if (!m->writer || jobq__writer_is_untouched(m->writer)) {
        *p = nil;
        *n = sizeof(nil);
        return 0;
    }
    return jobq_writer_finish(m->writer, p, n);
}

static int normalize_arguments(jobq_message *m, jobq_slice *body)
{
    if (!jobq__arguments_normalize(*body, &m->normalized_body))
        return 0;
    *body = jobq__slice(m->normalized_body.p, m->normalized_body.n);
    return m->normalized_body.failed ? jobq__error_nomem() : 0;
}

static int check_body(const jobq_message *m, int format, const void *p, size_t n, int64_t max)
{
    if (n > (size_t)max)
        return jobq__error_set_subject(JOBQ_EPAYLOAD, "payload", strlen("payload"),
                                       "the payload has %zu byte%s, max_payload allows %lld; "
                                       "store the data elsewhere and pass a reference to it",
                                       n, jobq__plural((int64_t)n), (long long)max);
    /* Reading a writer's output back would take longer than writing it did. */
    if (!m->has_body && !(m->writer && jobq__writer_has_duplicate_key(m->writer)))
        return 0;
    return jobq_payload_check(format, p, n);
}

static void fill_header(const jobq_message *m, int format, jobq__header *header)
{
    const jobq_conf *options = m->options;

    *header =
        (jobq__header){.format = format, .context = m->context, .context_count = m->context_count};
    header->flow = m->flow;
/* Copies each integer option, such as `tries`, and whether it was set. */
#define COPY(key, option, member)                              \
    header->has_##option = jobq__conf_is_set(options, member); \
    header->member = options->s.member;
    JOBQ__HEADER_INTEGERS(COPY)
    header->has_backoff = jobq__conf_is_set(options, backoff);
    header->backoff_exponential = options->s.backoff.exponential;
    header->backoff_count =
        options->s.backoff.exponential ? 2 /* base and cap */ : options->s.backoff.count;
    memcpy(header->backoff_ms, options->s.backoff.list_ms, sizeof(header->backoff_ms));
    header->has_retry_until = jobq__conf_is_set(options, retry_until);
    header->retry_until_relative = options->s.retry_until.relative;
    header->retry_until_ms = options->s.retry_until.ms;
    header->has_expires = jobq__conf_is_set(options, expires);
    header->expires_relative = options->s.expires.relative;
    header->expires_ms = options->s.expires.ms;
    header->drop_expired = options->s.on_expire == JOBQ__ON_EXPIRE_DROP;
    header->until_started = options->s.unique_scope == JOBQ__UNIQUE_UNTIL_STARTED;
}

/* Joins tags or sensitive keys with commas. Returns a NULL slice for an empty list. They fit into
 * `out`, because the option parser has limited their number and length. */
static jobq_slice join_names(const jobq__names *list, char out[JOBQ__TAG_LIST_SIZE])
{
    size_t used = 0;

    for (size_t i = 0; i < list->count; i++) {
        const size_t n = strlen(list->names[i]);

        if (i > 0)
            out[used++] = ',';
        memcpy(out + used, list->names[i], n);
        used += n;
    }
    return jobq__slice(used ? out : NULL, used);
}

jobq_slice jobq__message_tags(const jobq_message *m, char out[JOBQ__TAG_LIST_SIZE])
{
    const jobq_slice own = join_names(&m->options->s.tags, out);

    return m->inherited.tags.n > 0 ? jobq__tags_inherit(out, own.n, m->inherited) : own;
}

static int encode_body_and_header(jobq_message *m, int64_t max_payload, jobq_push *item)
{
    char tags[JOBQ__TAG_LIST_SIZE], sensitive[JOBQ__TAG_LIST_SIZE];
    jobq__header header;
    int format;
    int rc = finish_body(m, &item->body.p, &item->body.n, &format);

    if (rc == 0 && format == JOBQ_FORMAT_MSGPACK)
        rc = normalize_arguments(m, &item->body);
    if (rc == 0)
        rc = check_body(m, format, item->body.p, item->body.n, max_payload);
    if (rc < 0)
        return rc;
    fill_header(m, format, &header);
    header.tags = jobq__message_tags(m, tags);
    header.sensitive = join_names(&m->options->s.sensitive, sensitive);
    jobq__buf_reset(&m->header);
    rc = jobq__header_write_for_body(&m->header, &header, item->body, m->options->s.idempotent);
    item->header = jobq__slice(m->header.n ? m->header.p : NULL, m->header.n);
    return rc;
}

int jobq__message_prepare(jobq_message *m, const char *default_queue, int64_t max_payload,
                          jobq_push *item)
{
    int rc;

    m->id[0] = '\0';
    m->result = 0;
    m->error.code = 0;
    if (m->name.n == 0)
        return jobq__error_set(JOBQ_EINVAL,
                               "the job has no name (expected 1 to 255 bytes of UTF-8)");
    rc = check_due_time(m->options);
    if (rc == 0 && has_dependent_options(m->options))
        rc = check_dependent_options(m->options);
    if (rc < 0)
        return rc;

    copy_store_options(m, default_queue, item);
    rc = encode_body_and_header(m, max_payload, item);
    if (rc < 0)
        return rc;

    item->fresh_id = m->options->s.id == NULL;
    if (item->fresh_id) {
        jobq__id_new_in_queue(item->queue, m->id);
    } else { /* the option parser has validated the length */
        memcpy(m->id, m->options->s.id, strlen(m->options->s.id) + 1);
    }
    item->id = jobq__slice_text(m->id);
    return 0;
}
