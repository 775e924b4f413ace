/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes the job header, which holds the push options and the context.
 * Its map has single-letter keys, and times are in ms. Besides those in header.h, they are:
 *
 *   b  backoff, as a list of delays
 *   e  exponential backoff, as [base, cap]
 *   r  retry deadline, as Unix time (R: relative to the push or manual retry)
 *   x  expiry, as Unix time (X: likewise relative)
 *   d  true to drop the job when it expires
 *   c  context, a map of strings
 *   f  the job's flow, as [id, home queue] or [id, home queue, key of the member]
 *   s  true to release the unique key when the job first starts
 */
#include "payload/header.h"

#include <msgpack.h>
#include <string.h>

#include "payload/reader.h"
#include "util/error.h"

enum { PREFIX_SIZE = 2 /* the version, and the body's format: 'm' (MessagePack) or 'j' (JSON) */ };

typedef enum {
#define ENUMERATOR(key, option, member) F_##option,
    JOBQ__HEADER_INTEGERS(ENUMERATOR) F_BACKOFF,
    F_EXPONENTIAL,
    F_RETRY_AT,
    F_RETRY_IN,
    F_EXPIRES_AT,
    F_EXPIRES_IN,
    F_DROP,
    F_UNTIL_STARTED,
    F_CONTEXT,
    F_FLOW,
#define STRING_ENUMERATOR(key, option) F_##option,
    JOBQ__HEADER_STRINGS(STRING_ENUMERATOR) F_COUNT
} field;
_Static_assert(F_COUNT <= 32, "a set of fields is a bit mask in an unsigned int");

/* ---- writing --------------------------------------------------------------------------------- */

static int append(void *data, const char *p, size_t n)
{
    jobq__buf_add(data, p, n);
    return 0;
}

static unsigned present_fields(const jobq__header *h)
{
    const bool backoff = h->has_backoff && (h->backoff_exponential || h->backoff_count > 0);
    unsigned present = 0;

#define MARK(key, option, member) present |= (unsigned)h->has_##option << F_##option;
    JOBQ__HEADER_INTEGERS(MARK)
    present |= (unsigned)backoff << (h->backoff_exponential ? F_EXPONENTIAL : F_BACKOFF);
    present |= (unsigned)h->has_retry_until << (h->retry_until_relative ? F_RETRY_IN : F_RETRY_AT);
    present |= (unsigned)h->has_expires << (h->expires_relative ? F_EXPIRES_IN : F_EXPIRES_AT);
    present |= (unsigned)h->drop_expired << F_DROP;
    present |= (unsigned)h->until_started << F_UNTIL_STARTED;
    present |= (unsigned)(h->flow.id.p != NULL) << F_FLOW;
#define MARK_STRING(key, option) present |= (unsigned)(h->option.n > 0) << F_##option;
    JOBQ__HEADER_STRINGS(MARK_STRING)
    return present | (unsigned)(h->context_count > 0) << F_CONTEXT;
}

static void put_numbers(msgpack_packer *packer, const int64_t *numbers, size_t n)
{
    msgpack_pack_array(packer, n);
    for (size_t i = 0; i < n; i++)
        msgpack_pack_int64(packer, numbers[i]);
}

static void put_string(msgpack_packer *packer, jobq_slice text)
{
    msgpack_pack_str(packer, text.n);
    if (text.n)
        msgpack_pack_str_body(packer, text.p, text.n);
}

static void put_context(msgpack_packer *packer, const jobq__header *h)
{
    msgpack_pack_map(packer, h->context_count);
    for (size_t i = 0; i < h->context_count; i++) {
        put_string(packer, h->context[i].key);
        put_string(packer, h->context[i].value);
    }
}

static void put_flow(msgpack_packer *packer, const jobq__flow_link *flow)
{
    msgpack_pack_array(packer, flow->key.p ? 3 : 2);
    put_string(packer, flow->id);
    put_string(packer, flow->home);
    if (flow->key.p)
        put_string(packer, flow->key);
}

static size_t backoff_entries(const jobq__header *h)
{
    return h->backoff_count < JOBQ__HEADER_BACKOFF_MAX ? h->backoff_count
                                                       : JOBQ__HEADER_BACKOFF_MAX;
}

/* The keys, indexed by `field`. */
#define KEY(key, ...) key
static const char letters[F_COUNT + 1] =
    JOBQ__HEADER_INTEGERS(KEY) "berRxXdscf" JOBQ__HEADER_STRINGS(KEY);

static void put_field(msgpack_packer *packer, const jobq__header *h, field f)
{
    put_string(packer, (jobq_slice){&letters[f], 1});
    switch (f) {
#define PUT(key, option, member)               \
    case F_##option:                           \
        msgpack_pack_int64(packer, h->member); \
        break;
        JOBQ__HEADER_INTEGERS(PUT)
    case F_BACKOFF:
        put_numbers(packer, h->backoff_ms, backoff_entries(h));
        break;
    case F_EXPONENTIAL:
        put_numbers(packer, h->backoff_ms, 2 /* base and cap */);
        break;
    case F_RETRY_AT:
    case F_RETRY_IN:
        msgpack_pack_int64(packer, h->retry_until_ms);
        break;
    case F_EXPIRES_AT:
    case F_EXPIRES_IN:
        msgpack_pack_int64(packer, h->expires_ms);
        break;
    case F_DROP:
    case F_UNTIL_STARTED:
        msgpack_pack_true(packer);
        break;
    case F_FLOW:
        put_flow(packer, &h->flow);
        break;
#define PUT_STRING(key, option)        \
    case F_##option:                   \
        put_string(packer, h->option); \
        break;
        JOBQ__HEADER_STRINGS(PUT_STRING)
    default:
        put_context(packer, h);
    }
}

int jobq__header_write(jobq__buf *out, const jobq__header *h)
{
    const char prefix[PREFIX_SIZE] = {JOBQ__HEADER_VERSION,
                                      h->format == JOBQ_FORMAT_JSON ? 'j' : 'm'};
    const unsigned present = present_fields(h);
    const size_t start = out->n;
    msgpack_packer packer;
    size_t count = h->unknown_count;

    if (present == 0 && count == 0 && h->format == JOBQ_FORMAT_MSGPACK)
        return 0;
    jobq__buf_add(out, prefix, sizeof(prefix));
    if (present || count) {
        msgpack_packer_init(&packer, out, append);
        for (int f = 0; f < F_COUNT; f++)
            count += present >> f & 1;
        msgpack_pack_map(&packer, count);
        for (int f = 0; f < F_COUNT; f++)
            if (present >> f & 1)
                put_field(&packer, h, (field)f);
        if (h->unknown_count > 0)
            jobq__buf_add(out, h->unknown.p, h->unknown.n);
    }
    if (!out->failed)
        return 0;
    out->n = start;
    return jobq__error_nomem();
}

/* ---- reading --------------------------------------------------------------------------------- */

typedef struct {
    jobq_reader reader;
    jobq_slice map; /* the bytes after the version and format */
    jobq__arena *arena;
    jobq__header h;
    char *unknown; /* the memory of h.unknown */
} header_reader;

static int malformed(const char *message)
{
    return jobq__error_set(JOBQ_EPAYLOAD, "job header is malformed: %s", message);
}

/* Reads a token. Returns 0 only after the complete map, because truncation is an error. */
static int next_token(header_reader *in, jobq_token *t)
{
    int rc = jobq__reader_step(&in->reader, t);
    struct jobq_error cause;

    if (rc >= 0)
        return rc;
    jobq__error_save(&cause);
    return rc == JOBQ_EPAYLOAD ? malformed(cause.message) : rc;
}

static int read_number(const jobq_token *t, int64_t *out, const char *message)
{
    if (t->kind != JOBQ_INT || t->as.integer < 0)
        return malformed(message);
    *out = t->as.integer;
    return 0;
}

/* Fills backoff_ms and returns the number of entries. */
static int read_numbers(header_reader *in, const jobq_token *list, size_t max, const char *message)
{
    jobq_token t;
    int rc = 0;

    if (list->kind != JOBQ_LIST || list->as.count < 1 || list->as.count > max)
        return malformed(message);
    for (size_t i = 0; i < list->as.count; i++) {
        rc = next_token(in, &t);
        if (rc > 0)
            rc = read_number(&t, &in->h.backoff_ms[i], message);
        if (rc < 0)
            return rc;
    }
    return (int)list->as.count;
}

static int read_backoff(header_reader *in, const jobq_token *t)
{
    int n = read_numbers(in, t, JOBQ__HEADER_BACKOFF_MAX,
                         "\"b\" (backoff) must be a list of 1 to 16 numbers of ms >= 0");

    if (n < 0)
        return n;
    in->h.has_backoff = true;
    in->h.backoff_exponential = false;
    in->h.backoff_count = (uint8_t)n;
    return 0;
}

static int read_exponential(header_reader *in, const jobq_token *t)
{
    static const char message[] =
        "\"e\" (exponential backoff) must be a list of two numbers of ms >= 0";
    int n = read_numbers(in, t, 2, message);

    if (n < 0)
        return n;
    if (n != 2)
        return malformed(message);
    in->h.has_backoff = in->h.backoff_exponential = true;
    in->h.backoff_count = 0;
    return 0;
}

/* The result points into the header, as all MessagePack strings do. */
static int read_context_string(const jobq_token *t, jobq_slice *out)
{
    if (t->kind != JOBQ_STR)
        return malformed("\"c\" (context) must be a map of strings to strings");
    *out = (jobq_slice){t->as.text.p, t->as.text.n};
    return 0;
}

static int read_context(header_reader *in, const jobq_token *map)
{
    jobq__pair *pairs;
    jobq_token t;
    size_t n = map->as.count;
    int rc = 1;

    if (map->kind != JOBQ_MAP)
        return malformed("\"c\" (context) must be a map of strings to strings");
    pairs = jobq__arena_alloc(in->arena, (n ? n : 1) * sizeof(*pairs));
    if (!pairs)
        return jobq__error_nomem();
    for (size_t i = 0; i < 2 * n && rc >= 0; i++) {
        rc = next_token(in, &t);
        if (rc > 0)
            rc = read_context_string(&t, t.key ? &pairs[i / 2].key : &pairs[i / 2].value);
    }
    if (rc < 0)
        return rc;
    in->h.context = pairs;
    in->h.context_count = n;
    return 0;
}

static int read_flow(header_reader *in, const jobq_token *list)
{
    static const char message[] = "\"f\" (flow) must be a list of two or three short strings";
    jobq_slice *const fields[] = {&in->h.flow.id, &in->h.flow.home, &in->h.flow.key};
    jobq_token t;

    if (list->kind != JOBQ_LIST || list->as.count < 2 || list->as.count > 3)
        return malformed(message);
    for (size_t i = 0; i < list->as.count; i++) {
        const int rc = next_token(in, &t);

        if (rc < 0)
            return rc;
        if (t.kind != JOBQ_STR || t.as.text.n == 0 || t.as.text.n > UINT8_MAX)
            return malformed(message);
        *fields[i] = jobq__arena_slice(in->arena, t.as.text.p, t.as.text.n);
        if (!fields[i]->p)
            return jobq__error_nomem();
    }
    return 0;
}

static int read_string(header_reader *in, const jobq_token *t, jobq_slice *out, const char *message)
{
    if (t->kind != JOBQ_STR)
        return malformed(message);
    *out = jobq__arena_slice(in->arena, t->as.text.p, t->as.text.n);
    return out->p ? 0 : jobq__error_nomem();
}

static int read_flag(const jobq_token *t, bool *out, const char *message)
{
    if (t->kind != JOBQ_BOOL)
        return malformed(message);
    *out = t->as.boolean;
    return 0;
}

static int read_deadline(header_reader *in, const jobq_token *t, field f)
{
    bool retry = f == F_RETRY_AT || f == F_RETRY_IN,
         relative = f == F_RETRY_IN || f == F_EXPIRES_IN;
    int rc = retry ? read_number(t, &in->h.retry_until_ms,
                                 "\"r\", \"R\" (retry until) must be a number of ms >= 0")
                   : read_number(t, &in->h.expires_ms,
                                 "\"x\", \"X\" (expires) must be a number of ms >= 0");

    if (rc < 0)
        return rc;
    *(retry ? &in->h.has_retry_until : &in->h.has_expires) = true;
    *(retry ? &in->h.retry_until_relative : &in->h.expires_relative) = relative;
    return 0;
}

/* Skips the value of an unknown key, for forward compatibility. */
static int skip_value(header_reader *in, const jobq_token *first)
{
    int outer = in->reader.depth - (first->kind == JOBQ_LIST || first->kind == JOBQ_MAP);
    uint64_t left;
    jobq_token t;
    int rc = 1;

    /* The value ends when no nested container has elements left. */
    for (;;) {
        left = 0;
        for (int i = outer; i < in->reader.depth; i++)
            left += in->reader.frames[i].left;
        if (left == 0 || rc < 0)
            return rc < 0 ? rc : 0;
        rc = next_token(in, &t);
    }
}

static field find_field(const jobq_token *key)
{
    const char *letter = key->kind == JOBQ_STR && key->as.text.n == 1
                             ? memchr(letters, *key->as.text.p, F_COUNT)
                             : NULL;

    return letter ? (field)(letter - letters) : F_COUNT;
}

static int read_field(header_reader *in, field f, const jobq_token *t)
{
    switch (f) {
#define READ(key, option, member)  \
    case F_##option:               \
        in->h.has_##option = true; \
        return read_number(t, &in->h.member, "\"" key "\" (" #option ") must be an integer >= 0");
        JOBQ__HEADER_INTEGERS(READ)
    case F_BACKOFF:
        return read_backoff(in, t);
    case F_EXPONENTIAL:
        return read_exponential(in, t);
    case F_RETRY_AT:
    case F_RETRY_IN:
    case F_EXPIRES_AT:
    case F_EXPIRES_IN:
        return read_deadline(in, t, f);
    case F_DROP:
        return read_flag(t, &in->h.drop_expired, "\"d\" (drop when expired) must be true or false");
    case F_UNTIL_STARTED:
        return read_flag(t, &in->h.until_started,
                         "\"s\" (key until started) must be true or false");
    case F_CONTEXT:
        return read_context(in, t);
    case F_FLOW:
        return read_flow(in, t);
#define READ_STRING(key, option) \
    case F_##option:             \
        return read_string(in, t, &in->h.option, "\"" key "\" (" #option ") must be a string");
        JOBQ__HEADER_STRINGS(READ_STRING)
    default:
        return skip_value(in, t);
    }
}

/* Keeps the entry that begins at offset `start` of the map and has just been read. */
static int keep_unknown(header_reader *in, size_t start)
{
    const size_t n = in->reader.at - start;

    if (!in->unknown && (in->unknown = jobq__arena_alloc(in->arena, in->map.n - start)) == NULL)
        return jobq__error_nomem();
    memcpy(in->unknown + in->h.unknown.n, (const char *)in->map.p + start, n);
    in->h.unknown = (jobq_slice){in->unknown, in->h.unknown.n + n};
    in->h.unknown_count++;
    return 0;
}

static int read_entry(header_reader *in)
{
    const size_t start = in->reader.at;
    jobq_token t;
    field f;
    int rc = next_token(in, &t);

    if (rc < 0)
        return rc;
    f = find_field(&t);
    rc = next_token(in, &t);
    rc = rc < 0 ? rc : read_field(in, f, &t);
    return rc < 0 || f != F_COUNT ? rc : keep_unknown(in, start);
}

static int read_map(header_reader *in)
{
    jobq_token t;
    int rc;

    jobq_reader_open(&in->reader, JOBQ_FORMAT_MSGPACK, in->map.p, in->map.n);
    rc = next_token(in, &t);
    if (rc < 0)
        return rc;
    if (t.kind != JOBQ_MAP)
        return malformed("its options are not a map");
    for (size_t left = t.as.count; left > 0; left--) {
        rc = read_entry(in);
        if (rc < 0)
            return rc;
    }
    return next_token(in, &t); /* rejects trailing bytes */
}

/* Reads the version and format. Returns 1 if a map follows, 0 if not, or an error code. */
static int read_prefix(const unsigned char *p, size_t n, jobq__header *h_out)
{
    unsigned format = n > 1 ? p[1] : 'm';

    if (n > 1 && (format == 'm' || format == 'j'))
        h_out->format = format == 'j' ? JOBQ_FORMAT_JSON : JOBQ_FORMAT_MSGPACK;
    if (p[0] > JOBQ__HEADER_VERSION)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "job header has protocol version %u, this library reads up to %d",
                               p[0], JOBQ__HEADER_VERSION);
    if (p[0] < JOBQ__HEADER_VERSION)
        return malformed("its first byte, the protocol version, is 0");
    if (n < PREFIX_SIZE)
        return malformed("its second byte, the body's format, is missing");
    if (format != 'm' && format != 'j')
        return malformed("its second byte, the body's format, is neither 'm' nor 'j'");
    return n > PREFIX_SIZE;
}

int jobq__header_read(jobq_slice bytes, jobq__arena *arena, jobq__header *h_out)
{
    const char *p = bytes.p;
    header_reader in;
    int rc;

    if (bytes.n == 0) {
        *h_out = (jobq__header){.format = JOBQ_FORMAT_MSGPACK};
        return 0;
    }
    in.h = (jobq__header){.format = JOBQ_FORMAT_MSGPACK};
    rc = read_prefix(bytes.p, bytes.n, &in.h);
    if (bytes.n > 1)
        h_out->format = in.h.format;
    if (rc > 0) {
        in.map = (jobq_slice){p + PREFIX_SIZE, bytes.n - PREFIX_SIZE};
        in.arena = arena;
        in.unknown = NULL;
        jobq__reader_init(&in.reader);
        rc = read_map(&in);
        jobq__reader_fini(&in.reader);
    }
    if (rc == 0)
        *h_out = in.h;
    return rc;
}

bool jobq__header_context(const jobq__header *h, size_t i, const char **key, size_t *key_n,
                          const char **value, size_t *value_n)
{
    if (i >= h->context_count)
        return false;
    *key = h->context[i].key.p;
    *key_n = h->context[i].key.n;
    *value = h->context[i].value.p;
    *value_n = h->context[i].value.n;
    return true;
}
