#include "api/v1/upgrade.h"

#include "alerts/silences/matcher.h"
#include "cluster/membership/cluster_api.h"
#include "net/rpc/rpc.h"

bool kap_api_refuse_outdated_alerts(const struct kap_api *api, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf why = { 0 }, older = { 0 };
    if (!kap_api_is_waiting(api, false, &why) ||
        !kap_cluster_list_older_members(api->cluster, KAP_RPC_PROTOCOL_ONE_LOG, &older))
        return false;
    kap_reply_error(rq, 503, "%s; the current alerts are at %s", why.p, older.p);
    return true;
}

/* Release 0.3.0 takes these labels for tags, which all alerts lack. */
enum kap_status kap_api_check_silence_labels(const struct kap_api *api, const struct kap_silence *s,
                                             struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf older = { 0 };
    bool has_new_label = false;
    for (size_t i = 0; i < s->nmatchers; i++)
        has_new_label |= kap_str_is(s->matchers[i].name, KAP_ID_LABEL) ||
                         kap_str_is(s->matchers[i].name, KAP_TOPIC_LABEL);
    if (!has_new_label || !kap_cluster_list_older_members(api->cluster, KAP_RPC_PROTOCOL_MARKS, &older))
        return KAP_OK;
    return kap_fail(err, KAP_ESTATE,
                    "silence: the older release at %s would misread a filter by event or topic (" KAP_ID_LABEL
                    ", " KAP_TOPIC_LABEL "): use tags, -event or -topic until all members are upgraded",
                    older.p);
}
