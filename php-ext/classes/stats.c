/* SPDX-License-Identifier: MIT
 *
 * Stats: job counts and metrics of one queue.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <ext/json/php_json.h>

#include "arginfo/stats_arginfo.h"

zend_class_entry *php_jobq_ce_stats;

/* Converts keys to snake_case and times to RFC 3339. */
static void value_to_json(zval *out, zval *value);

static void array_to_json(zval *out, HashTable *array)
{
    zend_string *key;
    zval *value, copy;
    array_init(out);
    ZEND_HASH_FOREACH_STR_KEY_VAL (array, key, value) {
        ZVAL_DEINDIRECT(value); /* in a property table */
        value_to_json(&copy, value);
        if (!key) {
            add_next_index_zval(out, &copy);
        } else {
            zend_string *snake = php_jobq_snake(key);
            zend_hash_update(Z_ARRVAL_P(out), snake, &copy);
            zend_string_release(snake);
        }
    }
    ZEND_HASH_FOREACH_END();
}

static void value_to_json(zval *out, zval *value)
{
    int64_t seconds;
    uint32_t microseconds;
    if (Z_TYPE_P(value) == IS_ARRAY) {
        array_to_json(out, Z_ARRVAL_P(value));
    } else if (Z_TYPE_P(value) == IS_OBJECT && php_jobq_time_read(value, &seconds, &microseconds)) {
        ZVAL_STR(out, php_format_date(ZEND_STRL("Y-m-d\\TH:i:s\\Z"), (time_t)seconds, false));
    } else {
        ZVAL_COPY(out, value);
    }
}

ZEND_METHOD(JobQueue_Stats, jsonSerialize)
{
    ZEND_PARSE_PARAMETERS_NONE();
    array_to_json(return_value, Z_OBJPROP_P(ZEND_THIS));
}

void php_jobq_register_stats(void)
{
    php_jobq_ce_stats = register_class_JobQueue_Stats(php_json_serializable_ce);
}
