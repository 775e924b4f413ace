/* SPDX-License-Identifier: MIT
 *
 * Gives each job and event its own Sentry scope if the application has loaded Sentry's SDK, so that
 * one job's user, tags and breadcrumbs are not attached to the errors of another.
 */
#include "php_jobqueue.h"

/* Calls a method of the hub, if it exists. `argument` may be NULL. */
static void call(zval *hub, const char *method, zval *argument, zval *result)
{
    zend_function *function =
        zend_hash_str_find_ptr(&Z_OBJCE_P(hub)->function_table, method, strlen(method));
    if (function) {
        zend_call_known_instance_method(function, Z_OBJ_P(hub), result, argument ? 1 : 0, argument);
    }
}

/* Returns the number of scopes, which the SDK does not expose, or 0 for an unknown kind of hub. */
static uint32_t depth(zval *hub)
{
    zval rv;
    if (!zend_hash_str_exists(&Z_OBJCE_P(hub)->properties_info, ZEND_STRL("stack"))) {
        return 0;
    }
    zval *stack = zend_read_property(Z_OBJCE_P(hub), Z_OBJ_P(hub), ZEND_STRL("stack"), true, &rv);
    ZVAL_DEREF(stack);
    return Z_TYPE_P(stack) == IS_ARRAY ? zend_hash_num_elements(Z_ARRVAL_P(stack)) : 0;
}

void php_jobq_sentry_push(php_jobq_sentry_scope *scope)
{
    zend_class_entry *sdk = zend_hash_str_find_ptr(EG(class_table), ZEND_STRL("sentry\\sentrysdk"));
    zend_function *get_hub =
        sdk ? zend_hash_str_find_ptr(&sdk->function_table, ZEND_STRL("getcurrenthub")) : NULL;
    if (get_hub) {
        zend_call_known_function(get_hub, NULL, sdk, &scope->hub, 0, NULL, NULL);
    }
    if (Z_TYPE(scope->hub) == IS_OBJECT) {
        scope->depth = depth(&scope->hub);
        call(&scope->hub, "pushscope", NULL, NULL);
    }
}

/* Also pops the scopes that the job has left. A client that the job has bound stays. */
void php_jobq_sentry_pop(php_jobq_sentry_scope *scope)
{
    zval *hub = &scope->hub, client, outer_client;
    if (Z_TYPE_P(hub) != IS_OBJECT) {
        return;
    }
    ZVAL_UNDEF(&client);
    ZVAL_UNDEF(&outer_client);
    call(hub, "getclient", NULL, &client);
    for (uint32_t n = scope->depth ? depth(hub) : 1; n > scope->depth; n--) {
        call(hub, "popscope", NULL, NULL);
    }
    call(hub, "getclient", NULL, &outer_client);
    if (Z_TYPE(client) == IS_OBJECT && Z_TYPE(outer_client) == IS_NULL) {
        call(hub, "bindclient", &client, NULL);
    }
    zval_ptr_dtor(&outer_client);
    zval_ptr_dtor(&client);
    zval_ptr_dtor(hub);
    ZVAL_UNDEF(hub);
}
