/* SPDX-License-Identifier: MIT
 *
 * Truth values and error messages for guards and fenced statements.
 */
#include <stdarg.h>

#include "driver/sql/sql.h"
#include "util/error.h"
#include "util/str.h"

bool jobq__sql_is_true(const jobq_param *value)
{
    switch (value->type) {
    case JOBQ_PARAM_NULL:
        return false;
    case JOBQ_PARAM_INT:
        return value->integer != 0;
    case JOBQ_PARAM_DOUBLE:
        return value->real != 0;
    default:
        return value->bytes.n > 0;
    }
}

int jobq__sql_statement_error(const char *driver, const char *kind, const char *format, ...)
{
    char problem[512];
    va_list args;

    va_start(args, format);
    jobq__vformat(problem, sizeof(problem), format, args);
    va_end(args);
    return jobq__error_set_driver(JOBQ_EINVAL, 0, driver, 0, "%s: the %s %s", driver, kind,
                                  problem);
}

int jobq__sql_parameter_count_error(const char *driver, const char *kind, size_t expected,
                                    size_t given)
{
    return jobq__sql_statement_error(driver, kind, "takes %zu value%s, got %zu", expected,
                                     jobq__plural((int64_t)expected), given);
}

int jobq__sql_tx_guard_error(const char *driver)
{
    return jobq__error_set_driver(JOBQ_EUNSUPPORTED, 0, driver, 0,
                                  "%s: a push in the application's transaction cannot have a "
                                  "guard; check the condition in that transaction instead",
                                  driver);
}
