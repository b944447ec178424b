/* Implements base/daemon/problems.h, the list of faults that the server reports about itself. Each kind of problem has
 * a map from subject to entry, and one mutex protects them all. Expired entries are only removed when they are next
 * looked up or listed. */
#include "base/daemon/problems.h"

#include "base/containers/buf.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

#include <assert.h>
#include <limits.h>
#include <stdatomic.h>

/* The special values in the table of base/daemon/problem_kinds.h. */
enum { NEVER = INT_MAX, VARIES = INT_MAX, POLLED = KAP_PROBLEM_POLLED };

const struct kap_problem_type kap_problem_types[KAP_PROBLEM_KINDS] = {
#define KIND(constant, name, tag, scope, severity, show, alert, lasts, title, meaning, advice) \
    { name, tag, KAP_SCOPE_##scope, KAP_SEVERITY_##severity, show, alert, lasts, title, advice },
#include "base/daemon/problem_kinds.h"
#undef KIND
};

/* One open problem. */
struct entry {
    struct kap_buf text;
    /* When the problem began, by the wall clock. */
    int64_t since_ns;
    /* Monotonic times of the first and the latest raise. */
    int64_t first_ns, last_ns;
    /* The value of `latest_generation` at the latest raise. */
    uint64_t generation;
    /* Seconds until the problem causes an alert. kap_problem_limit_delay() can lower it. */
    int alert_s;
};

/* Protects all variables below. `has_any` is also read without it. */
static kap_mutex lock = KAP_MUTEX("base/problems");
/* For each kind, a map from subject to struct entry, or NULL while the kind has no problem. */
static struct kap_map *entries[KAP_PROBLEM_KINDS];
/* For each kind, whether its map has an entry. */
static atomic_bool has_any[KAP_PROBLEM_KINDS];
/* Counts the calls of kap_problems_new_generation(). A generation is one round of a periodic check, which afterwards
 * ends the problems that it has not raised again in that round. */
static uint64_t latest_generation;
static const struct kap_clock *clock_in_use = &kap_clock_system;

static bool has_expired(enum kap_problem_kind kind, const struct entry *e, int64_t now_ns)
{
    return kap_problem_types[kind].lasts_s > 0 && now_ns - e->last_ns >= kap_problem_types[kind].lasts_s * KAP_S;
}

static void remove_entry(enum kap_problem_kind kind, struct kap_str subject)
{
    struct entry *e = entries[kind] ? kap_map_del(entries[kind], subject) : NULL;
    if (!e)
        return;
    kap_buf_done(&e->text);
    kap_free(e);
    has_any[kind] = kap_map_len(entries[kind]) > 0;
    if (!has_any[kind])
        kap_map_free(KAP_STEAL(entries[kind]));
}

/* Removes the entries of a kind that have expired, or that were last raised before `generation` began. */
static void remove_old_entries(enum kap_problem_kind kind, uint64_t generation, int64_t now_ns)
{
    struct kap_str subject;
    void *v;
    for (size_t i = 0; entries[kind] && kap_map_next(entries[kind], &i, &subject, &v);)
        if (((const struct entry *)v)->generation < generation || has_expired(kind, v, now_ns))
            remove_entry(kind, subject);
}

/* Returns the entry of an open problem, or NULL. An expired entry is removed. */
static struct entry *find_entry(enum kap_problem_kind kind, struct kap_str subject, int64_t now_ns)
{
    struct entry *e = entries[kind] ? kap_map_get(entries[kind], subject) : NULL;
    if (!e || !has_expired(kind, e, now_ns))
        return e;
    remove_entry(kind, subject);
    return NULL;
}

/* Adds the entry for a new problem and returns it. Returns NULL if the kind already has too many. */
static struct entry *add_entry(enum kap_problem_kind kind, struct kap_str subject, int64_t now_ns)
{
    if (!entries[kind])
        entries[kind] = kap_map_new();
    if (kap_map_len(entries[kind]) >= KAP_PROBLEMS_OF_KIND_MAX)
        return NULL;
    struct entry *e = KAP_NEW(struct entry);
    e->since_ns = kap_clock_wall(clock_in_use);
    e->first_ns = now_ns;
    e->alert_s = kap_problem_types[kind].alert_s;
    kap_map_put(entries[kind], subject, e);
    has_any[kind] = true;
    return e;
}

void kap_problem_raise(enum kap_problem_kind kind, struct kap_str subject, const char *fmt, ...)
{
    assert(kind < KAP_PROBLEM_KINDS);
    kap_lock(&lock);
    const int64_t now_ns = kap_clock_mono(clock_in_use);
    struct entry *e = find_entry(kind, subject, now_ns);
    if (!e)
        e = add_entry(kind, subject, now_ns);
    if (e) {
        va_list ap;
        va_start(ap, fmt);
        kap_buf_reset(&e->text);
        kap_buf_vaddf(&e->text, fmt, ap);
        va_end(ap);
        e->last_ns = now_ns;
        e->generation = latest_generation;
    }
    kap_unlock(&lock);
}

void kap_problem_end(enum kap_problem_kind kind, struct kap_str subject)
{
    if (!has_any[kind])
        return;
    kap_lock(&lock);
    remove_entry(kind, subject);
    kap_unlock(&lock);
}

void kap_problem_limit_delay(enum kap_problem_kind kind, struct kap_str subject, int alert_s)
{
    kap_lock(&lock);
    struct entry *e = find_entry(kind, subject, kap_clock_mono(clock_in_use));
    if (e)
        e->alert_s = KAP_MIN(e->alert_s, alert_s);
    kap_unlock(&lock);
}

bool kap_problem_is_open(enum kap_problem_kind kind, struct kap_str subject)
{
    if (!has_any[kind])
        return false;
    kap_lock(&lock);
    const bool is_open = find_entry(kind, subject, kap_clock_mono(clock_in_use)) != NULL;
    kap_unlock(&lock);
    return is_open;
}

bool kap_problems_has_open(enum kap_problem_kind kind)
{
    if (!has_any[kind])
        return false;
    kap_lock(&lock);
    remove_old_entries(kind, 0, kap_clock_mono(clock_in_use));
    kap_unlock(&lock);
    return has_any[kind];
}

uint64_t kap_problems_new_generation(void)
{
    kap_lock(&lock);
    const uint64_t generation = ++latest_generation;
    kap_unlock(&lock);
    return generation;
}

void kap_problems_end_older(enum kap_problem_kind kind, uint64_t generation)
{
    if (!has_any[kind])
        return;
    kap_lock(&lock);
    remove_old_entries(kind, generation, kap_clock_mono(clock_in_use));
    kap_unlock(&lock);
}

/* Appends copies of the open problems of one kind to `list`. */
static void copy_entries(enum kap_problem_kind kind, int64_t now_ns, struct kap_arena *arena,
                         struct kap_problem_list *list)
{
    const struct kap_problem_type *type = &kap_problem_types[kind];
    struct kap_str subject;
    void *v;
    for (size_t i = 0; entries[kind] && kap_map_next(entries[kind], &i, &subject, &v);) {
        const struct entry *e = v;
        const int64_t lasted_s = ((type->lasts_s > 0 ? e->last_ns : now_ns) - e->first_ns) / KAP_S;
        list->v = KAP_ARENA_GROW(arena, list->v, list->n);
        list->v[list->n++] = (struct kap_listed_problem){ .kind = kind,
                                                          .subject = kap_arena_str(arena, subject),
                                                          .text = kap_arena_str(arena, kap_buf_str(&e->text)),
                                                          .since_ns = e->since_ns,
                                                          .is_shown = lasted_s >= type->show_s,
                                                          .has_alert = lasted_s >= e->alert_s };
    }
}

struct kap_problem_list kap_problems_list(struct kap_arena *arena)
{
    struct kap_problem_list list = { 0 };
    kap_lock(&lock);
    const int64_t now_ns = kap_clock_mono(clock_in_use);
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++) {
        remove_old_entries(kind, 0, now_ns);
        copy_entries(kind, now_ns, arena, &list);
    }
    kap_unlock(&lock);
    return list;
}

void kap_problems_reset(const struct kap_clock *clock)
{
    kap_lock(&lock);
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++)
        remove_old_entries(kind, UINT64_MAX, 0);
    clock_in_use = clock;
    kap_unlock(&lock);
}
