/* SPDX-License-Identifier: MIT
 *
 * Converts names between the C library's snake_case (retry_until) and PHP's camelCase (retryUntil).
 */
#include "php_jobqueue.h"

#include <zend_smart_str.h>

size_t php_jobq_camel(const char *snake, char *out, size_t size)
{
    size_t n = 0;
    for (; *snake && n + 1 < size; snake++) {
        if (*snake == '_' && snake[1]) {
            snake++;
            out[n++] = (char)zend_toupper_ascii(*snake);
        } else {
            out[n++] = *snake;
        }
    }
    out[n] = '\0';
    return n;
}

zend_string *php_jobq_snake(zend_string *camel)
{
    smart_str out = {0};
    for (size_t i = 0; i < ZSTR_LEN(camel); i++) {
        char c = ZSTR_VAL(camel)[i];
        if (c >= 'A' && c <= 'Z') {
            smart_str_appendc(&out, '_');
            c = (char)(c - 'A' + 'a');
        }
        smart_str_appendc(&out, c);
    }
    return smart_str_extract(&out);
}
