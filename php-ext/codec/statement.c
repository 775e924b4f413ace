/* SPDX-License-Identifier: MIT
 *
 * Converts the library's SQL statements, and the results of Redis scripts, to PHP values.
 */
#include "php_jobqueue.h"

void php_jobq_param_make(zval *out, const jobq_param *param)
{
    switch (param->type) {
    case JOBQ_PARAM_INT:
        ZVAL_LONG(out, (zend_long)param->integer);
        break;
    case JOBQ_PARAM_DOUBLE:
        ZVAL_DOUBLE(out, param->real);
        break;
    case JOBQ_PARAM_TEXT:
    case JOBQ_PARAM_BYTES:
        ZVAL_STRINGL(out, param->bytes.n ? (const char *)param->bytes.p : "", param->bytes.n);
        break;
    default:
        ZVAL_NULL(out);
    }
}

void php_jobq_statement_make(zval *out, const jobq_statement *statement)
{
    zval params;
    array_init_size(&params, (uint32_t)statement->param_count);
    for (size_t i = 0; i < statement->param_count; i++) {
        php_jobq_param_make(php_jobq_add_null(&params, NULL, i), &statement->params[i]);
    }
    array_init_size(out, 2);
    add_next_index_stringl(out, statement->text.p, statement->text.n);
    add_next_index_zval(out, &params);
}

zend_result php_jobq_placeholders(zend_string *style, int *out)
{
    const bool question = zend_string_equals_literal(style, "?");
    if (question || zend_string_equals_literal(style, "$")) {
        *out = question ? JOBQ_PLACEHOLDER_QUESTION : JOBQ_PLACEHOLDER_DOLLAR;
        return SUCCESS;
    }
    return php_jobq_throw_usage(
        "placeholders must be \"?\" (PDO, mysqli, SQLite3) or \"$\" (pg_query_params), "
        "\"%s\" given",
        ZSTR_VAL(style));
}
