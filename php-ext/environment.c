/* SPDX-License-Identifier: MIT
 *
 * Finds variables such as $JOBQUEUE_DSN for the library. getenv() is not enough, because loaders of
 * .env files often write only to $_SERVER or $_ENV. The first of these sources wins:
 *
 *  1. putenv(), or the DSN that was given to the `work` command;
 *  2. $_SERVER, then $_ENV;
 *  3. the web server's variables;
 *  4. the environment of the process.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <ext/standard/basic_functions.h>

/* Looks in $_SERVER or $_ENV. PHP copies the process's environment into both, and such a copy is
 * ignored because it would hide what the application has set in the other array. An HTTP header
 * cannot match, because its name starts with HTTP_. */
static char *find_in_array(zend_string *array_name, const char *name, const char *process_value)
{
    zend_is_auto_global(array_name); /* makes PHP fill the array, which it does on first use */
    const zval *array = zend_hash_find_deref(&EG(symbol_table), array_name);
    if (!array || Z_TYPE_P(array) != IS_ARRAY) {
        return NULL;
    }
    const zval *value = zend_hash_str_find_deref(Z_ARRVAL_P(array), name, strlen(name));
    if (!value || Z_TYPE_P(value) != IS_STRING || Z_STRLEN_P(value) == 0) {
        return NULL;
    }
    const bool is_copy = process_value && strcmp(Z_STRVAL_P(value), process_value) == 0;
    return is_copy ? NULL : Z_STRVAL_P(value);
}

char *php_jobq_environment_get(const char *name)
{
    char *process_value = getenv(name);
    const bool is_from_command = JQG(dsn_is_from_command) && strcmp(name, "JOBQUEUE_DSN") == 0;
    const bool is_from_putenv =
        process_value && zend_hash_str_exists(&BG(putenv_ht), name, strlen(name));
    if ((is_from_putenv || is_from_command) && process_value && *process_value) {
        return process_value;
    }

    char *value = find_in_array(ZSTR_KNOWN(ZEND_STR_AUTOGLOBAL_SERVER), name, process_value);
    if (!value) {
        value = find_in_array(ZSTR_KNOWN(ZEND_STR_AUTOGLOBAL_ENV), name, process_value);
    }
    if (value) {
        return value;
    }

    /* The setting variables_order can keep the web server's variables out of both arrays. */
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
