/* SPDX-License-Identifier: MIT
 *
 * Tells from an argument's name whether it is a credential (rule P5), a code or an id (rule P6).
 * The case of ASCII letters is ignored.
 */
#ifndef JOBQ_PAYLOAD_ARGUMENT_NAMES_H
#define JOBQ_PAYLOAD_ARGUMENT_NAMES_H

#include <jobqueue/payload.h>
#include <jobqueue/statement.h>

/* Whether the name suggests a credential, like "newPassword" or "smtp.api_key". */
bool jobq__argument_is_credential(jobq_slice name);
/* Whether this value of an argument, or of an element of its list, is masked as a credential. */
bool jobq__argument_is_masked(jobq_slice name, const jobq_token *value);
/* Whether the name is like "smsCode", "passcode" or "card_pin". */
bool jobq__argument_is_code(jobq_slice name);
/* Whether the name is like "id", "orderId" or "user_ids", but not "paid". */
bool jobq__argument_is_named_id(jobq_slice name);

#endif
