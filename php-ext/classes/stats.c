/* SPDX-License-Identifier: MIT
 *
 * Stats::jsonSerialize().
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>

zend_class_entry *php_jobq_ce_stats;

/* Converts keys to snake_case and times to RFC 3339. */
static void value_to_json(zval *out, zval *value)
{
    zend_string *key;
    zend_ulong index;
    int64_t seconds;
    uint32_t microseconds;
    if (Z_TYPE_P(value) == IS_ARRAY ||
        (Z_TYPE_P(value) == IS_OBJECT && Z_OBJCE_P(value) == php_jobq_ce_stats)) {
        array_init(out);
        ZEND_HASH_FOREACH_KEY_VAL_IND (HASH_OF(value), index, key, zval * element) {
            zend_string *snake = key ? php_jobq_snake(key) : NULL;
            value_to_json(php_jobq_add_null(out, snake, index), element);
            zend_tmp_string_release(snake);
        }
        ZEND_HASH_FOREACH_END();
    } else if (Z_TYPE_P(value) == IS_OBJECT && php_jobq_time_read(value, &seconds, &microseconds)) {
        ZVAL_STR(out, php_format_date(ZEND_STRL("Y-m-d\\TH:i:s\\Z"), (time_t)seconds, false));
    } else {
        ZVAL_COPY(out, value);
    }
}

ZEND_METHOD(JobQueue_Stats, jsonSerialize)
{
    ZEND_PARSE_PARAMETERS_NONE();
    value_to_json(return_value, ZEND_THIS);
}
