#include "alerts/state/board_impl.h"

#include "base/mem.h"
#include "base/thread.h"

#include <errno.h>
#include <time.h>

/* Notes are applied in batches. TOGETHER_MS and GATHER_MS: how long the thread waits for further notes. GATHERED: it
 * does not wait if there are so many. STORED_MAX, NOTES_MAX: so many notes are applied by the thread that adds them.
 * KEPT: the largest array that is reused. */
enum { TOGETHER_MS = 2, GATHER_MS = 50, GATHERED = 512, KEPT = 2048, STORED_MAX = 4096, NOTES_MAX = 65536 };

bool kap_topic_is_anonymous(struct kap_str topic)
{
    return kap_str_has_prefix(topic, KAP_STR("main:")) && topic.n > 5 && memchr(topic.p + 5, ':', topic.n - 5);
}

/* --- adding notes --- */

static void apply_notes(struct kap_board *b);

/* Limits the memory of the inbox, as each note holds an event. At the start there may be a million. */
static void make_room(struct kap_board *b)
{
    kap_lock(&b->lock);
    apply_notes(b);
    kap_unlock(&b->lock);
}

static void queue_notes(struct kap_board *b, const struct note *v, size_t n)
{
    kap_lock(&b->inbox_lock);
    struct notes *in = &b->inbox;
    KAP_GROW(in->v, in->cap, in->n + n);
    memcpy(in->v + in->n, v, n * sizeof *v);
    in->n += n;
    if (b->wanted && in->n >= b->wanted) {
        b->wanted = 0;
        pthread_cond_signal(&b->some);
    }
    const bool is_full = in->n >= (size_t)(v->stored ? STORED_MAX : NOTES_MAX);
    kap_unlock(&b->inbox_lock);
    if (is_full)
        make_room(b);
}

enum { BUNDLE = 64 };

static _Thread_local struct {
    bool is_open;
    size_t n;
    struct note v[BUNDLE];
} bundle;

static void queue_bundle(struct kap_board *b)
{
    if (bundle.n)
        queue_notes(b, bundle.v, bundle.n);
    bundle.n = 0;
}

void kap_board_bundle(struct kap_board *b, bool open)
{
    bundle.is_open = open;
    queue_bundle(b);
}

static void add_note(struct kap_board *b, const struct note *n)
{
    if (!bundle.is_open) {
        queue_notes(b, n, 1);
        return;
    }
    bundle.v[bundle.n++] = *n;
    if (bundle.n == BUNDLE)
        queue_bundle(b);
}

void kap_board_event(struct kap_board *b, struct kap_event *ev, enum kap_level before, bool silenced, bool stored)
{
    if (ev->level == KAP_LEVEL_OK && before == KAP_LEVEL_OK && ev->previous == KAP_LEVEL_OK)
        return;
    add_note(b, &(struct note){ .kind = EVENT,
                                .before = before,
                                .silenced = silenced,
                                .stored = stored,
                                .ev = kap_event_ref(ev),
                                .at_ns = kap_clock_wall(b->opts.clock) });
}

void kap_board_event_of_others(struct kap_board *b, struct kap_event *ev)
{
    add_note(b, &(struct note){ .kind = EVENT,
                                .before = ev->previous,
                                .stored = true,
                                .by_others = true,
                                .ev = kap_event_ref(ev),
                                .at_ns = kap_clock_wall(b->opts.clock) });
}

void kap_board_told(struct kap_board *b, struct kap_event *ev, struct kap_str handler, enum kap_told result)
{
    add_note(b, &(struct note){ .kind = TOLD,
                                .result = result,
                                .ev = kap_event_ref(ev),
                                .name = kap_sym(handler),
                                .at_ns = kap_clock_wall(b->opts.clock) });
}

void kap_board_told_by_others(struct kap_board *b, struct kap_event *ev, struct kap_str handler, enum kap_told result,
                              int64_t time_ns)
{
    add_note(b, &(struct note){ .kind = TOLD,
                                .result = result,
                                .by_others = true,
                                .ev = kap_event_ref(ev),
                                .name = kap_sym(handler),
                                .at_ns = time_ns });
}

void kap_board_topic_gone(struct kap_board *b, struct kap_str topic)
{
    add_note(b, &(struct note){ .kind = GONE, .name = kap_sym(topic) });
}

/* With the board's lock held. */
static void apply_notes(struct kap_board *b)
{
    kap_lock(&b->inbox_lock);
    const struct notes all = b->inbox;
    b->inbox = b->taken;
    b->taken = all;
    kap_unlock(&b->inbox_lock);
    for (size_t i = 0; i < all.n; i++) {
        const struct note *n = &all.v[i];
        if (i + 1 < all.n && n[1].ev != n->ev && n[1].ev)
            kap_event_expect(n[1].ev);
        switch (n->kind) {
        case EVENT: board_take_event(b, n, all.v + all.n); break;
        case TOLD: board_take_told(b, n); break;
        case GONE: board_take_gone(b, n->name); break;
        }
        kap_event_unref(n->ev);
    }
    if (b->taken.n)
        b->is_settled = false;
    b->taken.n = 0;
    if (b->taken.cap > KEPT) { /* it has grown in a burst */
        kap_free(b->taken.v);
        b->taken = (struct notes){ 0 };
    }
    board_tidy(b, kap_clock_wall(b->opts.clock));
    kap_arena_reset(b->read);
}

/* --- reading --- */

void kap_board_lock(struct kap_board *b)
{
    kap_lock(&b->lock);
    apply_notes(b);
}

void kap_board_unlock(struct kap_board *b)
{
    const bool packed = b->packs;
    b->packs = b->first_form != NULL;
    const bool leaves_work = !b->is_settled || (b->packs && !packed);
    kap_arena_reset(b->read);
    kap_unlock(&b->lock);
    if (leaves_work) { /* the thread may be waiting without a timeout */
        kap_lock(&b->inbox_lock);
        pthread_cond_signal(&b->some);
        kap_unlock(&b->inbox_lock);
    }
}

void kap_board_each(struct kap_board *b, void (*fn)(void *ctx, const struct kap_board_alert *a), void *ctx)
{
    const struct alert *a;
    for (size_t i = 0; (a = kap_table_next(&b->alerts, &i));)
        fn(ctx, board_look_at(b, a));
}

const struct kap_board_alert *kap_board_find(struct kap_board *b, struct kap_str topic, struct kap_str id)
{
    const struct kap_sym *name = kap_sym_find(topic);
    const struct alert *a = name ? board_find(b, name, id) : NULL;
    return a ? board_look_at(b, a) : NULL;
}

size_t kap_board_recall(struct kap_board *b, const struct kap_board_alert *change)
{
    const struct alert *a = board_find(b, change->topics[0], change->id);
    if (!a || !a->form || !a->form->is_vague)
        return b->nvague;
    struct kap_board_alert *s = &a->form->shown;
    board_set_vague(b, a->form, false);
    if (s->level != change->level)
        return b->nvague; /* the level changed later, and that change was not stored here */
    s->level_ns = change->time_ns;
    s->open_ns = change->open_ns;
    s->previous = change->previous;
    s->worst = KAP_MAX(s->worst, change->worst);
    return b->nvague;
}

/* --- life --- */

/* Notes that a reader has applied count as one, as settled() has to follow them. With the lock of the inbox held. */
static size_t backlog(const struct kap_board *b)
{
    return b->inbox.n + !b->is_settled;
}

/* Waits until there are `enough` notes. Returns true after a timeout. */
static bool wait_ms(struct kap_board *b, int64_t ms, size_t enough)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += ms % 1000 * 1000000;
    until.tv_sec += ms / 1000 + until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    int rc = 0;
    b->wanted = enough;
    while (!b->ending && backlog(b) < enough && rc == 0)
        rc = kap_cond_wait_until(&b->some, &b->inbox_lock, &until);
    b->wanted = 0;
    return rc == ETIMEDOUT;
}

/* Only the board's thread calls settled(), which may wait for the control loop: a reader may be that loop. */
static void settle(struct kap_board *b, int64_t *again_ms)
{
    kap_board_lock(b);
    b->is_settled = true;
    kap_board_unlock(b);
    if (b->opts.settled)
        *again_ms = b->opts.settled(b->opts.ctx);
}

static void *work(void *arg)
{
    struct kap_board *b = arg;
    int64_t asked_ms = 0; /* the delay of the next call of settled() without a note; 0: none */
    kap_lock(&b->inbox_lock);
    while (!b->ending) {
        const int64_t pack_ms = b->packs ? PACK_AFTER_MS : INT64_MAX;
        const int64_t again_ms = KAP_MIN(asked_ms ? asked_ms : INT64_MAX, pack_ms);
        const bool is_due = backlog(b) == 0 && again_ms != INT64_MAX && wait_ms(b, again_ms, 1);
        if (backlog(b) == 0 && !is_due) {
            b->wanted = 1;
            if (!b->ending && again_ms == INT64_MAX)
                kap_cond_wait(&b->some, &b->inbox_lock);
            b->wanted = 0;
            continue;
        }
        if (!is_due)
            (void)wait_ms(b, TOGETHER_MS, GATHERED); /* the topics of an alert add their notes one after the other */
        kap_unlock(&b->inbox_lock);
        settle(b, &asked_ms);
        kap_lock(&b->inbox_lock);
        (void)wait_ms(b, GATHER_MS, GATHERED);
    }
    kap_unlock(&b->inbox_lock);
    return NULL;
}

struct kap_board *kap_board_new(const struct kap_board_options *opts)
{
    struct kap_board *b = KAP_NEW(struct kap_board);
    pthread_condattr_t attr;
    b->opts = *opts;
    b->read = kap_arena_new_small();
    kap_mutex_init(&b->inbox_lock, "state/board:inbox");
    kap_mutex_init(&b->lock, "state/board");
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&b->some, &attr);
    pthread_condattr_destroy(&attr);
    b->is_settled = true;
    b->has_thread = kap_thread_start(&b->thread, "alert board", work, b) == 0; /* else readers apply notes */
    return b;
}

void kap_board_free(struct kap_board *b)
{
    if (!b)
        return;
    kap_lock(&b->inbox_lock);
    b->ending = true;
    pthread_cond_signal(&b->some);
    kap_unlock(&b->inbox_lock);
    if (b->has_thread)
        kap_thread_join(b->thread);
    for (size_t i = 0; i < b->inbox.n; i++)
        kap_event_unref(b->inbox.v[i].ev);
    board_free_all(b);
    kap_arena_free(b->read);
    kap_free(b->inbox.v);
    kap_free(b->taken.v);
    kap_mutex_destroy(&b->inbox_lock);
    kap_mutex_destroy(&b->lock);
    pthread_cond_destroy(&b->some);
    kap_free(b);
}
