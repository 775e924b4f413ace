/* SPDX-License-Identifier: MIT
 *
 * Finds variables such as $JOBQUEUE_DSN where PHP applications keep their environment.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <ext/standard/basic_functions.h>

/* Ignores a mere copy of the process's value, which would hide what the application has set in the
 * other array. An HTTP header cannot match, because its name starts with HTTP_. */
static char *find_in_array(zend_string *array_name, const char *name, const char *process_value)
{
    zend_is_auto_global(array_name); /* PHP fills the array on first use */
    const zval *array = zend_hash_find_deref(&EG(symbol_table), array_name);
    const zval *value = array && Z_TYPE_P(array) == IS_ARRAY
                            ? zend_hash_str_find_deref(Z_ARRVAL_P(array), name, strlen(name))
                            : NULL;
    if (!value || Z_TYPE_P(value) != IS_STRING || Z_STRLEN_P(value) == 0) {
        return NULL;
    }
    return process_value && strcmp(Z_STRVAL_P(value), process_value) == 0 ? NULL
                                                                          : Z_STRVAL_P(value);
}

char *php_jobq_environment_get(const char *name)
{
    char *process_value = getenv(name), *value;
    /* The arrays keep the value from before a putenv() or "work CONNECTION". */
    if (process_value && *process_value &&
        (zend_hash_str_exists(&BG(putenv_ht), name, strlen(name)) ||
         (JQG(dsn_selected) && strcmp(name, "JOBQUEUE_DSN") == 0))) {
        return process_value;
    }
    if ((value = find_in_array(ZSTR_KNOWN(ZEND_STR_AUTOGLOBAL_SERVER), name, process_value)) ||
        (value = find_in_array(ZSTR_KNOWN(ZEND_STR_AUTOGLOBAL_ENV), name, process_value))) {
        return value;
    }
    /* variables_order can keep the web server's variables out of both arrays. */
    value = sapi_module.getenv ? sapi_module.getenv(name, strlen(name)) : NULL;
    return value && *value ? value : process_value;
}

void php_jobq_environment_register(void)
{
    const char *sapi = sapi_module.name;
    const bool is_command =
        strcmp(sapi, "cli") == 0 || strcmp(sapi, "phpdbg") == 0 || strcmp(sapi, "embed") == 0;
    jobq_environment_set(
        (jobq_environment){.get_variable = php_jobq_environment_get, .is_web_server = !is_command});
}
