/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes a job header. For example, 1, 'm', {"t": 3, "o": 5000} means 3 tries and a
 * timeout of 5 seconds. Times are in ms. header.h lists the keys of the plain integer and string
 * options. The others are:
 *
 *   b  backoff, as a list of delays
 *   e  exponential backoff, as [base, cap]
 *   r  retry deadline, as Unix time (R: relative to the push or manual retry)
 *   x  expiry, as Unix time (X: likewise relative)
 *   d  true to drop the job when it expires
 *   c  context
 *   f  flow, as [id, home queue]; in a graph, the member's key is a third element
 *   s  true to release the unique key when the job first starts
 *   a  the number of tries that are added to the job's limit
 *   p  a copy of the arguments of a large body, as the bytes of a MessagePack map
 */
#ifndef JOBQ_PAYLOAD_HEADER_FIELDS_H
#define JOBQ_PAYLOAD_HEADER_FIELDS_H

#include "payload/header.h"

enum { PREFIX_SIZE = 2 /* the version and the body's format */ };

#define ENUMERATOR(key, option, member) FIELD_##option,
#define STRING_ENUMERATOR(key, option) FIELD_##option,

/* The entries of the map. Their order must match `field_keys` below. */
typedef enum {
    JOBQ__HEADER_INTEGERS(ENUMERATOR) /* FIELD_tries, ... */
    FIELD_BACKOFF,
    FIELD_EXPONENTIAL,
    FIELD_RETRY_AT,
    FIELD_RETRY_IN,
    FIELD_EXPIRES_AT,
    FIELD_EXPIRES_IN,
    FIELD_DROP,
    FIELD_UNTIL_STARTED,
    FIELD_CONTEXT,
    FIELD_FLOW,
    FIELD_EXTRA_TRIES,
    FIELD_ARGUMENTS,
    JOBQ__HEADER_STRINGS(STRING_ENUMERATOR) /* FIELD_tags, ... */
    FIELD_COUNT
} header_field;
_Static_assert(FIELD_COUNT <= 32, "a set of fields is a bit mask in an unsigned int");

/* The key of each field, in the order of the enumeration: b is FIELD_BACKOFF, and so on. */
#define KEY(key, ...) key
static const char field_keys[FIELD_COUNT + 1] =
    JOBQ__HEADER_INTEGERS(KEY) "berRxXdscfap" JOBQ__HEADER_STRINGS(KEY);

#endif
