/* SPDX-License-Identifier: MIT
 *
 * Job classes, and the sensitive parameters of constructors.
 */
#ifndef PHP_JOBQ_INTERNAL_AS_JOB_H
#define PHP_JOBQ_INTERNAL_AS_JOB_H

#include "internal/base.h"

/* The indexes of the attribute's properties. */
enum {
    PHP_JOBQ_AS_NAME,
    PHP_JOBQ_AS_QUEUE,
    PHP_JOBQ_AS_TRIES,
    PHP_JOBQ_AS_TIMEOUT,
    PHP_JOBQ_AS_BACKOFF,
    PHP_JOBQ_AS_PRIORITY,
    PHP_JOBQ_AS_DELAY,
    PHP_JOBQ_AS_EXPIRES,
    PHP_JOBQ_AS_VERSION,
    PHP_JOBQ_AS_UNIQUE,
    PHP_JOBQ_AS_GROUP,
    PHP_JOBQ_AS_CRON,
    PHP_JOBQ_AS_EVERY,
    PHP_JOBQ_AS_TIMEZONE,
    PHP_JOBQ_AS_MISSED,
    PHP_JOBQ_AS_OVERLAP,
    PHP_JOBQ_AS_TRACK,
    PHP_JOBQ_AS_DEBOUNCE,
    PHP_JOBQ_AS_TAGS,
    PHP_JOBQ_AS_COST,
    PHP_JOBQ_AS_FIELD_COUNT
};

/* An instance of the attribute #[AsJob]. */
typedef zend_object php_jobq_as_job;
#define PHP_JOBQ_AS(attribute, field) OBJ_PROP_NUM(attribute, PHP_JOBQ_AS_##field)

/* Returns the class's #[AsJob], cached per request. Throws if the attribute is missing. */
php_jobq_as_job *php_jobq_as_job_of(zend_class_entry *ce);
zend_result php_jobq_as_job_fill(jobq_message *message, zend_object *object);
/* Completes a message with the unique key, group and tags that a job object declares. Call it after
 * the push's own options are set. Does nothing for a job's name. */
zend_result php_jobq_as_job_derive(jobq_message *message, zval *job);
/* `ce` may be NULL. */
bool php_jobq_is_job_class(const zend_class_entry *ce);
/* Returns the attribute's handler options, which the caller frees, or NULL after throwing. */
jobq_conf *php_jobq_as_job_options(php_jobq_as_job *attribute);
/* Declares the schedule of a job class with the worker, if its attribute has one. */
zend_result php_jobq_as_job_declare_schedule(jobq_worker *worker, const zend_class_entry *ce,
                                             php_jobq_as_job *attribute);

/* Converts a job object to its payload. May run user code. On failure, there is nothing to free. */
zend_result php_jobq_as_job_flatten(zend_object *object, zval *out);
/* Constructs an object. The keys of `arguments` (may be NULL) are positions or names. The caller
 * frees `out` even after a failure. */
zend_result php_jobq_construct(zend_class_entry *ce, HashTable *arguments, zval *out);
/* Constructs a job object from its payload. On failure, *mismatch_out is true if the payload does
 * not match the constructor's parameters, and false if user code threw. */
zend_result php_jobq_as_job_build(zend_class_entry *ce, zval *payload, zval *out,
                                  bool *mismatch_out);

/* These look for #[\SensitiveParameter] in the constructors of a class and of its ancestors. A
 * class is sensitive if any parameter has the attribute. */
bool php_jobq_is_sensitive_class(const zend_class_entry *ce);
bool php_jobq_is_sensitive_parameter(const zend_class_entry *ce, const zend_string *name);
/* Returns whether the parameter exists and is not sensitive. */
bool php_jobq_is_ordinary_parameter(const zend_class_entry *ce, const zend_string *name);
/* Returns whether the value is or refers to an object of a sensitive class. Runs no user code. */
bool php_jobq_contains_sensitive(zval *value);

#endif
