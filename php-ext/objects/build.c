/* SPDX-License-Identifier: MIT
 *
 * Builds a job object from its payload, or a stored result from its return type. Each value is
 * converted to the declared class of the constructor parameter with the same name:
 *
 *     {"price": {"cents": 500}}  ->  new Charge(price: new Money(cents: 500))
 *
 * On failure, `out` may hold a partial result, which the caller frees.
 */
#include "php_jobqueue.h"

#include <zend_smart_str.h>

typedef struct {
    /* After a failure: true if the payload does not fit the types, false if user code threw. */
    bool payload_mismatch;
    HashTable logged_keys; /* unknown keys, so that each is logged only once */
} build_state;

static zend_result build_object(zend_class_entry *ce, HashTable *map, const php_jobq_path *location,
                                zval *out, build_state *state);

/* ---- type conversion ------------------------------------------------------------------------- */

static zend_result to_enum(zend_class_entry *ce, const php_jobq_declared *declared, zval *value,
                           const php_jobq_path *location, zval *out)
{
    zend_object *enum_case = php_jobq_enum_case(ce, value);
    if (enum_case) {
        ZVAL_OBJ_COPY(out, enum_case);
        return SUCCESS;
    }
    smart_str explanation = {0};
    smart_str_appendc(&explanation, ' ');
    smart_str_append_scalar(&explanation, value, /* maximum length */ 64);
    smart_str_appends(&explanation, ", which is not one of the cases");
    smart_str_0(&explanation);
    php_jobq_reject_type(declared, value, location, ZSTR_VAL(explanation.s));
    smart_str_free(&explanation);
    return FAILURE;
}

static void to_built_in(zend_class_entry *ce, zval *value, zval *out)
{
    if (php_jobq_is_instance(value, ce)) {
        ZVAL_COPY(out, value);
    } else if (ce == zend_standard_class_def) {
        ZVAL_OBJ(out, zend_objects_new(ce));
        Z_OBJ_P(out)->properties = zend_symtable_to_proptable(Z_ARRVAL_P(value));
    } else if (ce == php_jobq_ce_bigint || ce == php_jobq_ce_bytes || ce == php_jobq_ce_secret) {
        php_jobq_value_type_make(out, ce, zval_get_string(value));
    } else { /* a date class */
        zend_call_method_with_1_params(NULL, ce, NULL, "createfrominterface", out, value);
    }
}

/* As under strict_types, an int may widen to a float. Other scalar conversions are rejected,
 * because they would change the value (1.5 to 1, 5 to true). */
static zend_result build_value(const php_jobq_declared *declared, zval *value,
                               const php_jobq_path *location, zval *out, build_state *state)
{
    zend_class_entry *ce = php_jobq_class_for_value(declared, value);
    if (EG(exception)) { /* from an autoloader */
        return FAILURE;
    }
    if (!ce) {
        ZVAL_COPY(out, value);
        if (Z_TYPE_P(value) == IS_LONG && !php_jobq_accepts_unchanged(declared, value)) {
            convert_to_double(out); /* the check below fails unless the type accepts a float */
        }
        state->payload_mismatch = !php_jobq_accepts_unchanged(declared, out);
        return state->payload_mismatch ? php_jobq_reject_type(declared, value, location, "")
                                       : SUCCESS;
    }

    switch (php_jobq_class_kind_of(ce)) {
    case PHP_JOBQ_CLASS_VALUE_OBJECT:
        return build_object(ce, Z_ARRVAL_P(value), location, out, state);
    case PHP_JOBQ_CLASS_ENUM:
        state->payload_mismatch = to_enum(ce, declared, value, location, out) == FAILURE;
        break;
    case PHP_JOBQ_CLASS_CUSTOM:
        zend_call_method_with_1_params(NULL, ce, NULL, "frompayload", out, value);
        break;
    default:
        to_built_in(ce, value, out);
    }
    return EG(exception) ? FAILURE : SUCCESS;
}

static zend_result build_elements(const php_jobq_declared *declared, HashTable *array,
                                  const php_jobq_path *location, zval *out, build_state *state)
{
    zend_string *key;
    zend_ulong index;
    zval *element;
    array_init_size(out, zend_hash_num_elements(array));
    ZEND_HASH_FOREACH_KEY_VAL (array, index, key, element) {
        php_jobq_path inner = php_jobq_subpath(location, key, index);
        zval *built = php_jobq_add_null(out, key, index);
        if (build_value(declared, element, &inner, built, state) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

static zend_result build_value_or_array(const php_jobq_declared *declared, zval *value,
                                        const php_jobq_path *location, zval *out,
                                        build_state *state)
{
    php_jobq_declared element;
    if (php_jobq_element_type(declared, &element) == FAILURE) {
        return FAILURE;
    }
    return ZEND_TYPE_IS_SET(element.type) && Z_TYPE_P(value) == IS_ARRAY
               ? build_elements(&element, Z_ARRVAL_P(value), location, out, state)
               : build_value(declared, value, location, out, state);
}

zend_result php_jobq_build(const php_jobq_declared *declared, zval *value,
                           const php_jobq_path *location, zval *out)
{
    build_state state = {0};
    zend_hash_init(&state.logged_keys, 0, NULL, NULL, false);
    const zend_result result = build_value_or_array(declared, value, location, out, &state);
    zend_hash_destroy(&state.logged_keys);
    return result;
}

/* ---- constructor call ------------------------------------------------------------------------ */

/* Rejects a map that lacks a required parameter or has an integer key. An unknown name is only
 * logged, because a newer release of the application may have pushed the job. */
static zend_result check_keys(const zend_class_entry *ce, HashTable *map,
                              const php_jobq_path *parent, build_state *state)
{
    const uint32_t required =
        php_jobq_parameter_count(ce) ? ce->constructor->common.required_num_args : 0;
    for (uint32_t i = 0; i < required; i++) {
        php_jobq_path location = {.parent = parent, .key = php_jobq_parameter(ce, i).parameter};
        if (!zend_hash_exists(map, location.key)) {
            return php_jobq_reject_value(
                &location, "missing, but required by the constructor of %s", ZSTR_VAL(ce->name));
        }
    }

    zend_string *key;
    zend_ulong index;
    ZEND_HASH_FOREACH_KEY (map, index, key) {
        php_jobq_path location = php_jobq_subpath(parent, key, index);
        if (!key) {
            return php_jobq_reject_value(&location, "the constructor of %s has no such parameter",
                                         ZSTR_VAL(ce->name));
        }
        if (php_jobq_has_parameter(ce, ZSTR_VAL(key), ZSTR_LEN(key))) {
            continue;
        }
        const bool is_first_occurrence =
            zend_hash_add_empty_element(&state->logged_keys, key) != NULL;
        if (is_first_occurrence) {
            php_jobq_log(
                "jobqueue: job %s: ignoring the payload key \"%.200s\": the constructor of %s has "
                "no such parameter",
                JQG(attempt) ? jobq_job_id(JQG(attempt)->job) : "unknown", ZSTR_VAL(key),
                ZSTR_VAL(ce->name));
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

zend_result php_jobq_construct(zend_class_entry *ce, HashTable *arguments, zval *out)
{
    if (object_init_ex(out, ce) == FAILURE) {
        return FAILURE;
    }
    if (ce->constructor) {
        zend_call_known_function(ce->constructor, Z_OBJ_P(out), ce, NULL, 0, NULL, arguments);
    }
    if (EG(exception)) {
        zend_object_store_ctor_failed(Z_OBJ_P(out));
        return FAILURE;
    }
    return SUCCESS;
}

static zend_result build_object(zend_class_entry *ce, HashTable *map, const php_jobq_path *location,
                                zval *out, build_state *state)
{
    if (check_keys(ce, map, location, state) == FAILURE) {
        state->payload_mismatch = true;
        return FAILURE;
    }
    zval arguments;
    zend_result result = SUCCESS;
    array_init(&arguments);
    for (uint32_t i = 0; i < php_jobq_parameter_count(ce) && result == SUCCESS; i++) {
        php_jobq_declared declared = php_jobq_parameter(ce, i);
        php_jobq_path inner = php_jobq_subpath(location, declared.parameter, 0);
        zval *value = zend_hash_find(map, declared.parameter);
        if (value) { /* otherwise the parameter has its default */
            zval *argument = php_jobq_add_null(&arguments, declared.parameter, 0);
            result = build_value_or_array(&declared, value, &inner, argument, state);
        }
    }
    if (result == SUCCESS) {
        result = php_jobq_construct(ce, Z_ARRVAL(arguments), out);
    }
    zval_ptr_dtor(&arguments);
    return result;
}

zend_result php_jobq_as_job_build(zend_class_entry *ce, zval *payload, zval *out,
                                  bool *mismatch_out)
{
    const php_jobq_path top = {0};
    ZVAL_UNDEF(out);
    *mismatch_out = Z_TYPE_P(payload) > IS_NULL && Z_TYPE_P(payload) != IS_ARRAY;
    if (*mismatch_out) {
        return php_jobq_reject_value(&top, "expected a map of the constructor parameters of %s",
                                     ZSTR_VAL(ce->name));
    }

    HashTable *map =
        Z_TYPE_P(payload) == IS_ARRAY ? Z_ARRVAL_P(payload) : (HashTable *)&zend_empty_array;
    build_state state = {0};
    zend_hash_init(&state.logged_keys, 0, NULL, NULL, false);
    const zend_result result = build_object(ce, map, &top, out, &state);
    zend_hash_destroy(&state.logged_keys);
    *mismatch_out = state.payload_mismatch;
    if (result == FAILURE) {
        php_jobq_unset(out);
    }
    return result;
}
