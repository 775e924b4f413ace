/* SPDX-License-Identifier: MIT
 *
 * Encodes parameters in binary format. The text format would silently truncate a value at a NUL.
 *
 * Integers are big-endian. An array has a header, and each element is preceded by its length, which
 * is -1 for NULL.
 *
 * An `add` function starts the statement's next parameter. An `append` function writes one element
 * of the array that was added last.
 */
#include "driver/pgsql/client/params.h"
#include "util/os/platform.h"

static void begin_param(pgsql_params *args, Oid type)
{
    args->types[args->count] = type;
    args->offsets[args->count++] = args->bytes.n;
}

/* Extends the last parameter. */
static void write_bytes(pgsql_params *args, const void *bytes, size_t size)
{
    jobq__buf_add(&args->bytes, bytes, size);
    args->lengths[args->count - 1] += (int)size;
}

static void write_integer(pgsql_params *args, int64_t value, size_t size)
{
    const uint64_t big_endian = htobe64((uint64_t)value);

    write_bytes(args, (const char *)&big_endian + sizeof(big_endian) - size, size);
}

void jobq__pgsql_add_null(pgsql_params *args, Oid type)
{
    begin_param(args, type);
    args->lengths[args->count - 1] = -1;
}

void jobq__pgsql_add_bool(pgsql_params *args, bool value)
{
    begin_param(args, PG_BOOL);
    write_integer(args, value, 1);
}

void jobq__pgsql_add_int(pgsql_params *args, int64_t value)
{
    begin_param(args, PG_INT8);
    write_integer(args, value, sizeof(int64_t));
}

void jobq__pgsql_add_optional_int(pgsql_params *args, bool present, int64_t value)
{
    if (present)
        jobq__pgsql_add_int(args, value);
    else
        jobq__pgsql_add_null(args, PG_INT8);
}

static void add_slice(pgsql_params *args, Oid type, jobq_slice value)
{
    if (!value.p) {
        jobq__pgsql_add_null(args, type);
        return;
    }
    begin_param(args, type);
    write_bytes(args, value.p, value.n);
}

void jobq__pgsql_add_text(pgsql_params *args, jobq_slice value)
{
    add_slice(args, PG_TEXT, value);
}

void jobq__pgsql_add_bytes(pgsql_params *args, jobq_slice value)
{
    add_slice(args, PG_BYTEA, value);
}

static Oid array_type(Oid element_type)
{
    switch (element_type) {
    case PG_BYTEA:
        return PG_BYTEA_ARRAY;
    case PG_TEXT:
        return PG_TEXT_ARRAY;
    case PG_INT2:
        return PG_INT2_ARRAY;
    case PG_INT4:
        return PG_INT4_ARRAY;
    default:
        return PG_INT8_ARRAY;
    }
}

void jobq__pgsql_add_array(pgsql_params *args, Oid element_type, size_t count)
{
    begin_param(args, array_type(element_type));
    write_integer(args, count ? 1 : 0, sizeof(int32_t)); /* dimensions */
    write_integer(args, 1, sizeof(int32_t));             /* may contain NULLs */
    write_integer(args, element_type, sizeof(int32_t));
    if (count) {
        write_integer(args, (int64_t)count, sizeof(int32_t));
        write_integer(args, 1, sizeof(int32_t)); /* lower bound */
    }
}

void jobq__pgsql_append_slice(pgsql_params *args, jobq_slice value)
{
    write_integer(args, value.p ? (int64_t)value.n : -1, sizeof(int32_t));
    if (value.p)
        write_bytes(args, value.p, value.n);
}

static size_t element_size(Oid integer_array_type)
{
    if (integer_array_type == PG_INT2_ARRAY)
        return sizeof(int16_t);
    return integer_array_type == PG_INT4_ARRAY ? sizeof(int32_t) : sizeof(int64_t);
}

void jobq__pgsql_append_int(pgsql_params *args, int64_t value)
{
    const size_t size = element_size(args->types[args->count - 1]);

    write_integer(args, (int64_t)size, sizeof(int32_t));
    write_integer(args, value, size);
}

void jobq__pgsql_add_text_array(pgsql_params *args, const jobq_slice *values, size_t count)
{
    jobq__pgsql_add_array(args, PG_TEXT, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, values[i]);
}
