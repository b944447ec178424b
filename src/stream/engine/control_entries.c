/* Implements control entries, by which a server announces conditions such as refused writes to all tasks
 * (control_entries.h). For each kind and subject, a ring holds the latest time spans in which the condition held. */
#include "stream/engine/control_entries.h"

#include "base/daemon/problems.h"
#include "base/logging/log.h"
#include "base/daemon/quarantine.h"
#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/engine/core.h"
#include "stream/engine/overload.h"

/* A server publishes the same entry at most once in this time. */
#define REPEAT_NS KAP_S
/* From this excess of waiting time on, the input of a database is an overload. */
#define OVERLOAD_WAIT_NS (2 * KAP_S)
/* The longest time that a refused client needs to retry. Telegraf pauses for up to 60 s, and then awaits its flush. */
#define LONGEST_RETRY_NS (70 * KAP_S)
enum {
    SPANS = 32,           /* Spans for each subject. They cover at least the five minutes by which a task may lag. */
    SUBJECTS_MAX = 10000, /* Subjects for each kind. Beyond this number, the one that was added first is forgotten. */
};

/* How long a condition holds after its entry. */
static const int64_t lifetimes_ns[KAP_CONTROL_ENTRY_KINDS] = {
    [KAP_CONTROL_ENTRY_WRITES_REFUSED] = 10 * KAP_S, /* A refused client needs time to retry. */
    /* Only new groups renew the entry, and they arrive only as often as clients flush. */
    [KAP_CONTROL_ENTRY_TASK_FULL] = 2 * KAP_MINUTE,
    [KAP_CONTROL_ENTRY_INPUT_CURRENT] = 3 * KAP_S,
    [KAP_CONTROL_ENTRY_INPUT_SET] = 15 * KAP_S,
    [KAP_CONTROL_ENTRY_READING_BACK] = 30 * KAP_S,
    /* The moved partitions may still lag a little when they count as caught up. */
    [KAP_CONTROL_ENTRY_CATCHING_UP] = 30 * KAP_S,
};

/* The times at which one condition held for one subject. */
struct history {
    /* Monotonic time from which this server may publish the entry again. */
    int64_t repeat_at_ns;
    /* For KAP_CONTROL_ENTRY_WRITES_REFUSED: by how much the recent time in which writes have waited exceeds that in
     * which none has, and the monotonic time up to which that is counted. */
    int64_t excess_wait_ns, counted_ns;
    /* A ring. */
    struct span {
        int64_t after_ns, until_ns;
    } spans[SPANS];
    /* Index of the newest span. */
    unsigned latest;
};

/* The arguments of one call of kap_engine_expect_input(). */
struct expected_input {
    char *db, *name, *settings;
};

struct kap_control_entries {
    /* Does not change once tasks run, so it needs no lock. */
    struct expected_input *inputs;
    size_t ninputs, inputs_cap;
    /* Sends an entry to the cluster. May be NULL. */
    void (*propose)(void *ctx, struct kap_control_entry control_entry);
    /* Handles task messages. May be NULL. */
    void (*handle_task_message)(struct kap_instance *s, struct kap_str message);
    /* The kind has a history. Otherwise look-ups need not take the lock. */
    _Atomic bool has_any[KAP_CONTROL_ENTRY_KINDS];
    /* For each limit, the first database that has met it, or NULL. */
    _Atomic(const struct kap_sym *) limited[KAP_LASTING_LIMITS];
    /* Protects the following fields. */
    kap_mutex lock;
    /* For each kind, maps hash_subject() to a `history`. */
    struct kap_map *histories[KAP_CONTROL_ENTRY_KINDS];
    /* The latest announced settings that match none of `inputs`. */
    struct kap_buf missing_input;
    /* When that announcement expires. */
    int64_t missing_until_ns;
};

struct kap_control_entries *kap_control_entries_new(void)
{
    struct kap_control_entries *all = KAP_NEW(struct kap_control_entries);
    kap_mutex_init(&all->lock, "engine/notices");
    for (size_t kind = 0; kind < KAP_CONTROL_ENTRY_KINDS; kind++)
        all->histories[kind] = kap_map_new();
    return all;
}

void kap_control_entries_free(struct kap_control_entries *all)
{
    for (size_t kind = 0; kind < KAP_CONTROL_ENTRY_KINDS; kind++) {
        void *history;
        for (size_t i = 0; kap_map_next(all->histories[kind], &i, NULL, &history);)
            kap_free(history);
        kap_map_free(all->histories[kind]);
    }
    for (size_t i = 0; i < all->ninputs; i++) {
        kap_free(all->inputs[i].db);
        kap_free(all->inputs[i].name);
        kap_free(all->inputs[i].settings);
    }
    kap_buf_done(&all->missing_input);
    kap_free(all->inputs);
    kap_mutex_destroy(&all->lock);
    kap_free(all);
}

/* Hashes a subject up to its first slash. Clients of InfluxDB 2 and 3 append a slash and the retention policy to the
 * database. */
static uint64_t hash_subject(struct kap_str subject)
{
    const char *slash = memchr(subject.p, '/', subject.n);
    return kap_str_hash(slash ? kap_strn(subject.p, (size_t)(slash - subject.p)) : subject);
}

static void forget_first(struct kap_map *histories)
{
    size_t i = 0;
    struct kap_str key;
    void *history;
    if (!kap_map_next(histories, &i, &key, &history))
        return;
    kap_map_del(histories, key);
    kap_free(history);
}

/* Returns the history of the entry's kind and subject. If there is none, creates it with `may_create`, and otherwise
 * returns NULL. The caller holds the lock. */
static struct history *find_history(struct kap_control_entries *all, struct kap_control_entry entry, bool may_create)
{
    const uint64_t hash = hash_subject(entry.subject);
    const struct kap_str key = kap_strn((const char *)&hash, sizeof hash);
    struct kap_map *histories = all->histories[entry.kind];
    struct history *h = kap_map_get(histories, key);
    if (h || !may_create)
        return h;
    if (kap_map_len(histories) >= SUBJECTS_MAX)
        forget_first(histories);
    h = KAP_NEW(struct history);
    kap_map_put(histories, key, h);
    all->has_any[entry.kind] = true;
    return h;
}

void kap_engine_set_control_proposer(struct kap_engine *e,
                                     void (*propose)(void *ctx, struct kap_control_entry control_entry))
{
    e->control_entries->propose = propose;
}

/* Proposes the entry to the cluster, or applies it if the server is alone. */
static void submit_entry(struct kap_engine *e, struct kap_control_entry entry)
{
    if (kap_engine_is_ordered(e) && e->control_entries->propose)
        e->control_entries->propose(e->tick_ctx, entry);
    else
        kap_engine_apply_control_entry(e, entry, kap_engine_now(e) - 1);
}

bool kap_engine_publish_control_entry(struct kap_engine *e, struct kap_control_entry entry)
{
    const int64_t mono_ns = kap_clock_mono(e->clock);
    kap_lock(&e->control_entries->lock);
    struct history *h = find_history(e->control_entries, entry, true);
    const bool is_due = mono_ns >= h->repeat_at_ns;
    if (is_due)
        h->repeat_at_ns = mono_ns + REPEAT_NS;
    kap_unlock(&e->control_entries->lock);
    if (is_due)
        submit_entry(e, entry);
    return is_due;
}

void kap_engine_report_overload(struct kap_engine *e, struct kap_str database, const char *what)
{
    if (!kap_engine_publish_control_entry(e, (struct kap_control_entry){ KAP_CONTROL_ENTRY_WRITES_REFUSED, database }))
        return;
    if (!kap_problem_is_open(KAP_PROBLEM_WRITES_REFUSED, database))
        kap_log_often(KAP_LOG_WARN, "engine", "more points arrive than the tasks can process", kap_kv_n("db", database),
                      kap_kv_s("writes", what));
    kap_problem_raise(KAP_PROBLEM_WRITES_REFUSED, database,
                      "writes to database %.*s %s, as more arrive than the tasks can process", KAP_STR_ARG(database),
                      what);
}

void kap_engine_renew_limit_problems(const struct kap_engine *e)
{
    static const struct {
        const char *loss, *what;
    } texts[KAP_LASTING_LIMITS] = {
        [KAP_LIMIT_OF_NAMES] = { "fields and points with new names are dropped, and meanwhile silent hosts may not be "
                                 "reported",
                                 "names of measurements, tags and fields" },
        [KAP_LIMIT_OF_DATABASES] = { "points for new databases are dropped", "databases and retention policies" },
    };
    for (size_t i = 0; i < KAP_LASTING_LIMITS; i++) {
        const struct kap_sym *database = e->control_entries->limited[i];
        if (!database)
            continue;
        kap_problem_raise(KAP_PROBLEM_WRITES_REFUSED, kap_sym_str(database),
                          "%s. That began with a write to database %s, as there are too many %s: stop the writer "
                          "that keeps creating new ones, and then restart the server",
                          texts[i].loss, database->s, texts[i].what);
        kap_problem_limit_delay(KAP_PROBLEM_WRITES_REFUSED, kap_sym_str(database), 0);
    }
}

void kap_engine_report_limit(struct kap_engine *e, enum kap_lasting_limit limit, struct kap_str database)
{
    _Atomic(const struct kap_sym *) *first = &e->control_entries->limited[limit];
    const struct kap_sym *none = NULL;
    if (!*first && atomic_compare_exchange_strong(first, &none, kap_sym(database)))
        kap_engine_renew_limit_problems(e);
}

void kap_engine_note_wait(struct kap_engine *e, struct kap_str database, int64_t waited_ns)
{
    const struct kap_control_entry entry = { KAP_CONTROL_ENTRY_WRITES_REFUSED, database };
    kap_lock(&e->control_entries->lock);
    struct history *h = find_history(e->control_entries, entry, true);
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    /* A longer time between two notes means that the process was suspended, and not that the workers were slow. */
    const int64_t new_ns = KAP_MIN(KAP_MIN(waited_ns, now_ns - h->counted_ns), 2 * KAP_WAIT_NOTE_NS);
    const int64_t gap_ns = now_ns - h->counted_ns - new_ns;
    h->excess_wait_ns = KAP_MIN(KAP_MAX(h->excess_wait_ns - gap_ns, 0) + new_ns, 2 * OVERLOAD_WAIT_NS);
    h->counted_ns = now_ns;
    const bool is_overloaded = h->excess_wait_ns >= OVERLOAD_WAIT_NS;
    kap_unlock(&e->control_entries->lock);
    if (is_overloaded)
        kap_engine_report_overload(e, database, "keep waiting");
}

void kap_engine_set_task_message_handler(struct kap_engine *e,
                                         void (*handle)(struct kap_instance *s, struct kap_str message))
{
    e->control_entries->handle_task_message = handle;
}

void kap_engine_publish_task_message(struct kap_engine *e, struct kap_str task, struct kap_str message)
{
    KAP_AUTO_BUF struct kap_buf subject = { 0 };
    kap_add_str(&subject, task);
    kap_buf_add(&subject, message);
    submit_entry(e, (struct kap_control_entry){ KAP_CONTROL_ENTRY_TASK_MESSAGE, kap_buf_str(&subject) });
}

/* A task message on its way to the worker. */
struct task_message {
    struct kap_msg msg;
    /* The cluster's time of the entry, or 0 on a single server. */
    int64_t clock_ns;
    struct kap_buf task, message;
};

static void run_task_message(struct kap_worker *w, struct kap_msg *msg)
{
    struct task_message *m = (void *)msg;
    if (m->clock_ns) /* The timers that are due must have fired on all replicas. */
        kap_worker_begin_entry(w, &(struct kap_entry_time){ w->at.position_ns, m->clock_ns });
    struct kap_task *t = kap_worker_find_task(w, kap_buf_str(&m->task), 0);
    if (t) {
        KAP_WORK_ON(work, KAP_WORK_TASK, { kap_buf_str(&m->task) });
        const int64_t before_ns = kap_pin_time(m->clock_ns);
        w->engine->control_entries->handle_task_message(t->instance, kap_buf_str(&m->message));
        (void)kap_pin_time(before_ns);
    }
    kap_buf_done(&m->task);
    kap_buf_done(&m->message);
    kap_free(m);
}

/* Queues a task message behind the task's input so far, if this member runs the task. */
static void queue_task_message(struct kap_engine *e, struct kap_str subject, int64_t clock_ns)
{
    struct kap_reader in = { .in = subject };
    const struct kap_str task = kap_get_bytes(&in, "task");
    struct kap_worker *w = in.bad ? NULL : kap_task_find_worker(e, task);
    if (!w || !e->control_entries->handle_task_message)
        return;
    struct task_message *m = KAP_NEW(struct task_message);
    m->msg.run = run_task_message;
    m->clock_ns = kap_engine_is_ordered(e) ? clock_ns : 0;
    kap_buf_add(&m->task, task);
    kap_buf_add(&m->message, in.in);
    kap_worker_send(w, &m->msg);
}

/* Remembers the announced settings as missing if this server has no such input. The caller holds the lock. */
static void note_if_input_missing(struct kap_control_entries *all, struct kap_str settings, int64_t until_ns)
{
    for (size_t i = 0; i < all->ninputs; i++)
        if (kap_str_is(settings, all->inputs[i].settings))
            return;
    kap_buf_reset(&all->missing_input);
    kap_buf_add(&all->missing_input, settings);
    all->missing_until_ns = until_ns;
}

void kap_engine_apply_control_entry(struct kap_engine *e, struct kap_control_entry entry, int64_t clock_ns)
{
    if (entry.kind == KAP_CONTROL_ENTRY_TASK_MESSAGE) {
        queue_task_message(e, entry.subject, clock_ns);
        return;
    }
    kap_lock(&e->control_entries->lock);
    struct history *h = find_history(e->control_entries, entry, true);
    if (clock_ns < h->spans[h->latest].after_ns || clock_ns > h->spans[h->latest].until_ns) {
        h->latest = (h->latest + 1) % SPANS;
        h->spans[h->latest].after_ns = clock_ns;
    }
    h->spans[h->latest].until_ns = clock_ns + lifetimes_ns[entry.kind];
    if (entry.kind == KAP_CONTROL_ENTRY_INPUT_SET)
        note_if_input_missing(e->control_entries, entry.subject, h->spans[h->latest].until_ns);
    kap_unlock(&e->control_entries->lock);
}

void kap_engine_restore_control_entry(struct kap_engine *e, struct kap_control_entry entry, int64_t first_ns,
                                      int64_t last_ns)
{
    const int64_t now_ns = kap_engine_now(e);
    kap_lock(&e->control_entries->lock);
    struct history *h = find_history(e->control_entries, entry, true);
    h->latest = (h->latest + 1) % SPANS;
    h->spans[h->latest] = (struct span){ first_ns, KAP_MIN(last_ns + lifetimes_ns[entry.kind], now_ns) };
    kap_unlock(&e->control_entries->lock);
}

/* Returns until when the condition of a span holds. Clients pause for longer with each refusal, whatever the response
 * asks for, so a long overload lingers. That time joins no spans, or rare refusals would keep it going for ever. */
static int64_t get_span_end(enum kap_control_entry_kind kind, struct span span)
{
    if (kind != KAP_CONTROL_ENTRY_WRITES_REFUSED)
        return span.until_ns;
    const int64_t latest_entry_ns = span.until_ns - lifetimes_ns[kind];
    const int64_t retry_ns = KAP_MIN((latest_entry_ns - span.after_ns) / 10, LONGEST_RETRY_NS);
    return KAP_MAX(span.until_ns, latest_entry_ns + retry_ns);
}

int64_t kap_engine_find_control_entry(struct kap_engine *e, struct kap_control_entry entry, int64_t until_ns)
{
    int64_t latest_ns = 0;
    if (!e->control_entries->has_any[entry.kind])
        return 0;
    kap_lock(&e->control_entries->lock);
    const struct history *h = find_history(e->control_entries, entry, false);
    for (size_t i = 0; h && i < SPANS; i++)
        if (h->spans[i].after_ns < until_ns)
            latest_ns = KAP_MAX(latest_ns, get_span_end(entry.kind, h->spans[i]));
    kap_unlock(&e->control_entries->lock);
    return KAP_MIN(latest_ns, until_ns);
}

/* Returns the latest time up to `until_ns` at which the condition held for a database of the task, or 0. */
static int64_t find_in_databases(const struct kap_task *t, enum kap_control_entry_kind kind, int64_t until_ns)
{
    int64_t latest_ns = 0;
    for (size_t i = 0; i < t->ningress_dbs; i++) {
        const struct kap_control_entry entry = { kind, kap_sym_str(t->ingress_dbs[i]->source.db) };
        const int64_t held_ns = kap_engine_find_control_entry(t->worker->engine, entry, until_ns);
        latest_ns = KAP_MAX(latest_ns, held_ns);
    }
    return latest_ns;
}

int64_t kap_task_find_refused_write(void *task, int64_t until_ns)
{
    return find_in_databases(task, KAP_CONTROL_ENTRY_WRITES_REFUSED, until_ns);
}

bool kap_instance_has_condition(const struct kap_instance *s, enum kap_control_entry_kind kind)
{
    if (!s->engine_task)
        return false;
    const bool is_replayed = s->recovery != KAP_RECOVERY_NONE;
    const int64_t arrival_ns = is_replayed ? s->replay.position_ns : kap_clock_wall(s->services->clock);
    return find_in_databases(s->engine_task, kind, arrival_ns) == arrival_ns;
}

void kap_engine_expect_input(struct kap_engine *e, struct kap_str db, struct kap_str input, struct kap_str settings)
{
    struct kap_control_entries *all = e->control_entries;
    KAP_GROW(all->inputs, all->inputs_cap, all->ninputs + 1);
    all->inputs[all->ninputs++] = (struct expected_input){ kap_asprintf("%.*s", KAP_STR_ARG(db)),
                                                           kap_asprintf("%.*s", KAP_STR_ARG(input)),
                                                           kap_asprintf("%.*s", KAP_STR_ARG(settings)) };
}

bool kap_engine_expects_input(const struct kap_engine *e, struct kap_str db)
{
    const struct kap_control_entries *all = e->control_entries;
    for (size_t i = 0; i < all->ninputs; i++)
        if (kap_str_is(db, all->inputs[i].db))
            return true;
    return false;
}

bool kap_engine_find_missing_input(struct kap_engine *e, struct kap_buf *settings)
{
    const int64_t now_ns = kap_engine_now(e);
    kap_lock(&e->control_entries->lock);
    const bool is_missing = now_ns < e->control_entries->missing_until_ns;
    if (is_missing)
        kap_buf_add(settings, kap_buf_str(&e->control_entries->missing_input));
    kap_unlock(&e->control_entries->lock);
    return is_missing;
}

/* Returns the latest time up to `until_ns` at which the input was not reported as current. */
static int64_t find_lag(struct kap_control_entries *all, const char *input, int64_t until_ns)
{
    int64_t lag_ns = until_ns;
    kap_lock(&all->lock);
    const struct history *h = find_history(
        all, (struct kap_control_entry){ KAP_CONTROL_ENTRY_INPUT_CURRENT, kap_str(input) }, false);
    for (size_t i = 0; h && i < SPANS; i++)
        if (until_ns <= h->spans[i].until_ns)
            lag_ns = KAP_MIN(lag_ns, h->spans[i].after_ns);
    kap_unlock(&all->lock);
    return lag_ns;
}

int64_t kap_task_find_input_lag(void *task, int64_t until_ns)
{
    const struct kap_task *t = task;
    struct kap_control_entries *all = t->worker->engine->control_entries;
    int64_t latest_ns = 0;
    for (size_t k = 0; k < all->ninputs && t->nbranches > 0; k++) { /* A batch task has no branches. */
        for (size_t i = 0; i < t->ningress_dbs; i++) {
            if (!kap_str_is(kap_sym_str(t->ingress_dbs[i]->source.db), all->inputs[k].db))
                continue;
            const int64_t lag_ns = find_lag(all, all->inputs[k].name, until_ns);
            latest_ns = KAP_MAX(latest_ns, lag_ns);
        }
    }
    return latest_ns;
}
