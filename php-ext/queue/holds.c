/* SPDX-License-Identifier: MIT
 *
 * QueueInternals::releaseHolds().
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/holds.h>

enum { ID, HOLD, DELAY, MAX_WAIT, VALUES_PER_JOB };

/* Returns false unless the list has a valid job at this position. */
static bool read_hold(const HashTable *values, zend_ulong first, jobq_hold *out)
{
    const zval *id = zend_hash_index_find(values, first + ID);
    zend_long numbers[VALUES_PER_JOB];
    if (!id || Z_TYPE_P(id) != IS_STRING) {
        return false;
    }
    for (zend_ulong i = HOLD; i < VALUES_PER_JOB; i++) {
        const zval *number = zend_hash_index_find(values, first + i);
        if (!number || Z_TYPE_P(number) != IS_LONG) {
            return false;
        }
        numbers[i] = Z_LVAL_P(number);
    }
    *out = (jobq_hold){.id = Z_STRVAL_P(id),
                       .hold_ms = numbers[HOLD],
                       .delay_ms = numbers[DELAY],
                       .max_wait_ms = numbers[MAX_WAIT]};
    return true;
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, releaseHolds)
{
    zval *object;
    zend_string *name;
    HashTable *values;
    ZEND_PARSE_PARAMETERS_START(3, 3)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_queue)
        Z_PARAM_PATH_STR(name)
        Z_PARAM_ARRAY_HT(values)
    ZEND_PARSE_PARAMETERS_END();
    const php_jobq_queue *queue = php_jobq_queue_get(object);
    if (!queue) {
        RETURN_THROWS();
    }

    const size_t total = zend_hash_num_elements(values);
    jobq_hold *holds = ecalloc(total / VALUES_PER_JOB + 1, sizeof(*holds));
    size_t count = 0;
    while (read_hold(values, count * VALUES_PER_JOB, &holds[count])) {
        count++;
    }
    if (count * VALUES_PER_JOB == total) {
        php_jobq_check(jobq_queue_release_holds(queue->queue, ZSTR_VAL(name), holds, count));
    } else {
        zend_argument_value_error(3, "must list a string and three integers for each job");
    }
    efree(holds);
}
