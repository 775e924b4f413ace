/* This is a generated file, edit the .stub.php file instead.
 * Stub hash: 53eabbf12b463de504e8a328d038842d41787078 */

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_PayloadValue_toPayload, 0, 0, IS_MIXED, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_PayloadValue_fromPayload, 0, 1, IS_STATIC, 0)
	ZEND_ARG_TYPE_INFO(0, value, IS_MIXED, 0)
ZEND_END_ARG_INFO()




static const zend_function_entry class_JobQueue_PayloadValue_methods[] = {
	ZEND_ABSTRACT_ME_WITH_FLAGS(JobQueue_PayloadValue, toPayload, arginfo_class_JobQueue_PayloadValue_toPayload, ZEND_ACC_PUBLIC|ZEND_ACC_ABSTRACT)
	ZEND_ABSTRACT_ME_WITH_FLAGS(JobQueue_PayloadValue, fromPayload, arginfo_class_JobQueue_PayloadValue_fromPayload, ZEND_ACC_PUBLIC|ZEND_ACC_STATIC|ZEND_ACC_ABSTRACT)
	ZEND_FE_END
};

static zend_class_entry *register_class_JobQueue_PayloadValue(void)
{
	zend_class_entry ce, *class_entry;

	INIT_NS_CLASS_ENTRY(ce, "JobQueue", "PayloadValue", class_JobQueue_PayloadValue_methods);
	class_entry = zend_register_internal_interface(&ce);

	return class_entry;
}
