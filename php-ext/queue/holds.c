/* SPDX-License-Identifier: MIT
 *
 * QueueInternals::releaseHolds().
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/holds.h>

enum { ID, HOLD, DELAY, VALUES_PER_JOB };

/* Returns false unless the list has a valid job at this position. */
static bool read_hold(const HashTable *values, zend_ulong first, jobq_hold *out)
{
    const zval *id = zend_hash_index_find(values, first + ID);
    const zval *hold = zend_hash_index_find(values, first + HOLD);
    const zval *delay = zend_hash_index_find(values, first + DELAY);
    if (!id || !hold || !delay || Z_TYPE_P(id) != IS_STRING || Z_TYPE_P(hold) != IS_LONG ||
        Z_TYPE_P(delay) != IS_LONG) {
        return false;
    }
    *out =
        (jobq_hold){.id = Z_STRVAL_P(id), .hold_ms = Z_LVAL_P(hold), .delay_ms = Z_LVAL_P(delay)};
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
        zend_argument_value_error(3, "must list a string and two integers for each job");
    }
    efree(holds);
}
