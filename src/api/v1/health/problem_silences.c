/* The health check of silences (problem_checks.h). It warns about one that can match nothing, because its author
 * expects a quiet maintenance, and about one that mutes everything, because nobody is paged while it applies. */
#include "api/v1/health/problem_checks.h"

#include "alerts/silences/mistakes.h"
#include "alerts/silences/silences.h"
#include "config/definitions/silences.h"

static void check_silence(void *ctx, const struct kap_silence *s)
{
    const int64_t now_ns = *(const int64_t *)ctx;
    KAP_AUTO_BUF struct kap_buf mistake = { 0 }, subject = { 0 };
    if (s->expires_ns <= now_ns)
        return;
    if (kap_silence_describe_no_match(s, &mistake) ||
        (kap_silence_is_active_at(s, now_ns) && kap_silence_describe_match_all(s, &mistake))) {
        kap_buf_addf(&subject, "silence %.*s", KAP_STR_ARG(s->id));
        kap_problem_raise(KAP_PROBLEM_DEFINITION_SUSPECT, kap_buf_str(&subject), "the %s may be a mistake: %s",
                          subject.p, mistake.p);
    }
}

void kap_problems_check_silences(const struct kap_api *api)
{
    int64_t now_ns = kap_clock_wall(api->clock);
    if (api->silences)
        kap_silences_each(kap_stored_silences_registry(api->silences), check_silence, &now_ns);
}
