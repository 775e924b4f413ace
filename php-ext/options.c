/* SPDX-License-Identifier: MIT
 *
 * Converts named arguments and option arrays to library options. This file only checks value types;
 * the library's option table defines ranges, defaults and scopes.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_smart_str.h>

static zend_result add_list_item(jobq_conf *conf, const char *name, zval *value)
{
    smart_str item = {0};
    switch (Z_TYPE_P(value)) {
    case IS_STRING:
        return php_jobq_check(jobq_conf_add(conf, name, Z_STRVAL_P(value), Z_STRLEN_P(value)));
    case IS_LONG:
        smart_str_append_long(&item, Z_LVAL_P(value));
        break;
    case IS_DOUBLE:
        smart_str_append_double(&item, Z_DVAL_P(value), 17, false);
        break;
    default:
        return php_jobq_throw_type(
            "%s: expected a list of strings or numbers, got an element of type %s", name,
            zend_zval_type_name(value));
    }
    smart_str_0(&item);
    int rc = jobq_conf_add(conf, name, ZSTR_VAL(item.s), ZSTR_LEN(item.s));
    smart_str_free(&item);
    return php_jobq_check(rc);
}

/* Checks that the option accepts this type, so that "no" is not taken as a bool. Numeric options
 * also accept strings, which often come from the environment. The setter rejects unknown names. */
static zend_result check_kind(jobq_conf *conf, const char *name, int kind, zval *value)
{
    const char *expected =
        jobq_conf_expects(conf, name, kind, kind == JOBQ_VALUE_TEXT ? Z_STRVAL_P(value) : NULL);
    if (!expected ||
        (kind == JOBQ_VALUE_TEXT && !jobq_conf_expects(conf, name, JOBQ_VALUE_NUMBER, NULL))) {
        return SUCCESS;
    }
    return php_jobq_throw_type("%s: expected %s, got %s", name, expected,
                               zend_zval_type_name(value));
}

static int kind_of(const zval *value)
{
    switch (Z_TYPE_P(value)) {
    case IS_FALSE:
    case IS_TRUE:
        return JOBQ_VALUE_BOOL;
    case IS_LONG:
    case IS_DOUBLE:
        return JOBQ_VALUE_NUMBER;
    case IS_STRING:
        return JOBQ_VALUE_TEXT;
    case IS_ARRAY:
        return JOBQ_VALUE_LIST;
    default:
        return JOBQ_VALUE_TIME;
    }
}

/* Validates only the name, for values that may never reach a setter. */
static zend_result check_option(jobq_conf *conf, const char *name)
{
    return php_jobq_check(jobq_conf_check(conf, name));
}

static zend_result set_list(jobq_conf *conf, const char *name, HashTable *list)
{
    zval *item;
    if (check_option(conf, name) == FAILURE) {
        return FAILURE;
    }
    if (zend_hash_num_elements(list) == 0 && strcmp(name, "tags") != 0) {
        return php_jobq_throw_usage("%s: the list is empty; omit the option to use its default",
                                    name);
    }
    ZEND_HASH_FOREACH_VAL (list, item) {
        ZVAL_DEREF(item);
        if (add_list_item(conf, name, item) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* Passes a time as RFC 3339 in UTC with milliseconds. Earlier times are clamped to 1970. */
static zend_result set_time(jobq_conf *conf, const char *name, zval *value)
{
    int64_t seconds;
    uint32_t microseconds;
    if (check_option(conf, name) == FAILURE) {
        return FAILURE;
    }
    if (!instanceof_function(Z_OBJCE_P(value), php_date_get_interface_ce()) ||
        !php_jobq_time_read(value, &seconds, &microseconds)) {
        return php_jobq_throw_type("%s: an object of class %s cannot be used here", name,
                                   ZSTR_VAL(Z_OBJCE_P(value)->name));
    }
    char date[64];
    struct tm tm;
    time_t when = (time_t)MAX(seconds, 0);
    if (!php_gmtime_r(&when, &tm) || tm.tm_year > 9999 - 1900) {
        return php_jobq_throw_usage("%s: the year must be 9999 or earlier", name);
    }
    size_t n = strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &tm);
    n += (size_t)snprintf(date + n, sizeof(date) - n, ".%03uZ", microseconds / 1000);
    return php_jobq_check(jobq_conf_set(conf, name, date, n));
}

zend_result php_jobq_conf_set(jobq_conf *conf, const char *name, zval *value)
{
    int rc = 0;
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) > IS_NULL && Z_TYPE_P(value) <= IS_ARRAY &&
        check_kind(conf, name, kind_of(value), value) == FAILURE) {
        return FAILURE;
    }
    switch (Z_TYPE_P(value)) {
    case IS_NULL:
        /* null keeps the default, but the name must still be valid. */
        return check_option(conf, name);
    case IS_FALSE:
    case IS_TRUE:
        rc = jobq_conf_set_bool(conf, name, Z_TYPE_P(value) == IS_TRUE);
        break;
    case IS_LONG:
        rc = jobq_conf_set_int(conf, name, Z_LVAL_P(value));
        break;
    case IS_DOUBLE:
        rc = jobq_conf_set_double(conf, name, Z_DVAL_P(value));
        break;
    case IS_STRING:
        rc = jobq_conf_set(conf, name, Z_STRVAL_P(value), Z_STRLEN_P(value));
        break;
    case IS_ARRAY:
        return set_list(conf, name, Z_ARRVAL_P(value));
    case IS_OBJECT:
        return set_time(conf, name, value);
    default:
        if (check_option(conf, name) == SUCCESS) {
            php_jobq_throw_type("%s: a %s cannot be used here", name, zend_zval_type_name(value));
        }
        return FAILURE;
    }
    return php_jobq_check(rc);
}

zend_result php_jobq_conf_named(jobq_conf *conf, zend_string *name, zval *value)
{
    if (strlen(ZSTR_VAL(name)) != ZSTR_LEN(name)) {
        return php_jobq_throw_usage("an option name must not contain a NUL byte");
    }
    return php_jobq_conf_set(conf, ZSTR_VAL(name), value);
}

static zend_result set_all(jobq_conf *conf, HashTable *options, const char *except)
{
    zend_string *name;
    zval *value;
    if (!options) {
        return SUCCESS;
    }
    ZEND_HASH_FOREACH_STR_KEY_VAL (options, name, value) {
        if (!name) {
            return php_jobq_throw_usage("options must be passed by name, not by position");
        }
        bool skip = except && zend_string_equals_cstr(name, except, strlen(except));
        if (!skip && php_jobq_conf_named(conf, name, value) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

jobq_conf *php_jobq_conf_new(int scope, HashTable *options, const char *except)
{
    jobq_conf *conf = jobq_conf_new(scope, JOBQ_STYLE_CAMEL);
    if (!conf) {
        php_jobq_throw_last();
    } else if (set_all(conf, options, except) == FAILURE) {
        jobq_conf_free(conf);
        conf = NULL;
    }
    return conf;
}

/* A positive duration is never rounded to zero, which would mean "off" or "forever". */
zend_result php_jobq_seconds(double seconds, const char *name, int64_t *ms_out)
{
    if (!(seconds >= 0) || seconds > 1e12) {
        return php_jobq_throw_usage("%s must be a number of seconds, 0 or more", name);
    }
    *ms_out = (int64_t)(seconds * 1000.0 + 0.5);
    if (*ms_out == 0 && seconds > 0)
        *ms_out = 1;
    return SUCCESS;
}

/* Splits "high, default" at the commas and trims spaces. */
static void split_names(zval *out, zend_string *comma_list)
{
    const char *p = ZSTR_VAL(comma_list), *end = p + ZSTR_LEN(comma_list);
    while (p <= end) {
        const char *comma = memchr(p, ',', (size_t)(end - p));
        const char *stop = comma ? comma : end;
        while (p < stop && *p == ' ') {
            p++;
        }
        const char *last = stop;
        while (last > p && last[-1] == ' ') {
            last--;
        }
        add_next_index_stringl(out, p, (size_t)(last - p));
        p = stop + 1;
    }
}

static zend_result check_name(zval *name)
{
    if (Z_TYPE_P(name) != IS_STRING) {
        return php_jobq_throw_type("queues: expected a list of strings, got an element of type %s",
                                   zend_zval_type_name(name));
    }
    if (Z_STRLEN_P(name) == 0 || strlen(Z_STRVAL_P(name)) != Z_STRLEN_P(name)) {
        return php_jobq_throw_usage(
            "queues: a queue name must be 1 to 128 bytes without control characters");
    }
    return SUCCESS;
}

zend_result php_jobq_names_read(php_jobq_names *names, HashTable *list, zend_string *comma_list)
{
    zval *item;
    memset(names, 0, sizeof(*names));
    array_init(&names->list);
    if (comma_list) {
        split_names(&names->list, comma_list);
        list = Z_ARRVAL(names->list);
    }
    names->names = safe_emalloc(zend_hash_num_elements(list) + 1, sizeof(char *), 0);
    ZEND_HASH_FOREACH_VAL (list, item) {
        ZVAL_DEREF(item);
        if (check_name(item) == FAILURE) {
            php_jobq_names_free(names);
            return FAILURE;
        }
        names->names[names->count++] = Z_STRVAL_P(item);
        if (!comma_list) {
            Z_TRY_ADDREF_P(item);
            add_next_index_zval(&names->list, item);
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

void php_jobq_names_free(php_jobq_names *names)
{
    if (names->names) {
        efree(names->names);
    }
    zval_ptr_dtor(&names->list);
    memset(names, 0, sizeof(*names));
}

size_t php_jobq_camel(const char *snake, char *out, size_t size)
{
    size_t n = 0;
    for (; *snake && n + 1 < size; snake++) {
        if (*snake == '_' && snake[1]) {
            snake++;
            out[n++] = *snake >= 'a' && *snake <= 'z' ? (char)(*snake - 'a' + 'A') : *snake;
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

double php_jobq_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}
