/* SPDX-License-Identifier: MIT
 *
 * Reads the output of PHP's serialize(), in which Laravel and Symfony store their jobs, as data.
 */
#ifndef JOBQ_PAYLOAD_PHP_VALUE_H
#define JOBQ_PAYLOAD_PHP_VALUE_H

#include "util/buf.h"

/* Recognises a serialized object, array or string, such as O:4:"User":... or a:2:{...}. */
bool jobq__is_php_value(const char *bytes, size_t n);

/* Symfony applies addslashes() to a serialized message. If the first quote is escaped, this
 * reverses that in place. Returns the new length. The bytes must have passed jobq__is_php_value. */
size_t jobq__php_value_strip_slashes(char *bytes, size_t n);

/* Appends the value's strings and integers as MessagePack, and nil for its other scalars. An array
 * or object becomes a map, whose keys have no class scope. Returns false if it is malformed. */
bool jobq__php_value_to_msgpack(jobq_slice serialized, jobq__buf *out);

#endif
