/* Supplies what a notification needs beside its event: the URL of a web console that is up, the facts about the alert's
 * rule from the task's script, and the token for action links. An action link is a signed link that acknowledges or
 * silences an alert without a login. Notifications are built on the threads of the dispatcher, so this state has its
 * own locks. internal/notifications.h and alerts.h document the exported functions. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/notify/content/link.h"
#include "alerts/state/table/receivers.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/time/duration.h"
#include "config/definitions/action_links.h"
#include "config/definitions/overrides.h"
#include "tasks/rule_facts.h"

#define STORE_RETRY_NS KAP_MINUTE /* Pause after the store has refused a key. */

void alerts_links_new(struct kap_alerts *a)
{
    const struct kap_config_http *http = kap_config_section(a->opts.config, "http");
    const struct kap_config_alert *alert = kap_config_section(a->opts.config, "alert");
    kap_mutex_init(&a->links.lock, "alerts/alerts_links:links");
    kap_mutex_init(&a->scripts.lock, "alerts/alerts_links:scripts");
    a->links.arena = kap_arena_new_small();
    a->links.consoles = kap_console_urls(http->console_url, a->links.arena);
    a->links.has_action_links = alert->answer_links;
}

void alerts_links_free(struct kap_alerts *a)
{
    if (!a->links.arena)
        return;
    kap_arena_free(a->links.arena);
    kap_mutex_destroy(&a->links.lock);
    kap_mutex_destroy(&a->scripts.lock);
}

void alerts_links_update_members(struct kap_alerts *a)
{
    unsigned down = 0;
    for (size_t i = 0; i < a->links.consoles.n && a->cluster; i++)
        if (kap_cluster_is_down_at(a->cluster, kap_url_split(a->links.consoles.v[i]).address))
            down |= 1U << i;
    atomic_store(&a->links.down, down);
}

/* --- The scripts of tasks --- */

void kap_alerts_set_scripts(struct kap_alerts *a, struct kap_tasks *tasks)
{
    kap_lock(&a->scripts.lock);
    a->scripts.tasks = tasks;
    kap_unlock(&a->scripts.lock);
}

void alerts_find_rule_facts(void *ctx, const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret)
{
    struct kap_alerts *a = ctx;
    const struct kap_str texts = a->overrides ? kap_overrides_get_default_texts(a->overrides) : KAP_STR("report");
    ret->uses_classic_texts = kap_str_is(texts, "classic");
    ret->has_mentions_in_data = a->overrides && kap_str_is(kap_overrides_get_mentions_in_data(a->overrides), "notify");
    if (!ret->wants_templates && (ret->uses_classic_texts || kap_event_has_labels(ev)))
        return;
    kap_lock(&a->scripts.lock);
    if (a->scripts.tasks)
        kap_tasks_find_rule_facts(a->scripts.tasks, NULL, ev, arena, ret);
    kap_unlock(&a->scripts.lock);
}

/* --- Tokens of action links --- */

/* Sets which alerts the link of a notification acts on. Returns false if there are none. */
static bool set_link_scope(const struct kap_alerts *a, const struct kap_link_env *links, const struct kap_event *ev,
                           struct kap_action_link *link)
{
    struct kap_message_scope message;
    if (!links->is_summary || links->is_incident) {
        link->scope = links->is_incident ? KAP_LINK_INCIDENT : KAP_LINK_ALERT;
        link->alert = kap_action_link_alert(ev->topic, ev->id);
        return true;
    }
    if (!kap_topics_get_message_scope(a->topics, links->handler, links->events, links->nevents, &message))
        return false;
    link->scope = KAP_LINK_MESSAGE;
    link->alert = message.key;
    link->first_ms = message.first_ms;
    link->last_ms = message.last_ms;
    return true;
}

/* Writes the signed token for the action links of an event to `ret`. Returns false if there is no store for the keys,
 * or no handler ID, as in the test of a handler. */
static bool make_token(void *ctx, const struct kap_link_env *links, const struct kap_event *ev, char *ret)
{
    struct kap_alerts *a = ctx;
    const int64_t now_ns = kap_clock_wall(a->opts.clock);
    struct kap_action_link link = { .receiver = kap_action_link_receiver(links->handler) };
    if (!set_link_scope(a, links, ev, &link))
        return false;
    kap_lock(&a->links.lock);
    struct kap_users *users = links->handler.n ? a->links.users : NULL;
    if (users) {
        link.state = link.scope == KAP_LINK_MESSAGE
                         ? kap_action_link_get_uses(users, &link)
                         : kap_action_link_get_state(users, a->silences, a->topics, ev->topic, ev->id, now_ns);
        if (!kap_action_link_sign(users, &link, now_ns / KAP_S, ret))
            a->links.has_new_key = true;
    }
    kap_unlock(&a->links.lock);
    return users != NULL;
}

void alerts_links_fill_env(struct kap_alerts *a, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    const unsigned down = atomic_load(&a->links.down);
    const bool for_people = type->deliver == KAP_DELIVER_NEWEST;
    ret->console_url = a->console_url;
    for (size_t i = a->links.consoles.n; i-- > 0;)
        if (!(down >> i & 1))
            ret->console_url = a->links.consoles.v[i];
    ret->links = (struct kap_link_env){ .consoles = a->links.consoles,
                                        .down_mask = down,
                                        .handler = KAP_STR(""),
                                        .token = for_people && a->links.has_action_links ? make_token : NULL };
}

/* Stores the new keys for signing action links, and blocks until the store has them. Returns in how many milliseconds
 * to try again, or 0 if there is no need. The caller holds `stored_lock`. */
int64_t alerts_links_store(struct kap_alerts *a)
{
    const int64_t now_ns = kap_clock_mono(a->opts.clock);
    struct kap_error err;
    if (!a->links.has_new_key || !a->links.users)
        return 0;
    if (now_ns < a->links.retry_ns)
        return (a->links.retry_ns - now_ns) / KAP_MS + 1;
    a->links.has_new_key = false;
    if (kap_action_link_keys_store(a->links.users, kap_clock_wall(a->opts.clock) / KAP_S, &err) == KAP_OK)
        return 0;
    kap_log(KAP_LOG_WARN, "alert", "links in notifications work on this member only: the store refuses their key",
            kap_kv_s("err", err.msg));
    a->links.has_new_key = true;
    a->links.retry_ns = now_ns + STORE_RETRY_NS;
    return STORE_RETRY_NS / KAP_MS;
}

void kap_alerts_set_link_store(struct kap_alerts *a, struct kap_users *users)
{
    kap_lock(&a->stored_lock); /* The history thread may be about to store a key. */
    kap_lock(&a->links.lock);
    a->links.users = users;
    kap_unlock(&a->links.lock);
    kap_unlock(&a->stored_lock);
}
