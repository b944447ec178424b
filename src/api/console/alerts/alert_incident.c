/* Groups and filters selected alerts by incident, which is a group of alerts with a probable common cause
 * (alert_incident.h). The incidents themselves are determined by alerts/incidents/incidents.h. If `api->incidents` is
 * NULL, each alert counts as having none. */
#include "api/console/alerts/alert_incident.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* An item with its incident (or NULL), for sorting. */
struct grouped_item {
    struct alert_item item;
    const struct kap_incident *incident;
};

/* Returns the sort rank of a state. Unacknowledged alerts come first, and those that have ended last. */
static int get_state_rank(enum kap_alert_state state)
{
    static const int ranks[] = {
        [KAP_ALERT_UNACKNOWLEDGED] = 0, [KAP_ALERT_ACKNOWLEDGED] = 1, [KAP_ALERT_SILENCED] = 2, [KAP_ALERT_ENDED] = 3
    };
    return ranks[state];
}

/* Returns a sort key by which the longest open alert, or the most recently ended one, comes first. */
static int64_t get_time_key(const struct alert_item *it)
{
    return it->state == KAP_ALERT_ENDED ? -it->alert->ended_ns : it->alert->open_ns;
}

/* Orders items by the address of their incident, and within an incident the most urgent first. */
static int compare_grouped_items(const void *x, const void *y)
{
    const struct grouped_item *a = x, *b = y;
    if (a->incident != b->incident)
        return (uintptr_t)a->incident < (uintptr_t)b->incident ? -1 : 1;
    if (a->item.state != b->item.state)
        return get_state_rank(a->item.state) - get_state_rank(b->item.state);
    if (a->item.level != b->item.level && a->item.state != KAP_ALERT_ENDED)
        return a->item.level > b->item.level ? -1 : 1;
    if (get_time_key(&a->item) != get_time_key(&b->item))
        return get_time_key(&a->item) < get_time_key(&b->item) ? -1 : 1;
    return kap_str_cmp(a->item.alert->id, b->item.alert->id);
}

/* Locks the incidents, unless the selection already holds the lock or the server has none. */
static void lock_incidents(struct alert_selection *s)
{
    if (s->api->incidents && !s->holds_incidents_lock)
        kap_incidents_lock(s->api->incidents);
    s->holds_incidents_lock = s->api->incidents != NULL;
}

struct alert_row *alert_group_by_incident(struct alert_selection *s, size_t *ret_n)
{
    KAP_AUTO_FREE struct grouped_item *v = KAP_ARRAY(struct grouped_item, s->n + 1);
    struct alert_row *rows = KAP_ARENA_ARRAY(s->arena, struct alert_row, s->n + 1);
    size_t n = 0;
    lock_incidents(s);
    for (size_t i = 0; i < s->n; i++)
        v[i] = (struct grouped_item){ s->items[i], s->holds_incidents_lock
                                                       ? kap_incidents_of(s->api->incidents, s->items[i].alert)
                                                       : NULL };
    qsort(v, s->n, sizeof *v, compare_grouped_items);
    for (size_t i = 0; i < s->n; i++) {
        s->items[i] = v[i].item;
        const bool is_first = i == 0 || !v[i].incident || v[i].incident != v[i - 1].incident;
        n += is_first;
        if (is_first)
            rows[n - 1] = (struct alert_row){ .items = &s->items[i], .incident = v[i].incident };
        rows[n - 1].n++;
    }
    *ret_n = n;
    return rows;
}

enum kap_level alert_find_open_level(const struct alert_row *row)
{
    enum kap_level highest[KAP_ALERT_SILENCED + 1] = { KAP_LEVEL_OK };
    for (size_t i = 0; i < row->n; i++)
        highest[row->items[i].state] = KAP_MAX(highest[row->items[i].state], row->items[i].level);
    const enum kap_level level = KAP_MAX(highest[KAP_ALERT_UNACKNOWLEDGED], highest[KAP_ALERT_ACKNOWLEDGED]);
    return level != KAP_LEVEL_OK ? level : highest[KAP_ALERT_SILENCED];
}

void alert_write_tally(const struct alert_row *row, struct kap_json *j)
{
    size_t counts[KAP_ALERT_SILENCED + 1] = { 0 };
    int64_t last_opened_ns = 0;
    for (size_t i = 0; i < row->n; i++) {
        counts[row->items[i].state]++;
        last_opened_ns = KAP_MAX(last_opened_ns, row->items[i].alert->timestamps.began_ns);
    }
    if (last_opened_ns)
        kap_json_member_time(j, "last-opened", last_opened_ns);
    kap_json_member_u64(j, "open", row->n - counts[KAP_ALERT_ENDED]);
    kap_json_member_u64(j, "acknowledged", counts[KAP_ALERT_ACKNOWLEDGED]);
    kap_json_member_u64(j, "silenced", counts[KAP_ALERT_SILENCED]);
    kap_json_member_cstr(j, "open-level", kap_level_name(alert_find_open_level(row)));
}

bool alert_is_incident_id(struct kap_str key)
{
    size_t i = 0;
    while (i < key.n && kap_hex_digit(key.p[i]) >= 0)
        i++;
    return i == key.n && key.n == KAP_INCIDENT_ID_LEN;
}

enum kap_status alert_keep_incident(struct alert_selection *s, struct kap_str id, struct kap_error *err)
{
    size_t n = 0;
    lock_incidents(s);
    const struct kap_incident *in = s->holds_incidents_lock ? kap_incidents_find(s->api->incidents, id) : NULL;
    if (!in)
        return kap_fail(err, KAP_ENOTFOUND, "there is no incident \"%.*s\"", KAP_STR_ARG(id));
    for (size_t i = 0; i < s->n; i++)
        if (kap_incidents_of(s->api->incidents, s->items[i].alert) == in)
            s->items[n++] = s->items[i];
    s->n = n;
    return KAP_OK;
}

/* A search for the open alerts of one incident. */
struct incident_search {
    const struct kap_incidents *all;
    /* The incident of `alert`, or NULL if it is not known. */
    const struct kap_incident *incident;
    /* The alert from which the search starts. */
    const struct kap_listed_alert *alert;
    void (*fn)(void *ctx, const struct kap_listed_alert *a);
    void *ctx;
};

static void report_if_in_incident(void *ctx, const struct kap_listed_alert *a)
{
    const struct incident_search *m = ctx;
    if (!a->ended_ns && (a == m->alert || (m->incident && kap_incidents_of(m->all, a) == m->incident)))
        m->fn(m->ctx, a);
}

void alert_each_of_incident(struct alert_selection *s, const struct kap_listed_alert *alert,
                            void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx)
{
    lock_incidents(s);
    struct incident_search m = { s->api->incidents,
                                 s->holds_incidents_lock ? kap_incidents_of(s->api->incidents, alert) : NULL, alert, fn,
                                 ctx };
    kap_listing_each(s->listing, report_if_in_incident, &m);
}
