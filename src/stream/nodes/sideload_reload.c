/* Reads the sources of sideload nodes again in the background, and hands the new values to the nodes. */
#include "stream/nodes/sideload_reload.h"

#include "base/data/binary.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/pool.h"
#include "base/problems.h"
#include "stream/runtime/node.h"

enum { READ_THREADS_MAX = 32 };
#define OVERDUE_NS \
    KAP_MINUTE /* Values apply then whatever the time of the input is, as its clock may have been set back. */

struct kap_sideload_user {
    struct kap_sideload_user *next, **at;
    struct kap_sideload_source *current;   /* Only the node changes it. */
    struct kap_sideload_source *unapplied; /* not applied yet; may be NULL */
    struct version {
        struct kap_sideload_source *source;
        int64_t after_ns, applied_ns;
    } queued[2]; /* the oldest and the newest reload that the node has not reached */
    size_t nqueued;
    char *error; /* for the node; may be NULL */
    bool has_failed;
    _Atomic bool has_update, has_wrong_type;
};

struct reading {
    struct kap_sideload_source *old, *fresh; /* fresh: NULL until it has succeeded */
    struct kap_error err;
};

struct reload { /* A thread that hangs may outlive the call. */
    struct kap_services services;
    struct kap_map *readings; /* by the keys of the sources */
    size_t next, unfinished, refs;
    bool is_over;
};

static kap_mutex lock = KAP_MUTEX("nodes/sideload"); /* Protects all users and reloads. */
static pthread_cond_t was_read = PTHREAD_COND_INITIALIZER;
static struct kap_sideload_user *users;

static void replace_source(struct kap_sideload_source **at, struct kap_sideload_source *source)
{
    kap_sideload_source_unref(*at);
    *at = source;
}

/* --- nodes --- */

struct kap_sideload_user *kap_sideload_add_user(struct kap_sideload_source *source)
{
    struct kap_sideload_user *u = KAP_NEW(struct kap_sideload_user);
    kap_lock(&lock);
    *u = (struct kap_sideload_user){ users, &users, source };
    if (users)
        users->at = &u->next;
    users = u;
    kap_unlock(&lock);
    return u;
}

static void end_problem_if_solved(struct kap_str name)
{
    for (const struct kap_sideload_user *u = users; u; u = u->next)
        if ((u->has_failed || u->has_wrong_type) && kap_str_eq(kap_sideload_source_get_name(u->current), name))
            return;
    kap_problem_end(KAP_PROBLEM_SIDELOAD_FAILS, name);
}

void kap_sideload_remove_user(struct kap_sideload_user *u)
{
    if (!u)
        return;
    kap_lock(&lock);
    *u->at = u->next;
    if (u->next)
        u->next->at = u->at;
    if (u->has_failed || u->has_wrong_type)
        end_problem_if_solved(kap_sideload_source_get_name(u->current));
    kap_unlock(&lock);
    while (u->nqueued)
        kap_sideload_source_unref(u->queued[--u->nqueued].source);
    kap_sideload_source_unref(u->current);
    kap_sideload_source_unref(u->unapplied);
    kap_free(u->error);
    kap_free(u);
}

const struct kap_sideload_source *kap_sideload_get_values(struct kap_sideload_user *u, struct kap_node *n)
{
    if (!u->has_update)
        return u->current;
    const int64_t input_ns = kap_node_input_time(n), now_ns = kap_clock_mono(&kap_clock_system);
    kap_lock(&lock);
    KAP_AUTO_FREE char *error = KAP_STEAL(u->error);
    for (; u->nqueued && (input_ns > u->queued[0].after_ns || now_ns - u->queued[0].applied_ns > OVERDUE_NS);
         u->nqueued--) {
        replace_source(&u->current, u->queued[0].source);
        u->queued[0] = u->queued[1];
        if (u->has_wrong_type) {
            u->has_wrong_type = false;
            end_problem_if_solved(kap_sideload_source_get_name(u->current));
        }
    }
    u->has_update = u->nqueued > 0;
    kap_unlock(&lock);
    if (error)
        kap_node_error(n, NULL, "failed to reload: %s", error);
    return u->current;
}

void kap_sideload_report_wrong_type(struct kap_sideload_user *u, struct kap_str path, const char *key, const char *type)
{
    const struct kap_str name = kap_sideload_source_get_name(u->current);
    if (u->has_wrong_type)
        return;
    kap_lock(&lock);
    u->has_wrong_type = true;
    if (!u->has_failed)
        kap_problem_raise(KAP_PROBLEM_SIDELOAD_FAILS, name,
                          "%s in %.*s of the sideload source %.*s is no %s, so the default applies", key,
                          KAP_STR_ARG(path), KAP_STR_ARG(name), type);
    kap_unlock(&lock);
}

/* --- reading; under the lock, except for the thread's function and the public one --- */

static void release_reload(struct reload *r)
{
    void *reading;
    if (--r->refs)
        return;
    for (size_t i = 0; kap_map_next(r->readings, &i, NULL, &reading);) {
        kap_sideload_source_unref(((struct reading *)reading)->old);
        kap_sideload_source_unref(((struct reading *)reading)->fresh);
        kap_free(reading);
    }
    kap_map_free(r->readings);
    kap_free(r);
}

static void read_sources_thread(void *reload)
{
    struct reload *r = reload;
    kap_lock(&lock);
    for (void *next; !r->is_over && kap_map_next(r->readings, &r->next, NULL, &next);) {
        struct reading *shared = next, own = { shared->old };
        kap_unlock(&lock);
        (void)kap_sideload_source_read_again(own.old, &r->services, &own.fresh, &own.err);
        kap_lock(&lock);
        *shared = own;
        r->unfinished--;
        pthread_cond_broadcast(&was_read);
    }
    release_reload(r);
    kap_unlock(&lock);
}

static void list_sources(struct reload *r)
{
    for (const struct kap_sideload_user *u = users; u; u = u->next) {
        const struct kap_str key = kap_sideload_source_get_key(u->current);
        if (!kap_sideload_source_uses_services(u->current, &r->services) || kap_map_get(r->readings, key))
            continue;
        struct reading *reading = KAP_NEW(struct reading);
        reading->old = kap_sideload_source_ref(u->current);
        (void)kap_fail(&reading->err, KAP_ETIMEOUT, "it was not read in time");
        kap_map_put(r->readings, key, reading);
        r->unfinished++;
    }
}

static void distribute_results(const struct reload *r)
{
    for (struct kap_sideload_user *u = users; u; u = u->next) {
        const struct reading *reading = kap_map_get(r->readings, kap_sideload_source_get_key(u->current));
        if (!reading || !kap_sideload_source_uses_services(u->current, &r->services))
            continue;
        replace_source(&u->unapplied, reading->fresh ? kap_sideload_source_ref(reading->fresh) : NULL);
        kap_free(u->error);
        u->has_failed = !reading->fresh;
        u->has_wrong_type = false;
        u->error = u->has_failed ? kap_strdup(reading->err.msg) : NULL;
        u->has_update = true;
    }
}

static void report_failures(const struct reload *r, struct kap_buf *failures)
{
    const uint64_t mark = kap_problems_new_generation();
    struct kap_str key;
    void *next;
    for (size_t i = 0; kap_map_next(r->readings, &i, &key, &next);) {
        const struct reading *reading = next;
        if (reading->fresh)
            continue;
        const struct kap_str name = kap_sideload_source_get_name(reading->old);
        KAP_AUTO_FREE char *text = kap_asprintf("the sideload source %.*s keeps its previous values: %s",
                                                KAP_STR_ARG(name), reading->err.msg);
        kap_problem_raise(KAP_PROBLEM_SIDELOAD_FAILS, name, "%s", text);
        end_problem_if_solved(name);
        kap_add_str(failures, key);
        kap_add_str(failures, kap_str(text));
    }
    kap_problems_end_older(KAP_PROBLEM_SIDELOAD_FAILS, mark);
}

void kap_sideload_read_sources(const struct kap_services *services, struct kap_buf *failures)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + KAP_SIDELOAD_READ_NS;
    struct reload *r = KAP_NEW(struct reload);
    *r = (struct reload){ *services, kap_map_new(), .refs = 1 };
    kap_lock(&lock);
    list_sources(r);
    for (size_t i = 0; i < KAP_MIN(r->unfinished, (size_t)READ_THREADS_MAX); i++)
        r->refs += kap_run_in_background("sideload", read_sources_thread, r);
    for (int64_t left_ns; r->unfinished && (left_ns = until_ns - kap_clock_mono(&kap_clock_system)) > 0;)
        (void)kap_cond_wait_for(&was_read, &lock, left_ns);
    r->is_over = true;
    distribute_results(r);
    report_failures(r, failures);
    release_reload(r);
    kap_unlock(&lock);
}

/* --- applying --- */

static bool has_failure(struct kap_str failures, struct kap_str key)
{
    for (struct kap_reader r = { .in = failures }; r.in.n; (void)kap_get_bytes(&r, "text"))
        if (kap_str_eq(kap_get_bytes(&r, "key"), key))
            return true;
    return false;
}

void kap_sideload_apply_sources(int64_t after_ns, struct kap_str failures)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    kap_lock(&lock);
    for (struct kap_sideload_user *u = users; u; u = u->next) {
        if (!u->unapplied || has_failure(failures, kap_sideload_source_get_key(u->current))) {
            replace_source(&u->unapplied, NULL);
            continue;
        }
        if (u->nqueued == KAP_COUNT(u->queued))
            kap_sideload_source_unref(u->queued[--u->nqueued].source);
        u->queued[u->nqueued++] = (struct version){ u->unapplied, after_ns, now_ns };
        u->unapplied = NULL;
        u->has_update = true;
    }
    kap_unlock(&lock);
}

enum kap_status kap_sideload_check_failures(struct kap_str failures, struct kap_error *err)
{
    struct kap_reader r = { .in = failures };
    (void)kap_get_bytes(&r, "key");
    const struct kap_str text = kap_get_bytes(&r, "text");
    return failures.n ? kap_fail(err, KAP_EIO, "%.*s", KAP_STR_ARG(text)) : KAP_OK;
}
