/* SPDX-License-Identifier: MIT
 *
 * The stored form of a job header, which header_write.c and header_read.c share. A header consists
 * of two prefix bytes and an optional MessagePack map of the job's push options. The map's keys are
 * single letters, and its times are in ms.
 *
 * header.h lists the plain integer and string options, in the X macros JOBQ__HEADER_INTEGERS and
 * JOBQ__HEADER_STRINGS. The others are:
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
 */
#ifndef JOBQ_PAYLOAD_HEADER_FIELDS_H
#define JOBQ_PAYLOAD_HEADER_FIELDS_H

#include "payload/header.h"

enum { PREFIX_SIZE = 2 /* the version, and the body's format: 'm' (MessagePack) or 'j' (JSON) */ };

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
