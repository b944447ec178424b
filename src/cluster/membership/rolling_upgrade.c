/* Implements rolling_upgrade.h with a table of the features that the previous release lacks. */
#include "cluster/membership/rolling_upgrade.h"

#include "alerts/silences/time_window.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "cluster/membership/cluster_impl.h"
#include "stream/runtime/supplements.h"

#define POLL_NS (20 * KAP_MS)

/* --- Features --- */

static bool has_cron(const json_t *heartbeat)
{
    return json_object_get(heartbeat, "cron") != NULL;
}

static bool has_monthly_window(const json_t *silence)
{
    const json_t *windows = json_object_get(silence, "windows");
    struct kap_window w;
    for (size_t i = 0; i < json_array_size(windows); i++)
        if (kap_window_read(json_array_get(windows, i), &w, NULL) == KAP_OK && w.days > KAP_WINDOW_WEEKDAYS)
            return true;
    return false;
}

/* Such a matcher also spares the alerts that are addressed to a team, which the previous release would mute. */
static bool excludes_team(const json_t *silence)
{
    const json_t *matchers = json_object_get(silence, "matchers");
    for (size_t i = 0; i < json_array_size(matchers); i++) {
        const json_t *m = json_array_get(matchers, i);
        if (json_is_true(json_object_get(m, "isTerm")) && json_is_false(json_object_get(m, "isEqual")) &&
            kap_str_is(kap_json_get_str(m, "name"), "team"))
            return true;
    }
    return false;
}

static bool is_absence(const json_t *definition)
{
    return json_object_get(definition, "person") && !json_object_get(definition, "schedule");
}

static bool is_succession(const json_t *definition)
{
    return json_object_get(definition, "successor") != NULL;
}

static const struct feature {
    enum kap_definition_kind kind;
    /* The first protocol whose members know the feature. */
    uint32_t protocol;
    bool (*is_used_by)(const json_t *definition);
    const char *description;
} features[] = {
    { KAP_DEFINITION_HEARTBEAT, 10, has_cron, "a heartbeat with cron" },
    { KAP_DEFINITION_SILENCE, 10, has_monthly_window, "a silence on a day such as \"2nd tue\"" },
    { KAP_DEFINITION_SILENCE, 10, excludes_team, "a silence with team!= or team!~" },
    { KAP_DEFINITION_ON_CALL, 10, is_absence, "an absence" },
    { KAP_DEFINITION_ON_CALL, 10, is_succession, "a successor" },
};

/* --- The versions of the members --- */

/* The argument and the results of survey_members(). */
struct survey {
    const struct kap_cluster *cluster;
    uint32_t protocol;
    bool has_older_member, awaits_member;
};

static void survey_members(void *arg)
{
    struct survey *s = arg;
    const struct kap_cluster *c = s->cluster;
    s->awaits_member = false;
    for (size_t i = 1; i < kap_members_count(c->members); i++) {
        struct kap_rpc_version version;
        if (kap_rpc_net_version(c->rpc, kap_str(kap_members_at(c->members, i)->id), &version))
            s->has_older_member |= version.max < s->protocol;
        else
            s->awaits_member = kap_clock_mono(c->opts.clock) < c->grace_until_ns;
    }
}

void kap_cluster_update_snapshot_format(const struct kap_cluster *cluster)
{
    struct survey s = { cluster, KAP_RPC_PROTOCOL_MAX, false, false };
    survey_members(&s);
    kap_saving_set_has_older_reader(s.has_older_member);
}

/* An upgraded member reads its load directory before it has connected to the others, so this waits for them. */
static bool has_older_member(struct kap_cluster *cluster, uint32_t protocol)
{
    struct survey s = { cluster, protocol, false, false };
    while (kap_loop_call(cluster->opts.loop, survey_members, &s) && s.awaits_member && !s.has_older_member)
        kap_sleep(POLL_NS);
    return s.has_older_member;
}

enum kap_status kap_cluster_check_members_can_read(struct kap_cluster *cluster, enum kap_definition_kind kind,
                                                   struct kap_str json, struct kap_error *err)
{
    for (const struct feature *f = features; f < features + KAP_COUNT(features); f++) {
        json_auto_t *definition = f->kind == kind ? json_loadb(json.p, json.n, JSON_ALLOW_NUL, NULL) : NULL;
        if (definition && f->is_used_by(definition) && has_older_member(cluster, f->protocol))
            return kap_fail(err, KAP_ESTATE, "%s works once all members are upgraded", f->description);
    }
    return KAP_OK;
}
