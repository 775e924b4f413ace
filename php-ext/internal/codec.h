/* SPDX-License-Identifier: MIT
 *
 * Converts between PHP values and what the library stores or returns.
 */
#ifndef PHP_JOBQ_INTERNAL_CODEC_H
#define PHP_JOBQ_INTERNAL_CODEC_H

#include "internal/base.h"

/* The keys that lead to a value in a nested payload, so that an error can say which value is wrong.
 * It is a linked list on the stack, from the value up to the root. */
typedef struct php_jobq_path {
    const struct php_jobq_path *parent;
    zend_string *key; /* NULL if `index` applies; at the top, NULL means "payload" */
    zend_long index;
    unsigned depth;
} php_jobq_path;

static inline php_jobq_path php_jobq_subpath(const php_jobq_path *parent, zend_string *key,
                                             zend_ulong index)
{
    return (php_jobq_path){parent, key, (zend_long)index, parent->depth + 1};
}

/* Serializes a value. Throws PayloadException with the path of an unsupported value. */
zend_result php_jobq_encode(jobq_writer *writer, zval *value);
/* The same, into a string, or NULL after throwing. The path starts with `root`. */
zend_string *php_jobq_encode_string(zval *value, const char *root);
/* Throws a PayloadException whose message starts with the path, and returns FAILURE. */
zend_result php_jobq_reject_value(const php_jobq_path *location, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 2, 3);

/* Sets the job's result. Does nothing if the job is not retained after completion. */
zend_result php_jobq_result_set(jobq_job *job, zval *result);
/* Like php_jobq_result_set(), but records an error with the job instead of throwing. The result of
 * a job class, if `job_class` is one, is converted by its return type. */
void php_jobq_result_set_or_report(jobq_job *job, zend_class_entry *job_class, zval *result);

/* Returns whether the NUL-terminated string of `n` bytes matches -?(0|[1-9][0-9]*). */
bool php_jobq_is_decimal(const char *p, size_t n);
/* Reads a date object as Unix time. Returns false if the object is not initialized. */
bool php_jobq_time_read(zval *object, int64_t *seconds_out, uint32_t *microseconds_out);
/* Returns the UTC offset of an initialized date, in seconds. */
int32_t php_jobq_time_offset(zval *object);
/* These create a DateTimeImmutable in UTC. */
void php_jobq_time_make(zval *out, int64_t seconds, uint32_t microseconds);
void php_jobq_time_make_ms(zval *out, int64_t ms);

/* These decode n bytes in a JOBQ_FORMAT_*, or a job's payload, to a PHP value. They return 0 or a
 * negative library error code, and never throw. */
int php_jobq_decode(int format, const void *p, size_t n, bool maps_as_objects, zval *out);
int php_jobq_decode_payload(const jobq_job *job, bool maps_as_objects, zval *out);

/* Returns the only property of a BigInt, Bytes or Secret: a string, unless it is uninitialized. */
#define php_jobq_wrapped_string(object) OBJ_PROP_NUM(object, 0)
/* Creates a BigInt, Bytes or Secret, and takes ownership of `string`. */
void php_jobq_value_type_make(zval *out, zend_class_entry *ce, zend_string *string);
bool php_jobq_is_ciphertext(const zval *value); /* whether it is the stored form of a Secret */

/* Converts a document to a PHP value, and frees it. If a value in it cannot be decoded, this throws
 * but still sets `out`. */
void php_jobq_document_read(zval *out, jobq_document *document);

/* Returns the i-th counter and sets *name. Leaves *name unchanged if i is out of range. */
typedef int64_t (*php_jobq_counter)(const void *source, size_t i, const char **name);
/* Creates an array of all counters of `source`, by name. */
void php_jobq_counters_make(zval *out, php_jobq_counter get, const void *source);

#endif
