/* This is a generated file, edit the .stub.php file instead.
 * Stub hash: ea759a1164d87d3177ee5e377839b50ef6e175ed */

ZEND_BEGIN_ARG_INFO_EX(arginfo_class_JobQueue_Dashboard___construct, 0, 0, 1)
	ZEND_ARG_OBJ_INFO(0, queue, JobQueue\\Queue, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, readOnly, _IS_BOOL, 0, "false")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, hidePayloads, _IS_BOOL, 0, "false")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Dashboard_handle, 0, 6, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO(0, method, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, pathAndQuery, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, basePath, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, csrfHeader, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, csrfToken, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, body, IS_STRING, 0)
ZEND_END_ARG_INFO()


ZEND_METHOD(JobQueue_Dashboard, __construct);
ZEND_METHOD(JobQueue_Dashboard, handle);


static const zend_function_entry class_JobQueue_Dashboard_methods[] = {
	ZEND_ME(JobQueue_Dashboard, __construct, arginfo_class_JobQueue_Dashboard___construct, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Dashboard, handle, arginfo_class_JobQueue_Dashboard_handle, ZEND_ACC_PUBLIC)
	ZEND_FE_END
};

static zend_class_entry *register_class_JobQueue_Dashboard(void)
{
	zend_class_entry ce, *class_entry;

	INIT_NS_CLASS_ENTRY(ce, "JobQueue", "Dashboard", class_JobQueue_Dashboard_methods);
	class_entry = zend_register_internal_class_ex(&ce, NULL);
	class_entry->ce_flags |= ZEND_ACC_FINAL|ZEND_ACC_NO_DYNAMIC_PROPERTIES|ZEND_ACC_NOT_SERIALIZABLE;

	zend_string *property_queue_class_JobQueue_Queue = zend_string_init("JobQueue\\Queue", sizeof("JobQueue\\Queue")-1, 1);
	zval property_queue_default_value;
	ZVAL_UNDEF(&property_queue_default_value);
	zend_string *property_queue_name = zend_string_init("queue", sizeof("queue") - 1, 1);
	zend_declare_typed_property(class_entry, property_queue_name, &property_queue_default_value, ZEND_ACC_PRIVATE|ZEND_ACC_READONLY, NULL, (zend_type) ZEND_TYPE_INIT_CLASS(property_queue_class_JobQueue_Queue, 0, 0));
	zend_string_release(property_queue_name);

	zval property_readOnly_default_value;
	ZVAL_UNDEF(&property_readOnly_default_value);
	zend_string *property_readOnly_name = zend_string_init("readOnly", sizeof("readOnly") - 1, 1);
	zend_declare_typed_property(class_entry, property_readOnly_name, &property_readOnly_default_value, ZEND_ACC_PRIVATE|ZEND_ACC_READONLY, NULL, (zend_type) ZEND_TYPE_INIT_MASK(MAY_BE_BOOL));
	zend_string_release(property_readOnly_name);

	zval property_hidePayloads_default_value;
	ZVAL_UNDEF(&property_hidePayloads_default_value);
	zend_string *property_hidePayloads_name = zend_string_init("hidePayloads", sizeof("hidePayloads") - 1, 1);
	zend_declare_typed_property(class_entry, property_hidePayloads_name, &property_hidePayloads_default_value, ZEND_ACC_PRIVATE|ZEND_ACC_READONLY, NULL, (zend_type) ZEND_TYPE_INIT_MASK(MAY_BE_BOOL));
	zend_string_release(property_hidePayloads_name);

	return class_entry;
}
