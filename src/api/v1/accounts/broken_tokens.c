/* Implements broken_tokens.h. */
#include "api/v1/accounts/broken_tokens.h"

#include "api/v1/forwarding/fan_out.h"
#include "base/encoding/json_member.h"
#include "base/time/gotime.h"

enum { NAMED_MAX = 10 }; /* The size of a header is limited. */

/* Raises the time of the last use of each token to that in another member's response to GET /tokens. */
static void merge_last_uses(const struct kap_user_tokens *all, const json_t *response)
{
    const json_t *list = json_object_get(response, "tokens");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *other = json_array_get(list, i);
        int64_t used_ns;
        if (!kap_str_eq(kap_json_get_str(other, "user"), all->user.name) ||
            kap_time_parse_rfc3339(kap_json_get_str(other, "last-used"), &used_ns, NULL) != KAP_OK)
            continue;
        for (size_t k = 0; k < all->n; k++)
            if (kap_str_eq(all->v[k].name, kap_json_get_str(other, "name")))
                all->v[k].last_used_ns = KAP_MAX(all->v[k].last_used_ns, used_ns);
    }
}

struct kap_user_tokens kap_api_collect_tokens(const struct kap_api *api, struct kap_request *rq, struct kap_str name)
{
    const bool is_sso = false;
    struct kap_user_tokens all = { .n = 0 };
    if (kap_users_get(api->users, name, kap_request_arena(rq), &all.user, NULL) != KAP_OK)
        return all;
    all.n = kap_tokens_list(api->users, &(struct kap_token_filter){ .user = name, .is_sso = &is_sso },
                            kap_request_arena(rq), &all.v);
    if (all.n == 0)
        return all;
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_fan_out(api, rq, KAP_STR(KAP_HTTP_BASE "/tokens"),
                                                                        KAP_STR(""));
    for (size_t i = 0; i < others.n; i++)
        merge_last_uses(&all, others.v[i].json);
    return all;
}

/* Adds a warning that names the tokens which a deleted user has created for the site, because that person may still
 * know their secrets. */
static void reply_site_tokens(struct kap_request *rq, const struct kap_user_tokens *before, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    size_t n = 0;
    for (size_t i = 0; i < before->n; i++) {
        const struct kap_token *t = &before->v[i];
        if (kap_token_is_of_site(t) && !t->replaced_ns && t->expires_ns > now_ns && n++ < NAMED_MAX)
            kap_buf_addf(&names, "%s%s", names.n ? ", " : "", t->name.p);
    }
    if (n > NAMED_MAX)
        kap_buf_addf(&names, " and %zu more", n - NAMED_MAX);
    if (n)
        kap_reply_header(rq, "X-Kapacitor-Warning",
                         kap_arena_printf(kap_request_arena(rq),
                                          "%s has created tokens of the site, which stay valid: %s; replace their "
                                          "secrets with 'kapacitor token rotate NAME'",
                                          before->user.name.p, names.p));
}

void kap_reply_broken_tokens(const struct kap_api *api, struct kap_request *rq, const struct kap_user_tokens *before,
                             const struct kap_user *after)
{
    const int64_t now_ns = kap_clock_wall(api->clock);
    const unsigned lost = kap_user_expand_permissions(&before->user) &
                          ~(after ? kap_user_expand_permissions(after) : 0);
    const char *effect = after ? "lose permissions" : "have been deleted";
    KAP_AUTO_BUF struct kap_buf names = { 0 }, text = { 0 };
    size_t nused = 0, nunused = 0;
    for (size_t i = 0; i < before->n; i++) {
        const struct kap_token *t = &before->v[i];
        if (t->expires_ns <= now_ns || kap_token_is_of_site(t) || !(kap_user_expand_permissions(&t->user) & lost))
            continue;
        if (!kap_token_is_in_use(t, now_ns))
            nunused++;
        else if (nused++ < NAMED_MAX)
            kap_buf_addf(&names, "%s%s", names.n ? ", " : "", t->name.p);
    }
    if (nused > NAMED_MAX)
        kap_buf_addf(&names, " and %zu more", nused - NAMED_MAX);
    if (nused)
        kap_buf_addf(&text, "programs use these tokens of %s, which %s: %s", before->user.name.p, effect, names.p);
    if (nunused)
        kap_buf_addf(&text, "%stokens that no member has seen lately %s: %zu", nused ? "; " : "", effect, nunused);
    if (text.n)
        kap_reply_header(rq, "X-Kapacitor-Warning", text.p);
    if (!after)
        reply_site_tokens(rq, before, now_ns);
}
