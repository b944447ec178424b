/* The health check of the logins of programs (problem_checks.h). It reports senders that are locked out, and tokens
 * that are about to expire. Both need a request at this member, because an unused token may simply run out. */
#include "api/v1/health/problem_checks.h"

#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "config/definitions/sender_logins.h"
#include "config/definitions/tokens.h"

/* Refusals cause an alert when they have continued for this long. A single one is usually a person's command. */
#define ALERT_AFTER_REFUSALS_NS (30 * KAP_S)

/* Returns "the site" or "user NAME". */
static const char *describe_user(struct kap_str name, struct kap_arena *arena)
{
    return kap_str_is(name, KAP_TOKEN_SITE) ? "the site" : kap_arena_printf(arena, "user %s", name.p);
}

static void report_locked_out(const struct kap_locked_out_sender *s, struct kap_arena *arena)
{
    const enum kap_problem_kind kind = s->token.n ? KAP_PROBLEM_TOKEN_REFUSED : KAP_PROBLEM_PASSWORD_REFUSED;
    const struct kap_str subject = s->token.n ? kap_str(kap_arena_printf(arena, "%s/%s", s->user.p, s->token.p))
                                              : s->user;
    kap_problem_raise(kind, subject, "requests with the %s%s of %s are refused, because %s",
                      s->token.n ? "token " : "password", s->token.p, describe_user(s->user, arena), s->reason);
    if (s->refused_for_ns >= ALERT_AFTER_REFUSALS_NS)
        kap_problem_limit_delay(kind, subject, 0);
}

/* The problem continues after the expiry, because its end would be sent as a recovery. That of a replaced secret ends
 * by itself when the senders have the new one. */
static void check_expiry(const struct kap_token *t, int64_t now_ns, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf expiry = { 0 };
    const int64_t left_ns = t->expires_ns - now_ns;
    if (left_ns / KAP_S > KAP_EXPIRES_SOON_S || !kap_token_is_in_use(t, now_ns))
        return;
    const struct kap_str subject = kap_str(kap_arena_printf(arena, "%s/%s", t->user.name.p, t->name.p));
    kap_time_rfc3339nano(&expiry, t->expires_ns);
    kap_problem_raise(KAP_PROBLEM_TOKEN_EXPIRES, subject, "the %s %s of %s is in use, and %s at %s",
                      t->replaced_ns ? "old secret of the token" : "token", t->name.p,
                      describe_user(t->user.name, arena), left_ns > 0 ? "expires" : "has expired", expiry.p);
    /* A token that was created for a few days must not cause an alert with its first request. */
    if (left_ns < now_ns - kap_token_get_start_ns(t))
        kap_problem_limit_delay(KAP_PROBLEM_TOKEN_EXPIRES, subject, 0);
}

void kap_problems_check_tokens(const struct kap_api *api)
{
    if (!api->users)
        return;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const int64_t now_ns = kap_clock_wall(api->clock);
    struct kap_locked_out_sender *senders;
    struct kap_token *tokens;
    const size_t nsenders = kap_sender_logins_list_locked_out(api->users, now_ns, arena, &senders);
    const size_t ntokens = kap_tokens_list(api->users, &(struct kap_token_filter){ 0 }, arena, &tokens);
    for (size_t i = 0; i < nsenders; i++)
        report_locked_out(&senders[i], arena);
    for (size_t i = 0; i < ntokens; i++)
        check_expiry(&tokens[i], now_ns, arena);
}
