/* SPDX-License-Identifier: MIT
 *
 * Turns a message into the jobq_push that a driver stores. The options that the store needs, such
 * as the queue and delay, become its fields. The others, such as `tries`, go into the header.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/client/message.h"
#include "core/job/large_body.h"
#include "driver/common/queue_tag.h"
#include "payload/arguments.h"
#include "payload/writer.h"
#include "util/str.h"

/* The local clock is good enough for the ten-year limit; the store's clock decides when the job is
 * due. */
static int check_due_time(const jobq_conf *options)
{
    if (jobq__conf_is_set(options, at_ms) && jobq__conf_is_set(options, delay_ms))
        return jobq__error_invalid("at", "options \"at\" and \"delay\" cannot both be set");
    if (options->s.at_ms > 0 && options->s.at_ms - jobq__clock_wall_ms() > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("at", "option \"at\" must be within ten years from now");
    return 0;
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

static int check_body(int format, const void *p, size_t n, int64_t max)
{
    if (n > (size_t)max)
        return jobq__error_set_subject(JOBQ_EPAYLOAD, "payload", strlen("payload"),
                                       "the payload has %zu byte%s, max_payload allows %lld", n,
                                       jobq__plural((int64_t)n), (long long)max);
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
        rc = check_body(format, item->body.p, item->body.n, max_payload);
    if (rc < 0)
        return rc;
    fill_header(m, format, &header);
    header.tags = jobq__message_tags(m, tags);
    header.sensitive = join_names(&m->options->s.sensitive, sensitive);
    jobq__buf_reset(&m->header);
    rc = jobq__header_write_for_body(&m->header, &header, item->body);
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
        jobq__id_new_job(m->id);
        /* Four digits become a hash of the queue's name, which helps a store to find the job. */
        jobq__queue_tag(item->queue, m->id + JOBQ__TAG_OFFSET);
    } else { /* the option parser has validated the length */
        memcpy(m->id, m->options->s.id, strlen(m->options->s.id) + 1);
    }
    item->id = jobq__slice_text(m->id);
    return 0;
}
