/* SPDX-License-Identifier: MIT
 *
 * Decodes a payload to PHP values. Decoding never throws or runs user code; an invalid payload
 * returns an error code.
 *
 * As everywhere in PHP, the array key "123" becomes the integer 123.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>

typedef struct {
    jobq_reader *reader;
    size_t bytes; /* payload size; bounds the initial size of arrays */
    bool maps_as_objects;
} value_decoder;

static int read_value(value_decoder *decoder, zval *out);

/* ---- dates ----------------------------------------------------------------------------------- */

/* Formats a time as "2026-11-30 10:00:01.000250 UTC", or as "@seconds.microseconds" outside the
 * years 1 to 9999. */
static size_t format_time(char *out, size_t size, int64_t seconds, uint32_t microseconds)
{
    struct tm tm;
    time_t when = (time_t)seconds;
    if (php_gmtime_r(&when, &tm) && tm.tm_year >= 1 - 1900 && tm.tm_year <= 9999 - 1900) {
        return (size_t)snprintf(out, size, "%04d-%02d-%02d %02d:%02d:%02d.%06u UTC",
                                tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min,
                                tm.tm_sec, microseconds);
    }
    /* In the text, the minus sign also applies to the fraction: -5 s + 0.25 s is "-4.75". */
    if (seconds < 0 && microseconds > 0) {
        seconds++;
        microseconds = 1000000 - microseconds;
    }
    return (size_t)snprintf(out, size, "@" ZEND_LONG_FMT ".%06u", (zend_long)seconds, microseconds);
}

void php_jobq_time_make(zval *out, int64_t seconds, uint32_t microseconds)
{
    char date[64];
    size_t n = format_time(date, sizeof(date), seconds, microseconds);
    php_date_instantiate(php_date_get_immutable_ce(), out);
    php_date_initialize(Z_PHPDATE_P(out), date, n, NULL, NULL, 0);
}

/* Moves the date to the named zone and returns true. Leaves it unchanged and returns false if the
 * zone is unknown or has another offset at that time. */
static bool try_set_zone(zval *date, const char *name, int32_t offset)
{
    zval parsed, zone, moved;
    ZVAL_UNDEF(&zone);
    ZVAL_UNDEF(&moved);
    /* The name is parsed as a date of the format "e", which is only a time zone. Unlike the
     * constructor of DateTimeZone, this does not throw for an unknown name. */
    php_date_instantiate(php_date_get_immutable_ce(), &parsed);
    if (php_date_initialize(Z_PHPDATE_P(&parsed), name, strlen(name), "e", NULL, 0)) {
        zend_call_method_with_0_params(Z_OBJ(parsed), NULL, NULL, "gettimezone", &zone);
    }
    if (Z_TYPE(zone) == IS_OBJECT && Z_PHPDATE_P(date)->time) {
        zend_call_method_with_1_params(Z_OBJ_P(date), NULL, NULL, "settimezone", &moved, &zone);
    }

    const bool matches = Z_TYPE(moved) == IS_OBJECT && php_jobq_time_offset(&moved) == offset;
    if (matches) {
        zval_ptr_dtor(date);
        ZVAL_COPY(date, &moved);
    }

    zval_ptr_dtor(&moved);
    zval_ptr_dtor(&zone);
    zval_ptr_dtor(&parsed);
    return matches;
}

/* Creates a date in the stored time zone, or at the stored UTC offset if that zone does not fit.
 * The zone is a name such as "Europe/Oslo", or an abbreviation such as "abbr=CET". */
static void read_time(const jobq_timestamp *time, zval *out)
{
    char name[80] = "";
    php_jobq_time_make(out, time->seconds, time->nanoseconds / 1000);
    if (time->zone_n) {
        memcpy(name, time->zone, MIN(time->zone_n, sizeof(name) - 1));
        const size_t prefix = strlen("abbr=");
        const bool is_abbreviation = strncmp(name, "abbr=", prefix) == 0;
        if (try_set_zone(out, is_abbreviation ? name + prefix : name, time->offset)) {
            return;
        }
    }
    if (time->offset != 0) {
        const int seconds = abs(time->offset);
        snprintf(name, sizeof(name), "%c%02d:%02d:%02d", time->offset < 0 ? '-' : '+',
                 seconds / 3600, seconds / 60 % 60, seconds % 60);
        try_set_zone(out, name, time->offset);
    }
}

void php_jobq_time_make_ms(zval *out, int64_t ms)
{
    int64_t seconds = ms / 1000 - (ms % 1000 < 0); /* rounds down, also before 1970 */
    php_jobq_time_make(out, seconds, (uint32_t)(ms - seconds * 1000) * 1000);
}

/* ---- containers ------------------------------------------------------------------------------ */

static bool is_over_memory_limit(void)
{
    return PG(memory_limit) > 0 && zend_memory_usage(false) > (size_t)PG(memory_limit);
}

/* Reads a token that must exist. Returns a negative error code at the end of the data.
 *
 * It also enforces memory_limit. When that is exceeded, some PHP builds only set `vm_interrupt` to
 * report it at the next opcode, and abort at twice the limit. No opcode runs during decoding. */
static int next_token(value_decoder *decoder, jobq_token *token)
{
    if (UNEXPECTED(zend_atomic_bool_load_ex(&EG(vm_interrupt))) && is_over_memory_limit()) {
        return JOBQ_ENOMEM;
    }
    int rc = jobq_reader_next(decoder->reader, token);
    return rc == 0 ? JOBQ_EPAYLOAD : rc;
}

/* Large arrays grow gradually, so that the memory_limit check can stop the decoder in time. */
static uint32_t initial_capacity(const value_decoder *decoder, size_t count)
{
    enum { MAX_CAPACITY = 65536 };
    return (uint32_t)MIN(count, MIN(decoder->bytes, MAX_CAPACITY));
}

static int read_list(value_decoder *decoder, size_t count, zval *out)
{
    int rc = 0;
    array_init_size(out, initial_capacity(decoder, count));
    zend_hash_real_init_packed(Z_ARRVAL_P(out));
    for (size_t i = 0; i < count && rc >= 0; i++) {
        zval *element = zend_hash_next_index_insert_new(Z_ARRVAL_P(out), &EG(uninitialized_zval));
        rc = read_value(decoder, element);
    }
    return rc;
}

/* Adds null under the key and returns that element, for the caller to fill. The key must be added
 * first, because reading the next token invalidates it. */
static zval *add_entry(value_decoder *decoder, HashTable *table, const jobq_token *key)
{
    zval *placeholder = &EG(uninitialized_zval);
    if (key->kind == JOBQ_STR && !decoder->maps_as_objects) {
        return zend_symtable_str_update(table, key->as.text.p, key->as.text.n, placeholder);
    }
    if (key->kind == JOBQ_INT && !decoder->maps_as_objects) {
        return zend_hash_index_update(table, (zend_ulong)key->as.integer, placeholder);
    }

    /* The name of a property is always a string, and so is a key above PHP_INT_MAX. */
    zend_string *name;
    if (key->kind == JOBQ_STR) {
        name = zend_string_init(key->as.text.p, key->as.text.n, 0);
    } else {
        name = key->kind == JOBQ_INT ? zend_long_to_str((zend_long)key->as.integer)
                                     : zend_u64_to_str(key->as.unsigned_integer);
    }
    zval *element = zend_hash_update(table, name, placeholder);
    zend_string_release(name);
    return element;
}

static HashTable *make_table(value_decoder *decoder, size_t count, zval *out)
{
    if (decoder->maps_as_objects) {
        object_init(out);
        return zend_std_get_properties(Z_OBJ_P(out));
    }
    array_init_size(out, initial_capacity(decoder, count));
    return Z_ARRVAL_P(out);
}

static int read_map(value_decoder *decoder, size_t count, zval *out)
{
    HashTable *table = make_table(decoder, count, out);
    jobq_token key;
    int rc = 0;
    for (size_t i = 0; i < count && rc >= 0; i++) {
        rc = next_token(decoder, &key);
        if (rc >= 0) {
            rc = read_value(decoder, add_entry(decoder, table, &key));
        }
    }
    return rc;
}

static int read_value(value_decoder *decoder, zval *out)
{
    jobq_token token;
    const int rc = next_token(decoder, &token);
    if (rc < 0) {
        return rc;
    }

    switch (token.kind) {
    case JOBQ_NIL:
        ZVAL_NULL(out);
        return 0;
    case JOBQ_BOOL:
        ZVAL_BOOL(out, token.as.boolean);
        return 0;
    case JOBQ_INT:
        ZVAL_LONG(out, (zend_long)token.as.integer);
        return 0;
    case JOBQ_UINT: /* above PHP_INT_MAX */
        php_jobq_value_type_make(out, php_jobq_ce_bigint,
                                 zend_u64_to_str(token.as.unsigned_integer));
        return 0;
    case JOBQ_DOUBLE:
        ZVAL_DOUBLE(out, token.as.number);
        return 0;
    case JOBQ_STR:
    case JOBQ_BYTES:
        ZVAL_STRINGL_FAST(out, token.as.text.n ? token.as.text.p : "", token.as.text.n);
        return 0;
    case JOBQ_TIME:
        read_time(&token.as.time, out);
        return 0;
    case JOBQ_LIST:
        return read_list(decoder, token.as.count, out);
    case JOBQ_MAP:
        return read_map(decoder, token.as.count, out);
    }
    return JOBQ_EPAYLOAD;
}

int php_jobq_decode(int format, const void *p, size_t n, bool maps_as_objects, zval *out)
{
    jobq_token token;
    if (!JQG(reader)) {
        JQG(reader) = jobq_reader_new();
    }
    if (!JQG(reader)) {
        return JOBQ_ENOMEM;
    }

    value_decoder decoder = {JQG(reader), n, maps_as_objects};
    ZVAL_NULL(out);
    jobq_reader_open(decoder.reader, format, p, n);
    int rc = read_value(&decoder, out);
    if (rc >= 0) {
        rc = jobq_reader_next(decoder.reader, &token); /* rejects trailing data */
    }
    if (rc < 0) {
        const bool over_limit = rc == JOBQ_ENOMEM && is_over_memory_limit();
        zval_ptr_dtor(out);
        ZVAL_NULL(out);
        if (over_limit) {
            zend_error_noreturn(
                E_ERROR, "Allowed memory size of " ZEND_LONG_FMT " bytes exhausted (by a payload)",
                PG(memory_limit));
        }
    }
    return rc;
}

int php_jobq_decode_payload(const jobq_job *job, bool maps_as_objects, zval *out)
{
    size_t n;
    int format;
    const void *body = jobq_job_body(job, &n, &format);
    return php_jobq_decode(format, body, n, maps_as_objects, out);
}
