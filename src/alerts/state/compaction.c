/* Compresses the states of event IDs that do not change. Events of a topic are often equal except for their ID and
 * time. So a state is stored as its difference from a pattern of the topic, with the ID and the time inserted. States
 * that have been OK for a long time are deleted, as their hosts or pods may no longer exist. */
#include "base/data/binary.h"
#include "alerts/state/topics_internal.h"

#include "base/duration.h"
#include "base/mem.h"

#define LOOK_NS (20 * KAP_MS)
#define ROUND_NS KAP_S /* from the start of one round to the next: a state that changes more often is not packed */
enum {
    LOOKS = 2000, /* states that are checked at a time */
    PACKS = 400,  /* states that are packed at a time, which takes less than a millisecond */
    SLACK = 16    /* minimum number of bytes that packing must save */
};

void kap_compaction_done(struct kap_compaction *q)
{
    kap_buf_done(&q->event);
    kap_buf_done(&q->packed);
    kap_buf_done(&q->like);
}

enum { SHORTEST = 3 /* length of the shortest ID that is replaced */ };

static struct kap_str time_text(int64_t time_ns, char text[KAP_U64_BYTES])
{
    return kap_strn(text, (size_t)(kap_put_i64(text, time_ns) - text));
}

/* Sets q->like to the pattern's event with this ID and time. */
static void make_like(struct kap_compaction *q, const struct kap_state *pattern, struct kap_str id, int64_t time_ns)
{
    char texts[2][KAP_U64_BYTES];
    const struct kap_str from[] = { kap_state_id(pattern), time_text(pattern->time_ns, texts[0]) };
    const struct kap_str to[] = { id, time_text(time_ns, texts[1]) };
    struct kap_str left = kap_state_bytes(pattern);
    kap_buf_reset(&q->like);
    for (;;) {
        const char *first = NULL;
        size_t which = 0;
        for (size_t i = 0; i < KAP_COUNT(from); i++) {
            const char *at = from[i].n < SHORTEST ? NULL : memmem(left.p, left.n, from[i].p, from[i].n);
            if (at && (!first || at < first)) {
                first = at;
                which = i;
            }
        }
        if (!first)
            break;
        kap_buf_addn(&q->like, left.p, (size_t)(first - left.p));
        kap_buf_add(&q->like, to[which]);
        const char *rest = first + from[which].n;
        left = kap_strn(rest, left.n - (size_t)(rest - left.p));
    }
    kap_buf_add(&q->like, left);
}

/* ---- differences ---- */

/* An event is stored as a list of: the number of bytes that are equal to the pattern, the number of bytes of the
 * pattern to skip then, and the bytes that replace them. After the last equal bytes nothing follows. */

enum {
    SAME = 4,  /* number of equal bytes after which the texts count as equal again */
    REACH = 48 /* number of bytes in which such a position is searched for */
};

static size_t alike(struct kap_str a, struct kap_str b)
{
    size_t n = 0;
    while (n < a.n && n < b.n && a.p[n] == b.p[n])
        n++;
    return n;
}

static struct kap_str behind(struct kap_str s, size_t at)
{
    return kap_strn(s.p + at, s.n - at);
}

/* Finds the nearest position from which both texts are equal again. If there is none, the rest is stored as
 * different. */
static void find_common(struct kap_str like, struct kap_str event, size_t *left_out, size_t *added)
{
    for (size_t both = 1; both <= REACH; both++)
        for (size_t i = both > event.n ? both - event.n : 0; i <= both && i <= like.n; i++) {
            const struct kap_str a = behind(like, i), b = behind(event, both - i);
            if (alike(a, b) >= SAME || (a.n == b.n && kap_str_eq(a, b))) {
                *left_out = i;
                *added = both - i;
                return;
            }
        }
    *left_out = like.n;
    *added = event.n;
}

/* Writes the difference to q->packed. False: it would not be shorter. */
static bool pack(struct kap_compaction *q, const struct kap_state *pattern, const struct kap_state *st)
{
    struct kap_str event = kap_state_bytes(st);
    const size_t most = event.n - KAP_MIN(event.n, (size_t)SLACK);
    make_like(q, pattern, kap_state_id(st), st->time_ns);
    struct kap_str like = kap_buf_str(&q->like);
    kap_buf_reset(&q->packed);
    while (event.n && q->packed.n < most) {
        const size_t same = alike(like, event);
        size_t left_out, added;
        like = behind(like, same);
        event = behind(event, same);
        find_common(like, event, &left_out, &added);
        char *to = kap_put_u64(kap_buf_reserve(&q->packed, 3 * KAP_U64_BYTES + added), same);
        if (event.n)
            to = kap_put_str(kap_put_u64(to, left_out), kap_strn(event.p, added));
        q->packed.n = (size_t)(to - q->packed.p);
        like = behind(like, left_out);
        event = behind(event, added);
    }
    return q->packed.n < most;
}

struct kap_str kap_state_event(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st)
{
    struct kap_compaction *q = &ts->quiet;
    if (!st->pattern)
        return kap_state_bytes(st);
    struct kap_reader r = { .in = kap_state_bytes(st) };
    make_like(q, t->patterns[st->pattern - 1], kap_state_id(st), st->time_ns);
    struct kap_str like = kap_buf_str(&q->like);
    kap_buf_reset(&q->event);
    while (r.in.n) {
        const size_t same = kap_get_u64(&r, "bytes");
        kap_buf_addn(&q->event, like.p, same);
        if (!r.in.n)
            break;
        like = behind(like, same + kap_get_u64(&r, "bytes"));
        kap_buf_add(&q->event, kap_get_bytes(&r, "bytes"));
    }
    return kap_buf_str(&q->event);
}

/* A copy of the state with another form of its event. */
static struct kap_state *with_bytes(const struct kap_state *st, struct kap_str other)
{
    struct kap_state *copy = kap_state_new(kap_state_id(st), other, 0);
    copy->time_ns = st->time_ns;
    copy->at_s = st->at_s;
    copy->level = st->level;
    copy->sent = st->sent;
    copy->fresh = st->fresh;
    return copy;
}

struct kap_state *kap_state_copy(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st)
{
    return with_bytes(st, kap_state_event(ts, t, st));
}

/* Returns a packed copy. NULL: the state is not packed. */
static struct kap_state *packed(struct kap_topics *ts, struct kap_topic *t, const struct kap_state *st)
{
    struct kap_compaction *q = &ts->quiet;
    size_t with = t->npatterns;
    /* Uses the latest pattern. If the event differs too much, as after a change of the script or the tags, it becomes a
     * new pattern. */
    const bool fits = with && pack(q, t->patterns[with - 1], st) && q->packed.n < st->n / 2;
    if (!fits && with < PATTERNS) {
        t->patterns = t->patterns ? t->patterns : KAP_ARRAY(struct kap_state *, PATTERNS);
        t->patterns[with] = with_bytes(st, kap_state_bytes(st));
        with = ++t->npatterns;
        if (!pack(q, t->patterns[with - 1], st))
            return NULL;
    }
    if (q->packed.n > st->n - SLACK)
        return NULL;
    struct kap_state *small = with_bytes(st, kap_buf_str(&q->packed));
    small->pattern = (unsigned)with;
    return small;
}

/* Each member forgets these states by its own clock, without an entry of the log. That is harmless: the state is OK and no handler
 * is owed anything, so the next event of its ID is sent in the same way with and without it. */
static bool is_forgotten(const struct kap_topics *ts, const struct kap_state *st)
{
    return ts->opts.forget_after_ns > 0 && st->level == KAP_LEVEL_OK &&
           (!st->active_alert || st->active_alert->is_ended) &&
           ts->quiet.now_ns / KAP_S - st->at_s > ts->opts.forget_after_ns / KAP_S;
}

/* False: all states of the topic were checked. */
static bool look_at_topic(struct kap_topics *ts, struct kap_topic *t, struct kap_forgotten *gone, int *looks,
                          int *packs)
{
    struct kap_compaction *q = &ts->quiet;
    while (*looks > 0 && *packs > 0) {
        struct kap_state *st = kap_table_next(&t->states, &q->state), *small;
        if (!st) {
            kap_table_fit(&t->states);
            return false;
        }
        --*looks;
        if (is_forgotten(ts, st)) {
            KAP_GROW(gone->v, gone->cap, gone->n + 1);
            gone->v[gone->n].topic = kap_strdup(t->name->s);
            gone->v[gone->n++].id = kap_strndup(kap_state_id(st).p, st->id_n);
            kap_state_drop(ts, t, st);
        } else if (st->fresh) {
            st->fresh = false; /* it is packed in the next round if it does not change */
            q->rounds = 2;
        } else if (!st->pattern && st->level == KAP_LEVEL_OK && st->n > 4 * SLACK) {
            --*packs;
            if ((small = packed(ts, t, st)))
                kap_state_put(t, small);
        }
    }
    return true;
}

static int64_t next_look_ns(const struct kap_compaction *q)
{
    const bool is_in_round = q->topic || q->state;
    return KAP_MAX(q->now_ns + LOOK_NS, is_in_round ? 0 : q->round_began_ns + ROUND_NS);
}

void kap_compaction_changed(struct kap_topics *ts)
{
    struct kap_compaction *q = &ts->quiet;
    q->rounds = 2;
    q->next_ns = KAP_MIN(q->next_ns, next_look_ns(q));
}

/* Checks all states, some at a time, as long as there is something to do. */
void kap_compaction_tick(struct kap_topics *ts, int64_t now_ns, struct kap_forgotten *gone)
{
    struct kap_compaction *q = &ts->quiet;
    int looks = LOOKS, packs = PACKS;
    void *t;
    q->now_ns = now_ns;
    if (now_ns < q->next_ns)
        return;
    if (!q->topic && !q->state)
        q->round_began_ns = now_ns;
    while (looks > 0 && packs > 0) {
        size_t at = q->topic;
        if (!kap_map_next(ts->topics, &at, NULL, &t)) {
            q->topic = q->state = 0;
            q->rounds -= q->rounds > 0;
            break;
        }
        if (look_at_topic(ts, t, gone, &looks, &packs))
            break;
        q->topic = at;
        q->state = 0;
    }
    q->next_ns = q->rounds || q->topic || q->state ? next_look_ns(q)
                 : ts->opts.forget_after_ns > 0    ? now_ns + KAP_MAX(ts->opts.forget_after_ns / 16, LOOK_NS)
                                                   : INT64_MAX;
}
