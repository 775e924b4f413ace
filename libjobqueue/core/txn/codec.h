/* SPDX-License-Identifier: MIT
 *
 * Encodes the keys, values and messages that the coordinator stores. Each is a sequence of integers
 * and byte strings without field names. Integers have eight bytes and are big-endian, so that keys
 * which contain non-negative integers sort by them.
 */
#ifndef JOBQ_CORE_TXN_CODEC_H
#define JOBQ_CORE_TXN_CODEC_H

#include "driver/driver.h"

void jobq__encode_int(jobq__buf *out, int64_t value);
/* Writes the length and the bytes. An absent slice (a NULL pointer) is decoded as absent. */
void jobq__encode_bytes(jobq__buf *out, jobq_slice bytes);
/* Writes a job that is to be pushed later. Guards and replacement options are not supported. */
void jobq__encode_push(jobq__buf *out, const jobq_push *push);

/* The unread part of an encoded value. Initialize it with jobq__decoder_of. */
typedef struct {
    const unsigned char *p;
    size_t n;
    bool failed; /* a read went past the end and returned 0 or an absent slice */
} jobq__decoder;

static inline jobq__decoder jobq__decoder_of(jobq_slice encoded)
{
    return (jobq__decoder){.p = encoded.p, .n = encoded.n};
}

/* The returned slices point into the decoder's input. */
uint8_t jobq__decode_byte(jobq__decoder *in);
int64_t jobq__decode_int(jobq__decoder *in);
jobq_slice jobq__decode_bytes(jobq__decoder *in);
jobq_slice jobq__decode_rest(jobq__decoder *in); /* everything that has not been read */
void jobq__decode_push(jobq__decoder *in, jobq_push *push_out);

#endif
