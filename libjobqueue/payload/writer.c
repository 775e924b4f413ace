/* SPDX-License-Identifier: MIT
 *
 * The streaming payload writer. It validates structure and size, and uses msgpack-c to produce the
 * shortest encoding.
 *
 * A list or map is written as its length followed by its contents, and closes when it is full.
 * After the first error, every call returns that error again.
 *
 * A duplicate key is no error here, but is noted. The reader accepts any other output, so a push
 * need not read it back.
 */

#include <jobqueue/sys/binding.h>
#include <msgpack.h>
#include <string.h>

#include "payload/json_text.h"
#include "payload/keys.h"
#include "payload/writer.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    uint64_t left; /* remaining values and keys; in a map, even means a key is next */
    jobq__map_keys keys;
    bool map;
    bool notes_keys; /* it is a map whose keys may repeat */
} open_container;

struct jobq_writer {
    jobq__buf out;
    size_t max; /* the size limit, in bytes */
    int code;   /* first error, returned by all later calls */
    int depth;
    bool begun; /* the top-level value has been started */
    bool has_duplicate_key;
    jobq__keys keys;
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
static inline int append(void *data, const char *p, size_t n)
{
    jobq_writer *w = data;

    if (w->code)
        return -1;
    if (n > w->max - w->out.n) {
        fail_size(w);
        return -1;
    }
    if (n > w->out.cap - w->out.n && !jobq__buf_reserve(&w->out, n))
        return save_error(w, jobq__error_nomem());
    memcpy(w->out.p + w->out.n, p, n);
    w->out.n += n;
    return 0;
}

/* A temporary packer lets the compiler inline its callback, which a stored one would not. */
#define PACKER(w) (&(msgpack_packer){.data = (w), .callback = append})

jobq_writer *jobq_writer_new(size_t max)
{
    jobq_writer *w;

    jobq__error_clear();
    w = jobq__alloc(sizeof(*w));
    if (!w) {
        jobq__error_nomem();
        return NULL;
    }
    memset(w, 0, offsetof(jobq_writer, keys)); /* the rest is large, and is written before use */
    w->max = max;
    jobq__keys_init(&w->keys);
    return w;
}

void jobq_writer_free(jobq_writer *w)
{
    if (!w)
        return;
    jobq__buf_free(&w->out);
    jobq__keys_free(&w->keys);
    jobq__free(w);
}

void jobq_writer_reset(jobq_writer *w)
{
    jobq__buf_reset(&w->out);
    jobq__keys_reset(&w->keys);
    w->code = w->depth = 0;
    w->begun = w->has_duplicate_key = false;
}

static inline void close_completed(jobq_writer *w)
{
    while (w->depth && w->open[w->depth - 1].left == 0)
        jobq__keys_end(&w->keys, &w->open[--w->depth].keys);
}

/* Whether a type may be the key of a map. */
enum { KEY_OR_VALUE, VALUE_ONLY };

/* Checks that a value is allowed here and counts it towards the innermost container. */
static inline int begin_value(jobq_writer *w, int allowed_as)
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

/* Whether the value that was begun last is a key that may be a duplicate. */
static bool is_key_to_note(const jobq_writer *w)
{
    return w->depth > 0 && w->open[w->depth - 1].notes_keys && (w->open[w->depth - 1].left & 1);
}

/* Looks for an earlier use of the key that has just been written. */
static void note_key(jobq_writer *w, const jobq_token *key)
{
    const size_t offset = w->out.n - (key->kind == JOBQ_STR ? key->as.text.n : 0);
    int rc;

    if (w->code)
        return;
    w->keys.bases[JOBQ__KEY_INPUT] = w->out.p;
    rc = jobq__keys_add(&w->keys, &w->open[w->depth - 1].keys, key, JOBQ__KEY_INPUT, offset);
    if (rc < 0)
        save_error(w, jobq__error_nomem());
    w->has_duplicate_key |= rc > 0;
}

int jobq_writer_nil(jobq_writer *w)
{
    if (begin_value(w, VALUE_ONLY) == 0)
        msgpack_pack_nil(PACKER(w));
    return w->code;
}

int jobq_writer_bool(jobq_writer *w, bool value)
{
    if (begin_value(w, VALUE_ONLY) != 0)
        return w->code;
    if (value)
        msgpack_pack_true(PACKER(w));
    else
        msgpack_pack_false(PACKER(w));
    return w->code;
}

int jobq_writer_int(jobq_writer *w, int64_t value)
{
    if (begin_value(w, KEY_OR_VALUE) != 0)
        return w->code;
    msgpack_pack_int64(PACKER(w), value);
    if (is_key_to_note(w))
        note_key(w, &(jobq_token){.kind = JOBQ_INT, .as.integer = value});
    return w->code;
}

int jobq_writer_uint(jobq_writer *w, uint64_t value)
{
    if (value <= INT64_MAX)
        return jobq_writer_int(w, (int64_t)value);
    if (begin_value(w, KEY_OR_VALUE) != 0)
        return w->code;
    msgpack_pack_uint64(PACKER(w), value);
    if (is_key_to_note(w))
        note_key(w, &(jobq_token){.kind = JOBQ_UINT, .as.unsigned_integer = value});
    return w->code;
}

int jobq_writer_double(jobq_writer *w, double value)
{
    if (begin_value(w, VALUE_ONLY) == 0)
        msgpack_pack_double(PACKER(w), value);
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
    msgpack_pack_str(PACKER(w), n);
    if (n)
        msgpack_pack_str_body(PACKER(w), p, n);
    if (is_key_to_note(w))
        note_key(w, &(jobq_token){.kind = JOBQ_STR, .as.text = {p, n}});
    return w->code;
}

int jobq_writer_bytes(jobq_writer *w, const void *p, size_t n)
{
    int rc = begin_value(w, VALUE_ONLY);

    if (rc < 0)
        return rc;
    if (too_long(w, n))
        return fail_size(w);
    msgpack_pack_bin(PACKER(w), n);
    if (n)
        msgpack_pack_bin_body(PACKER(w), p, n);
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
    w->open[w->depth].map = w->open[w->depth].notes_keys = map;
    jobq__keys_begin(&w->keys, &w->open[w->depth].keys);
    w->depth++;
    return 0;
}

int jobq_writer_list(jobq_writer *w, size_t n)
{
    if (begin_container(w, n, /* map */ false) == 0)
        msgpack_pack_array(PACKER(w), n);
    return w->code;
}

int jobq_writer_map(jobq_writer *w, size_t n)
{
    if (begin_container(w, n, /* map */ true) == 0)
        msgpack_pack_map(PACKER(w), n);
    return w->code;
}

int jobq_writer_distinct_map(jobq_writer *w, size_t n)
{
    if (jobq_writer_map(w, n) == 0)
        w->open[w->depth - 1].notes_keys = false;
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
    else if (msgpack_pack_ext(PACKER(w), text.n, JOBQ__EXT_ZONED_TIME) == 0)
        msgpack_pack_ext_body(PACKER(w), text.p, text.n);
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
        msgpack_pack_timestamp(PACKER(w), &utc);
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

bool jobq__writer_has_duplicate_key(const jobq_writer *w)
{
    return w->has_duplicate_key;
}
