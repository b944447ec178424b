/* Forwards a client's request to other members of the cluster (proxy.h). This file chooses the members and turns their
 * responses into the client's. proxy_rpc.c makes the calls. */
#include "api/v1/forwarding/proxy.h"

#include "api/v1/forwarding/fan_out.h"
#include "api/v1/forwarding/proxy_rpc.h"
#include "base/memory/mem.h"
#include "cluster/membership/peers.h"
#include "stream/engine/engine.h"

static bool may_forward(const struct kap_api *api, const struct kap_request *rq)
{
    return api->proxy && !kap_request_is_from_member(rq);
}

/* Sends another member's response to the client, and releases its body. */
static void relay_response(struct kap_request *rq, struct kap_api_response *a)
{
    const char *type = a->content_type[0] ? kap_arena_strdup(kap_request_arena(rq), a->content_type) : NULL;
    if (a->is_streamed) {
        a->stream.content_type = type;
        kap_reply_stream(rq, a->status, &a->stream);
    } else if (a->body.n == 0) {
        kap_reply(rq, a->status);
    } else {
        kap_buf_reset(kap_request_out(rq));
        kap_buf_add(kap_request_out(rq), kap_buf_str(&a->body));
        kap_reply_body(rq, a->status, type);
    }
    kap_buf_done(&a->body);
}

bool kap_proxy_for_task(const struct kap_api *api, struct kap_request *rq, struct kap_str task)
{
    kap_uuid member;
    struct kap_api_response a = { 0 };
    struct kap_error err;
    if (!may_forward(api, rq) || kap_engine_is_executing(api->engine, task) ||
        !kap_proxy_find_replica(api->proxy, task, member))
        return false;
    if (kap_proxy_call_member(api->proxy, member, rq, &a, &err) != KAP_OK)
        return false; /* The member did not respond, so the caller responds with what is known locally. */
    relay_response(rq, &a);
    return true;
}

bool kap_proxy_to_any(const struct kap_api *api, struct kap_request *rq)
{
    kap_uuid members[KAP_MEMBERS_MAX];
    struct kap_error err;
    const size_t n = may_forward(api, rq) ? kap_peers_list_reachable(api->peers, members, KAP_MEMBERS_MAX) : 0;
    for (size_t i = 0; i < n; i++) {
        struct kap_api_response a = { 0 };
        if (kap_proxy_call_member(api->proxy, members[i], rq, &a, &err) != KAP_OK)
            continue;
        if (a.status / 100 == 2) {
            relay_response(rq, &a);
            return true;
        }
        kap_buf_done(&a.body);
    }
    return false;
}

void kap_proxy_to_all(const struct kap_api *api, struct kap_request *rq)
{
    struct kap_member_responses all = kap_repeat_on_all(api, rq);
    kap_member_responses_done(&all);
}

/* Returns the text between the brackets of {"key": [..]}, without surrounding white space. The result is empty if the
 * body has no list. */
static struct kap_str find_list_entries(struct kap_str body)
{
    const char *from = memchr(body.p, '[', body.n), *to = from ? memrchr(body.p, ']', body.n) : NULL;
    return to ? kap_str_trim(kap_strn(from + 1, (size_t)(to - from - 1))) : KAP_STR("");
}

/* The entries are inserted as text before the closing bracket, with the indentation of the local response. */
void kap_proxy_append_lists(const struct kap_api *api, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_repeat_on_all(api, rq);
    for (size_t i = 0; i < others.n; i++) {
        const struct kap_str more = others.v[i].status == 200 ? find_list_entries(kap_buf_str(&others.v[i].body))
                                                              : KAP_STR("");
        if (more.n > 0) {
            kap_buf_adds(&all, all.n ? ",\n        " : "");
            kap_buf_add(&all, more);
        }
    }
    struct kap_buf *out = kap_request_out(rq);
    const struct kap_str mine = kap_buf_str(out);
    const char *end = all.n > 0 ? memrchr(mine.p, ']', mine.n) : NULL;
    if (!end)
        return;
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    size_t head = (size_t)(end - mine.p);
    while (head > 0 && (mine.p[head - 1] == ' ' || mine.p[head - 1] == '\n'))
        head--;
    kap_buf_addn(&whole, mine.p, head);
    kap_buf_adds(&whole, find_list_entries(mine).n ? ",\n        " : "\n        ");
    kap_buf_add(&whole, kap_buf_str(&all));
    kap_buf_adds(&whole, "\n    ");
    kap_buf_addn(&whole, end, mine.n - (size_t)(end - mine.p));
    kap_buf_reset(out);
    kap_buf_add(out, kap_buf_str(&whole));
}
