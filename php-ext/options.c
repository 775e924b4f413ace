/* SPDX-License-Identifier: MIT
 *
 * Converts the arguments of PHP methods for the library: options, durations, lists of names and
 * iterables. Options arrive as named arguments or arrays. The library's option table defines their
 * types, ranges and defaults, and their scopes (such as push or worker).
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <ext/spl/spl_iterators.h>
#include <ext/standard/php_string.h>
#include <zend_smart_str.h>

/* Measures a DateInterval from now in UTC, where every day has 24 hours. Returns false for any
 * other value, and after an exception. */
static bool read_interval(zval *value, double *seconds_out)
{
    zval start, end;
    int64_t seconds;
    uint32_t microseconds;
    if (!php_jobq_is_instance(value, php_date_get_interval_ce())) {
        return false;
    }
    const int64_t now = time(NULL);
    php_jobq_time_from_ms(&start, now * 1000);
    zend_call_method_with_1_params(Z_OBJ(start), NULL, NULL, "add", &end, value);
    const bool ok = !EG(exception) && php_jobq_time_read(&end, &seconds, &microseconds);
    if (ok) {
        *seconds_out = (double)seconds - (double)now + microseconds / 1e6;
    }
    zval_ptr_dtor(&start);
    zval_ptr_dtor(&end);
    return ok;
}

/* Lets a method take a DateInterval where it expects seconds, by replacing the argument at
 * `position` (from 1) before the arguments are parsed. */
void php_jobq_accept_interval(zend_execute_data *execute_data, uint32_t position)
{
    double seconds;
    zval *argument = ZEND_CALL_ARG(execute_data, position);
    if (position <= ZEND_NUM_ARGS() && read_interval(argument, &seconds)) {
        zend_object *interval = Z_OBJ_P(argument);
        ZVAL_DOUBLE(argument, seconds);
        OBJ_RELEASE(interval);
    }
}

/* Converts a PHP value to a token, the library's tagged union of values. A string is borrowed. A
 * list has only its size, and the caller passes its elements separately. */
static jobq_token token_of(zval *value)
{
    int64_t seconds;
    uint32_t microseconds;
    double duration;
    switch (Z_TYPE_P(value)) {
    case IS_NULL:
        return (jobq_token){.kind = JOBQ_NIL};
    case IS_FALSE:
    case IS_TRUE:
        return (jobq_token){.kind = JOBQ_BOOL, .as.boolean = Z_TYPE_P(value) == IS_TRUE};
    case IS_LONG:
        return (jobq_token){.kind = JOBQ_INT, .as.integer = Z_LVAL_P(value)};
    case IS_DOUBLE:
        return (jobq_token){.kind = JOBQ_DOUBLE, .as.number = Z_DVAL_P(value)};
    case IS_STRING:
        return (jobq_token){.kind = JOBQ_STR, .as.text = {Z_STRVAL_P(value), Z_STRLEN_P(value)}};
    case IS_ARRAY:
        return (jobq_token){.kind = JOBQ_LIST, .as.count = zend_array_count(Z_ARRVAL_P(value))};
    }
    if (php_jobq_is_instance(value, php_date_get_interface_ce()) &&
        php_jobq_time_read(value, &seconds, &microseconds)) {
        return (jobq_token){.kind = JOBQ_TIME,
                            .as.time = {.seconds = seconds, .nanoseconds = microseconds * 1000}};
    }
    if (read_interval(value, &duration)) {
        return (jobq_token){.kind = JOBQ_DOUBLE, .as.number = duration};
    }
    return (jobq_token){.kind = JOBQ_MAP}; /* no option is a map, so this gives a type error */
}

/* Throws if the library has rejected `value`. The library sets `expected`, as in "a number", only
 * if the value has the wrong type. */
static zend_result check_accepted(int rc, const char *name, const char *expected, zval *value)
{
    if (expected) {
        return php_jobq_throw_type("%s: expected %s, got %s", name, expected,
                                   zend_zval_type_name(value));
    }
    return php_jobq_check(rc);
}

static zend_result add_list_elements(jobq_conf *conf, const char *name, HashTable *list)
{
    zval *element;
    ZEND_HASH_FOREACH_VAL (list, element) {
        const char *expected = NULL;
        ZVAL_DEREF(element);
        const jobq_token token = token_of(element);
        const int rc = jobq_conf_add_value(conf, name, &token, &expected);
        if (rc < 0) {
            return check_accepted(rc, name, expected, element);
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* Sets one option. Throws if its name or value is invalid. */
zend_result php_jobq_conf_set(jobq_conf *conf, const char *name, zval *value)
{
    const char *expected;
    ZVAL_DEREF(value);
    const jobq_token token = token_of(value);
    const bool is_interval = Z_TYPE_P(value) == IS_OBJECT && token.kind == JOBQ_DOUBLE;
    /* The option `at` would take the interval's seconds for a Unix time. */
    if (is_interval && strcmp(name, "at") == 0) {
        return php_jobq_throw_type("at: expected a time, got a DateInterval; use delay");
    }

    /* Numbers often come from the environment, as strings. */
    const int rc = jobq_conf_set_value(conf, name, &token, /* numeric_strings */ true, &expected);
    if (rc == 0 && token.kind == JOBQ_LIST) {
        return add_list_elements(conf, name, Z_ARRVAL_P(value));
    }
    return check_accepted(rc, name, expected, value);
}

/* Returns an array key as a C string, or NULL after throwing. `name` is NULL for an integer key. */
const char *php_jobq_option_name(const zend_string *name)
{
    if (name && strlen(ZSTR_VAL(name)) == ZSTR_LEN(name)) {
        return ZSTR_VAL(name);
    }
    php_jobq_throw_usage(name ? "an option name must not contain a NUL byte"
                              : "options must be passed by name, not by position");
    return NULL;
}

static zend_result set_all(jobq_conf *conf, HashTable *options, const char *except)
{
    zend_string *key;
    zval *value;
    ZEND_HASH_FOREACH_STR_KEY_VAL (options, key, value) {
        const char *name = php_jobq_option_name(key);
        if (!name) {
            return FAILURE;
        }
        const bool is_excepted = except && strcmp(name, except) == 0;
        if (!is_excepted && php_jobq_conf_set(conf, name, value) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* Builds an option set from `options` (may be NULL), without the option named `except` (may be
 * NULL). Returns NULL after throwing. */
jobq_conf *php_jobq_conf_new(int scope, HashTable *options, const char *except)
{
    jobq_conf *conf = jobq_conf_new(scope, JOBQ_STYLE_CAMEL);
    if (!conf) {
        php_jobq_throw_last();
    } else if (options && set_all(conf, options, except) == FAILURE) {
        jobq_conf_free(conf);
        conf = NULL;
    }
    return conf;
}

/* Builds an option set from a method's parameters. `names` ends with NULL, and values[i] is NULL if
 * that argument was omitted. */
jobq_conf *php_jobq_conf_of_arguments(int scope, const char *const *names, zval *const *values)
{
    jobq_conf *conf = php_jobq_conf_new(scope, NULL, NULL);
    for (size_t i = 0; conf && names[i]; i++) {
        if (values[i] && php_jobq_conf_set(conf, names[i], values[i]) == FAILURE) {
            jobq_conf_free(conf);
            return NULL;
        }
    }
    return conf;
}

zend_result php_jobq_seconds_to_ms(double seconds, const char *name, int64_t *ms_out)
{
    return php_jobq_check(jobq_seconds_to_ms(seconds, name, ms_out));
}

/* Converts a PHP list to the C strings names->names. names->list keeps the PHP strings alive until
 * php_jobq_names_free. `argument` names the list in errors. */
zend_result php_jobq_strings_read(php_jobq_names *names, HashTable *list, const char *argument)
{
    zval *item;
    *names = (php_jobq_names){.names = ecalloc(zend_hash_num_elements(list) + 1, sizeof(char *))};
    array_init(&names->list);
    ZEND_HASH_FOREACH_VAL (list, item) {
        ZVAL_DEREF(item);
        if (Z_TYPE_P(item) != IS_STRING || strlen(Z_STRVAL_P(item)) != Z_STRLEN_P(item)) {
            php_jobq_throw_type(
                "%s: expected a list of strings without NUL bytes, got an element of type %s",
                argument, zend_zval_type_name(item));
            php_jobq_names_free(names);
            return FAILURE;
        }
        names->names[names->count++] = Z_STRVAL_P(item);
        php_jobq_append(&names->list, item);
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* Reads queue names, given either as an array or as a string such as "high, low". */
zend_result php_jobq_queue_names_read(php_jobq_names *names, HashTable *list,
                                      zend_string *comma_list)
{
    zval parts, *part;
    if (!comma_list) {
        return php_jobq_strings_read(names, list, "queues");
    }

    array_init(&parts);
    php_explode(ZSTR_CHAR(','), comma_list, &parts, ZEND_LONG_MAX);
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL(parts), part) {
        zend_string *trimmed = php_trim(Z_STR_P(part), " ", 1, /* both ends */ 3);
        zval_ptr_dtor(part);
        ZVAL_STR(part, trimmed);
    }
    ZEND_HASH_FOREACH_END();
    const zend_result result = php_jobq_strings_read(names, Z_ARRVAL(parts), "queues");
    zval_ptr_dtor(&parts);
    return result;
}

void php_jobq_names_free(php_jobq_names *names)
{
    if (names->names) {
        efree(names->names);
    }
    zval_ptr_dtor(&names->list);
    memset(names, 0, sizeof(*names));
}

typedef struct {
    php_jobq_visitor visit;
    void *state;
} traversal;

static int visit_current(zend_object_iterator *iterator, void *argument)
{
    const traversal *visitor = argument;
    zval key, *item = iterator->funcs->get_current_data(iterator);
    ZVAL_LONG(&key, (zend_long)iterator->index);
    if (!EG(exception) && item && iterator->funcs->get_current_key) {
        iterator->funcs->get_current_key(iterator, &key);
    }
    if (!EG(exception) && item) {
        ZVAL_DEREF(item);
        visitor->visit(visitor->state, &key, item);
    }
    zval_ptr_dtor(&key);
    return EG(exception) ? ZEND_HASH_APPLY_STOP : ZEND_HASH_APPLY_KEEP;
}

/* Calls `visit` for each element of an array or Traversable, until an exception is thrown. */
void php_jobq_each(zval *iterable, php_jobq_visitor visit, void *state)
{
    zend_string *name;
    zend_ulong index;
    zval key, *item;
    if (Z_TYPE_P(iterable) == IS_OBJECT) {
        spl_iterator_apply(iterable, visit_current, &(traversal){visit, state});
        return;
    }

    ZEND_HASH_FOREACH_KEY_VAL (Z_ARRVAL_P(iterable), index, name, item) {
        ZVAL_LONG(&key, (zend_long)index);
        if (name) {
            ZVAL_STR(&key, name);
        }
        ZVAL_DEREF(item);
        visit(state, &key, item);
        if (EG(exception)) {
            return;
        }
    }
    ZEND_HASH_FOREACH_END();
}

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

double php_jobq_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}
