/* SPDX-License-Identifier: MIT
 *
 * Builds PHP arrays from the library's counter and context iterators.
 */
#include "php_jobqueue.h"

void php_jobq_counters(zval *out, php_jobq_counter next, const void *of)
{
    array_init(out);
    for (size_t i = 0;; i++) {
        const char *name = NULL;
        char camel_name[64];
        zval value;
        ZVAL_LONG(&value, (zend_long)next(of, i, &name));
        if (!name) {
            return;
        }
        zend_hash_str_update(Z_ARRVAL_P(out), camel_name,
                             php_jobq_camel(name, camel_name, sizeof(camel_name)), &value);
    }
}

void php_jobq_context(zval *out, bool (*next)(const void *of, size_t i, php_jobq_pair *pair),
                      const void *of)
{
    php_jobq_pair pair;
    ZVAL_EMPTY_ARRAY(out);
    for (size_t i = 0; next(of, i, &pair); i++) {
        zval text;
        if (i == 0) {
            array_init(out);
        }
        ZVAL_STRINGL(&text, pair.value, pair.value_n);
        zend_symtable_str_update(Z_ARRVAL_P(out), pair.key, pair.key_n, &text);
    }
}
