/* SPDX-License-Identifier: MIT
 *
 * Converts the arguments of push() and similar methods to messages.
 */
#ifndef PHP_JOBQ_INTERNAL_MESSAGE_H
#define PHP_JOBQ_INTERNAL_MESSAGE_H

#include "internal/queue.h"

/* The positions in an item of pushMany(): [name or job object, payload, option => value, ...]. */
enum { PHP_JOBQ_ITEM_JOB, PHP_JOBQ_ITEM_PAYLOAD };

/* Fills a message from a name and payload, or from a job object. The latter also needs
 * php_jobq_as_job_derive. */
zend_result php_jobq_message_fill(jobq_message *message, zval *job, zval *payload);
/* Throws and returns false unless the item has a form that pushMany() accepts. */
bool php_jobq_check_item(zval *item);
/* Fills a message from such an item. */
zend_result php_jobq_message_fill_item(jobq_message *message, zval *item);
/* Sets any push option, including `context` and `guard`. */
zend_result php_jobq_message_set_option(jobq_message *message, const char *name, zval *value);
/* Sets an option for each string key of an item, or of push()'s ...$options. An item's first two
 * elements, the job and the payload, are skipped. */
zend_result php_jobq_message_set_options(jobq_message *message, HashTable *options);

/* Converts a string or int to the key of a flow's member, which the caller must release. */
zend_result php_jobq_member_key(zval *value, const char *argument, zend_string **key_out);
/* Returns a NULL-terminated array with a message for each item, or NULL after throwing. */
jobq_message **php_jobq_messages_new(HashTable *items);
void php_jobq_messages_free(jobq_message **messages);

#endif
