/* Makes plain texts for people from the table of problems (base/daemon/problem_kinds.h): a headline that names the
 * affected thing, and the advice. Any thread may call these functions. The texts are NUL-terminated, and belong to the
 * arena. */
#ifndef KAP_BASE_PROBLEM_TEXTS_H
#define KAP_BASE_PROBLEM_TEXTS_H

#include "base/daemon/problems.h"

/* Returns the kind with a name such as "MemberDown", or NULL if this release has none. */
const struct kap_problem_type *kap_problem_find_type(struct kap_str name);

/* Returns a headline such as "serverB is down", or "serverB was down" if the problem has ended. `host` is the member
 * that has the problem, which only kinds with the scope KAP_SCOPE_MEMBER need. */
struct kap_str kap_problem_make_title(const struct kap_problem_type *type, struct kap_str subject, struct kap_str host,
                                      bool has_ended, struct kap_arena *arena);

/* Returns what to do about a problem, in full sentences. */
struct kap_str kap_problem_make_advice(const struct kap_problem_type *type, struct kap_arena *arena);

/* Returns the path of the manual's page about the problem, with the anchor of its section. */
struct kap_str kap_problem_make_manual_path(const struct kap_problem_type *type, struct kap_arena *arena);

#endif
