/* Compaction saves the memory of event IDs whose state does not change. topics_internal.h declares its functions, which
 * run with the lock of the topics held.
 *
 * The events of a topic are often equal except for their ID and time. So each topic keeps a few sample events as
 * *patterns*. An idle state with the level OK is stored as its difference from a *base*, which is a pattern with the
 * state's ID and time substituted. States that have been OK for a long time are deleted, as their hosts or pods may no
 * longer exist.
 *
 * The work is done in *rounds* through all states, and each round in small batches, so that events are not delayed. */
#include "base/data/binary.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/topics/topics_internal.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Pause between two batches. */
#define BATCH_PAUSE_NS (20 * KAP_MS)
/* Minimum time between the starts of two rounds. A state that changes more often is not compressed. */
#define ROUND_NS KAP_S
/* While memory is short, a large state is kept only for this long after its recovery. Requests that have waited are
 * still compared with it in that time. */
#define SHORTAGE_FORGET_NS KAP_MINUTE
enum {
    /* A state is large if it takes more than this even when it is compressed. */
    LARGE_BYTES = 1024,
    /* Maximum number of states that are checked in one batch. */
    BATCH_CHECKS = 2000,
    /* Maximum number of states that are compressed in one batch, which takes less than a millisecond. */
    BATCH_COMPRESSIONS = 400,
    /* Minimum number of bytes that compression must save. */
    MIN_SAVED_BYTES = 16
};

void kap_compaction_done(struct kap_compaction *q)
{
    kap_buf_done(&q->event);
    kap_buf_done(&q->difference);
    kap_buf_done(&q->base);
}

enum { SUBSTITUTED_MIN_BYTES = 3 /* A shorter ID or time is not substituted. */ };

/* Returns the bytes that this time has in an encoded event. They are written to `text`. */
static struct kap_str encode_time(int64_t time_ns, char text[KAP_U64_BYTES])
{
    return kap_strn(text, (size_t)(kap_put_i64(text, time_ns) - text));
}

/* Sets `q->base` to the pattern's event, with each occurrence of the pattern's ID and time replaced by these. */
static void make_base(struct kap_compaction *q, const struct kap_state *pattern, struct kap_str id, int64_t time_ns)
{
    char texts[2][KAP_U64_BYTES];
    const struct kap_str from[] = { kap_state_id(pattern), encode_time(pattern->time_ns, texts[0]) };
    const struct kap_str to[] = { id, encode_time(time_ns, texts[1]) };
    struct kap_str left = kap_state_bytes(pattern);
    kap_buf_reset(&q->base);
    for (;;) {
        const char *first = NULL;
        size_t which = 0;
        for (size_t i = 0; i < KAP_COUNT(from); i++) {
            const char *at = from[i].n < SUBSTITUTED_MIN_BYTES ? NULL : memmem(left.p, left.n, from[i].p, from[i].n);
            if (at && (!first || at < first)) {
                first = at;
                which = i;
            }
        }
        if (!first)
            break;
        kap_buf_addn(&q->base, left.p, (size_t)(first - left.p));
        kap_buf_add(&q->base, to[which]);
        const char *rest = first + from[which].n;
        left = kap_strn(rest, left.n - (size_t)(rest - left.p));
    }
    kap_buf_add(&q->base, left);
}

/* --- Differences --- */

/* A difference is a list of triples: the number of bytes to copy from the base, the number of bytes of the base to skip
 * then, and the bytes that replace those. The last triple may end after its first number. */

enum {
    MATCH_BYTES = 4,  /* After a mismatch, this many equal bytes count as a new match. */
    SEARCH_BYTES = 48 /* Maximum number of bytes that are skipped to find a new match. */
};

static size_t count_common_prefix(struct kap_str a, struct kap_str b)
{
    size_t n = 0;
    while (n < a.n && n < b.n && a.p[n] == b.p[n])
        n++;
    return n;
}

static struct kap_str skip_bytes(struct kap_str s, size_t at)
{
    return kap_strn(s.p + at, s.n - at);
}

static bool begin_alike(struct kap_str a, struct kap_str b)
{
    return a.n >= MATCH_BYTES && b.n >= MATCH_BYTES ? memcmp(a.p, b.p, MATCH_BYTES) == 0 : kap_str_eq(a, b);
}

/* Finds the nearest point from which the base and the event match again. Sets `*skipped` and `*added` to the numbers of
 * bytes before that point in the base and in the event. If there is no such point, the whole rest counts as
 * different. */
static void find_next_match(struct kap_str base, struct kap_str event, size_t *skipped, size_t *added)
{
    for (size_t distance = 1; distance <= SEARCH_BYTES; distance++)
        for (size_t i = distance > event.n ? distance - event.n : 0; i <= distance && i <= base.n; i++) {
            if (begin_alike(skip_bytes(base, i), skip_bytes(event, distance - i))) {
                *skipped = i;
                *added = distance - i;
                return;
            }
        }
    *skipped = base.n;
    *added = event.n;
}

/* Writes the difference between the state's event and the pattern to `q->difference`. Returns false if it would not be
 * shorter than `max_bytes`, and sufficiently shorter than the event. */
static bool write_difference(struct kap_compaction *q, const struct kap_state *pattern, const struct kap_state *st,
                             size_t max_bytes)
{
    struct kap_str event = kap_state_bytes(st);
    const size_t saving_limit = event.n - KAP_MIN(event.n, (size_t)MIN_SAVED_BYTES);
    const size_t limit = KAP_MIN(saving_limit, max_bytes);
    make_base(q, pattern, kap_state_id(st), st->time_ns);
    struct kap_str base = kap_buf_str(&q->base);
    kap_buf_reset(&q->difference);
    while (event.n && q->difference.n < limit) {
        const size_t same = count_common_prefix(base, event);
        size_t skipped, added;
        base = skip_bytes(base, same);
        event = skip_bytes(event, same);
        find_next_match(base, event, &skipped, &added);
        char *to = kap_put_u64(kap_buf_reserve(&q->difference, 3 * KAP_U64_BYTES + added), same);
        if (event.n)
            to = kap_put_str(kap_put_u64(to, skipped), kap_strn(event.p, added));
        q->difference.n = (size_t)(to - q->difference.p);
        base = skip_bytes(base, skipped);
        event = skip_bytes(event, added);
    }
    return q->difference.n < limit;
}

struct kap_str kap_state_get_event(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st)
{
    struct kap_compaction *q = &ts->compaction;
    if (!st->pattern)
        return kap_state_bytes(st);
    struct kap_reader r = { .in = kap_state_bytes(st) };
    make_base(q, t->patterns[st->pattern - 1], kap_state_id(st), st->time_ns);
    struct kap_str base = kap_buf_str(&q->base);
    kap_buf_reset(&q->event);
    while (r.in.n) {
        const size_t same = kap_get_u64(&r, "bytes");
        kap_buf_addn(&q->event, base.p, same);
        if (!r.in.n)
            break;
        base = skip_bytes(base, same + kap_get_u64(&r, "bytes"));
        kap_buf_add(&q->event, kap_get_bytes(&r, "bytes"));
    }
    return kap_buf_str(&q->event);
}

/* Returns a copy of the state that stores `other` as its event. The caller owns it. */
static struct kap_state *copy_with_bytes(const struct kap_state *st, struct kap_str other)
{
    struct kap_state *copy = kap_state_new(kap_state_id(st), other, 0);
    copy->time_ns = st->time_ns;
    copy->updated_s = st->updated_s;
    copy->level = st->level;
    copy->sent_level = st->sent_level;
    copy->is_fresh = st->is_fresh;
    return copy;
}

struct kap_state *kap_state_copy(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st)
{
    return copy_with_bytes(st, kap_state_get_event(ts, t, st));
}

/* Returns the number of a pattern whose difference from the state's event is shorter than `max_bytes`, and leaves that
 * difference in `q->difference`. Later patterns are tried first. Returns 0 if there is no such pattern. */
static size_t find_pattern(struct kap_compaction *q, const struct kap_topic *t, const struct kap_state *st,
                           size_t max_bytes)
{
    for (size_t number = t->npatterns; number > 0; number--)
        if (write_difference(q, t->patterns[number - 1], st, max_bytes))
            return number;
    return 0;
}

/* Returns a compressed copy of the state, or NULL if compression does not save enough. */
static struct kap_state *compress_state(struct kap_topics *ts, struct kap_topic *t, const struct kap_state *st)
{
    struct kap_compaction *q = &ts->compaction;
    size_t number = find_pattern(q, t, st, st->n / 2);
    /* If the event differs much from all patterns, as after a change of the script or the tags, it becomes a new
     * pattern. If the topic has no room for one, any saving will do. */
    if (!number && t->npatterns < PATTERNS_MAX) {
        t->patterns = t->patterns ? t->patterns : KAP_ARRAY(struct kap_state *, PATTERNS_MAX);
        t->patterns[t->npatterns++] = copy_with_bytes(st, kap_state_bytes(st));
    }
    if (!number && !(number = find_pattern(q, t, st, SIZE_MAX)))
        return NULL;
    struct kap_state *small = copy_with_bytes(st, kap_buf_str(&q->difference));
    small->pattern = (unsigned)number;
    return small;
}

/* Returns for how long a state is kept after its recovery. Large ones give way to new alerts, which the server would
 * otherwise keep refusing for a week after a storm. The price is that a member which has missed the recovery may bring
 * such an alert back. */
static int64_t get_keeping_time(const struct kap_topics *ts, bool gives_way)
{
    return gives_way ? KAP_MIN(ts->opts.forget_after_ns, SHORTAGE_FORGET_NS) : ts->opts.forget_after_ns;
}

/* Returns whether the state has been OK for longer than it is kept. Each member deletes such states by its
 * own clock, without an entry in the replicated log. That is harmless: the state is OK and no notification is due, so
 * the next event of its ID is sent in the same way with or without it. */
static bool should_be_forgotten(const struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st)
{
    const int64_t kept_ns = get_keeping_time(ts, ts->compaction.is_memory_short && st->id_n + st->n > LARGE_BYTES);
    return ts->opts.forget_after_ns > 0 && st->level == KAP_LEVEL_OK &&
           (!st->active_alert || st->active_alert->is_ended) &&
           ts->compaction.now_ns / KAP_S - st->updated_s > kept_ns / KAP_S &&
           !kap_heartbeats_need_row(ts, kap_sym_str(t->name), kap_state_id(st));
}

/* Deletes or compresses the topic's next states, and counts down the batch's two budgets. Returns true if a budget ran
 * out, and false if the topic is finished. */
static bool compact_topic(struct kap_topics *ts, struct kap_topic *t, struct kap_forgotten *gone, int *checks_left,
                          int *compressions_left)
{
    struct kap_compaction *q = &ts->compaction;
    while (*checks_left > 0 && *compressions_left > 0) {
        struct kap_state *st = kap_table_next(&t->states, &q->state), *small;
        if (!st) {
            kap_table_fit(&t->states);
            return false;
        }
        --*checks_left;
        if (should_be_forgotten(ts, t, st)) {
            KAP_GROW(gone->v, gone->cap, gone->n + 1);
            gone->v[gone->n].topic = kap_strdup(t->name->s);
            gone->v[gone->n++].id = kap_strndup(kap_state_id(st).p, st->id_n);
            kap_state_drop(ts, t, st);
        } else if (st->is_fresh) {
            st->is_fresh = false; /* The next round compresses the state, unless it changes again. */
            q->rounds = 2;
        } else if (!st->pattern && st->level == KAP_LEVEL_OK && st->n > 4 * MIN_SAVED_BYTES) {
            --*compressions_left;
            if ((small = compress_state(ts, t, st)))
                kap_state_put(t, small);
        }
    }
    return true;
}

/* Returns the time of the next batch, which may be the first of a new round. */
static int64_t get_next_batch_time(const struct kap_compaction *q)
{
    const bool is_in_round = q->topic || q->state;
    return KAP_MAX(q->now_ns + BATCH_PAUSE_NS, is_in_round ? 0 : q->round_began_ns + ROUND_NS);
}

void kap_compaction_schedule(struct kap_topics *ts)
{
    struct kap_compaction *q = &ts->compaction;
    q->rounds = 2;
    q->next_ns = KAP_MIN(q->next_ns, get_next_batch_time(q));
}

/* Rounds continue while OK states change. After that, a round is needed only now and then, to delete old states. */
void kap_compaction_tick(struct kap_topics *ts, int64_t now_ns, struct kap_forgotten *gone)
{
    struct kap_compaction *q = &ts->compaction;
    int checks_left = BATCH_CHECKS, compressions_left = BATCH_COMPRESSIONS;
    void *t;
    q->now_ns = now_ns;
    if (now_ns < q->next_ns)
        return;
    q->is_memory_short = kap_problem_is_open(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""));
    if (!q->topic && !q->state)
        q->round_began_ns = now_ns;
    while (checks_left > 0 && compressions_left > 0) {
        size_t at = q->topic;
        if (!kap_map_next(ts->topics, &at, NULL, &t)) {
            q->topic = q->state = 0;
            q->rounds -= q->rounds > 0;
            break;
        }
        if (compact_topic(ts, t, gone, &checks_left, &compressions_left))
            break;
        q->topic = at;
        q->state = 0;
    }
    q->next_ns = q->rounds || q->topic || q->state ? get_next_batch_time(q)
                 : ts->opts.forget_after_ns > 0
                     ? now_ns + KAP_MAX(get_keeping_time(ts, q->is_memory_short) / 16, BATCH_PAUSE_NS)
                     : INT64_MAX;
}
