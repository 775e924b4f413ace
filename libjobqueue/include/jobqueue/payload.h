/* SPDX-License-Identifier: MIT
 *
 * A streaming writer and reader for payloads. The writer produces MessagePack in its shortest
 * encoding. The reader also accepts JSON, which external producers such as SQL statements use. See
 * doc/reference/payload.md.
 */
#ifndef JOBQUEUE_PAYLOAD_H
#define JOBQUEUE_PAYLOAD_H

#include <jobqueue/error.h>

JOBQ_BEGIN_DECLS

#define JOBQ_MAX_PAYLOAD (64 << 20) /* bytes; the highest value of the option max_payload */
#define JOBQ_MAX_DEPTH 64           /* maximum nesting of lists and maps */

/* An instant and its time zone. It is in UTC if `offset` and `zone_n` are 0. */
typedef struct {
    int64_t seconds; /* since 1970 in UTC */
    uint32_t nanoseconds;
    int32_t offset; /* seconds east of UTC, less than a day */
    /* A name such as "Europe/Berlin", or an abbreviation for the offset such as "abbr=CEST". It is
     * borrowed, and not NUL-terminated. */
    const char *zone;
    size_t zone_n;
} jobq_timestamp;

/* ---- writing --------------------------------------------------------------------------------- */

typedef struct jobq_writer jobq_writer;

/* Creates a writer whose output is limited to `max` bytes. Free it with jobq_writer_free. Returns
 * NULL if out of memory. @since 0.1 */
JOBQ_API jobq_writer *jobq_writer_new(size_t max);
JOBQ_API void jobq_writer_free(jobq_writer *w);
/* Discards the output and any error. The buffer is kept for reuse. */
JOBQ_API void jobq_writer_reset(jobq_writer *w);

/* Each function appends one value. A list must be followed by its `n` values, and a map by `n`
 * alternating keys and values. Containers are not closed explicitly.
 *
 * They return 0, JOBQ_ELIMIT if the output is too large, or JOBQ_EPAYLOAD for excessive nesting,
 * invalid UTF-8 or a key that is neither a string nor an integer. After an error, all further calls
 * return that error, so it is enough to check jobq_writer_finish. */
JOBQ_API int jobq_writer_nil(jobq_writer *w);
JOBQ_API int jobq_writer_bool(jobq_writer *w, bool value);
JOBQ_API int jobq_writer_int(jobq_writer *w, int64_t value);
JOBQ_API int jobq_writer_uint(jobq_writer *w, uint64_t value);
JOBQ_API int jobq_writer_double(jobq_writer *w, double value);
JOBQ_API int jobq_writer_str(jobq_writer *w, const char *p, size_t n);
JOBQ_API int jobq_writer_bytes(jobq_writer *w, const void *p, size_t n);
JOBQ_API int jobq_writer_list(jobq_writer *w, size_t n);
JOBQ_API int jobq_writer_map(jobq_writer *w, size_t n);
JOBQ_API int jobq_writer_time(jobq_writer *w, const jobq_timestamp *time);

/* Gets the encoded bytes, which are borrowed until the next call on the writer. Returns 0, the
 * first write error, or JOBQ_EPAYLOAD if the writer is empty or a container is incomplete. */
JOBQ_API int jobq_writer_finish(jobq_writer *w, const void **p_out, size_t *n_out);

/* ---- reading --------------------------------------------------------------------------------- */

typedef struct jobq_reader jobq_reader;

typedef enum {
    JOBQ_NIL,
    JOBQ_BOOL,
    JOBQ_INT,
    JOBQ_UINT, /* used only for values above INT64_MAX */
    JOBQ_DOUBLE,
    JOBQ_STR,
    JOBQ_BYTES,
    JOBQ_LIST,
    JOBQ_MAP,
    JOBQ_TIME
} jobq_kind;

/* A scalar value or the start of a container. The size of this struct is fixed by the ABI. */
typedef struct {
    jobq_kind kind;
    bool key; /* this token is a map's key (STR, INT or UINT) */
    union {
        bool boolean;
        int64_t integer;
        uint64_t unsigned_integer;
        double number;
        size_t count; /* LIST: values, MAP: pairs that follow */
        /* STR, BYTES: borrowed from the input or reader */
        struct {
            const char *p;
            size_t n;
        } text;
        jobq_timestamp time;
    } as;
} jobq_token;

enum { JOBQ_FORMAT_MSGPACK = 0, JOBQ_FORMAT_JSON = 1 };

/* The reason why the reader rejected its input. */
typedef enum {
    JOBQ_PROBLEM_NONE,
    JOBQ_PROBLEM_TRUNCATED,
    JOBQ_PROBLEM_TRAILING,
    JOBQ_PROBLEM_MALFORMED,
    JOBQ_PROBLEM_TOO_DEEP
} jobq_problem;

/* Creates a reader, or returns NULL if out of memory. Free it with jobq_reader_free.
 * @since 0.1 */
JOBQ_API jobq_reader *jobq_reader_new(void);
JOBQ_API void jobq_reader_free(jobq_reader *r);
/* Starts reading `n` bytes in `format` (JOBQ_FORMAT_*), discarding any earlier input and error. The
 * input is not copied and must stay valid while it is read. */
JOBQ_API void jobq_reader_open(jobq_reader *r, int format, const void *p, size_t n);

/* Reads the next token. Returns 1 if *token was set, 0 at the end of a valid input, or
 * JOBQ_EPAYLOAD. Duplicate map keys are invalid, and 1 and "1" count as the same key. The reader is
 * safe for untrusted input and uses at most 64 times the input size plus 64 KiB of memory. */
JOBQ_API int jobq_reader_next(jobq_reader *r, jobq_token *token);
/* Returns why jobq_reader_next failed with JOBQ_EPAYLOAD, or JOBQ_PROBLEM_NONE. */
JOBQ_API jobq_problem jobq_reader_problem(const jobq_reader *r);

/* Validates a body encoded in `format`. Returns 0, JOBQ_EPAYLOAD or JOBQ_ENOMEM. */
JOBQ_API int jobq_payload_check(int format, const void *p, size_t n);

/* ---- JSON conversion ------------------------------------------------------------------------- */

/* Converts a body to NUL-terminated JSON. Free *text_out with jobq_text_free. `n_out` may be NULL.
 * Returns 0 or an error code. */
JOBQ_API int jobq_payload_to_json(int format, const void *p, size_t n, char **text_out,
                                  size_t *n_out);
/* Parses one JSON value and appends it to the writer. Returns 0 or an error code. */
JOBQ_API int jobq_payload_from_json(jobq_writer *w, const char *text, size_t n);
JOBQ_API void jobq_text_free(char *text);

JOBQ_END_DECLS
#endif
