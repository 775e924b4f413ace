/* SPDX-License-Identifier: MIT
 *
 * Converts the library's job states to the enum State.
 */
#include "php_jobqueue.h"

#include <zend_enum.h>

zend_class_entry *php_jobq_ce_state;

/* In the order of jobq_state. An unknown state is shown as Dead. */
static const char *const case_names[JOBQ_STATES] = {"Ready", "Delayed", "Reserved",
                                                    "Done",  "Dead",    "Blocked"};

void php_jobq_state_make(zval *out, jobq_state state)
{
    zend_object *enum_case = zend_enum_get_case_cstr(
        php_jobq_ce_state, case_names[state < JOBQ_STATES ? state : JOBQ_DEAD]);
    ZVAL_OBJ_COPY(out, enum_case);
}
