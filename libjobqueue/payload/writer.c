/* SPDX-License-Identifier: MIT
 *
 * The streaming payload writer. It validates structure and size, and uses msgpack-c to produce the
 * shortest encoding.
 *
 * A list or map is written as its length followed by its contents, and closes when it is full.
 * After the first error, every call returns that error again.
 */

#include <msgpack.h>
#include <string.h>

#include "payload/json_text.h"
#include "payload/writer.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    uint64_t left; /* remaining values and keys; in a map, even means a key is next */
    bool map;
} open_container;

struct jobq_writer {
    jobq__buf out;
    size_t max; /* the size limit, in bytes */
    int code;   /* first error, returned by all later calls */
    int depth;
    bool begun; /* the top-level value has been started */
    msgpack_packer packer;
    open_container open[JOBQ_MAX_DEPTH];
    struct jobq_error error; /* details of the first error */
};

static int save_error(jobq_writer *w, int code)
{
    w->code = code;
    jobq__error_save(&w->error);
    return code;
}

static int fail_payload(jobq_writer *w, const char *message)
{
    return save_error(w, jobq__error_set(JOBQ_EPAYLOAD, "payload: %s", message));
}

static int fail_size(jobq_writer *w)
{
    return save_error(w, jobq__error_set(JOBQ_ELIMIT, "payload: more than %zu bytes", w->max));
}

/* msgpack-c's output callback. It stores a failure in w->code, so the callers of msgpack_pack_*
 * need not check their result. */
static int append(void *data, const char *p, size_t n)
{
    jobq_writer *w = data;

    if (w->code)
        return -1;
    if (n > w->max - w->out.n) {
        fail_size(w);
        return -1;
    }
    jobq__buf_add(&w->out, p, n);
    if (w->out.failed)
        save_error(w, jobq__error_nomem());
    return w->code ? -1 : 0;
}

jobq_writer *jobq_writer_new(size_t max)
{
    jobq_writer *w;

    jobq__error_clear();
    w = jobq__alloc(sizeof(*w));
    if (!w) {
        jobq__error_nomem();
        return NULL;
    }
    memset(w, 0, offsetof(jobq_writer, open)); /* the rest is large, and is written before use */
    w->max = max;
    msgpack_packer_init(&w->packer, w, append);
    return w;
}

void jobq_writer_free(jobq_writer *w)
{
    if (!w)
        return;
    jobq__buf_free(&w->out);
    jobq__free(w);
}

void jobq_writer_reset(jobq_writer *w)
{
    jobq__buf_reset(&w->out);
    w->code = w->depth = 0;
    w->begun = false;
}

static void close_completed(jobq_writer *w)
{
    while (w->depth && w->open[w->depth - 1].left == 0)
        w->depth--;
}

/* Whether a type may be the key of a map. */
enum { KEY_OR_VALUE, VALUE_ONLY };

/* Checks that a value is allowed here and counts it towards the innermost container. */
static int begin_value(jobq_writer *w, int allowed_as)
{
    open_container *top;

    jobq__error_clear();
    if (w->code)
        return jobq__error_restore(&w->error);
    close_completed(w);
    if (w->depth == 0) {
        if (w->begun)
            return fail_payload(w, "cannot write a second top-level value");
        w->begun = true;
        return 0;
    }
    top = &w->open[w->depth - 1];
    if (allowed_as == VALUE_ONLY && top->map && !(top->left & 1))
        return fail_payload(w, "a map's key must be a string or an integer");
    top->left--;
    return 0;
}

int jobq_writer_nil(jobq_writer *w)
{
    if (begin_value(w, VALUE_ONLY) == 0)
        msgpack_pack_nil(&w->packer);
    return w->code;
}

int jobq_writer_bool(jobq_writer *w, bool value)
{
    if (begin_value(w, VALUE_ONLY) != 0)
        return w->code;
    if (value)
        msgpack_pack_true(&w->packer);
    else
        msgpack_pack_false(&w->packer);
    return w->code;
}

int jobq_writer_int(jobq_writer *w, int64_t value)
{
    if (begin_value(w, KEY_OR_VALUE) == 0)
        msgpack_pack_int64(&w->packer, value);
    return w->code;
}

int jobq_writer_uint(jobq_writer *w, uint64_t value)
{
    if (begin_value(w, KEY_OR_VALUE) == 0)
        msgpack_pack_uint64(&w->packer, value);
    return w->code;
}

int jobq_writer_double(jobq_writer *w, double value)
{
    if (begin_value(w, VALUE_ONLY) == 0)
        msgpack_pack_double(&w->packer, value);
    return w->code;
}

static bool too_long(const jobq_writer *w, size_t n)
{
    return n > UINT32_MAX || n > w->max - w->out.n;
}

int jobq_writer_str(jobq_writer *w, const char *p, size_t n)
{
    int rc = begin_value(w, KEY_OR_VALUE);

    if (rc < 0)
        return rc;
    if (too_long(w, n))
        return fail_size(w);
    if (!jobq__utf8_valid(p, n))
        return fail_payload(w, "a string is not valid UTF-8");
    msgpack_pack_str(&w->packer, n);
    if (n)
        msgpack_pack_str_body(&w->packer, p, n);
    return w->code;
}

int jobq_writer_bytes(jobq_writer *w, const void *p, size_t n)
{
    int rc = begin_value(w, VALUE_ONLY);

    if (rc < 0)
        return rc;
    if (too_long(w, n))
        return fail_size(w);
    msgpack_pack_bin(&w->packer, n);
    if (n)
        msgpack_pack_bin_body(&w->packer, p, n);
    return w->code;
}

static int begin_container(jobq_writer *w, size_t n, bool map)
{
    int rc = begin_value(w, VALUE_ONLY);

    if (rc < 0)
        return rc;
    if (too_long(w, n))
        return fail_size(w);
    if (w->depth == JOBQ_MAX_DEPTH)
        return fail_payload(w, "more than 64 levels of nested lists and maps");
    w->open[w->depth].left = map ? (uint64_t)n * 2 : n;
    w->open[w->depth].map = map;
    w->depth++;
    return 0;
}

int jobq_writer_list(jobq_writer *w, size_t n)
{
    if (begin_container(w, n, /* map */ false) == 0)
        msgpack_pack_array(&w->packer, n);
    return w->code;
}

int jobq_writer_map(jobq_writer *w, size_t n)
{
    if (begin_container(w, n, /* map */ true) == 0)
        msgpack_pack_map(&w->packer, n);
    return w->code;
}

/* MessagePack's timestamp has no time zone, so this writes RFC 3339 text in an extension type. The
 * text is parsed back to make sure that a reader will accept it. */
static void write_zoned_time(jobq_writer *w, const jobq_timestamp *time)
{
    jobq__buf text = {0};
    jobq_timestamp parsed;

    jobq__rfc3339_add(&text, time);
    if (text.failed)
        save_error(w, jobq__error_nomem());
    else if (!jobq__rfc3339_parse(text.p, text.n, &parsed))
        fail_payload(w, "a timestamp has an invalid UTC offset or time zone name");
    else if (msgpack_pack_ext(&w->packer, text.n, JOBQ__EXT_ZONED_TIME) == 0)
        msgpack_pack_ext_body(&w->packer, text.p, text.n);
    jobq__buf_free(&text);
}

int jobq_writer_time(jobq_writer *w, const jobq_timestamp *time)
{
    const msgpack_timestamp utc = {time->seconds, time->nanoseconds};
    int rc = begin_value(w, VALUE_ONLY);

    if (rc < 0)
        return rc;
    if (time->nanoseconds > 999999999)
        return fail_payload(w, "a timestamp has more than 999999999 nanoseconds");
    if (time->offset || time->zone_n)
        write_zoned_time(w, time);
    else
        msgpack_pack_timestamp(&w->packer, &utc);
    return w->code;
}

int jobq_writer_finish(jobq_writer *w, const void **p_out, size_t *n_out)
{
    jobq__error_clear();
    if (w->code)
        return jobq__error_restore(&w->error);
    close_completed(w);
    if (!w->begun)
        return jobq__error_set(JOBQ_EPAYLOAD, "payload: no value was written");
    if (w->depth)
        return jobq__error_set(JOBQ_EPAYLOAD,
                               "payload: values are missing (%llu in the innermost list or map)",
                               (unsigned long long)w->open[w->depth - 1].left);
    *p_out = w->out.p;
    *n_out = w->out.n;
    return 0;
}

bool jobq__writer_is_untouched(const jobq_writer *w)
{
    return !w->begun && !w->code;
}
