/* SPDX-License-Identifier: MIT
 *
 * Reads or sets a queue's capacity.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

int jobq__pgsql_capacity(void *store, jobq_capacity_params *params)
{
    pgsql_params args = {0};

    jobq__pgsql_add_text(&args, params->queue);
    if (params->read)
        return jobq__pgsql_call_integers(store, SQL_GET_CAPACITY, &args, PG_SAFE_TO_RETRY,
                                         &params->capacity, 1);
    jobq__pgsql_add_int(&args, params->value);
    return jobq__pgsql_call_integers(store, SQL_SET_CAPACITY, &args, PG_REPORT_UNKNOWN,
                                     &params->capacity, 1);
}
