/* Stores the states of a topic in a hash table by event ID. A state has the latest event of its ID. A topic may have
 * hundreds of thousands, so each state is a single allocation that includes its ID and its encoded event.
 * topics_internal.h describes the functions. */
#include "alerts/state/topics/topics_internal.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/time/duration.h"

/* Bytes that are reserved after the event. The next event may be slightly longer, as its numbers may have more
 * digits. */
enum { SPARE_BYTES = 16 };

struct kap_str kap_state_id(const struct kap_state *st)
{
    return kap_strn(st->bytes, st->id_n);
}

struct kap_str kap_state_bytes(const struct kap_state *st)
{
    return kap_strn(st->bytes + st->id_n, st->n);
}

void kap_state_free(struct kap_state *st)
{
    kap_small_free(st);
}

struct kap_state *kap_state_find(const struct kap_topic *t, struct kap_str id)
{
    const uint64_t hash = kap_str_hash(id);
    struct kap_state *st;
    for (size_t at = 0; (st = kap_table_match(&t->states, hash, &at));)
        if (kap_str_eq(kap_state_id(st), id))
            return st;
    return NULL;
}

struct kap_state *kap_state_new(struct kap_str id, struct kap_str bytes, size_t spare)
{
    struct kap_state *st = kap_small_alloc(
        KAP_MAX(offsetof(struct kap_state, bytes) + id.n + bytes.n + spare, sizeof *st));
    *st = (struct kap_state){ .n = (uint32_t)bytes.n, .capacity = (uint32_t)(bytes.n + spare), .id_n = (uint32_t)id.n };
    if (id.n)
        memcpy(st->bytes, id.p, id.n);
    if (bytes.n)
        memcpy(st->bytes + id.n, bytes.p, bytes.n);
    return st;
}

void kap_state_put(struct kap_topic *t, struct kap_state *st)
{
    const uint64_t hash = kap_str_hash(kap_state_id(st));
    struct kap_state *old;
    t->by_level[st->level]++;
    for (size_t at = 0; (old = kap_table_match(&t->states, hash, &at));) {
        if (!kap_str_eq(kap_state_id(old), kap_state_id(st)))
            continue;
        t->by_level[old->level]--;
        st->end_count = old->end_count;
        st->active_alert = old->active_alert;
        if (st->active_alert)
            st->active_alert->state = st;
        kap_table_replace(&t->states, hash, old, st);
        kap_state_free(old);
        return;
    }
    kap_table_add(&t->states, hash, st);
}

void kap_state_drop(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st)
{
    kap_active_alert_free(kap_row_detach(ts, st));
    kap_table_remove(&t->states, kap_str_hash(kap_state_id(st)), st);
    t->by_level[st->level]--;
    kap_state_free(st);
}

void kap_states_drop(struct kap_topics *ts, struct kap_topic *t)
{
    struct kap_state *st;
    for (size_t i = 0; (st = kap_table_next(&t->states, &i));) {
        kap_active_alert_free(kap_row_detach(ts, st));
        kap_state_free(st);
    }
    kap_table_done(&t->states);
    memset(t->by_level, 0, sizeof t->by_level);
}

/* Returns the encoded event, and encodes it if necessary. The result may be in the registry's scratch buffer, and must
 * not be used after the lock is released. */
static struct kap_str get_encoded_event(struct kap_topics *ts, const struct kap_event *ev)
{
    if (ev->encoded.n)
        return ev->encoded;
    kap_buf_reset(&ts->scratch);
    kap_event_encode(ev, &ts->scratch);
    return kap_buf_str(&ts->scratch);
}

struct kap_state *kap_state_replace(struct kap_topics *ts, struct kap_topic *t, struct kap_state *old,
                                    const struct kap_event *ev, enum kap_level sent, int64_t now_ns)
{
    const struct kap_str encoded = get_encoded_event(ts, ev);
    const bool fits_in_place = old && !old->pattern && encoded.n <= old->capacity && encoded.n >= old->capacity / 2;
    struct kap_state *st = fits_in_place ? old : kap_state_new(ev->id, encoded, SPARE_BYTES);
    if (fits_in_place) {
        memcpy(old->bytes + old->id_n, encoded.p, encoded.n);
        old->n = (uint32_t)encoded.n;
        t->by_level[old->level]--;
        t->by_level[ev->level]++;
    }
    st->level = ev->level;
    st->sent_level = sent;
    st->time_ns = ev->time_ns;
    st->is_fresh = ev->level == KAP_LEVEL_OK;
    st->updated_s = (uint32_t)(now_ns / KAP_S);
    if (!fits_in_place)
        kap_state_put(t, st);
    /* Compaction changes only OK states, so an open alert starts it only while memory is short. */
    if (st->is_fresh || kap_problem_is_open(KAP_PROBLEM_MEMORY_LOW, KAP_STR("")))
        kap_compaction_schedule(ts);
    return st;
}

struct kap_state *kap_state_set(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                enum kap_level sent, int64_t now_ns)
{
    return kap_state_replace(ts, t, kap_state_find(t, ev->id), ev, sent, now_ns);
}
