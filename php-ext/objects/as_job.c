/* SPDX-License-Identifier: MIT
 *
 * Reads the attribute #[AsJob], which gives a class its job name, options and schedule:
 *
 *     #[AsJob('mail.send', queue: 'mail', tries: 5)]
 *     final class SendMail { ... }
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>
#include <jobqueue/sys/derive.h>
#include <zend_attributes.h>

#include "classes/arginfo/as_job_arginfo.h"

static zend_class_entry *as_job_ce;

/* The attribute's parameters, in order. The constants PHP_JOBQ_AS_* index both this array and the
 * properties of an AsJob object. */
static const char *const field_names[PHP_JOBQ_AS_FIELD_COUNT] = {
    "name",    "queue",   "tries",  "timeout",  "backoff", "priority", "delay",
    "expires", "version", "unique", "group",    "cron",    "every",    "timezone",
    "missed",  "overlap", "track",  "debounce", "tags",    "cost"};

/* These options are copied to the job when it is pushed. The worker reads tries, timeout and
 * backoff from its own copy of the class. */
static const int push_fields[] = {PHP_JOBQ_AS_QUEUE,   PHP_JOBQ_AS_DELAY,   PHP_JOBQ_AS_PRIORITY,
                                  PHP_JOBQ_AS_EXPIRES, PHP_JOBQ_AS_VERSION, PHP_JOBQ_AS_TRACK};

static bool is_set(php_jobq_as_job *attribute, int field)
{
    return Z_TYPE_P(OBJ_PROP_NUM(attribute, field)) > IS_NULL; /* neither undefined nor null */
}

/* The library knows only the options that `debounce` sets, so its errors would name those. */
static zend_result check_debounce(php_jobq_as_job *attribute)
{
    int64_t ms;
    if (is_set(attribute, PHP_JOBQ_AS_DELAY)) {
        return php_jobq_throw_usage("debounce: cannot be combined with delay, which it sets");
    }
    return php_jobq_seconds_to_ms(zval_get_double(PHP_JOBQ_AS(attribute, DEBOUNCE)), "debounce",
                                  &ms);
}

/* The arguments are type-checked when they are assigned to the typed properties. */
ZEND_METHOD(JobQueue_AsJob, __construct)
{
    zval *arguments = ZEND_CALL_ARG(execute_data, 1);
    uint32_t n = ZEND_NUM_ARGS();
    if (n < 1 || n > PHP_JOBQ_AS_FIELD_COUNT) {
        zend_wrong_parameters_count_error(1, PHP_JOBQ_AS_FIELD_COUNT);
        RETURN_THROWS();
    }
    for (uint32_t i = 0; i < PHP_JOBQ_AS_FIELD_COUNT && !EG(exception); i++) {
        zval default_value;
        ZVAL_NULL(&default_value);
        if (i == PHP_JOBQ_AS_VERSION) {
            ZVAL_LONG(&default_value, 1);
        }
        zval *value = i < n ? arguments + i : &default_value;
        zend_update_property(as_job_ce, Z_OBJ_P(ZEND_THIS), field_names[i], strlen(field_names[i]),
                             value);
    }
    if (!EG(exception) && is_set(Z_OBJ_P(ZEND_THIS), PHP_JOBQ_AS_DEBOUNCE)) {
        check_debounce(Z_OBJ_P(ZEND_THIS));
    }
}

/* ---- the attribute of a class ---------------------------------------------------------------- */

/* Does what ReflectionAttribute::newInstance() does. */
static zend_result instantiate(zend_class_entry *ce, zend_attribute *attribute, zval *out)
{
    zval arguments, value;
    array_init(&arguments);
    for (uint32_t i = 0; i < attribute->argc; i++) {
        if (zend_get_attribute_value(&value, attribute, i, ce) == FAILURE) {
            break;
        }
        zval *argument = php_jobq_add_null(&arguments, attribute->args[i].name, i);
        ZVAL_COPY_VALUE(argument, &value);
    }
    if (!EG(exception)) {
        php_jobq_construct(as_job_ce, Z_ARRVAL(arguments), out);
    }
    zval_ptr_dtor(&arguments);
    return EG(exception) ? php_jobq_error_prefix("#[AsJob] of class", ce->name) : SUCCESS;
}

static zend_attribute *find_attribute(const zend_class_entry *ce)
{
    return zend_get_attribute_str(ce->attributes, ZEND_STRL("jobqueue\\asjob"));
}

bool php_jobq_is_job_class(const zend_class_entry *ce)
{
    return ce && find_attribute(ce);
}

php_jobq_as_job *php_jobq_as_job_of(zend_class_entry *ce)
{
    zval object;
    if (Z_ISUNDEF(JQG(as_jobs))) {
        array_init(&JQG(as_jobs));
    }
    const zval *cached = zend_hash_find(Z_ARRVAL(JQG(as_jobs)), ce->name);
    if (cached) {
        return Z_OBJ_P(cached);
    }
    if (!find_attribute(ce)) {
        php_jobq_throw_usage(
            "class %s is not a job class: it lacks the attribute #[JobQueue\\AsJob]",
            ZSTR_VAL(ce->name));
        return NULL;
    }

    ZVAL_UNDEF(&object);
    if (instantiate(ce, find_attribute(ce), &object) == FAILURE) {
        zval_ptr_dtor(&object);
        return NULL;
    }
    return Z_OBJ_P(zend_hash_update(Z_ARRVAL(JQG(as_jobs)), ce->name, &object));
}

static zend_result set_options(jobq_conf *conf, php_jobq_as_job *attribute, const int *fields,
                               size_t count)
{
    for (size_t i = 0; i < count; i++) {
        zval *value = OBJ_PROP_NUM(attribute, fields[i]);
        const bool is_default =
            fields[i] == PHP_JOBQ_AS_VERSION ? Z_LVAL_P(value) == 1 : Z_TYPE_P(value) == IS_NULL;
        if (!is_default && php_jobq_conf_set(conf, field_names[fields[i]], value) == FAILURE) {
            return FAILURE;
        }
    }
    return SUCCESS;
}

jobq_conf *php_jobq_as_job_options(php_jobq_as_job *attribute)
{
    static const int fields[] = {PHP_JOBQ_AS_TRIES, PHP_JOBQ_AS_TIMEOUT, PHP_JOBQ_AS_BACKOFF};
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_HANDLER, NULL, NULL);
    if (conf && set_options(conf, attribute, fields, JOBQ_ARRAY_LENGTH(fields)) == FAILURE) {
        jobq_conf_free(conf);
        return NULL;
    }
    return conf;
}

/* ---- from the object to a message ------------------------------------------------------------ */

/* Returns the constructor argument that holds the cost, or NULL after throwing. It may be a float,
 * because ceil() returns one. The library rejects a fraction. */
static zval *require_cost(const zend_class_entry *ce, const zval *payload, zend_string *name)
{
    zval *value = Z_TYPE_P(payload) == IS_ARRAY ? zend_hash_find(Z_ARRVAL_P(payload), name) : NULL;
    if (!value) {
        php_jobq_throw_usage("#[AsJob] of class %s: cost: no parameter is named \"%s\"",
                             ZSTR_VAL(ce->name), ZSTR_VAL(name));
        return NULL;
    }
    if (Z_TYPE_P(value) != IS_LONG && Z_TYPE_P(value) != IS_DOUBLE) {
        php_jobq_throw_usage("#[AsJob] of class %s: cost: $%s must hold a number, got %s",
                             ZSTR_VAL(ce->name), ZSTR_VAL(name), zend_zval_type_name(value));
        return NULL;
    }
    return value;
}

static zend_result set_cost(jobq_message *message, const zend_class_entry *ce,
                            php_jobq_as_job *attribute, const zval *payload)
{
    zval *cost = PHP_JOBQ_AS(attribute, COST);
    if (Z_TYPE_P(cost) == IS_NULL) {
        return SUCCESS;
    }
    if (Z_TYPE_P(cost) == IS_STRING) {
        cost = require_cost(ce, payload, Z_STR_P(cost));
    }
    return cost ? php_jobq_conf_set(jobq_message_options(message), "cost", cost) : FAILURE;
}

/* A debounced job is a delayed unique job that each further push replaces. */
static zend_result set_debounce(jobq_conf *options, php_jobq_as_job *attribute)
{
    if (!is_set(attribute, PHP_JOBQ_AS_DEBOUNCE)) {
        return SUCCESS;
    }
    if (php_jobq_conf_set(options, "delay", PHP_JOBQ_AS(attribute, DEBOUNCE)) == FAILURE) {
        return FAILURE;
    }
    return php_jobq_check(jobq_conf_set(options, "onDuplicate", ZEND_STRL("replace")));
}

static zend_result fill_message(jobq_message *message, const zend_class_entry *ce,
                                php_jobq_as_job *attribute, zval *payload)
{
    const zval *name = PHP_JOBQ_AS(attribute, NAME);
    if (jobq_message_set_name(message, Z_STRVAL_P(name), Z_STRLEN_P(name)) < 0) {
        return php_jobq_throw_last();
    }
    if (set_options(jobq_message_options(message), attribute, push_fields,
                    JOBQ_ARRAY_LENGTH(push_fields)) == FAILURE ||
        set_cost(message, ce, attribute, payload) == FAILURE ||
        php_jobq_encode(jobq_message_payload(message), payload) == FAILURE) {
        return FAILURE;
    }
    return set_debounce(jobq_message_options(message), attribute);
}

/* Lists the arguments that have or contain a #[\SensitiveParameter] in the option `sensitive`,
 * which hides them from operators. The caller has checked that each parameter has a property. */
static zend_result hide_sensitive_arguments(jobq_message *message, zend_object *object)
{
    const zend_class_entry *ce = object->ce;
    const bool has_sensitive_parameter = php_jobq_is_sensitive_class(ce);
    for (uint32_t i = 0; i < php_jobq_parameter_count(ce); i++) {
        const php_jobq_declared declared = php_jobq_parameter(ce, i);
        zend_string *name = declared.parameter;
        const zend_property_info *info = zend_hash_find_ptr(&declared.scope->properties_info, name);
        const bool is_sensitive =
            (has_sensitive_parameter && php_jobq_is_sensitive_parameter(ce, name)) ||
            php_jobq_contains_sensitive(OBJ_PROP(object, info->offset));
        if (is_sensitive && jobq_conf_add(jobq_message_options(message), "sensitive",
                                          ZSTR_VAL(name), ZSTR_LEN(name)) < 0) {
            return php_jobq_throw_last();
        }
    }
    return SUCCESS;
}

zend_result php_jobq_as_job_fill(jobq_message *message, zend_object *object)
{
    zval payload;
    php_jobq_as_job *attribute = php_jobq_as_job_of(object->ce);
    if (!attribute || php_jobq_as_job_flatten(object, &payload) == FAILURE) {
        return FAILURE;
    }
    /* Flattening calls the application's toPayload() methods. If one of them has pushed another
     * job, it has left data in this message, which a Queue reuses for every push. */
    jobq_message_reset(message);
    zend_result result = fill_message(message, object->ce, attribute, &payload);
    zval_ptr_dtor(&payload);
    return result == FAILURE ? FAILURE : hide_sensitive_arguments(message, object);
}

static const char *parameter_of(php_jobq_as_job *attribute, int field)
{
    return is_set(attribute, field) ? Z_STRVAL_P(OBJ_PROP_NUM(attribute, field)) : NULL;
}

static zend_result read_templates(const zend_class_entry *ce, HashTable *tags, const char **out)
{
    zval *tag;
    ZEND_HASH_FOREACH_VAL (tags, tag) {
        if (Z_TYPE_P(tag) != IS_STRING) {
            return php_jobq_throw_type("#[AsJob] of class %s: tags: expected strings, got %s",
                                       ZSTR_VAL(ce->name), zend_zval_type_name(tag));
        }
        *out++ = Z_STRVAL_P(tag);
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

static zend_result derive_options(jobq_message *message, const zend_class_entry *ce,
                                  php_jobq_as_job *attribute)
{
    jobq_declaration declaration = {.unique = parameter_of(attribute, PHP_JOBQ_AS_UNIQUE),
                                    .is_unique_by_all = is_set(attribute, PHP_JOBQ_AS_DEBOUNCE),
                                    .group = parameter_of(attribute, PHP_JOBQ_AS_GROUP)};
    const char **templates = NULL;
    zend_result result = SUCCESS;
    if (is_set(attribute, PHP_JOBQ_AS_TAGS)) {
        HashTable *tags = Z_ARRVAL_P(PHP_JOBQ_AS(attribute, TAGS));
        declaration.tag_count = zend_hash_num_elements(tags);
        declaration.tags = templates = safe_emalloc(declaration.tag_count, sizeof(*templates), 0);
        result = read_templates(ce, tags, templates);
    }
    if (result == SUCCESS && jobq_message_derive(message, &declaration, NULL) < 0) {
        php_jobq_throw_last();
        result = php_jobq_error_prefix("#[AsJob] of class", ce->name);
    }
    if (templates) {
        efree(templates);
    }
    return result;
}

zend_result php_jobq_as_job_derive(jobq_message *message, zval *job)
{
    ZVAL_DEREF(job);
    if (Z_TYPE_P(job) != IS_OBJECT) {
        return SUCCESS;
    }
    php_jobq_as_job *attribute = php_jobq_as_job_of(Z_OBJCE_P(job));
    return attribute ? derive_options(message, Z_OBJCE_P(job), attribute) : FAILURE;
}

/* ---- schedules ------------------------------------------------------------------------------- */

static const int schedule_fields[] = {PHP_JOBQ_AS_CRON, PHP_JOBQ_AS_EVERY, PHP_JOBQ_AS_TIMEZONE,
                                      PHP_JOBQ_AS_MISSED, PHP_JOBQ_AS_OVERLAP};
enum { SCHEDULE_FIELD_COUNT = JOBQ_ARRAY_LENGTH(schedule_fields) };

static bool has_schedule(php_jobq_as_job *attribute)
{
    for (int i = 0; i < SCHEDULE_FIELD_COUNT; i++) {
        if (is_set(attribute, schedule_fields[i])) {
            return true;
        }
    }
    return false;
}

static bool refers_to_arguments(php_jobq_as_job *attribute)
{
    zval *tag;
    if (is_set(attribute, PHP_JOBQ_AS_TAGS)) {
        ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(PHP_JOBQ_AS(attribute, TAGS)), tag) {
            if (Z_TYPE_P(tag) == IS_STRING && strchr(Z_STRVAL_P(tag), '{')) {
                return true;
            }
        }
        ZEND_HASH_FOREACH_END();
    }
    return is_set(attribute, PHP_JOBQ_AS_UNIQUE) || is_set(attribute, PHP_JOBQ_AS_GROUP) ||
           is_set(attribute, PHP_JOBQ_AS_DEBOUNCE) ||
           Z_TYPE_P(PHP_JOBQ_AS(attribute, COST)) == IS_STRING;
}

/* The payload is empty, so that the constructor's defaults are evaluated for each job. */
static zend_result fill_scheduled_message(jobq_message *message, const zend_class_entry *ce,
                                          php_jobq_as_job *attribute)
{
    zval payload;
    const bool requires_arguments =
        ce->constructor && ce->constructor->common.required_num_args > 0;
    if (requires_arguments || refers_to_arguments(attribute)) {
        return php_jobq_throw_usage(
            "#[AsJob] of class %s: a declared schedule passes no arguments, so the class cannot "
            "have required constructor parameters, debounce or an option that names a parameter; "
            "use Queue::schedule() instead",
            ZSTR_VAL(ce->name));
    }
    object_init(&payload);
    zend_result result = fill_message(message, ce, attribute, &payload);
    zval_ptr_dtor(&payload);
    return result == FAILURE ? FAILURE : derive_options(message, ce, attribute);
}

zend_result php_jobq_as_job_declare_schedule(jobq_worker *worker, const zend_class_entry *ce,
                                             php_jobq_as_job *attribute)
{
    if (!has_schedule(attribute)) {
        return SUCCESS;
    }
    jobq_message *message = jobq_message_new();
    if (!message) {
        return php_jobq_throw_last();
    }
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_SCHEDULE, NULL, NULL);
    if (conf && set_options(conf, attribute, schedule_fields, SCHEDULE_FIELD_COUNT) == SUCCESS &&
        fill_scheduled_message(message, ce, attribute) == SUCCESS) {
        php_jobq_check(jobq_worker_schedule(worker, message, conf));
    }
    jobq_conf_free(conf);
    jobq_message_free(message);
    return EG(exception) ? FAILURE : SUCCESS;
}

void php_jobq_register_as_job(void)
{
    as_job_ce = register_class_JobQueue_AsJob();
    /* Stubs for PHP 8.2 cannot declare #[Attribute(Attribute::TARGET_CLASS)]. */
    zend_internal_attribute_register(as_job_ce, ZEND_ATTRIBUTE_TARGET_CLASS);
}
