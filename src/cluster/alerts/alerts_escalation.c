/* Notifies the contacts whose turn it is, as the leader: see alerts/notify/escalation.h. */
#include "cluster/alerts/alerts_impl.h"

#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"
#include "stream/runtime/snapshot.h"

#define HELD_BACK_NS (5 * KAP_S) /* silences are looked at again after this time */

/* ---- what contacts were sent; stored beside the states of topics ---- */

#define FORGOTTEN_NS (30 * 24 * KAP_HOUR) /* alerts that nobody ended, as their topic was deleted */
enum { NOTIFIED_VERSION = 1 };

static void key_of(struct kap_str topic, struct kap_str id, struct kap_str contact, struct kap_buf *ret)
{
    kap_buf_addf(ret, "%.*s\n%.*s\n%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(id), KAP_STR_ARG(contact));
}

struct record_key {
    struct kap_str topic, id, contact;
};

/* Of the three, only the event ID may contain a line break. */
static bool split_key(struct kap_str key, struct record_key *ret)
{
    const char *first = key.n ? memchr(key.p, '\n', key.n) : NULL, *last = first ? memrchr(key.p, '\n', key.n) : NULL;
    if (first == last)
        return false;
    *ret = (struct record_key){ kap_strn(key.p, (size_t)(first - key.p)),
                                kap_strn(first + 1, (size_t)(last - first - 1)),
                                kap_strn(last + 1, key.n - (size_t)(last + 1 - key.p)) };
    return true;
}

/* The end of an alert is owed to those who were notified, who may have left the schedule since. */
static void remember_contact(struct kap_alerts *a, struct kap_str topic, struct kap_str contact)
{
    if (kap_str_is(contact, KAP_CONTACT_BEGAN))
        return;
    struct kap_map *all = kap_map_get(a->contacts, topic);
    if (!all) {
        all = kap_map_new();
        (void)kap_map_put(a->contacts, topic, all);
    }
    (void)kap_map_put(all, contact, a);
}

void alerts_notified(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str contact,
                     const struct kap_contact_known *k)
{
    struct kap_alerts *a = ctx;
    KAP_AUTO_BUF struct kap_buf key = { 0 }, blob = { 0 };
    remember_contact(a, topic, contact);
    key_of(topic, id, contact, &key);
    kap_free(kap_map_del(a->notified, kap_buf_str(&key)));
    if (a->db && k->level == KAP_LEVEL_OK) {
        kap_alert_db_drop_state(a->db, KAP_STR(ALERTS_NOTIFIED), kap_buf_str(&key));
    } else if (a->db) {
        struct kap_snap w = kap_snap_writer(&blob, NOTIFIED_VERSION);
        kap_snap_byte(&w, (uint8_t)k->level);
        kap_snap_i64(&w, k->at_ns);
        kap_alert_db_put_state(a->db, KAP_STR(ALERTS_NOTIFIED), kap_buf_str(&key), 0, kap_buf_str(&blob));
    }
}

void alerts_load_notified(struct kap_alerts *a, struct kap_str key, struct kap_str blob)
{
    struct kap_snap r;
    struct record_key parts;
    if (!split_key(key, &parts) || kap_snap_reader(&r, blob, NOTIFIED_VERSION, NULL) != KAP_OK)
        return;
    struct kap_contact_known *k = KAP_NEW(struct kap_contact_known);
    *k = (struct kap_contact_known){ .any = true, .level = (enum kap_level)(kap_snap_get_byte(&r) % 4) };
    k->at_ns = kap_snap_get_i64(&r);
    if (r.bad || kap_clock_wall(a->opts.clock) - k->at_ns > FORGOTTEN_NS) {
        kap_alert_db_drop_state(a->db, KAP_STR(ALERTS_NOTIFIED), key);
        kap_free(k);
        return;
    }
    remember_contact(a, parts.topic, parts.contact);
    kap_free(kap_map_put(a->notified, key, k));
}

/* Another member has notified the contact since the alert has its level. */
static bool was_reported(struct kap_alerts *a, const struct kap_topic_due *d, struct kap_str contact, int64_t *ret_ns)
{
    bool found = false;
    kap_board_lock(a->board);
    const struct kap_board_alert *alert = kap_board_find(a->board, d->topic, d->id);
    for (size_t i = 0; alert && alert->level == d->level && i < alert->ntold && !found; i++) {
        found = kap_str_eq(kap_sym_str(alert->told[i].handler), contact) && alert->told[i].result != KAP_TOLD_GIVEN_UP;
        *ret_ns = alert->told[i].time_ns;
    }
    kap_board_unlock(a->board);
    return found;
}

static struct kap_contact_known record_of(struct kap_alerts *a, const struct kap_topic_due *d, struct kap_str contact)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    const struct kap_contact_known known = kap_topics_contact(a->topics, d->topic, contact, d->id);
    if (known.any)
        return known;
    key_of(d->topic, d->id, contact, &key);
    const struct kap_contact_known *before = kap_map_get(a->notified, kap_buf_str(&key)); /* the start */
    return before ? *before : known;
}

/* Whether the contact was sent the present level of this occurrence, at `since_ns` or later. */
static bool knows(struct kap_alerts *a, const struct kap_topic_due *d, struct kap_str contact, int64_t since_ns)
{
    const struct kap_contact_known k = record_of(a, d, contact);
    int64_t at_ns;
    if (k.any && k.level == d->level && k.at_ns >= record_of(a, d, KAP_STR(KAP_CONTACT_BEGAN)).at_ns)
        return k.at_ns >= since_ns;
    return was_reported(a, d, contact, &at_ns) && at_ns >= since_ns;
}

/* A record from before the start does not show an end that another member has sent meanwhile. */
static bool awaits_end(struct kap_alerts *a, const struct kap_topic_due *d, struct kap_str contact)
{
    int64_t at_ns;
    return kap_topics_contact(a->topics, d->topic, contact, d->id).any ||
           (record_of(a, d, contact).any && !was_reported(a, d, contact, &at_ns));
}

void alerts_escalation_done(struct kap_alerts *a)
{
    size_t i = 0;
    void *k;
    while (kap_map_next(a->notified, &i, NULL, &k))
        kap_free(k);
    kap_map_free(a->notified);
    for (i = 0; kap_map_next(a->contacts, &i, NULL, &k);)
        kap_map_free(k);
    kap_map_free(a->contacts);
}

/* ---- notifying ---- */

struct due_contacts { /* of one alert */
    struct kap_alerts *a;
    const struct kap_topic_due *d;
    struct kap_arena *arena;
    struct {
        struct kap_str id;
        int64_t since_ns;
    } * v;
    size_t n, cap;
};

static void add_turn(void *ctx, struct kap_str contact, int64_t since_ns)
{
    struct due_contacts *c = ctx;
    for (size_t i = 0; i < c->n; i++)
        if (kap_str_eq(c->v[i].id, contact)) /* several steps may name a person */
            return;
    KAP_GROW(c->v, c->cap, c->n + 1);
    c->v[c->n].id = kap_arena_str(c->arena, contact);
    c->v[c->n++].since_ns = since_ns;
}

static void add_awaiting_end(struct due_contacts *c)
{
    const struct kap_map *all = kap_map_get(c->a->contacts, c->d->topic);
    struct kap_str contact;
    for (size_t i = 0; all && kap_map_next(all, &i, &contact, NULL);)
        if (awaits_end(c->a, c->d, contact))
            add_turn(c, contact, 0);
}

/* Keeps those that do not know the present state. */
static void drop_informed(struct due_contacts *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++)
        if (!knows(c->a, c->d, c->v[i].id, c->v[i].since_ns))
            c->v[n++] = c->v[i];
    c->n = n;
}

static bool is_held_back(struct kap_alerts *a, const struct kap_topic_due *d)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    struct kap_event *ev;
    if (!kap_topics_pack(a->topics, d->topic, d->id, &packed) ||
        kap_event_decode(kap_buf_str(&packed), &ev, NULL) != KAP_OK)
        return true; /* the topic was deleted */
    ev->is_late = true;
    const bool held = alerts_is_silenced(a, ev);
    kap_event_unref(ev);
    return held;
}

/* A copy of what the dispatcher knows, as its lock must not be taken under that of the schedules. */
struct failing_contacts {
    struct kap_arena *arena;
    struct kap_map *for_ns; /* by topic and contact */
};

static void note_failing(void *ctx, const struct kap_dispatch_stats *s)
{
    const struct failing_contacts *f = ctx;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (!s->failing_ns || !kap_is_contact(s->handler))
        return;
    int64_t *for_ns = KAP_ARENA_NEW(f->arena, int64_t);
    *for_ns = KAP_MIN(s->failing_ns, s->stuck_ns);
    key_of(s->topic, KAP_STR(""), s->handler, &key);
    (void)kap_map_put(f->for_ns, kap_buf_str(&key), for_ns);
}

static int64_t failing_ns(void *ctx, struct kap_str topic, struct kap_str contact)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    key_of(topic, KAP_STR(""), contact, &key);
    const int64_t *for_ns = kap_map_get(((const struct failing_contacts *)ctx)->for_ns, kap_buf_str(&key));
    return for_ns ? *for_ns : 0;
}

/* Returns when to look at the alert again, by the wall clock; 0: it is over. */
static int64_t escalate(struct kap_alerts *a, const struct kap_topic_due *d, const struct kap_escalation *e,
                        struct failing_contacts *failing)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct due_contacts c = { .a = a, .d = d, .arena = arena };
    const struct kap_escalated alert = { d->topic, d->id, d->schedule, d->level, failing_ns, failing };
    const bool is_over = d->level == KAP_LEVEL_OK;
    int64_t again_ns = 0;
    if (is_over) {
        add_awaiting_end(&c);
    } else {
        again_ns = e->turns(e->ctx, &alert, add_turn, &c);
        drop_informed(&c);
    }
    if (c.n && is_held_back(a, d)) {
        c.n = 0;
        again_ns = kap_clock_wall(a->opts.clock) + HELD_BACK_NS;
    }
    for (size_t i = 0; i < c.n; i++) {
        a->only = c.v[i].id;
        kap_delivery_send_latest(a->delivery, d->topic, d->id);
    }
    a->only = KAP_STR("");
    kap_topics_escalate_at(a->topics, d, again_ns);
    if (again_ns == 0)
        e->over(e->ctx, &alert);
    kap_free(c.v);
    return again_ns;
}

/* Whether the alert is OK, and its script sends recoveries. */
static bool has_ended(struct kap_alerts *a, struct kap_str topic, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    struct kap_event *ev;
    if (!kap_topics_pack(a->topics, topic, id, &packed) || kap_event_decode(kap_buf_str(&packed), &ev, NULL) != KAP_OK)
        return false;
    const bool ended = ev->level == KAP_LEVEL_OK && ev->recoverable;
    kap_event_unref(ev);
    return ended;
}

/* Sends the ends that contacts were still owed at the stop. Only on a single server: in a cluster another member has
 * sent them. */
static void send_owed_ends(struct kap_alerts *a, const struct kap_escalation *e)
{
    if (kap_clock_wall(a->opts.clock) < a->ends_at_ns)
        return;
    a->ends_at_ns = INT64_MAX;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_topic_due *ended = KAP_ARENA_ARRAY(arena, struct kap_topic_due, kap_map_len(a->notified) + 1);
    struct record_key parts;
    struct kap_str key;
    size_t n = 0;
    for (size_t i = 0; a->members <= 1 && kap_map_next(a->notified, &i, &key, NULL);)
        if (split_key(kap_arena_str(arena, key), &parts) && has_ended(a, parts.topic, parts.id))
            ended[n++] = (struct kap_topic_due){ parts.topic, parts.id, KAP_STR(""), KAP_STR(""), KAP_LEVEL_OK };
    for (size_t i = 0; i < n; i++) {
        const int64_t again_ns = escalate(a, &ended[i], e, NULL);
        a->ends_at_ns = again_ns ? again_ns : a->ends_at_ns;
    }
}

void alerts_escalate(struct kap_alerts *a, const struct kap_topic_due *due, size_t n)
{
    const struct kap_escalation *e = kap_topics_escalates(a->topics);
    if (e && kap_alerts_leads(a))
        send_owed_ends(a, e);
    if (!e || n == 0)
        return;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct failing_contacts failing = { arena, kap_map_new() };
    kap_dispatch_each_stats(a->dispatch, note_failing, &failing);
    for (size_t i = 0; i < n; i++)
        if (due[i].schedule.n)
            (void)escalate(a, &due[i], e, &failing);
    kap_map_free(failing.for_ns);
}
