#include "cluster/alerts/posted_alerts.h"

#include "base/activity.h"
#include "base/duration.h"
#include "base/files.h"
#include "base/gotime.h"
#include "base/lock.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "storage/damage.h"
#include "stream/runtime/snapshot.h"

#include <unistd.h>

enum { LOOK_MS = 2000, ENDS_VERSION = 1, ENDS_BYTES = 256 << 20 };
#define REPEATED_NS \
    (120 * KAP_S) /* at the start alerts get this time for a repetition; Prometheus repeats them each minute */
#define KNOWN_NS (30 * KAP_S) /* by then the topic has the raised event, unless it was deleted there */

struct posted {
    int64_t ends_ns;
    bool open;         /* state of the latest event that was raised */
    int64_t raised_ns; /* when it was raised; 0: never */
    char *topic;
    char *id;
    char *json; /* its latest repetition; NULL: none since the start */
};

struct kap_posted_alerts {
    uv_timer_t timer;
    const struct kap_clock *clock;
    struct kap_alerts *alerts;
    struct kap_topics *topics;
    kap_mutex lock;
    struct kap_map *v; /* struct posted by "topic\nid" */
    uint64_t sequence;
    char *ends_path; /* file with the end times of open alerts, as repetitions are not stored with alerts */
    bool ends_changed, ends_failed;
};

static struct posted *find(struct kap_posted_alerts *p, struct kap_str topic, struct kap_str id, bool make)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_add(&key, topic);
    kap_buf_addc(&key, '\n');
    kap_buf_add(&key, id);
    struct posted *a = kap_map_get(p->v, kap_buf_str(&key));
    if (a || !make)
        return a;
    a = KAP_NEW(struct posted);
    *a = (struct posted){ .topic = kap_strndup(topic.p, topic.n), .id = kap_strndup(id.p, id.n) };
    kap_map_put(p->v, kap_buf_str(&key), a);
    return a;
}

static void free_posted(struct posted *a)
{
    kap_free(a->topic);
    kap_free(a->id);
    kap_free(a->json);
    kap_free(a);
}

static struct kap_event_state known_state(struct kap_posted_alerts *p, struct kap_str topic, struct kap_str id)
{
    struct kap_event_state state;
    return kap_topics_state(p->topics, topic, id, &state, NULL) ? state : (struct kap_event_state){ 0 };
}

/* With the lock held. */
static void raise_event(struct kap_posted_alerts *p, struct kap_event *ev)
{
    ev->sequence = p->sequence++;
    kap_alerts_raise(p->alerts, ev);
}

/* Any thread. */
static void take(void *ctx, const struct kap_posted_alert *alert)
{
    struct kap_posted_alerts *p = ctx;
    struct kap_event *ev = alert->event;
    const bool fires = ev->level != KAP_LEVEL_OK;
    kap_lock(&p->lock);
    struct posted *a = find(p, ev->topic, ev->id, fires);
    const struct kap_event_state known = known_state(p, ev->topic, ev->id);
    const int64_t now_ns = kap_clock_wall(p->clock);
    const bool is_fresh = a && a->raised_ns && now_ns - a->raised_ns < KNOWN_NS;
    if (fires != (is_fresh ? a->open : known.level != KAP_LEVEL_OK)) {
        ev->previous = known.level;
        if (!fires && known.level != KAP_LEVEL_OK)
            ev->duration_ns = KAP_MAX(ev->time_ns - known.time_ns + known.duration_ns, 0);
        raise_event(p, ev);
        if (a)
            a->raised_ns = now_ns;
    }
    if (a) {
        a->ends_ns = alert->ends_ns;
        a->open = fires;
        kap_free(a->json);
        a->json = kap_strndup(alert->json.p, alert->json.n);
        p->ends_changed = true;
    }
    kap_unlock(&p->lock);
}

/* Any thread. */
static bool latest(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *json)
{
    struct kap_posted_alerts *p = ctx;
    kap_lock(&p->lock);
    const struct posted *a = find(p, topic, id, false);
    const bool known = a && a->json;
    if (known)
        kap_buf_adds(json, a->json);
    kap_unlock(&p->lock);
    return known;
}

/* --- alerts without a repetition --- */

static void end(struct kap_posted_alerts *p, struct posted *a)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    struct kap_event *ev;
    if (!kap_topics_pack(p->topics, kap_str(a->topic), kap_str(a->id), &packed) ||
        kap_event_decode(kap_buf_str(&packed), &ev, NULL) != KAP_OK)
        return;
    const int64_t started_ns = ev->time_ns - ev->duration_ns;
    ev->previous = ev->level;
    ev->level = KAP_LEVEL_OK;
    ev->time_ns = KAP_MAX(a->ends_ns, ev->time_ns + 1);
    ev->duration_ns = ev->time_ns - started_ns;
    ev->nth = 0;
    raise_event(p, ev);
    kap_event_unref(ev);
}

static bool is_known_open(struct kap_posted_alerts *p, const struct posted *a)
{
    return known_state(p, kap_str(a->topic), kap_str(a->id)).level != KAP_LEVEL_OK;
}

/* --- end times on disk --- */

static void write_ends(struct kap_posted_alerts *p)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    KAP_AUTO_FREE char *next = kap_asprintf("%s.new", p->ends_path);
    struct kap_snap w = kap_snap_writer(&all, ENDS_VERSION);
    struct kap_str key;
    void *v;
    for (size_t i = 0; kap_map_next(p->v, &i, &key, &v);) {
        const struct posted *a = v;
        if (!a->open)
            continue;
        kap_snap_bytes(&w, kap_str(a->topic));
        kap_snap_bytes(&w, kap_str(a->id));
        kap_snap_i64(&w, a->ends_ns);
    }
    FILE *f = kap_create_private(next);
    const bool written = f && fwrite(all.p, 1, all.n, f) == all.n;
    const bool failed = (f && fclose(f) != 0) || !written || rename(next, p->ends_path) != 0;
    if (failed)
        (void)unlink(next);
    if (failed && !p->ends_failed)
        kap_log(KAP_LOG_WARN, "alert", "cannot store the end times of posted alerts", kap_kv_s("file", p->ends_path));
    p->ends_changed = p->ends_failed = failed; /* after a failure it is tried again */
}

static void read_ends(struct kap_posted_alerts *p)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("posted-alerts") });
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    struct kap_snap r;
    FILE *f = fopen(p->ends_path, "re");
    if (!f)
        return;
    for (size_t n = 1; n > 0 && all.n < ENDS_BYTES; all.n += n)
        n = fread(kap_buf_reserve(&all, 65536), 1, 65536, f);
    (void)fclose(f);
    const bool has_head = kap_snap_reader(&r, kap_buf_str(&all), ENDS_VERSION, NULL) == KAP_OK;
    while (has_head && r.in.n && !r.bad) {
        const struct kap_str topic = kap_snap_get_bytes(&r), id = kap_snap_get_bytes(&r);
        const int64_t ends_ns = kap_snap_get_i64(&r);
        if (!r.bad)
            find(p, topic, id, true)->ends_ns = ends_ns;
    }
    if (!has_head || r.bad)
        kap_damage_move(p->ends_path, "end times of alerts that other programs have posted are lost, until these "
                                      "programs repeat them");
}

/* The leader of the delivery ends them. All members remove them once the topic has the end. */
static void on_timer(uv_timer_t *timer)
{
    struct kap_posted_alerts *p = timer->data;
    const int64_t now_ns = kap_clock_wall(p->clock);
    const bool leads = kap_alerts_leads(p->alerts);
    struct kap_str key;
    void *v;
    kap_lock(&p->lock);
    for (size_t i = 0; kap_map_next(p->v, &i, &key, &v);) {
        struct posted *a = v;
        if (a->ends_ns > now_ns)
            continue;
        const bool is_open = is_known_open(p, a), is_fresh = now_ns - a->raised_ns < KNOWN_NS;
        if (is_fresh && a->open != is_open) /* the topic does not have the latest event yet */
            continue;
        if (!is_open) {
            kap_map_del(p->v, key);
            free_posted(a);
        } else if (leads) {
            end(p, a);
            a->open = false;
            a->raised_ns = now_ns;
        }
    }
    if (p->ends_changed)
        write_ends(p);
    kap_unlock(&p->lock);
}

/* --- life --- */

static int64_t end_of(const struct kap_event *ev)
{
    int64_t ends_ns = 0;
    for (size_t i = 0; i < ev->nfields; i++)
        if (kap_str_is(kap_sym_str(ev->fields[i].key), "endsAt") && ev->fields[i].v.type == KAP_STRING)
            (void)kap_time_parse_rfc3339(ev->fields[i].v.s, &ends_ns, NULL);
    return ends_ns;
}

static void load_open(void *ctx, struct kap_str packed)
{
    struct kap_posted_alerts *p = ctx;
    struct kap_str run;
    struct kap_event *ev;
    if (!kap_event_packed_run(packed, &run) || !kap_str_is(run, KAP_POSTED_RUN) ||
        kap_event_decode(packed, &ev, NULL) != KAP_OK)
        return;
    struct posted *a = find(p, ev->topic, ev->id, true);
    const int64_t now_ns = kap_clock_wall(p->clock);
    a->open = true;
    if (a->ends_ns == 0)
        a->ends_ns = end_of(ev);
    if (a->ends_ns <= now_ns)
        a->ends_ns = now_ns + REPEATED_NS;
    kap_event_unref(ev);
}

struct kap_posted_alerts *kap_posted_alerts_new(struct kap_loop *loop, const struct kap_clock *clock,
                                                struct kap_alerts *alerts, const char *data_dir)
{
    struct kap_posted_alerts *p = KAP_NEW(struct kap_posted_alerts);
    p->clock = clock;
    p->alerts = alerts;
    p->topics = kap_alerts_topics(alerts);
    p->v = kap_map_new();
    kap_mutex_init(&p->lock, "alerts/posted_alerts");
    p->ends_path = kap_asprintf("%s/posted-alerts", data_dir);
    read_ends(p);
    kap_topics_each_event(p->topics, KAP_LEVEL_INFO, load_open, p);
    uv_timer_init(kap_loop_uv(loop), &p->timer);
    p->timer.data = p;
    uv_timer_start(&p->timer, on_timer, LOOK_MS, LOOK_MS);
    return p;
}

struct kap_api_posted kap_posted_alerts_api(struct kap_posted_alerts *p)
{
    return (struct kap_api_posted){ .ctx = p, .take = take, .latest = latest };
}

void kap_posted_alerts_close(struct kap_posted_alerts *p)
{
    if (p)
        uv_close((uv_handle_t *)&p->timer, NULL);
}

void kap_posted_alerts_free(struct kap_posted_alerts *p)
{
    struct kap_str key;
    void *v;
    if (!p)
        return;
    if (p->ends_changed)
        write_ends(p);
    for (size_t i = 0; kap_map_next(p->v, &i, &key, &v);)
        free_posted(v);
    kap_map_free(p->v);
    kap_free(p->ends_path);
    kap_mutex_destroy(&p->lock);
    kap_free(p);
}
