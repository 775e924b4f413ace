/* SPDX-License-Identifier: MIT
 *
 * A pull parser for job payloads in MessagePack or JSON.
 *
 * Each call yields one token: a scalar, or the start of a container (a list or map) with its
 * length. No token marks a container's end. For example, {"ids": [7, 8]} yields:
 *
 *     map of 1, "ids", list of 2, 7, 8
 *
 * The reader does not recurse. It keeps a stack with one "frame" for each container that is open.
 */
#ifndef JOBQ_PAYLOAD_READER_H
#define JOBQ_PAYLOAD_READER_H

#include <jobqueue/payload.h>

#include "payload/keys.h"
#include "util/buf.h"

/* The kinds of frame. PAIRS is a map that JSON spells as {"$map": [[key, value], ...]}, for example
 * because it has integer keys. */
enum { JOBQ__FRAME_LIST, JOBQ__FRAME_MAP, JOBQ__FRAME_PAIRS };

/* One open container. */
typedef struct {
    uint64_t left;       /* remaining values and keys; in a map, even means a key is next */
    jobq__map_keys keys; /* this map's part of jobq_reader.keys */
    /* Where this map's part of jobq_reader.decoded_keys starts. */
    size_t decoded_keys_start;
    uint8_t kind; /* JOBQ__FRAME_* */
    bool begun;   /* JSON: a value has been read, so a separator comes first */
} jobq__frame;

/* A reader may be on the stack, but must not be moved, because it has a pointer into itself. */
struct jobq_reader {
    const char *p;     /* the input */
    size_t n, at;      /* the input's length, and the offset of the next byte */
    int format, depth; /* JOBQ_FORMAT_*, and the number of frames in use */
    /* Levels that do not count towards JOBQ_MAX_DEPTH. It is 1 if the input is an object that
     * describes a whole job and contains its payload, and otherwise 0. */
    int outer_levels;
    bool begun; /* the root value has been started */

    /* The first error, which all later calls return too. `code` is 0 until then. */
    int code;
    jobq_problem problem;
    const char *message;
    size_t error_offset;

    uint64_t pending;       /* values still expected by all open containers */
    jobq__buf scratch;      /* JSON: the current string, if it had escapes */
    jobq__buf decoded_keys; /* JSON: unescaped keys of the open maps */
    jobq__buf counts;       /* JSON: uint32_t length of each container, in input order */
    size_t next_container;  /* JSON: the index in `counts` of the next container */

    jobq__keys keys; /* the keys seen in the open maps, to detect duplicates */
    jobq__frame frames[JOBQ_MAX_DEPTH + 1];
};

/* Prepares a reader that the caller has allocated. jobq_reader_open then gives it an input. */
void jobq__reader_init(jobq_reader *r);
void jobq__reader_fini(jobq_reader *r);
/* Returns 1 with the next token, 0 at the end, or an error code. Unlike jobq_reader_next, it does
 * not clear the thread's last error. */
int jobq__reader_step(jobq_reader *r, jobq_token *token);

/* Reads the rest of the value that begins with `first`, and writes the whole value to `w` unless
 * that is NULL. Returns 0 or an error code. */
int jobq__reader_copy(jobq_reader *r, const jobq_token *first, jobq_writer *w);

/* Returns the number of keys and values directly inside a container, or 0 for a scalar. */
static inline size_t jobq__token_children(const jobq_token *t)
{
    if (t->kind == JOBQ_LIST)
        return t->as.count;
    return t->kind == JOBQ_MAP ? 2 * t->as.count : 0;
}

/* Takes one MessagePack token off *input, and returns false if there is none. This is safe for any
 * input and faster than a reader, because it checks neither UTF-8 nor the structure. */
bool jobq__msgpack_take(jobq_slice *input, jobq_token *token);
/* Likewise takes `count` values, with everything nested in them. */
bool jobq__msgpack_skip(jobq_slice *input, uint64_t count);

#endif
