/* SPDX-License-Identifier: MIT
 *
 * Reader state shared by MessagePack and JSON. A reader may be allocated on the stack, but must not
 * be moved, because it contains a pointer into itself.
 *
 * A reader turns an encoded payload into tokens. A token is a scalar, or the start of a list or map
 * with its length. A parameter named `at` is the input offset to report in an error.
 */
#ifndef JOBQ_PAYLOAD_READER_H
#define JOBQ_PAYLOAD_READER_H

#include <jobqueue/payload.h>

#include "payload/keys.h"
#include "util/buf.h"

enum { JOBQ__FRAME_LIST, JOBQ__FRAME_MAP, JOBQ__FRAME_PAIRS /* JSON: {"$map": [[k, v], ...]} */ };

/* One open container. */
typedef struct {
    uint64_t left; /* remaining values and keys; in a map, even means a key is next */
    jobq__map_keys keys;
    size_t decoded_keys; /* length of the reader's decoded_keys on entry */
    uint8_t kind;
    bool begun; /* JSON: a value has been read, so a separator comes first */
} jobq__frame;

struct jobq_reader {
    const char *p;
    size_t n, at; /* the input's length, and the offset of the next byte */
    int format, depth;
    int outer_levels; /* 1 if the payload is wrapped in an object, to allow one more level */
    bool begun;       /* the root value has been started */
    int code;         /* first error, returned by all later calls */
    jobq_problem problem;
    const char *message;
    size_t error_offset;
    uint64_t pending;       /* values still expected by all open containers */
    jobq__buf scratch;      /* JSON: the current string, if it had escapes */
    jobq__buf decoded_keys; /* JSON: unescaped keys of the open maps */
    jobq__buf counts;       /* JSON: uint32_t length of each container, in input order */
    size_t bracket;         /* JSON: the next entry of counts */
    jobq__keys keys;
    jobq__frame frames[JOBQ_MAX_DEPTH + 1];
};

void jobq__reader_init(jobq_reader *r);
void jobq__reader_fini(jobq_reader *r);
/* Returns 1 with the next token, 0 at the end, or an error code. Unlike jobq_reader_next, it does
 * not clear the thread's last error. */
int jobq__reader_step(jobq_reader *r, jobq_token *token);

/* Reads the rest of the value that begins with `first`, and writes the whole value to `w` unless
 * that is NULL. Returns 0 or an error code. */
int jobq__reader_copy(jobq_reader *r, const jobq_token *first, jobq_writer *w);
/* Puts the reader into the error state and returns the code. An earlier error is kept. */
int jobq__reader_fail(jobq_reader *r, jobq_problem problem, size_t at, const char *message);
int jobq__reader_nomem(jobq_reader *r);
/* Opens a container of `count` values or pairs. */
int jobq__reader_enter(jobq_reader *r, int kind, uint64_t count, size_t at);
void jobq__reader_leave(jobq_reader *r);
static inline bool jobq__frame_wants_key(const jobq__frame *f)
{
    return f->kind != JOBQ__FRAME_LIST && !(f->left & 1);
}
/* Checks that the key has a valid type and is not a duplicate, then marks the token as a key. A
 * string's text is at `offset` in the buffer that `base` selects (JOBQ__KEY_*). */
int jobq__reader_key(jobq_reader *r, jobq_token *key, int base, size_t offset, size_t at);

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

/* Implements jobq__reader_step for JSON. */
int jobq__json_next(jobq_reader *r, jobq_token *token);

#endif
