/* Shows whether a condition fails because of the *types* of its input, which include "missing". Such a failure is
 * permanent for a series that lacks a field, as with `"a" > 90 OR "b" > 90` on a host without "b". A failure that
 * depends on the values, such as a division by zero, says nothing about the series.
 *
 * Threads: the one that evaluates the lambda. */
#ifndef KAP_LANG_LAMBDA_INPUT_TYPES_H
#define KAP_LANG_LAMBDA_INPUT_TYPES_H

#include "lang/lambda/lambda.h"

/* Returns a hash of the types that the references of `l` have in `env`. It is never 0. */
uint32_t kap_lambda_hash_input_types(struct kap_lambda *l, const struct kap_lambda_env *env);
/* Returns true if the latest kap_lambda_eval_bool() has reached operands of a wrong type, and had no other failure. */
bool kap_lambda_has_failed_by_types(const struct kap_lambda *l);

#endif
