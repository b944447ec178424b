/* Logs the violated invariants of a release (invariant.h). */
#include "base/logging/invariant.h"

#include "base/logging/log.h"

void kap_invariant_log_violation(atomic_bool *is_logged, const char *condition, const char *file, int line)
{
    if (!atomic_exchange(is_logged, true))
        kap_log(KAP_LOG_ERROR, "server",
                "an internal check has failed, and the server continues; please report this bug",
                kap_kv_s("condition", condition), kap_kv_s("file", file), kap_kv_i("line", line));
}
