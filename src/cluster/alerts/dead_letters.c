/* The list of dead letters, which are deliveries that were given up (dead_letters.h). Memory has only a summary of each
 * letter. Its event stays in the database on disk, and is read for a replay. */
#include "cluster/alerts/dead_letters.h"

#include "base/daemon/quarantine.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

struct letter {
    uint64_t id;
    /* A hash of the event ID and the handler, which keeps the search after each delivery short. */
    uint64_t hash;
    /* Wall-clock time at which the delivery was given up. */
    int64_t time_ns;
    /* Time of the event's data. */
    int64_t event_ns;
    /* The topic, the event ID, the handler and the latest error. All are owned. */
    char *topic, *event, *handler, *error;
    enum kap_level level;
    /* The event that the dispatcher is replaying, or NULL. */
    struct kap_event *replaying;
    /* A copy of the event if its delivery is quarantined after a crash (base/daemon/quarantine.h), and is to be
     * replayed when that ends. Otherwise NULL. */
    struct kap_event *quarantined;
};

struct kap_dead_letters {
    struct kap_alert_db *db;
    struct kap_dispatch *dispatch;
    /* The letters in ascending order of their IDs. */
    struct letter *v;
    size_t n, cap;
    /* The highest ID so far, and the bits that identify this member in an ID. */
    uint64_t last_id, member;
};

/* This many low bits of an ID identify the member, and the others are the time of creation in milliseconds. An ID has
 * 53 bits, so that all JSON parsers read it exactly. */
enum { MEMBER_BITS = 12 };

struct kap_dead_letters *kap_dead_letters_new(struct kap_alert_db *db, struct kap_dispatch *dispatch,
                                              struct kap_str server_id)
{
    struct kap_dead_letters *d = KAP_NEW(struct kap_dead_letters);
    d->db = db;
    d->dispatch = dispatch;
    d->member = kap_str_hash(server_id) >> (64 - MEMBER_BITS);
    return d;
}

static void letter_done(struct letter *l)
{
    kap_free(l->topic);
    kap_free(l->event);
    kap_free(l->handler);
    kap_free(l->error);
    kap_event_unref(l->replaying);
    kap_event_unref(l->quarantined);
}

void kap_dead_letters_free(struct kap_dead_letters *d)
{
    if (!d)
        return;
    for (size_t i = 0; i < d->n; i++)
        letter_done(&d->v[i]);
    kap_free(d->v);
    kap_free(d);
}

/* Deletes a letter from the list and from the disk. */
static void delete_letter(struct kap_dead_letters *d, struct letter *l)
{
    kap_alert_db_drop_dead(d->db, l->id);
    letter_done(l);
    const size_t at = (size_t)(l - d->v);
    memmove(l, l + 1, (--d->n - at) * sizeof *l);
}

/* Returns a deep copy of an event, or NULL. A replay is recognised by the address of its event, so the letter must not
 * share it with other deliveries. */
static struct kap_event *copy_event(const struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_event *copy;
    kap_event_encode(ev, &encoded);
    return kap_event_decode(kap_buf_str(&encoded), &copy, NULL) == KAP_OK ? copy : NULL;
}

static uint64_t hash_delivery(const struct kap_event *ev, struct kap_str handler)
{
    return kap_str_hash(ev->id) + 3 * kap_str_hash(handler);
}

/* Appends a letter to the list in memory. If the list is full, the oldest letter is deleted. */
static void append_letter(struct kap_dead_letters *d, const struct kap_event *ev, uint64_t id, int64_t time_ns,
                          struct kap_str handler, struct kap_str error)
{
    if (d->n == KAP_DEAD_LETTERS_MAX) {
        kap_log_often(KAP_LOG_WARN, "alert", "too many dead letters, the oldest one is deleted",
                      kap_kv_s("topic", d->v[0].topic), kap_kv_s("event", d->v[0].event),
                      kap_kv_s("handler", d->v[0].handler));
        delete_letter(d, &d->v[0]);
    }
    KAP_GROW(d->v, d->cap, d->n + 1);
    d->v[d->n++] = (struct letter){
        .id = id,
        .hash = hash_delivery(ev, handler),
        .time_ns = time_ns,
        .event_ns = ev->time_ns,
        .topic = kap_strndup(ev->topic.p, ev->topic.n),
        .event = kap_strndup(ev->id.p, ev->id.n),
        .handler = kap_strndup(handler.p, handler.n),
        .error = kap_strndup(error.p, error.n),
        .level = ev->level,
        .quarantined = kap_str_has_prefix(error, KAP_STR(KAP_QUARANTINED)) ? copy_event(ev) : NULL,
    };
    d->last_id = KAP_MAX(d->last_id, id);
}

void kap_dead_letters_load(struct kap_dead_letters *d, const struct kap_alert_dead *letter)
{
    struct kap_event *ev;
    struct kap_error err;
    if (kap_event_decode(letter->blob, &ev, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "store", "a dead letter could not be read", kap_kv_s("err", err.msg));
        return;
    }
    append_letter(d, ev, letter->id, letter->time_ns, letter->handler, letter->error);
    kap_event_unref(ev);
}

static uint64_t make_id(const struct kap_dead_letters *d, int64_t wall_ns)
{
    const uint64_t now = (uint64_t)(wall_ns / KAP_MS);
    return KAP_MAX(now, (d->last_id >> MEMBER_BITS) + 1) << MEMBER_BITS | d->member;
}

void kap_dead_letters_add(struct kap_dead_letters *d, const struct kap_event *ev, struct kap_str handler,
                          const char *error, int64_t wall_ns)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    kap_event_encode(ev, &encoded);
    const struct kap_alert_dead letter = { .id = make_id(d, wall_ns),
                                           .time_ns = wall_ns,
                                           .handler = handler,
                                           .error = kap_str(error),
                                           .blob = kap_buf_str(&encoded) };
    kap_alert_db_put_dead(d->db, &letter);
    append_letter(d, ev, letter.id, wall_ns, handler, letter.error);
}

/* A handler that gets every event needs each of them, so only a reminder of the same event replaces its letter. */
static bool is_outdated(const struct letter *l, const struct kap_handler *h, int64_t event_ns)
{
    if (h->rules.deliver >= KAP_DELIVER_NEWEST || kap_handler_has_groups(h))
        return l->event_ns <= event_ns;
    return h->rules.repeat_ns && l->event_ns == event_ns;
}

void kap_dead_letters_delete_outdated(struct kap_dead_letters *d, struct kap_topics *ts, const struct kap_event *ev,
                                      struct kap_str handler)
{
    const uint64_t hash = hash_delivery(ev, handler);
    for (size_t i = ev->nth == KAP_NTH_ACKNOWLEDGEMENT ? 0 : d->n; i-- > 0;) {
        struct letter *l = &d->v[i];
        if (l->hash != hash || l->replaying || !kap_str_is(ev->topic, l->topic) || !kap_str_is(ev->id, l->event) ||
            !kap_str_is(handler, l->handler))
            continue;
        struct kap_handler *h = kap_topics_find_handler(ts, ev->topic, handler);
        if (h && is_outdated(l, h, ev->time_ns))
            delete_letter(d, l);
        kap_handler_unref(h);
    }
}

static struct letter *find_letter(const struct kap_dead_letters *d, uint64_t id)
{
    for (size_t i = 0; i < d->n; i++)
        if (d->v[i].id == id)
            return &d->v[i];
    return NULL;
}

static enum kap_status fail_unknown_letter(uint64_t id, struct kap_error *err)
{
    return kap_fail(err, KAP_ENOTFOUND, "unknown dead letter: %llu", (unsigned long long)id);
}

enum kap_status kap_dead_letters_read(struct kap_dead_letters *d, uint64_t id, struct kap_event **ret,
                                      struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    const enum kap_status st = kap_alert_db_read_dead_event(d->db, id, &encoded, err);
    if (st != KAP_OK)
        return st == KAP_ENOTFOUND ? fail_unknown_letter(id, err) : st;
    return kap_event_decode(kap_buf_str(&encoded), ret, err);
}

static void replay_letter(struct kap_dead_letters *d, struct letter *l, struct kap_event *ev)
{
    if (l->replaying)
        return; /* The API request for the replay may have been repeated because its response was lost. */
    l->replaying = kap_event_ref(ev);
    kap_dispatch_send(d->dispatch, ev, kap_str(l->handler), 0);
}

enum kap_status kap_dead_letters_replay(struct kap_dead_letters *d, uint64_t id, struct kap_event *ev,
                                        struct kap_error *err)
{
    struct letter *l = find_letter(d, id);
    if (!l)
        return fail_unknown_letter(id, err);
    replay_letter(d, l, ev);
    return KAP_OK;
}

void kap_dead_letters_release(struct kap_dead_letters *d)
{
    for (size_t i = 0; i < d->n; i++) {
        struct letter *l = &d->v[i];
        struct kap_event *ev = l->quarantined;
        if (!ev)
            continue;
        const struct kap_work work = { KAP_WORK_DELIVERY,
                                       { ev->topic, kap_str(l->handler), ev->id },
                                       (uint64_t)ev->time_ns };
        if (kap_is_quarantined(&work) ||
            kap_is_quarantined(&(struct kap_work){ KAP_WORK_HANDLER, { ev->topic, kap_str(l->handler) } }))
            continue;
        replay_letter(d, l, ev);
        kap_event_unref(KAP_STEAL(l->quarantined));
    }
}

enum kap_status kap_dead_letters_delete(struct kap_dead_letters *d, uint64_t id, struct kap_error *err)
{
    struct letter *l = find_letter(d, id);
    if (!l)
        return fail_unknown_letter(id, err);
    if (l->replaying)
        return kap_fail(err, KAP_ESTATE, "dead letter %llu is being replayed", (unsigned long long)id);
    delete_letter(d, l);
    return KAP_OK;
}

bool kap_dead_letters_outcome(struct kap_dead_letters *d, const struct kap_event *ev, struct kap_str handler,
                              enum kap_verdict verdict, const char *error)
{
    struct letter *l = NULL;
    for (size_t i = 0; i < d->n && !l; i++)
        if (d->v[i].replaying == ev)
            l = &d->v[i];
    if (!l)
        return false;
    if (verdict == KAP_SENT) {
        delete_letter(d, l);
        return true;
    }
    if (verdict == KAP_RETRY) {
        kap_dispatch_cancel(d->dispatch, ev, handler);
        kap_dispatch_note_ended(d->dispatch, ev->topic, handler, ev->id, true);
    }
    kap_free(l->error);
    l->error = kap_strdup(error);
    kap_event_unref(l->replaying);
    l->replaying = NULL;
    return true;
}

void kap_dead_letters_json(const struct kap_dead_letters *d, struct kap_json *j)
{
    kap_json_array(j);
    for (size_t i = 0; i < d->n; i++) {
        const struct letter *l = &d->v[i];
        kap_json_object(j);
        kap_json_member_u64(j, "id", l->id);
        kap_json_member_time(j, "time", l->time_ns);
        kap_json_member_time(j, "event-time", l->event_ns);
        kap_json_member_cstr(j, "topic", l->topic);
        kap_json_member_cstr(j, "event", l->event);
        kap_json_member_cstr(j, "level", kap_level_name(l->level));
        kap_json_member_cstr(j, "handler", l->handler);
        kap_json_member_cstr(j, "error", l->error);
        kap_json_member_bool(j, "replaying", l->replaying != NULL);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

size_t kap_dead_letters_len(const struct kap_dead_letters *d)
{
    return d->n;
}
