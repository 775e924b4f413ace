/* SPDX-License-Identifier: MIT */
#include "core/record/failure_hook.h"

#include <string.h>

#include "core/record/id.h"
#include "core/record/reason.h"
#include "driver/driver.h"
#include "payload/header.h"

enum { BODY_MAX = 4096, REASON_MAX = JOBQ_ID_SIZE }; /* in bytes */

/* ---- writing --------------------------------------------------------------------------------- */

/* Writes a key and its text, truncated to `max` bytes. Writes nothing if text.p is NULL. */
static void put_optional_field(jobq_writer *w, const char *key, jobq_slice text, size_t max)
{
    char sanitized[JOBQ__FAILURE_HOOK_MESSAGE_MAX + 1];
    size_t n;

    if (!text.p)
        return;
    n = jobq__job_error_sanitize(sanitized, max, text);
    jobq_writer_str(w, key, strlen(key));
    jobq_writer_str(w, sanitized, n);
}

static void put_body(jobq_writer *w, const jobq__dead_job *dead_job)
{
    const jobq_slice reason = jobq__slice_text(jobq__reason_name(dead_job->reason));

    jobq_writer_map(w, 3 /* id, reason, died */ + (dead_job->class_name.p != NULL) +
                           (dead_job->message.p != NULL));
    put_optional_field(w, "id", dead_job->id, JOBQ_ID_SIZE);
    put_optional_field(w, "reason", reason, REASON_MAX);
    jobq_writer_str(w, "died", strlen("died"));
    jobq_writer_int(w, dead_job->died_at_ms);
    put_optional_field(w, "class", dead_job->class_name, JOBQ__JOB_ERROR_CLASS_MAX);
    put_optional_field(w, "message", dead_job->message, JOBQ__FAILURE_HOOK_MESSAGE_MAX);
}

static jobq_slice build_body(jobq__arena *arena, const jobq__dead_job *dead_job)
{
    jobq_writer *w = jobq_writer_new(BODY_MAX);
    jobq_slice body = {0};
    const void *p;
    size_t n;

    if (!w)
        return body;
    put_body(w, dead_job);
    if (jobq_writer_finish(w, &p, &n) == 0)
        body = jobq__arena_slice(arena, p, n);
    jobq_writer_free(w);
    return body;
}

static jobq_slice build_header(jobq__arena *arena, jobq_slice dead_header)
{
    jobq__header dead = {0}, header = {.format = JOBQ_FORMAT_MSGPACK};
    jobq__buf buf = {0};
    jobq_slice encoded = {0};

    if (jobq__header_read(dead_header, arena, &dead) == 0) {
        header.tags = dead.tags;
        header.has_timeout = dead.has_timeout;
        header.timeout_ms = dead.timeout_ms;
    }
    if (jobq__header_write(&buf, &header) == 0)
        encoded = jobq__arena_slice(arena, buf.p, buf.n);
    jobq__buf_free(&buf);
    return encoded;
}

jobq_slice jobq__failure_hook_queue(char *out, jobq_slice queue)
{
    out[0] = JOBQ__INTERNAL_QUEUE_MARK;
    if (queue.n)
        memcpy(out + 1, queue.p, queue.n);
    return jobq__slice(out, queue.n + 1);
}

const jobq_push *jobq__failure_hook_build(jobq__arena *arena, const jobq__dead_job *dead_job)
{
    jobq_push *push = jobq__arena_alloc(arena, sizeof(*push));
    char id[JOBQ__UUID_SIZE], *queue = jobq__arena_alloc(arena, dead_job->queue.n + 1);

    if (!push || !queue)
        return NULL;
    push->queue = jobq__failure_hook_queue(queue, dead_job->queue);
    jobq__id_new_in_queue(push->queue, id);
    push->id = jobq__arena_slice(arena, id, sizeof(id) - 1);
    push->name = jobq__arena_slice(arena, dead_job->name.p, dead_job->name.n);
    push->header = build_header(arena, dead_job->header);
    push->body = build_body(arena, dead_job);
    push->version = dead_job->version;
    push->fresh_id = true; /* a generated id cannot be a duplicate */
    return push->id.p && push->name.p && push->header.p && push->body.p ? push : NULL;
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool is_key(const jobq_token *key, const char *key_name)
{
    return key->kind == JOBQ_STR && key->as.text.n == strlen(key_name) &&
           memcmp(key->as.text.p, key_name, key->as.text.n) == 0;
}

static void set_string_field(const jobq_token *key, const jobq_token *value, jobq__arena *arena,
                             jobq__dead_job *out)
{
    const jobq_slice text = jobq__arena_slice(arena, value->as.text.p, value->as.text.n);

    if (is_key(key, "id"))
        out->id = text;
    else if (is_key(key, "class"))
        out->class_name = text;
    else if (is_key(key, "message"))
        out->message = text;
    else if (is_key(key, "reason") && text.p)
        out->reason = jobq__reason_parse(text.p);
}

/* Unknown keys with scalar values are ignored, so that later versions can add fields. */
static bool read_pairs(jobq_reader *r, jobq__arena *arena, jobq__dead_job *out)
{
    jobq_token map, key, value;
    int rc = jobq_reader_next(r, &map); /* 1 for a token, 0 at the end */

    if (rc != 1 || map.kind != JOBQ_MAP)
        return false;
    while ((rc = jobq_reader_next(r, &key)) == 1) {
        const bool is_map_key = key.key;

        if (!is_map_key || jobq_reader_next(r, &value) != 1)
            return false;
        if (value.kind == JOBQ_STR)
            set_string_field(&key, &value, arena, out);
        else if (value.kind == JOBQ_INT && is_key(&key, "died"))
            out->died_at_ms = value.as.integer;
    }
    return rc == 0;
}

bool jobq__failure_hook_read(jobq_slice body, jobq__arena *arena, jobq__dead_job *out)
{
    jobq_reader *r = body.p ? jobq_reader_new() : NULL;
    bool ok;

    if (!r)
        return false;
    jobq_reader_open(r, JOBQ_FORMAT_MSGPACK, body.p, body.n);
    ok = read_pairs(r, arena, out) && out->id.p;
    jobq_reader_free(r);
    return ok;
}

jobq_slice jobq__failure_hook_source_queue(jobq_slice hook_queue)
{
    return jobq__queue_is_internal(hook_queue)
               ? jobq__slice((const char *)hook_queue.p + 1, hook_queue.n - 1)
               : hook_queue;
}
