/* Implements rolling_upgrade.h, which keeps new features of definitions from members that would misread them. */
#include "cluster/membership/rolling_upgrade.h"

#include "alerts/notify/match_terms.h"
#include "alerts/silences/time_window.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "cluster/membership/cluster_impl.h"
#include "lang/tick/lex.h"

#include <strings.h>

/* --- The versions of the members --- */

#define POLL_NS (20 * KAP_MS)

/* The argument and the results of survey_versions(). */
struct survey {
    const struct kap_cluster *cluster;
    uint32_t protocol;
    bool is_supported_by_all, awaits_member;
};

static void survey_versions(void *arg)
{
    struct survey *s = arg;
    const struct kap_cluster *c = s->cluster;
    s->is_supported_by_all = kap_cluster_supports_protocol(c, s->protocol);
    s->awaits_member = kap_clock_mono(c->opts.clock) < c->grace_until_ns &&
                       !kap_cluster_supports_protocol(c, KAP_RPC_PROTOCOL_MIN);
}

/* An upgraded member reads its load directory and accepts posts before it has connected to the others. */
bool kap_cluster_find_older_member(struct kap_cluster *cluster, uint32_t protocol)
{
    struct survey s = { cluster, protocol };
    while (kap_loop_call(cluster->opts.loop, survey_versions, &s) && s.awaits_member)
        kap_sleep(POLL_NS);
    return !s.is_supported_by_all && kap_cluster_has_older_member(cluster, protocol);
}

/* --- Definitions --- */

/* The first protocols between members whose releases know the features. */
enum { AWAY_PROTOCOL = 8, TERMS_PROTOCOL = 9, FORWARD_PROTOCOL = 9 };

#define TERMS "a match of terms, instead of an expression such as \"team\" == 'db',"

/* Returns whether a script calls forward() after alertmanager(). A user-defined function may have an option of that
 * name too. */
static bool calls_forward(struct kap_str script)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_lexer lexer;
    bool follows_dot = false, has_alertmanager = false;
    for (kap_lexer_init(&lexer, script, arena); !lexer.done;) {
        const struct kap_tick_token token = kap_lexer_next(&lexer);
        if (follows_dot && has_alertmanager && kap_str_is_nocase(token.text, "forward"))
            return true;
        has_alertmanager |= follows_dot && kap_str_is_nocase(token.text, "alertmanager");
        follows_dot = token.type == KAP_TOKEN_DOT;
    }
    return false;
}

/* A use of a key that earlier releases misread. */
static const struct feature {
    enum kap_definition_kind kind;
    uint32_t protocol;
    const char *key;
    /* Returns whether a text under that key uses the feature. If it is NULL, any value does. */
    bool (*is_used_by)(struct kap_str text);
    const char *description;
} features[] = {
    { KAP_DEFINITION_ON_CALL, AWAY_PROTOCOL, "away", NULL, "\"away\"" },
    { KAP_DEFINITION_ON_CALL, AWAY_PROTOCOL, "hours", kap_windows_have_span, "a range of hours over several days" },
    { KAP_DEFINITION_ON_CALL, TERMS_PROTOCOL, "match", kap_match_is_terms, TERMS },
    { KAP_DEFINITION_HANDLER, TERMS_PROTOCOL, "match", kap_match_is_terms, TERMS },
    { KAP_DEFINITION_HANDLER, FORWARD_PROTOCOL, "forward", NULL, "the option forward" },
    { KAP_DEFINITION_TASK, FORWARD_PROTOCOL, "script", calls_forward, "alertmanager().forward()" },
    { KAP_DEFINITION_TEMPLATE, FORWARD_PROTOCOL, "script", calls_forward, "alertmanager().forward()" },
};

/* Returns whether the value of `key`, or anything in it, uses the feature. */
static bool uses_feature(const struct feature *f, const char *key, json_t *value)
{
    if ((json_is_string(value) || json_is_boolean(value)) && strcasecmp(key, f->key) == 0)
        return !f->is_used_by || f->is_used_by(kap_json_text(value));
    for (size_t i = 0; i < json_array_size(value); i++)
        if (uses_feature(f, key, json_array_get(value, i)))
            return true;
    for (void *it = json_object_iter(value); it; it = json_object_iter_next(value, it))
        if (uses_feature(f, json_object_iter_key(it), json_object_iter_value(it)))
            return true;
    return false;
}

enum kap_status kap_cluster_check_members_support(struct kap_cluster *cluster, enum kap_definition_kind kind,
                                                  json_t *json, struct kap_error *err)
{
    for (const struct feature *f = features; cluster && f < features + KAP_COUNT(features); f++)
        if (f->kind == kind && uses_feature(f, "", json) && kap_cluster_find_older_member(cluster, f->protocol))
            return kap_fail(err, KAP_ESTATE, "%s works once all members are upgraded", f->description);
    return KAP_OK;
}

static bool has_new_features(enum kap_definition_kind kind)
{
    for (const struct feature *f = features; f < features + KAP_COUNT(features); f++)
        if (f->kind == kind)
            return true;
    return false;
}

enum kap_status kap_cluster_check_members_support_text(struct kap_cluster *cluster, enum kap_definition_kind kind,
                                                       struct kap_str text, struct kap_error *err)
{
    json_auto_t *json = has_new_features(kind) ? json_loadb(text.p, text.n, 0, NULL) : NULL;
    return kap_cluster_check_members_support(cluster, kind, json, err);
}
