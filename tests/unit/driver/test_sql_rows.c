/* SPDX-License-Identifier: MIT
 *
 * Tests that the readers which the SQL drivers share refuse a row with the wrong number of columns.
 */
#include "harness/harness.h"

#include "driver/sql/rows.h"

/* A result with one row, whose values are all NULL. */
typedef struct {
    jobq__sql_rows base;
    int column_count, rows_left;
} null_row;

static int advance(jobq__sql_rows *rows)
{
    return ((null_row *)rows)->rows_left-- > 0;
}

static int64_t read_zero(const jobq__sql_rows *rows, int column)
{
    (void)rows;
    (void)column;
    return 0;
}

static int count_columns(const jobq__sql_rows *rows)
{
    return ((const null_row *)rows)->column_count;
}

static int read_counts(int column_count)
{
    null_row row = {{.next = advance, .integer = read_zero, .column_count = count_columns},
                    column_count,
                    /* rows_left */ 1};
    jobq_counts counts;

    return jobq__sql_read_counts(&row.base, &counts);
}

static void test_row_with_the_expected_columns_is_read(void **state)
{
    (void)state;
    assert_ok(read_counts(10));
}

static void test_missing_column_is_refused(void **state)
{
    (void)state;
    assert_code(read_counts(9), JOBQ_EPROTO);
    assert_error_contains("returned 9 columns, but this version of jobqueue expects 10");
}

static void test_additional_column_is_refused(void **state)
{
    (void)state;
    assert_code(read_counts(11), JOBQ_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_row_with_the_expected_columns_is_read),
        cmocka_unit_test(test_missing_column_is_refused),
        cmocka_unit_test(test_additional_column_is_refused),
    };

    return cmocka_run_group_tests_name("sql_rows", tests, NULL, NULL);
}
