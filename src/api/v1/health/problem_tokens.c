/* The health check of named API tokens (problem_checks.h). It reports only tokens with which this member has received
 * requests, because an unused token may simply run out. */
#include "api/v1/health/problem_checks.h"

#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "config/definitions/tokens.h"

/* Refusals cause an alert when they have continued for this long. A single one is usually a person's command. */
#define ALERT_AFTER_REFUSALS_NS (30 * KAP_S)

/* Returns whether the token was used within a tenth of its lifetime. For the default of 90 days, that includes the
 * token of a weekly job. */
static bool is_in_use(const struct kap_token *t, int64_t now_ns)
{
    return t->use.last_ns && now_ns - t->use.last_ns < KAP_MAX((t->expires_ns - t->created_ns) / 10, KAP_MINUTE);
}

static void check_token(const struct kap_token *t, int64_t now_ns, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf expiry = { 0 };
    const int64_t left_ns = t->expires_ns - now_ns;
    if (left_ns / KAP_S > KAP_EXPIRES_SOON_S || !t->use.last_ns)
        return;
    const struct kap_str subject = kap_str(kap_arena_printf(arena, "%s/%s", t->user.name.p, t->name.p));
    kap_time_rfc3339nano(&expiry, t->expires_ns);
    if (left_ns <= 0 && t->use.refused_since_ns && now_ns - t->use.last_ns < KAP_TOKEN_REFUSAL_GAP_NS) {
        kap_problem_raise(KAP_PROBLEM_TOKEN_REFUSED, subject,
                          "requests with the token %s of user %s are refused, because it has expired at %s", t->name.p,
                          t->user.name.p, expiry.p);
        if (t->use.last_ns - t->use.refused_since_ns >= ALERT_AFTER_REFUSALS_NS)
            kap_problem_limit_delay(KAP_PROBLEM_TOKEN_REFUSED, subject, 0);
    }
    /* This problem continues after the expiry, because its end would be sent as a recovery. */
    if (!is_in_use(t, now_ns))
        return;
    kap_problem_raise(KAP_PROBLEM_TOKEN_EXPIRES, subject, "the token %s of user %s is in use, and %s at %s", t->name.p,
                      t->user.name.p, left_ns > 0 ? "expires" : "has expired", expiry.p);
    /* A token that was created for a few days must not cause an alert with its first request. */
    if (left_ns < now_ns - t->created_ns)
        kap_problem_limit_delay(KAP_PROBLEM_TOKEN_EXPIRES, subject, 0);
}

void kap_problems_check_tokens(const struct kap_api *api)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_token *tokens = NULL;
    const size_t n = api->users ? kap_tokens_list(api->users, &(struct kap_token_filter){ 0 }, arena, &tokens) : 0;
    for (size_t i = 0; i < n; i++)
        check_token(&tokens[i], kap_clock_wall(api->clock), arena);
}
