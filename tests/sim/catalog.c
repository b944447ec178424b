/* The catalog under faults: definitions are made, changed and deleted on any member while members die at every
 * step, are away for long, lose their disks, are paused, cut off, added, removed; clocks are off; messages and
 * writes get lost. When the faults are over, all members hold the same, and what was acknowledged is there: the
 * last word on each ID, and nothing that was deleted.
 *
 * KAP_SEED is the first run, KAP_SEEDS how many. One that breaks something is run again with its history. */
#include "net.h"

#include "base/memory/mem.h"
#include "protocol/catalog/catalog.h"
#include "../unit/test.h"
#include <stdarg.h>
#include <stdio.h>

enum { KIND = 8, NODES = 100, IDS = 12, WRITES = 4000 };
#define DISK_NS (20 * KAP_MS)

/* One version of one definition. */
struct version {
    uint64_t stamp;
    char origin[24];
    bool deleted, there, foreign;
    int number; /* of the write that made it */
};

struct node {
    struct world *w;
    int number, life, identity; /* IDs before this one */
    char id[24];
    struct kap_catalog *core;
    struct version disk[IDS], shown[IDS];
    uint64_t watermark;
    sim_set listed;
    int list;                          /* which one that is: of world.lists */
    bool linked[NODES], full, outside; /* outside: of the cluster */
    bool is_new;                       /* was added, and has not agreed with another member since */
    bool is_refusing;                  /* its disk reports a failed store, so a change may be undone */
    struct later *held;
};

/* A change that was requested, and whether it must be kept. */
struct write {
    int id, node;
    struct version v;
    bool acknowledged, refused, excused, is_stamp_reused;
    sim_set holders; /* disks that have exactly this */
};

struct world {
    struct sim *sim;
    struct kap_random r;
    struct kap_catalog_faults faults;
    struct node nodes[NODES];
    int n;
    sim_set listed;
    int lists; /* that there were */
    bool cut[NODES][NODES], merged[IDS];
    struct write *writes;
    int n_writes;
    struct later *first;
    uint64_t refused_clock, collected, conflicts;
    char violation[200];
};

enum fault {
    F_CRASH,
    F_CRASH_STORING,
    F_AWAY,
    F_DISK_LOST,
    F_DISK_FULL,
    F_PAUSE,
    F_PARTITION,
    F_CUT,
    F_LOSS,
    F_CLOCK,
    F_ADD,
    F_REMOVE,
    F_DEFINE,
    F_DELETE,
    FAULTS,
};
static const char *const fault_names[FAULTS] = {
    "killed",      "killed while storing", "away for an hour", "disk lost",    "disk full",      "paused",  "partition",
    "cut one way", "bad weather",          "clock jumps",      "member added", "member removed", "defined", "deleted",
};

static void violated(struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void violated(struct world *w, const char *fmt, ...)
{
    if (w->violation[0])
        return;
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(w->violation, sizeof w->violation, fmt, ap);
    va_end(ap);
    sim_trace(w->sim, "VIOLATION %s", w->violation);
}

static int64_t below(struct world *w, int64_t n)
{
    return (int64_t)kap_random_below(&w->r, (uint64_t)n);
}

static int id_number(struct kap_str id)
{
    return (id.p[1] - '0') * 10 + id.p[2] - '0';
}

static bool newer(const struct version *a, const struct version *b)
{
    return a->stamp != b->stamp ? a->stamp > b->stamp : strcmp(a->origin, b->origin) > 0;
}

static struct version version_of(const struct kap_catalog_entry *e)
{
    struct version v = { .stamp = e->stamp, .deleted = e->deleted, .there = true, .foreign = e->is_foreign };
    snprintf(v.origin, sizeof v.origin, "%.*s", KAP_STR_ARG(e->origin));
    if (e->blob.n) {
        char text[16];
        int64_t number = 0;
        snprintf(text, sizeof text, "%.*s", KAP_STR_ARG(e->blob));
        if (kap_str_to_i64(kap_str(text), &number))
            v.number = (int)number;
    }
    return v;
}

static void rest(struct node *n)
{
    sim_wake_at(n->w->sim, n->number, n->core ? kap_catalog_deadline(n->core) : INT64_MAX);
}

/* ---- things that happen later ---- */

struct later {
    struct later *prev, *next, *below;
    struct node *node;
    int life, id;
    void (*fn)(struct later *l);
    struct version v;
    uint64_t token, watermark;
};

static void later_free(struct later *l)
{
    *(l->prev ? &l->prev->next : &l->node->w->first) = l->next;
    if (l->next)
        l->next->prev = l->prev;
    kap_free(l);
}

static void run_later(void *ctx)
{
    struct later *l = ctx;
    struct node *n = l->node;
    if (sim_is_paused(n->w->sim, n->number)) {
        l->below = n->held;
        n->held = l;
        return;
    }
    if (l->life == n->life && n->core) {
        l->fn(l);
        rest(n);
    }
    later_free(l);
}

static struct later *later(struct node *n, void (*fn)(struct later *l))
{
    struct later *l = KAP_NEW(struct later);
    *l = (struct later){ .next = n->w->first, .node = n, .life = n->life, .fn = fn };
    if (l->next)
        l->next->prev = l;
    n->w->first = l;
    sim_at(n->w->sim, n->w->sim->now_ns + DISK_NS, run_later, l);
    return l;
}

/* ---- the disk ---- */

static void note_holders(struct world *w, const struct node *n, int id)
{
    const struct version *v = &n->disk[id];
    for (int i = 0; i < w->n_writes; i++) {
        struct write *x = &w->writes[i];
        if (x->id != id)
            continue;
        if (v->there && x->v.stamp == v->stamp && strcmp(x->v.origin, v->origin) == 0)
            x->holders |= sim_one(n->number);
        else
            x->holders &= ~sim_one(n->number);
        if (x->refused && x->holders && (!x->is_stamp_reused || (v->number && v->number == x->v.number)) &&
            !w->merged[id])
            violated(w, "a refused change of d%02d is on the disk of member %d", id, n->number);
    }
}

static void stored(struct later *l)
{
    struct node *n = l->node;
    if (!n->full) {
        n->disk[l->id] = l->v;
        note_holders(n->w, n, l->id);
    }
    n->is_refusing = n->full;
    kap_catalog_store_done(n->core, l->token, !n->full);
    n->is_refusing = false;
}

static void io_store(void *ctx, const struct kap_catalog_entry *e, uint64_t token)
{
    struct node *n = ctx;
    struct later *l = later(n, stored);
    l->id = id_number(e->id);
    l->v = version_of(e);
    l->token = token;
}

static void forgotten(struct later *l)
{
    l->node->disk[l->id].there = false;
    note_holders(l->node->w, l->node, l->id);
}

static void io_forget(void *ctx, enum kap_catalog_kind kind, struct kap_str id)
{
    struct node *n = ctx;
    later(n, forgotten)->id = id_number(id);
    n->shown[id_number(id)] = (struct version){ 0 };
    n->w->collected++;
}

static void watermark_stored(struct later *l)
{
    l->node->watermark = l->watermark;
}

static void io_watermark(void *ctx, uint64_t watermark)
{
    later(ctx, watermark_stored)->watermark = watermark;
}

/* ---- the core's other words ---- */

static void io_send(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct node *n = ctx;
    for (int i = 0; i < n->w->n; i++)
        if (kap_str_is(member, n->w->nodes[i].id))
            sim_send(n->w->sim, n->number, i, KIND + n->identity, bytes);
}

static void io_changed(void *ctx, const struct kap_catalog_entry *e, bool local)
{
    struct node *n = ctx;
    const int id = id_number(e->id);
    const struct version v = version_of(e);
    if (n->shown[id].there && !newer(&v, &n->shown[id]) && !(local && n->is_refusing))
        violated(n->w, "member %d goes back to an older version of d%02d", n->number, id);
    n->shown[id] = v;
    sim_trace(n->w->sim, "member %d shows d%02d %s (write %d of %s)", n->number, id, v.deleted ? "deleted" : "",
              v.number, v.origin);
}

static void io_done(void *ctx, uint64_t token, enum kap_status status)
{
    struct node *n = ctx;
    if (!token || (int)token > n->w->n_writes)
        return;
    n->w->writes[token - 1].acknowledged = status == KAP_OK;
    n->w->writes[token - 1].refused = status != KAP_OK;
}

static void io_notice(void *ctx, const struct kap_catalog_notice *notice)
{
    struct node *n = ctx;
    n->w->refused_clock += notice->kind == KAP_CATALOG_CLOCK_AHEAD;
    n->w->conflicts += notice->kind == KAP_CATALOG_CONFLICT;
    if (notice->kind == KAP_CATALOG_BAD_MESSAGE)
        violated(n->w, "member %d cannot read a message", n->number);
}

static void report_members(struct node *n);

/* The list of members is in the catalog itself: no two agree while one has an older one, and it comes with the rest. */
static bool knows_the_same_members(struct node *n, const struct node *from)
{
    if (from->listed == sim_one(from->number))
        return false; /* it was removed, and knows it */
    if (from->list > n->list) {
        n->listed = from->listed;
        n->list = from->list;
        report_members(n);
    }
    return from->list == n->list;
}

static void on_datagram(void *ctx, int from, int kind, struct kap_str bytes)
{
    struct node *n = ctx;
    if (kind != KIND + n->w->nodes[from].identity)
        return; /* from the connection of who that was before it lost its disk */
    if (!n->core || (!n->outside && !knows_the_same_members(n, &n->w->nodes[from])))
        return;
    kap_catalog_receive(n->core, kap_str(n->w->nodes[from].id), bytes);
    rest(n);
}

static void on_wake(void *ctx)
{
    struct node *n = ctx;
    if (!n->core)
        return;
    kap_catalog_tick(n->core);
    rest(n);
}

static const struct sim_ops ops = { .datagram = on_datagram, .wake = on_wake };

/* ---- members ---- */

static void report_members(struct node *n)
{
    struct kap_str ids[NODES];
    size_t k = 0;
    if (!n->core)
        return;
    for (int i = 0; i < n->w->n; i++)
        if (n->listed >> i & 1)
            ids[k++] = kap_str(n->w->nodes[i].id);
    kap_catalog_set_members(n->core, ids, k);
    rest(n);
}

static void boot(struct node *n)
{
    const struct kap_catalog_config config = { .self = kap_str(n->id),
                                               .clock = sim_clock(n->w->sim, n->number),
                                               .faults = n->w->faults };
    const struct kap_catalog_io io = { io_send, io_store, io_forget, io_watermark, io_changed, io_done, io_notice, n };
    n->core = kap_catalog_new(&config, &io);
    memset(n->linked, 0, sizeof n->linked);
    for (int id = 0; id < IDS; id++) {
        const struct version *v = &n->disk[id];
        const bool collected = v->deleted && v->stamp <= n->watermark; /* a crash came before it was forgotten */
        n->shown[id] = collected ? (struct version){ 0 } : *v;
        if (!v->there)
            continue;
        char name[8], blob[16];
        snprintf(name, sizeof name, "d%02d", id);
        snprintf(blob, sizeof blob, "%d", v->number);
        const struct kap_catalog_entry e = { .kind = KAP_CATALOG_TASK,
                                             .id = kap_str(name),
                                             .blob = v->deleted ? KAP_STR("") : kap_str(blob),
                                             .deleted = v->deleted,
                                             .is_foreign = v->foreign,
                                             .stamp = v->stamp,
                                             .origin = kap_str(v->origin) };
        kap_catalog_load(n->core, &e);
    }
    kap_catalog_load_watermark(n->core, n->watermark);
    report_members(n);
}

/* Links and lists as they ought to be; who learns of the lists now is chance, unless all are to. */
static void look_around(struct world *w, bool all)
{
    for (int i = 0; i < w->n; i++) {
        struct node *n = &w->nodes[i];
        if (!n->core || sim_is_paused(w->sim, i))
            continue;
        const sim_set want = w->listed >> i & 1 ? w->listed : sim_one(i);
        n->is_new &= !kap_catalog_has_agreed_peer(n->core);
        if (n->listed == want) {
            n->list = w->lists;
        } else if (all || below(w, 3)) {
            const bool removed = !(w->listed >> i & 1), added = n->outside && !removed;
            n->outside &= removed;
            if (removed)
                kap_catalog_detach(n->core, KAP_STR("cluster"));
            if (added) { /* what it brings along has no age */
                for (int id = 0; id < IDS; id++) {
                    w->merged[id] |= n->shown[id].there;
                    n->shown[id].there = false;
                }
                kap_catalog_rebase(n->core, KAP_STR("cluster"));
                n->is_new = true;
            }
            n->listed = want;
            n->list = w->lists;
            report_members(n);
        }
        for (int k = 0; k < w->n; k++) {
            const bool up = k != i && w->nodes[k].core && !sim_is_paused(w->sim, k) && !w->cut[i][k] && !w->cut[k][i];
            if (up == n->linked[k])
                continue;
            n->linked[k] = up;
            kap_catalog_set_link(n->core, kap_str(w->nodes[k].id), up);
        }
        rest(n);
    }
}

static void kill(struct world *w, int i)
{
    struct node *n = &w->nodes[i];
    sim_trace(w->sim, "-- kill member %d", i);
    sim_crash(w->sim, i);
    kap_catalog_free(n->core);
    n->core = NULL;
    n->life++;
    n->held = NULL;
}

static void start(struct world *w, int i)
{
    sim_trace(w->sim, "-- start member %d", i);
    sim_restart(w->sim, i, &w->nodes[i]);
    boot(&w->nodes[i]);
}

static void resume(struct world *w, int i)
{
    struct node *n = &w->nodes[i];
    struct later *first = NULL;
    sim_resume(w->sim, i);
    for (struct later *l = n->held, *next; l; l = next) {
        next = l->below;
        l->below = first;
        first = l;
    }
    n->held = NULL;
    for (; first; first = first->below)
        sim_at(w->sim, w->sim->now_ns, run_later, first);
}

/* What no other member has. */
static void goes_with(struct world *w, int i)
{
    w->listed &= ~sim_one(i);
    w->lists++;
    for (int k = 0; k < w->n_writes; k++)
        w->writes[k].excused |= !(w->writes[k].holders & w->listed);
}

/* Its ID is lost with it; an operator removes the old one. What only it had is gone. */
static void lose_disk(struct world *w, int i)
{
    struct node *n = &w->nodes[i];
    sim_trace(w->sim, "-- the disk of member %d is lost", i);
    memset(n->disk, 0, sizeof n->disk);
    n->watermark = 0;
    n->full = false;
    n->listed = sim_one(i);
    n->outside = true;
    snprintf(n->id, sizeof n->id, "member-%d.%d", i, n->life);
    n->identity++;
    goes_with(w, i);
    for (int k = 0; k < w->n_writes; k++)
        w->writes[k].holders &= ~sim_one(i);
    for (int k = 0; k < w->n; k++) {
        w->nodes[k].listed &= ~sim_one(i) | (k == i ? sim_one(i) : 0);
        report_members(&w->nodes[k]);
    }
}

/* ---- changes ---- */

static void change(struct world *w, int i, int id, bool delete)
{
    struct node *n = &w->nodes[i];
    char name[8], blob[16];
    if (w->n_writes == WRITES)
        return;
    snprintf(name, sizeof name, "d%02d", id);
    if (delete &&!kap_catalog_get(n->core, KAP_CATALOG_TASK, kap_str(name)))
        return;
    w->merged[id] |= n->is_new; /* its clock may be behind what the others have changed before */
    struct write *x = &w->writes[w->n_writes++];
    *x = (struct write){ .id = id, .node = i, .excused = !(w->listed >> i & 1) };
    snprintf(blob, sizeof blob, "%d", w->n_writes);
    sim_trace(w->sim, "member %d %s d%02d (write %d)", i, delete ? "deletes" : "defines", id, w->n_writes);
    const uint64_t token = (uint64_t)w->n_writes;
    struct kap_error err;
    const enum kap_status status = delete ? kap_catalog_drop(n->core, KAP_CATALOG_TASK, kap_str(name), token, &err)
                                          : kap_catalog_put(n->core, KAP_CATALOG_TASK, kap_str(name), kap_str(blob),
                                                            token, &err);
    if (status != KAP_OK)
        violated(w, "a change was refused: %s", err.msg);
    x->v = n->shown[id];
    /* A restart forgets the stamp of a refused change, so a clock that is behind can give it again. */
    for (struct write *before = w->writes; before < x; before++)
        before->is_stamp_reused |= before->id == id && before->node == i && before->v.stamp == x->v.stamp;
    rest(n);
}

/* ---- a run ---- */

static struct world *world_new(uint64_t seed, int n, struct kap_catalog_faults faults, bool loud)
{
    struct world *w = KAP_NEW(struct world);
    w->sim = sim_new(seed);
    w->sim->silent = !loud;
    w->sim->only = loud ? "" : NULL;
    w->faults = faults;
    w->writes = KAP_ARRAY(struct write, WRITES);
    kap_random_seed(&w->r, seed);
    w->n = n;
    w->listed = sim_one(n > 4 ? 4 : n) - 1;
    for (int i = 0; i < n; i++) {
        struct node *x = &w->nodes[i];
        *x = (struct node){ .w = w, .number = i, .listed = w->listed >> i & 1 ? w->listed : sim_one(i) };
        x->outside = !(w->listed >> i & 1);
        snprintf(x->id, sizeof x->id, "member-%d", i);
        sim_add(w->sim, &ops, x);
        boot(x);
    }
    for (int i = 0; i < n; i++)
        report_members(&w->nodes[i]);
    look_around(w, true);
    return w;
}

static void world_free(struct world *w)
{
    for (int i = 0; i < w->n; i++)
        kap_catalog_free(w->nodes[i].core);
    while (w->first)
        later_free(w->first);
    sim_free(w->sim);
    kap_free(w->writes);
    kap_free(w);
}

static void disturb(struct world *w, uint64_t *done)
{
    const int i = (int)below(w, w->n), k = (i + 1 + (int)below(w, w->n - 1)) % w->n;
    struct node *n = &w->nodes[i];
    const bool up = n->core && !sim_is_paused(w->sim, i);
    enum fault f = FAULTS;
    switch (below(w, 15)) {
    case 0:
        if (up && (f = F_CRASH) == F_CRASH)
            kill(w, i);
        break;
    case 1:
        if (up) { /* with a change that was asked for and is not durable */
            f = F_CRASH_STORING;
            change(w, i, (int)below(w, IDS), below(w, 2));
            sim_run(w->sim, below(w, 2) ? DISK_NS / 2 : DISK_NS + below(w, 2000) * KAP_US);
            if (n->core)
                kill(w, i);
        }
        break;
    case 2:
        if (up && below(w, 2) && (f = F_AWAY) == F_AWAY) {
            kill(w, i);
            look_around(w, true);
            sim_run(w->sim, KAP_HOUR);
        }
        break;
    case 3:
        if (up && !below(w, 2) && (f = F_DISK_LOST) == F_DISK_LOST) {
            kill(w, i);
            lose_disk(w, i);
        }
        break;
    case 4:
        f = F_DISK_FULL;
        n->full = !n->full;
        break;
    case 5:
        if (up && (f = F_PAUSE) == F_PAUSE)
            sim_pause(w->sim, i);
        break;
    case 6:
        f = F_PARTITION;
        for (int a = 0; a < w->n; a++)
            for (int b = 0; b < w->n; b++)
                if ((a <= i) != (b <= i)) {
                    sim_cut(w->sim, a, b);
                    w->cut[a][b] = true;
                }
        break;
    case 7:
        f = F_CUT;
        sim_cut(w->sim, i, k);
        w->cut[i][k] = true;
        break;
    case 8:
    case 9:
        sim_heal_all(w->sim);
        memset(w->cut, 0, sizeof w->cut);
        break;
    case 10:
        f = F_LOSS;
        w->sim->link = (struct sim_link){ .loss = 0.3 * kap_random_f64(&w->r),
                                          .duplicate = 0.2 * kap_random_f64(&w->r),
                                          .reorder = 0.3 * kap_random_f64(&w->r),
                                          .reorder_ns = KAP_S,
                                          .delay_ns = below(w, 300) * KAP_MS,
                                          .jitter_ns = KAP_MS };
        break;
    case 11:
        f = F_CLOCK;
        sim_set_wall_offset(w->sim, i, (below(w, 80) - 40) * KAP_S);
        break;
    case 12:
        if (!(w->listed >> i & 1) && up && w->listed && (f = F_ADD) == F_ADD) {
            sim_trace(w->sim, "-- member %d is added", i);
            for (int id = 0; id < IDS; id++)
                w->merged[id] |= n->shown[id].there;
            w->listed |= sim_one(i);
            w->lists++;
        }
        break;
    case 13:
        if (w->listed >> i & 1 && w->listed & ~sim_one(i) && (f = F_REMOVE) == F_REMOVE) {
            sim_trace(w->sim, "-- member %d is removed", i);
            goes_with(w, i);
            n->outside = true; /* it learns it when it is back, or when it is added again */
        }
        break;
    default: break;
    }
    if (f != FAULTS)
        done[f]++;
    for (int m = 0; m < w->n; m++) {
        if (!w->nodes[m].core && !below(w, 3))
            start(w, m);
        if (w->nodes[m].core && sim_is_paused(w->sim, m) && !below(w, 3))
            resume(w, m);
    }
}

static void differ(struct world *w, int a, int b)
{
    int id = 0;
    const struct version *x = NULL, *y = NULL;
    for (; id < IDS; id++) {
        x = &w->nodes[a].disk[id];
        y = &w->nodes[b].disk[id];
        if (x->there != y->there || (x->there && (newer(x, y) || newer(y, x))))
            break;
    }
    violated(w, "members %d and %d do not hold the same: d%02d %d%s %llu, %d%s %llu", a, b, id, x->there,
             x->deleted ? " deleted" : "", (unsigned long long)x->stamp, y->there, y->deleted ? " deleted" : "",
             (unsigned long long)y->stamp);
}

/* All that are listed hold the same, and it is what was acknowledged. */
static void check_end(struct world *w)
{
    int first = -1;
    for (int i = 0; i < w->n; i++) /* what a crash left on a disk below the watermark is no content */
        for (int id = 0; id < IDS; id++)
            w->nodes[i].disk[id].there &= !w->nodes[i].disk[id].deleted ||
                                          w->nodes[i].disk[id].stamp > w->nodes[i].watermark;
    for (int i = 0; i < w->n; i++) {
        if (!(w->listed >> i & 1))
            continue;
        const struct kap_catalog_stats s = kap_catalog_stats(w->nodes[i].core);
        if (s.unstored)
            violated(w, "member %d has %zu changes that are not durable", i, s.unstored);
        if (first < 0)
            first = i;
        if (s.digest != kap_catalog_stats(w->nodes[first].core).digest)
            differ(w, first, i);
    }
    /* The last word on each ID counts, unless it went with a lost disk or with a member that was removed. */
    for (int id = 0; id < IDS && first >= 0; id++) {
        const struct write *last = NULL;
        for (int k = 0; k < w->n_writes; k++)
            if (w->writes[k].id == id && w->writes[k].acknowledged && !w->writes[k].excused &&
                (!last || newer(&w->writes[k].v, &last->v)))
                last = &w->writes[k];
        if (!last || !(w->listed >> last->node & 1) || w->merged[id])
            continue;
        const struct version *v = &w->nodes[first].disk[id];
        const bool older = v->there && newer(&last->v, v);
        if (last->v.deleted && older && !v->deleted)
            violated(w, "d%02d was deleted and is there again", id);
        bool deleted = false; /* later, by a client that did not know that it had succeeded */
        for (int k = 0; k < w->n_writes; k++)
            deleted |= w->writes[k].id == id && w->writes[k].v.deleted && newer(&w->writes[k].v, &last->v);
        if (!last->v.deleted && (older || (!v->there && !deleted)))
            violated(w, "d%02d was defined at member %d and is gone", id, last->node);
    }
}

static void calm(struct world *w)
{
    sim_trace(w->sim, "-- calm");
    w->sim->link = (struct sim_link){ .delay_ns = KAP_MS, .jitter_ns = KAP_MS };
    sim_heal_all(w->sim);
    memset(w->cut, 0, sizeof w->cut);
    for (int i = 0; i < w->n; i++) {
        sim_set_wall_offset(w->sim, i, 0);
        w->nodes[i].full = false;
        if (!w->nodes[i].core)
            start(w, i);
        if (sim_is_paused(w->sim, i))
            resume(w, i);
    }
    look_around(w, true);
    sim_run(w->sim, 2 * KAP_MINUTE);
}

static struct world *run(uint64_t seed, struct kap_catalog_faults faults, bool loud, uint64_t *done)
{
    struct world *w = world_new(seed, 3 + (int)(seed % 4), faults, loud);
    for (int step = 0; step < 120; step++) {
        const int i = (int)below(w, w->n);
        const bool delete = !below(w, 3);
        if (w->nodes[i].core && !sim_is_paused(w->sim, i) && w->listed >> i & 1) {
            done[delete ? F_DELETE : F_DEFINE]++;
            change(w, i, (int)below(w, IDS), delete);
        }
        sim_run(w->sim, below(w, 1000) * KAP_MS);
        if (!below(w, 3))
            disturb(w, done);
        look_around(w, false);
    }
    calm(w);
    check_end(w);
    return w;
}

struct sums {
    uint64_t done[FAULTS], writes, collected, conflicts, repairs, pushes;
    int broken;
};

static struct sums runs(uint64_t first, int n, struct kap_catalog_faults faults, bool loud)
{
    struct sums s = { 0 };
    for (int i = 0; i < n; i++) {
        struct world *w = run(first + (uint64_t)i, faults, false, s.done);
        s.writes += (uint64_t)w->n_writes;
        s.collected += w->collected;
        s.conflicts += w->conflicts;
        for (int k = 0; k < w->n; k++) {
            s.repairs += kap_catalog_stats(w->nodes[k].core).repairs;
            s.pushes += kap_catalog_stats(w->nodes[k].core).pushes;
        }
        const bool broken = w->violation[0] != 0;
        world_free(w);
        s.broken += broken;
        if (!broken || !loud || s.broken > 2)
            continue;
        uint64_t again[FAULTS] = { 0 };
        w = run(first + (uint64_t)i, faults, true, again);
        print_message("run %llu: %s; repeat with KAP_SEED=%llu KAP_SEEDS=1\n", (unsigned long long)w->sim->seed,
                      w->violation, (unsigned long long)w->sim->seed);
        world_free(w);
    }
    return s;
}

TEST(random_runs)
{
    const char *many = getenv("KAP_SEEDS");
    const int n = many ? (int)strtol(many, NULL, 10) : 60;
    const struct sums s = runs(getenv("KAP_SEED") ? sim_seed() : 1000, n, (struct kap_catalog_faults){ 0 }, true);
    print_message("%d runs: %llu changes, %llu pushes, %llu comparisons, %llu tombstones collected, %llu conflicts\n",
                  n, (unsigned long long)s.writes, (unsigned long long)s.pushes, (unsigned long long)s.repairs,
                  (unsigned long long)s.collected, (unsigned long long)s.conflicts);
    for (int f = 0; f < FAULTS; f++) {
        print_message("  %-24s %llu\n", fault_names[f], (unsigned long long)s.done[f]);
        if (n >= 40)
            assert_true(s.done[f] > 0);
    }
    if (n >= 40)
        assert_true(s.collected && s.conflicts && s.repairs && s.pushes);
    assert_int_equal(s.broken, 0);
}

/* Courses that broke a rule once, and say what no scenario does. */
TEST(earlier_failures)
{
    static const uint64_t seeds[] = {
        2093824372, /* contents agreed while a change that had failed to be stored was being stored again */
        2296503430, /* a member that was away while the first tombstones were collected took itself for a new one */
    };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        assert_int_equal(runs(seeds[i], 1, (struct kap_catalog_faults){ 0 }, true).broken, 0);
}

static void set_listed(struct world *w, int i, bool is_listed)
{
    w->listed = is_listed ? w->listed | sim_one(i) : w->listed & ~sim_one(i);
    w->nodes[i].outside |= !is_listed;
    w->lists++;
    calm(w);
}

/* The last member has brought the first definitions along. Then it is away, while the others delete those with even numbers and
 * define the last one. Before it returns over a bad network, it defines another one itself. */
static void check_return(uint64_t seed, bool is_removed)
{
    struct world *w = world_new(seed, 2 + (int)(seed % 3), (struct kap_catalog_faults){ 0 }, false);
    const int away = w->n - 1;
    struct node *n = &w->nodes[away];
    set_listed(w, away, false);
    for (int id = 0; id < IDS - 3; id++) {
        if (id == 2)
            set_listed(w, away, true);
        change(w, id < 2 ? away : (int)below(w, w->n), id, false);
    }
    calm(w);
    const struct node snapshot = *n;
    set_listed(w, away, !is_removed);
    change(w, 0, IDS - 1, false);
    for (int id = 0; id < IDS; id += 2)
        change(w, (int)below(w, away), id, true);
    calm(w);
    assert_int_equal(kap_catalog_stats(w->nodes[0].core).tombstones, 0);
    kill(w, away);
    if (!is_removed) {
        memcpy(n->disk, snapshot.disk, sizeof n->disk);
        n->watermark = snapshot.watermark;
    }
    start(w, away);
    change(w, away, IDS - 3, false);
    w->listed |= sim_one(away);
    w->lists++;
    w->sim->link = (struct sim_link){
        .loss = 0.2, .duplicate = 0.2, .reorder = 0.3, .reorder_ns = KAP_S, .delay_ns = 20 * KAP_MS
    };
    for (int step = 0; step < 6; step++) {
        const int i = (int)below(w, w->n);
        look_around(w, true);
        sim_run(w->sim, 2 * DISK_NS + below(w, 1000) * KAP_MS);
        kill(w, i);
        start(w, i);
    }
    calm(w);
    check_end(w);
    for (int i = 0; i < w->n; i++)
        for (int id = 0; id < IDS; id++)
            if (w->nodes[i].disk[id].there != id % 2)
                violated(w, "member %d %s d%02d", i, id % 2 ? "lacks" : "has", id);
    if (w->violation[0])
        fail_msg("seed %llu: %s", (unsigned long long)seed, w->violation);
    world_free(w);
}

TEST(a_member_from_a_snapshot_brings_nothing_back_that_was_deleted)
{
    for (uint64_t seed = 0; seed < 60; seed++)
        check_return(sim_seed() + seed, false);
}

TEST(a_removed_member_brings_only_what_was_changed_on_it)
{
    for (uint64_t seed = 0; seed < 60; seed++)
        check_return(sim_seed() + seed, true);
}

/* Tombstones wait for it however long it takes, and go when it has seen them. */
TEST(a_member_away_for_a_week)
{
    struct world *w = world_new(sim_seed(), 3, (struct kap_catalog_faults){ 0 }, false);
    for (int id = 0; id < IDS; id++)
        change(w, id % 3, id, false);
    sim_run(w->sim, 10 * KAP_S);
    kill(w, 2);
    look_around(w, true);
    for (int id = 0; id < IDS / 2; id++)
        change(w, id % 2, id, true);
    change(w, 0, IDS - 1, false);
    sim_run(w->sim, 7 * 24 * KAP_HOUR);
    assert_int_equal(kap_catalog_stats(w->nodes[0].core).tombstones, IDS / 2);
    start(w, 2);
    look_around(w, true);
    sim_run(w->sim, 30 * KAP_S);
    for (int i = 0; i < 3; i++) {
        const struct kap_catalog_stats s = kap_catalog_stats(w->nodes[i].core);
        assert_int_equal(s.entries, IDS - IDS / 2);
        assert_int_equal(s.tombstones, 0);
    }
    check_end(w);
    assert_string_equal(w->violation, "");
    world_free(w);
}

static bool shown_by_all(void *ctx)
{
    const struct world *w = ctx;
    const struct write *last = &w->writes[w->n_writes - 1];
    for (int i = 0; i < w->n; i++)
        if (w->nodes[i].shown[last->id].number != w->n_writes)
            return false;
    return true;
}

TEST(a_definition_reaches_a_hundred_members_in_time)
{
    const int n = 100, definitions = 50;
    struct world *w = world_new(sim_seed(), n, (struct kap_catalog_faults){ 0 }, false);
    int64_t sum = 0, worst = 0;
    for (int i = 0; i < n; i++)
        w->listed |= sim_one(i);
    look_around(w, true);
    sim_run(w->sim, KAP_S);
    for (int i = 0; i < definitions; i++) {
        const int64_t at = w->sim->now_ns;
        change(w, (int)below(w, n), i % IDS, false);
        assert_true(sim_run_until(w->sim, 10 * KAP_S, shown_by_all, w));
        sum += w->sim->now_ns - at;
        worst = KAP_MAX(worst, w->sim->now_ns - at);
        sim_run(w->sim, below(w, 1000) * KAP_MS);
    }
    print_message("a definition is on all of %d members after %.3f s (mean of %d), %.3f s at most\n", n,
                  (double)sum / definitions / 1e9, definitions, (double)worst / 1e9);
    assert_true(worst < 2 * KAP_S);
    assert_string_equal(w->violation, "");
    world_free(w);
}

static void pass_a_cut(bool is_noticed)
{
    struct world *w = world_new(sim_seed(), 3, (struct kap_catalog_faults){ 0 }, false);
    for (int i = 0; i < w->n; i++)
        w->listed |= sim_one(i);
    sim_cut(w->sim, 0, 2);
    sim_cut(w->sim, 2, 0);
    w->cut[0][2] = w->cut[2][0] = is_noticed;
    look_around(w, true);
    for (int i = 0; i < 10; i++) {
        sim_run(w->sim, 3 * KAP_S + below(w, 1000) * KAP_MS);
        change(w, 0, i % IDS, false);
        assert_true(sim_run_until(w->sim, 500 * KAP_MS, shown_by_all, w));
    }
    assert_string_equal(w->violation, "");
    world_free(w);
}

TEST(a_definition_passes_a_cut_between_two_members_at_once)
{
    pass_a_cut(true);
    pass_a_cut(false);
}

static void cut_from_first(struct world *w, int member, bool is_cut)
{
    w->cut[0][member] = w->cut[member][0] = is_cut;
    look_around(w, true);
}

TEST(a_member_that_returns_passes_a_definition_over_a_cut)
{
    struct world *w = world_new(sim_seed(), 3, (struct kap_catalog_faults){ 0 }, false);
    for (int i = 0; i < w->n; i++)
        w->listed |= sim_one(i);
    cut_from_first(w, 2, true);
    for (int i = 0; i < 10; i++) {
        cut_from_first(w, 1, true);
        change(w, 0, i % IDS, false);
        sim_run(w->sim, 3 * KAP_S + below(w, 1000) * KAP_MS);
        assert_false(shown_by_all(w));
        cut_from_first(w, 1, false);
        assert_true(sim_run_until(w->sim, 1500 * KAP_MS, shown_by_all, w));
    }
    assert_string_equal(w->violation, "");
    world_free(w);
}

/* What is changed by a clock that is an hour ahead is known to all, and no later change loses against it. */
TEST(a_clock_far_ahead_does_no_harm)
{
    struct world *w = world_new(sim_seed(), 3, (struct kap_catalog_faults){ 0 }, false);
    sim_set_wall_offset(w->sim, 0, KAP_HOUR);
    change(w, 0, 1, false);
    sim_run(w->sim, 10 * KAP_S);
    assert_int_equal(w->refused_clock, 0);
    assert_non_null(kap_catalog_get(w->nodes[1].core, KAP_CATALOG_TASK, KAP_STR("d01")));
    sim_set_wall_offset(w->sim, 0, 0);
    change(w, 1, 1, true);
    sim_run(w->sim, 10 * KAP_S);
    for (int i = 0; i < 3; i++)
        assert_null(kap_catalog_get(w->nodes[i].core, KAP_CATALOG_TASK, KAP_STR("d01")));
    world_free(w);
}

TEST(the_median_follows_a_step_of_all_clocks_within_a_second)
{
    struct world *w = world_new(sim_seed(), 3, (struct kap_catalog_faults){ 0 }, false);
    for (int step = 1; step <= 5; step++) {
        const int64_t offset_ns = -20 * KAP_S * step;
        sim_run(w->sim, 10 * KAP_S);
        for (int i = 0; i < 3; i++)
            sim_set_wall_offset(w->sim, i, offset_ns);
        sim_run(w->sim, 1100 * KAP_MS);
        for (int i = 0; i < 3; i++) {
            const struct kap_median_bounds bounds = kap_catalog_get_median_bounds(w->nodes[i].core);
            assert_true(bounds.has_low);
            assert_in_range(llabs(kap_median_find_offset(bounds, SIM_EPOCH_NS + offset_ns)), 0, 100 * KAP_MS);
        }
    }
    world_free(w);
}

/* The same runs without one of the rules. */
TEST(each_rule_is_needed)
{
    if (!SIM_MANY_RUNS)
        skip();
    const struct {
        const char *name;
        struct kap_catalog_faults faults;
    } rules[] = {
        { "tombstones", { .no_tombstones = true } },
        { "repair", { .no_repair = true } },
        { "the durable gate", { .no_durable_gate = true } },
    };
    for (size_t i = 0; i < KAP_COUNT(rules); i++) {
        const struct sums s = runs(1000, 60, rules[i].faults, false);
        print_message("without %-18s %d of 60 runs broken\n", rules[i].name, s.broken);
        assert_true(s.broken > 0);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]); /* random_runs: without the rest */
    return run_all_tests(NULL, NULL);
}
