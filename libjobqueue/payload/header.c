/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes the job header, which is stored beside the body (the encoded payload). It
 * consists of a version byte, a byte for the body's format, and an optional MessagePack map of push
 * options. Times are in ms. Besides the keys that header.h lists, the map has these:
 *
 *   b  backoff, as a list of delays
 *   e  exponential backoff, as [base, cap]
 *   r  retry deadline, as Unix time (R: relative to the push or manual retry)
 *   x  expiry, as Unix time (X: likewise relative)
 *   d  true to drop the job when it expires
 *   c  context, a map of strings that the application passes along with the job
 *   f  the job's flow (a batch or graph of jobs), as [id, queue that holds the flow's data]; in a
 *      graph, the job's key in it is a third element
 *   s  true to release the unique key when the job first starts
 *   a  the number of tries that are added to the job's limit
 *   p  a copy of the arguments of a large body, as the bytes of a MessagePack map
 *
 * header.h lists the plain integer and string options in the X macros JOBQ__HEADER_INTEGERS and
 * JOBQ__HEADER_STRINGS. Each #define below is the code for one such option, and the list repeats it
 * for all of them.
 */
#include "payload/header.h"

#include <msgpack.h>
#include <string.h>

#include "payload/reader.h"
#include "util/error.h"

enum { PREFIX_SIZE = 2 /* the version, and the body's format: 'm' (MessagePack) or 'j' (JSON) */ };

/* The entries of the map. Their order must match `letters` below. */
typedef enum {
#define ENUMERATOR(key, option, member) F_##option,
    JOBQ__HEADER_INTEGERS(ENUMERATOR) /* F_tries, ... */
    F_BACKOFF,
    F_EXPONENTIAL,
    F_RETRY_AT,
    F_RETRY_IN,
    F_EXPIRES_AT,
    F_EXPIRES_IN,
    F_DROP,
    F_UNTIL_STARTED,
    F_CONTEXT,
    F_FLOW,
    F_EXTRA_TRIES,
    F_ARGUMENTS,
#define STRING_ENUMERATOR(key, option) F_##option,
    JOBQ__HEADER_STRINGS(STRING_ENUMERATOR) /* F_tags, ... */
    F_COUNT
} field;
_Static_assert(F_COUNT <= 32, "a set of fields is a bit mask in an unsigned int");

/* ---- writing --------------------------------------------------------------------------------- */

static int append(void *data, const char *p, size_t n)
{
    jobq__buf_add(data, p, n);
    return 0;
}

/* Returns a mask in which bit f is set if the field f must be written. */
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
    present |= (unsigned)(h->extra_tries > 0) << F_EXTRA_TRIES;
    present |= (unsigned)(h->arguments.n > 0) << F_ARGUMENTS;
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

/* The key of each `field`, in the order of that enumeration: b is F_BACKOFF, and so on. */
#define KEY(key, ...) key
static const char letters[F_COUNT + 1] =
    JOBQ__HEADER_INTEGERS(KEY) "berRxXdscfap" JOBQ__HEADER_STRINGS(KEY);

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
    case F_EXTRA_TRIES:
        msgpack_pack_int64(packer, h->extra_tries);
        break;
    case F_ARGUMENTS:
        msgpack_pack_bin(packer, h->arguments.n);
        msgpack_pack_bin_body(packer, h->arguments.p, h->arguments.n);
        break;
#define PUT_STRING(key, option)        \
    case F_##option:                   \
        put_string(packer, h->option); \
        break;
        JOBQ__HEADER_STRINGS(PUT_STRING)
    default: /* F_CONTEXT */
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
        return 0; /* an empty header stands for the defaults */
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
    int code;      /* the first error, after which the functions below do nothing */
} header_reader;

static int malformed(const char *message)
{
    return jobq__error_set(JOBQ_EPAYLOAD, "job header is malformed: %s", message);
}

/* Records an error unless `condition` holds. Returns whether reading can continue. */
static bool require(header_reader *in, bool condition, const char *message)
{
    if (!condition && in->code == 0)
        in->code = malformed(message);
    return in->code == 0;
}

/* Returns nil after an error, and after the complete map. */
static jobq_token next_token(header_reader *in)
{
    jobq_token t = {.kind = JOBQ_NIL};
    const int rc = in->code ? 0 : jobq__reader_step(&in->reader, &t);

    if (rc < 0)
        in->code = rc == JOBQ_EPAYLOAD ? malformed(jobq_error_message(jobq_error_last())) : rc;
    return t;
}

static void *allocate(header_reader *in, size_t n)
{
    void *p = in->code ? NULL : jobq__arena_alloc(in->arena, n);

    if (!p && in->code == 0)
        in->code = jobq__error_nomem();
    return p;
}

static int64_t read_number(header_reader *in, const char *message)
{
    const jobq_token t = next_token(in);

    return require(in, t.kind == JOBQ_INT && t.as.integer >= 0, message) ? t.as.integer : 0;
}

static bool read_flag(header_reader *in, const char *message)
{
    const jobq_token t = next_token(in);

    return require(in, t.kind == JOBQ_BOOL, message) && t.as.boolean;
}

/* Reads a string without copying it. The result points into the encoded header. */
static jobq_slice read_string(header_reader *in, const char *message)
{
    const jobq_token t = next_token(in);

    return require(in, t.kind == JOBQ_STR, message) ? (jobq_slice){t.as.text.p, t.as.text.n}
                                                    : (jobq_slice){"", 0};
}

/* Reads a string into the arena. The copy ends with a NUL, because the arena's memory is zeroed. */
static jobq_slice copy_string(header_reader *in, const char *message)
{
    const jobq_slice text = read_string(in, message);
    char *copy = allocate(in, text.n + 1);

    return (jobq_slice){copy ? memcpy(copy, text.p, text.n) : NULL, text.n};
}

/* Begins a list or map and returns its length, or 0 after an error. */
static size_t read_count(header_reader *in, jobq_kind kind, size_t min, size_t max,
                         const char *message)
{
    const jobq_token t = next_token(in);
    const bool is_valid = t.kind == kind && t.as.count >= min && t.as.count <= max;

    return require(in, is_valid, message) ? t.as.count : 0;
}

static void read_backoff(header_reader *in, bool exponential)
{
    const char *message =
        exponential ? "\"e\" (exponential backoff) must be a list of two numbers of ms >= 0"
                    : "\"b\" (backoff) must be a list of 1 to 16 numbers of ms >= 0";
    const size_t n = read_count(in, JOBQ_LIST, exponential ? 2 : 1,
                                exponential ? 2 : JOBQ__HEADER_BACKOFF_MAX, message);

    for (size_t i = 0; i < n; i++)
        in->h.backoff_ms[i] = read_number(in, message);
    in->h.has_backoff = true;
    in->h.backoff_exponential = exponential;
    in->h.backoff_count = (uint8_t)(exponential ? 0 : n);
}

static void read_context(header_reader *in)
{
    static const char message[] = "\"c\" (context) must be a map of strings to strings";
    const size_t n = read_count(in, JOBQ_MAP, 0, SIZE_MAX, message);
    jobq__pair *pairs = allocate(in, (n ? n : 1) * sizeof(*pairs));

    for (size_t i = 0; pairs && i < n; i++) {
        pairs[i].key = read_string(in, message);
        pairs[i].value = read_string(in, message);
    }
    in->h.context = pairs;
    in->h.context_count = n;
}

static void read_flow(header_reader *in)
{
    static const char message[] = "\"f\" (flow) must be a list of two or three short strings";
    jobq_slice *const fields[] = {&in->h.flow.id, &in->h.flow.home, &in->h.flow.key};
    const size_t n = read_count(in, JOBQ_LIST, 2, 3, message);

    for (size_t i = 0; i < n; i++) {
        *fields[i] = copy_string(in, message);
        require(in, fields[i]->n > 0 && fields[i]->n <= UINT8_MAX, message);
    }
}

static void read_arguments(header_reader *in)
{
    const jobq_token t = next_token(in);

    if (require(in, t.kind == JOBQ_BYTES && t.as.text.n > 0, "\"p\" (arguments) must be bytes"))
        in->h.arguments = (jobq_slice){t.as.text.p, t.as.text.n};
}

/* Reads the value of an unknown key, and appends the whole entry, which begins at offset `start`,
 * to h.unknown. An option from a newer version thus survives when the header is written again. */
static void read_unknown(header_reader *in, size_t start)
{
    const jobq_token first = next_token(in);

    if (!in->unknown)
        in->unknown = allocate(in, in->map.n - start);
    if (!in->unknown || jobq__reader_copy(&in->reader, &first, NULL) < 0)
        return; /* the reader repeats its error for the next token */
    memcpy(in->unknown + in->h.unknown.n, (const char *)in->map.p + start, in->reader.at - start);
    in->h.unknown = (jobq_slice){in->unknown, in->h.unknown.n + in->reader.at - start};
    in->h.unknown_count++;
}

/* Reads a key and returns its field, or F_COUNT if it is unknown. */
static field read_key(header_reader *in)
{
    const jobq_token t = next_token(in);
    const char *letter =
        t.kind == JOBQ_STR && t.as.text.n == 1 ? memchr(letters, *t.as.text.p, F_COUNT) : NULL;

    return letter ? (field)(letter - letters) : F_COUNT;
}

static void read_entry(header_reader *in)
{
    const size_t start = in->reader.at;
    const field f = read_key(in);
    jobq__header *h = &in->h;

    switch (f) {
#define READ(key, option, member)                                                         \
    case F_##option:                                                                      \
        h->has_##option = true;                                                           \
        h->member = read_number(in, "\"" key "\" (" #option ") must be an integer >= 0"); \
        break;
        JOBQ__HEADER_INTEGERS(READ)
    case F_BACKOFF:
    case F_EXPONENTIAL:
        read_backoff(in, f == F_EXPONENTIAL);
        break;
    case F_RETRY_AT:
    case F_RETRY_IN:
        h->has_retry_until = true;
        h->retry_until_relative = f == F_RETRY_IN;
        h->retry_until_ms =
            read_number(in, "\"r\", \"R\" (retry until) must be a number of ms >= 0");
        break;
    case F_EXPIRES_AT:
    case F_EXPIRES_IN:
        h->has_expires = true;
        h->expires_relative = f == F_EXPIRES_IN;
        h->expires_ms = read_number(in, "\"x\", \"X\" (expires) must be a number of ms >= 0");
        break;
    case F_DROP:
        h->drop_expired = read_flag(in, "\"d\" (drop when expired) must be true or false");
        break;
    case F_UNTIL_STARTED:
        h->until_started = read_flag(in, "\"s\" (key until started) must be true or false");
        break;
    case F_CONTEXT:
        read_context(in);
        break;
    case F_FLOW:
        read_flow(in);
        break;
    case F_EXTRA_TRIES:
        h->extra_tries = read_number(in, "\"a\" (extra tries) must be an integer >= 0");
        break;
    case F_ARGUMENTS:
        read_arguments(in);
        break;
#define READ_STRING(key, option)                                                   \
    case F_##option:                                                               \
        h->option = copy_string(in, "\"" key "\" (" #option ") must be a string"); \
        break;
        JOBQ__HEADER_STRINGS(READ_STRING)
    default:
        read_unknown(in, start);
    }
}

static int read_map(header_reader *in)
{
    size_t left;

    jobq_reader_open(&in->reader, JOBQ_FORMAT_MSGPACK, in->map.p, in->map.n);
    left = read_count(in, JOBQ_MAP, 0, SIZE_MAX, "its options are not a map");
    for (; left > 0 && in->code == 0; left--)
        read_entry(in);
    next_token(in); /* rejects trailing bytes */
    return in->code;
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
        h_out->format = in.h.format; /* even on failure, so that the body can be decoded */
    if (rc > 0) {
        in.map = (jobq_slice){p + PREFIX_SIZE, bytes.n - PREFIX_SIZE};
        in.arena = arena;
        in.unknown = NULL;
        in.code = 0;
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
