#include "alerts/state/receivers.h"

#include "base/duration.h"
#include "base/mem.h"

struct known {
    enum kap_level level;     /* the one that was sent last, or excluded by the match expression */
    enum kap_level confirmed; /* the one that the endpoint has accepted last */
    bool was_off;             /* an event arrived outside the handler's hours */
    bool has_refused, is_due; /* the endpoint has rejected it; the handler was changed since then */
    bool is_open;             /* the handler was sent a problem that has not ended; or escalates it */
    int64_t at_ns;            /* wall clock: of a contact, when it was notified; escalated: the next check */
};

/* A series or task with this event ID that is not OK. */
struct problem {
    uint64_t id, source; /* hashes; the source is the group of an alert node */
    uint64_t task, run;
};

void kap_receivers_done(struct kap_receivers *r)
{
    size_t i = 0;
    void *k;
    struct problem *p;
    while (r->known && kap_map_next(r->known, &i, NULL, &k))
        kap_free(k);
    kap_map_free(r->known);
    for (i = 0; (p = kap_table_next(&r->problems, &i));)
        kap_free(p);
    kap_table_done(&r->problems);
}

/* --- several series of one event ID --- */

static uint64_t source_of(const struct kap_event *ev)
{
    return kap_str_hash(ev->group) ^ kap_str_hash(ev->node) << 1 ^ kap_str_hash(ev->task) << 2;
}

/* Problems of an earlier run of the task are ignored, as they may not exist any more. */
static bool is_outdated(const struct problem *p, const struct problem *now)
{
    return p->task == now->task && p->run != now->run;
}

bool kap_receivers_note(struct kap_receivers *r, const struct kap_event *ev)
{
    const struct problem now = { kap_str_hash(ev->id), source_of(ev), kap_str_hash(ev->task), kap_str_hash(ev->run) };
    struct problem *p, *own = NULL, *over = NULL;
    bool others = false;
    for (size_t at = 0; (p = kap_table_match(&r->problems, now.id, &at));) {
        if (p->id != now.id)
            continue;
        if (p->source == now.source)
            own = p;
        else if (is_outdated(p, &now))
            over = p;
        else
            others = true;
    }
    if (over) { /* later events remove the others */
        kap_table_remove(&r->problems, now.id, over);
        kap_free(over);
    }
    if (own && ev->level == KAP_LEVEL_OK) {
        kap_table_remove(&r->problems, now.id, own);
        kap_free(own);
    } else if (own) {
        own->run = now.run;
    } else if (ev->level != KAP_LEVEL_OK) {
        p = KAP_NEW(struct problem);
        *p = now;
        kap_table_add(&r->problems, now.id, p);
    }
    return others;
}

/* --- states that a handler was sent --- */

static void key_of(struct kap_str handler, struct kap_str id, struct kap_buf *key)
{
    kap_buf_add(key, handler);
    kap_buf_addc(key, '\0');
    kap_buf_add(key, id);
}

static struct known *find(const struct kap_receivers *r, struct kap_str handler, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (!r->known || kap_map_len(r->known) == 0)
        return NULL;
    key_of(handler, id, &key);
    return kap_map_get(r->known, kap_buf_str(&key));
}

static struct known *add(struct kap_receivers *r, struct kap_str handler, struct kap_str id, enum kap_level level)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct known *k = KAP_NEW(struct known);
    *k = (struct known){ .level = level, .confirmed = level };
    if (!r->known)
        r->known = kap_map_new();
    key_of(handler, id, &key);
    (void)kap_map_put(r->known, kap_buf_str(&key), k);
    return k;
}

static void forget(struct kap_receivers *r, struct kap_str handler, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (!r->known)
        return;
    key_of(handler, id, &key);
    kap_free(kap_map_del(r->known, kap_buf_str(&key)));
}

bool kap_receiver_is_on(const struct kap_handler *h, int64_t wall_ns)
{
    bool is_on = h->rules.nhours == 0;
    for (size_t i = 0; i < h->rules.nhours && !is_on; i++)
        is_on = kap_window_holds(&h->rules.hours[i], h->zone, wall_ns);
    return is_on;
}

static bool wants_end(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev, bool matches,
                      const struct kap_considered *c)
{
    const struct known *k = find(r, h->id, ev->id);
    if (h->rules.deliver == KAP_DELIVER_INCIDENT && c->others_are_open)
        return false;
    const bool has_problem = !k || k->level != KAP_LEVEL_OK;
    const bool was_sent = k ? k->is_open : c->was_loaded;
    if (k)
        forget(r, h->id, ev->id);
    return has_problem && (matches || (h->rules.end == KAP_END_ALWAYS && was_sent));
}

bool kap_receiver_wants(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev, bool matches,
                        const struct kap_considered *c)
{
    if (h->rules.ignores_silences ? c->was_silenced : c->is_silenced)
        return false;
    struct known *k = find(r, h->id, ev->id);
    if (!kap_receiver_is_on(h, c->wall_ns)) {
        k = k ? k : add(r, h->id, ev->id, ev->previous);
        k->was_off = true;
        return false;
    }
    if (ev->level == KAP_LEVEL_OK)
        return wants_end(r, h, ev, matches, c);
    if (!k && h->match && h->rules.end == KAP_END_ALWAYS)
        k = add(r, h->id, ev->id, ev->previous);
    if (k) {
        k->level = ev->level;
        k->is_open |= matches;
        k->was_off = false;
    }
    return matches;
}

void kap_receiver_answered(struct kap_receivers *r, struct kap_str handler, const struct kap_event *ev, bool refused)
{
    if (kap_is_contact(handler))
        return; /* a contact that fails makes it the next one's turn */
    struct known *k = find(r, handler, ev->id);
    if (refused) {
        k = k ? k : add(r, handler, ev->id, ev->previous);
        k->level = k->confirmed;
        k->has_refused = true;
    } else if (k && k->is_open) {
        k->confirmed = ev->level;
        k->has_refused = false;
    } else if (k && !k->was_off) {
        forget(r, handler, ev->id);
    }
}

bool kap_receiver_has_refused(const struct kap_receivers *r, struct kap_str handler, struct kap_str id)
{
    const struct known *k = find(r, handler, id);
    return k && k->has_refused;
}

void kap_receiver_was_sent(struct kap_receivers *r, struct kap_str handler, struct kap_str id, enum kap_level level)
{
    struct known *k = find(r, handler, id);
    if (!k)
        return;
    k->level = level;
    k->was_off = k->is_due = false;
}

/* Calls fn for each entry of the handler. */
static void each_of(const struct kap_receivers *r, struct kap_str handler,
                    void (*fn)(void *ctx, struct kap_str id, struct known *k), void *ctx)
{
    size_t i = 0;
    struct kap_str key;
    void *k;
    while (r->known && kap_map_next(r->known, &i, &key, &k))
        if (key.n > handler.n && key.p[handler.n] == '\0' && kap_str_has_prefix(key, handler))
            fn(ctx, kap_strn(key.p + handler.n + 1, key.n - handler.n - 1), k);
}

static void make_due(void *ctx, struct kap_str id, struct known *k)
{
    k->is_due |= k->has_refused;
    k->has_refused = false;
}

void kap_receiver_changed(struct kap_receivers *r, struct kap_str handler)
{
    each_of(r, handler, make_due, NULL);
}

struct behind {
    void (*fn)(void *ctx, struct kap_str id, enum kap_level known);
    void *ctx;
};

static void if_behind(void *ctx, struct kap_str id, struct known *k)
{
    const struct behind *b = ctx;
    if (k->was_off || k->is_due)
        b->fn(b->ctx, id, k->level);
}

void kap_receiver_each_behind(struct kap_receivers *r, const struct kap_handler *h,
                              void (*fn)(void *ctx, struct kap_str id, enum kap_level known), void *ctx)
{
    each_of(r, h->id, if_behind, &(struct behind){ fn, ctx });
}

/* --- escalation --- */

void kap_receiver_escalate(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev,
                           bool matches)
{
    struct known *k = find(r, h->id, ev->id);
    const bool is_over = ev->level == KAP_LEVEL_OK;
    if (!k && (is_over || !matches))
        return;
    k = k ? k : add(r, h->id, ev->id, ev->level);
    k->is_open = matches || is_over;
    k->level = ev->level;
    k->at_ns = 0;
}

void kap_receiver_escalate_loaded(struct kap_receivers *r, const struct kap_handler *h, const struct kap_event *ev)
{
    if (find(r, h->id, ev->id))
        return;
    add(r, h->id, ev->id, ev->level)->is_open = true;
}

struct escalated {
    int64_t now_s;
    void (*fn)(void *ctx, struct kap_str id, enum kap_level level);
    void *ctx;
};

static void if_escalated(void *ctx, struct kap_str id, struct known *k)
{
    const struct escalated *e = ctx;
    if (k->is_open && k->at_ns / KAP_S <= e->now_s)
        e->fn(e->ctx, id, k->level);
}

void kap_receiver_each_escalated(struct kap_receivers *r, const struct kap_handler *h, int64_t now_s,
                                 void (*fn)(void *ctx, struct kap_str id, enum kap_level level), void *ctx)
{
    each_of(r, h->id, if_escalated, &(struct escalated){ now_s, fn, ctx });
}

void kap_receiver_check_at(struct kap_receivers *r, struct kap_str handler, struct kap_str id, int64_t at_s)
{
    struct known *k = find(r, handler, id);
    if (k && at_s)
        k->at_ns = at_s * KAP_S;
    else if (k && k->level == KAP_LEVEL_OK)
        forget(r, handler, id);
}

void kap_receiver_note_contact(struct kap_receivers *r, struct kap_str contact, struct kap_str id, enum kap_level level,
                               int64_t now_ns)
{
    struct known *k = find(r, contact, id);
    if (level == KAP_LEVEL_OK) {
        if (k)
            forget(r, contact, id);
        return;
    }
    k = k ? k : add(r, contact, id, level);
    k->level = level;
    k->at_ns = now_ns;
}

struct kap_contact_known kap_receiver_contact(const struct kap_receivers *r, struct kap_str contact, struct kap_str id)
{
    const struct known *k = find(r, contact, id);
    return k ? (struct kap_contact_known){ true, k->level, k->at_ns } : (struct kap_contact_known){ 0 };
}
