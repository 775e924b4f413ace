/* SPDX-License-Identifier: MIT
 *
 * Encodes a PHP value, such as a payload, as MessagePack with the library's writer. No user code
 * runs. An unsupported value throws a PayloadException that names its path (`location`), such as
 * payload.user.avatar.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_closures.h>
#include <zend_enum.h>
#include <zend_smart_str.h>

#include <errno.h>

enum { MAX_KEY_IN_MESSAGE = 200, ASCII_DELETE = 127 };

static zend_result write_value(jobq_writer *writer, zval *value, const php_jobq_path *location);

/* ---- errors ---------------------------------------------------------------------------------- */

/* Formats the path. Control characters, and keys that are not UTF-8, become "?". */
static void append_path(smart_str *out, const php_jobq_path *location)
{
    if (!location->parent) {
        smart_str_appends(out, location->key ? ZSTR_VAL(location->key) : "payload");
        return;
    }
    append_path(out, location->parent);
    smart_str_appendc(out, '.');
    if (!location->key) {
        smart_str_append_long(out, location->index);
    } else if (jobq_is_utf8(ZSTR_VAL(location->key), ZSTR_LEN(location->key))) {
        for (size_t i = 0; i < ZSTR_LEN(location->key) && i < MAX_KEY_IN_MESSAGE; i++) {
            char c = ZSTR_VAL(location->key)[i];
            smart_str_appendc(out, (unsigned char)c < ' ' || c == ASCII_DELETE ? '?' : c);
        }
    } else {
        smart_str_appendc(out, '?');
    }
}

zend_result php_jobq_reject_value(const php_jobq_path *location, const char *fmt, ...)
{
    smart_str name = {0};
    va_list args;
    va_start(args, fmt);
    zend_string *reason = zend_vstrpprintf(0, fmt, args);
    va_end(args);
    append_path(&name, location);
    smart_str_0(&name);
    php_jobq_throw_coded(php_jobq_ce_payload_error, jobq_error_name(JOBQ_EPAYLOAD), "%s: %s",
                         ZSTR_VAL(name.s), ZSTR_VAL(reason));
    zend_update_property_str(php_jobq_ce_payload_error, EG(exception), ZEND_STRL("path"), name.s);
    zend_string_release(reason);
    smart_str_free(&name);
    return FAILURE;
}

static inline zend_result check_written(int rc, const php_jobq_path *location)
{
    static const char prefix[] = "payload: "; /* already part of the path */
    if (EXPECTED(rc >= 0)) {
        return SUCCESS;
    }
    const char *message = jobq_error_message(jobq_error_last());
    const size_t n = sizeof(prefix) - 1;
    return php_jobq_reject_value(location, "%s",
                                 strncmp(message, prefix, n) == 0 ? message + n : message);
}

/* ---- strings --------------------------------------------------------------------------------- */

/* PHP has one type for text and binary data, but MessagePack and Python distinguish them. */
static zend_result write_string(jobq_writer *writer, zend_string *string,
                                const php_jobq_path *location)
{
    if (jobq_is_utf8(ZSTR_VAL(string), ZSTR_LEN(string))) {
        return check_written(jobq_writer_str(writer, ZSTR_VAL(string), ZSTR_LEN(string)), location);
    }
    return check_written(jobq_writer_bytes(writer, ZSTR_VAL(string), ZSTR_LEN(string)), location);
}

/* ---- containers ------------------------------------------------------------------------------ */

static zend_result write_key(jobq_writer *writer, zend_string *key, zend_ulong index,
                             const php_jobq_path *location)
{
    if (!key) {
        return check_written(jobq_writer_int(writer, (zend_long)index), location);
    }
    const int rc = jobq_writer_str(writer, ZSTR_VAL(key), ZSTR_LEN(key));
    if (rc < 0 && !jobq_is_utf8(ZSTR_VAL(key), ZSTR_LEN(key))) {
        return php_jobq_reject_value(location, "cannot serialize a key that is not valid UTF-8");
    }
    return check_written(rc, location);
}

static zend_result write_items(jobq_writer *writer, HashTable *table, bool is_list,
                               const php_jobq_path *location)
{
    zval *value;
    zend_string *key;
    zend_ulong index;
    const uint32_t n = zend_array_count(table);
    /* The keys are distinct, because an array stores "1" as 1, and an object stores 1 as "1". */
    if (check_written(is_list ? jobq_writer_list(writer, n) : jobq_writer_distinct_map(writer, n),
                      location) == FAILURE) {
        return FAILURE;
    }

    ZEND_HASH_FOREACH_KEY_VAL_IND (table, index, key, value) {
        php_jobq_path inner = php_jobq_subpath(location, key, index);
        if ((!is_list && write_key(writer, key, index, &inner) == FAILURE) ||
            write_value(writer, value, &inner) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* The properties of a stdClass (`is_object`) are a map even if empty. */
static zend_result write_array(jobq_writer *writer, HashTable *table, bool is_object,
                               const php_jobq_path *location)
{
    if (location->depth >= JOBQ_MAX_DEPTH) {
        return php_jobq_reject_value(location, "cannot serialize more than 64 levels of nesting");
    }
    if (GC_IS_RECURSIVE(table)) {
        return php_jobq_reject_value(location, "cannot serialize a recursive structure");
    }
    GC_TRY_PROTECT_RECURSION(table);
    zend_result result =
        write_items(writer, table, !is_object && zend_array_is_list(table), location);
    GC_TRY_UNPROTECT_RECURSION(table);
    return result;
}

/* ---- objects --------------------------------------------------------------------------------- */

bool php_jobq_time_read(zval *object, int64_t *seconds_out, uint32_t *microseconds_out)
{
    const php_date_obj *date = Z_PHPDATE_P(object);
    if (!date->time) {
        return false;
    }
    *seconds_out = date->time->sse;
    *microseconds_out = (uint32_t)date->time->us;
    return true;
}

/* The offset is the local time, read as if it were UTC, minus the Unix time (`sse`). */
int32_t php_jobq_time_offset(zval *object)
{
    const timelib_time *date = Z_PHPDATE_P(object)->time;
    struct tm local = {
        .tm_year = (int)(date->y - 1900), .tm_mon = (int)date->m - 1, .tm_mday = (int)date->d};
    if (date->y < INT_MIN / 2 || date->y > INT_MAX) { /* the year does not fit in struct tm */
        return 0;
    }
    return (int32_t)(timegm(&local) - date->sse + date->h * 3600 + date->i * 60 + date->s);
}

/* Writes a date with its UTC offset and time zone. The zone is a name such as "Europe/Oslo" or an
 * abbreviation such as "abbr=CET", and is omitted for UTC and for a plain offset. */
static zend_result write_time(jobq_writer *writer, zval *object, const php_jobq_path *location)
{
    const timelib_time *date = Z_PHPDATE_P(object)->time;
    char zone[80];
    if (!date) {
        return php_jobq_reject_value(location, "cannot serialize an uninitialized date");
    }

    jobq_timestamp time = {.seconds = date->sse,
                           .nanoseconds = (uint32_t)date->us * 1000,
                           .offset = php_jobq_time_offset(object),
                           .zone = zone};
    const bool is_abbreviation = date->zone_type == TIMELIB_ZONETYPE_ABBR;
    const char *name = is_abbreviation ? date->tz_abbr : NULL;
    if (date->zone_type == TIMELIB_ZONETYPE_ID) {
        name = date->tz_info->name;
    }
    if (name && strcmp(name, "UTC") != 0 && strcmp(name, "Z") != 0) {
        time.zone_n =
            (size_t)slprintf(zone, sizeof(zone), "%s%s", is_abbreviation ? "abbr=" : "", name);
    }
    return check_written(jobq_writer_time(writer, &time), location);
}

static zend_result write_bigint(jobq_writer *writer, zend_object *object,
                                const php_jobq_path *location)
{
    zval *value = php_jobq_wrapped_string(object);
    if (Z_TYPE_P(value) != IS_STRING) {
        return php_jobq_reject_value(location, "cannot serialize an uninitialized BigInt");
    }
    const char *string = Z_STRVAL_P(value);
    if (!php_jobq_is_decimal(string, Z_STRLEN_P(value))) { /* possible after unserialize() */
        return php_jobq_reject_value(location,
                                     "cannot serialize a BigInt that is not a decimal integer");
    }

    errno = 0;
    if (*string == '-') {
        long long number = strtoll(string, NULL, 10);
        if (errno) {
            return php_jobq_reject_value(location, "cannot serialize %s: it is below -2^63",
                                         string);
        }
        return check_written(jobq_writer_int(writer, number), location);
    }

    unsigned long long number = strtoull(string, NULL, 10);
    if (errno) {
        return php_jobq_reject_value(location, "cannot serialize %s: it is above 2^64-1", string);
    }
    return check_written(jobq_writer_uint(writer, number), location);
}

static zend_result write_enum(jobq_writer *writer, zend_object *object,
                              const php_jobq_path *location)
{
    if (object->ce->enum_backing_type == IS_UNDEF) {
        return php_jobq_reject_value(location, "cannot serialize the non-backed enum %s",
                                     ZSTR_VAL(object->ce->name));
    }
    return write_value(writer, zend_enum_fetch_case_value(object), location);
}

static zend_result write_object(jobq_writer *writer, zval *value, const php_jobq_path *location)
{
    zend_object *object = Z_OBJ_P(value);
    zend_class_entry *ce = object->ce;
    if (ce == zend_standard_class_def) {
        return write_array(writer, zend_std_get_properties(object), /* is_object */ true, location);
    }
    if (ce == php_jobq_ce_bigint) {
        return write_bigint(writer, object, location);
    }
    if (ce == php_jobq_ce_bytes && Z_TYPE_P(php_jobq_wrapped_string(object)) == IS_STRING) {
        zend_string *bytes = Z_STR_P(php_jobq_wrapped_string(object));
        return check_written(jobq_writer_bytes(writer, ZSTR_VAL(bytes), ZSTR_LEN(bytes)), location);
    }
    if (ce == php_jobq_ce_secret && php_jobq_is_ciphertext(php_jobq_wrapped_string(object))) {
        return write_value(writer, php_jobq_wrapped_string(object), location);
    }
    if (ce->ce_flags & ZEND_ACC_ENUM) {
        return write_enum(writer, object, location);
    }
    if (instanceof_function(ce, php_date_get_interface_ce())) {
        return write_time(writer, value, location);
    }
    if (ce == zend_ce_closure) {
        return php_jobq_reject_value(location, "cannot serialize a Closure");
    }
    return php_jobq_reject_value(location, "cannot serialize an object of class %s",
                                 ZSTR_VAL(ce->name));
}

static zend_result write_value(jobq_writer *writer, zval *value, const php_jobq_path *location)
{
    ZVAL_DEREF(value);
    switch (Z_TYPE_P(value)) {
    case IS_UNDEF:
    case IS_NULL:
        return check_written(jobq_writer_nil(writer), location);
    case IS_FALSE:
    case IS_TRUE:
        return check_written(jobq_writer_bool(writer, Z_TYPE_P(value) == IS_TRUE), location);
    case IS_LONG:
        return check_written(jobq_writer_int(writer, Z_LVAL_P(value)), location);
    case IS_DOUBLE:
        return check_written(jobq_writer_double(writer, Z_DVAL_P(value)), location);
    case IS_STRING:
        return write_string(writer, Z_STR_P(value), location);
    case IS_ARRAY:
        return write_array(writer, Z_ARRVAL_P(value), /* is_object */ false, location);
    case IS_OBJECT:
        return write_object(writer, value, location);
    default:
        return php_jobq_reject_value(location, "cannot serialize a resource");
    }
}

zend_result php_jobq_encode(jobq_writer *writer, zval *value)
{
    php_jobq_path top = {0};
    return write_value(writer, value, &top);
}

zend_string *php_jobq_encode_string(zval *value, const char *root)
{
    const php_jobq_path top = {.key = zend_string_init(root, strlen(root), false)};
    jobq_writer *writer = jobq_writer_new(JOBQ_MAX_PAYLOAD);
    zend_string *encoded = NULL;
    const void *body;
    size_t n;
    if (!writer || write_value(writer, value, &top) == FAILURE ||
        jobq_writer_finish(writer, &body, &n) < 0) {
        php_jobq_throw_last();
    } else {
        encoded = zend_string_init(body, n, false);
    }
    jobq_writer_free(writer);
    zend_string_release(top.key);
    return encoded;
}
