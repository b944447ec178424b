/* The thread that reads the calendars of schedules, and the copies that it keeps in data_dir/calendars. */
#include "alerts/oncall/impl.h"

#include "base/duration.h"
#include "base/files.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "config/http_client.h"

#include <errno.h>
#include <stdio.h>

#define READ_EVERY_NS (10 * KAP_MINUTE)
#define TIMEOUT_NS (30 * KAP_S)
#define BEFORE_NS (7 * 24 * KAP_HOUR)
#define AHEAD_NS (92 * 24 * KAP_HOUR)

struct source { /* of a schedule; strings are the arena's */
    struct kap_str schedule, calendar, zone;
    bool has_any;
};

bool oncall_is_url(struct kap_str s)
{
    return kap_str_has_prefix(s, KAP_STR("http://")) || kap_str_has_prefix(s, KAP_STR("https://"));
}

static enum kap_status read_file(const char *path, struct kap_buf *out, struct kap_error *err)
{
    FILE *f = fopen(path, "re");
    if (!f)
        return kap_fail(err, KAP_EIO, "%s: %s", path, strerror(errno));
    for (size_t n = 1; n > 0 && out->n <= KAP_CALENDAR_BYTES; out->n += n)
        n = fread(kap_buf_reserve(out, 65536), 1, 65536, f);
    (void)fclose(f);
    return KAP_OK;
}

static enum kap_status fetch(const struct kap_oncall *o, struct kap_str url, struct kap_buf *out, struct kap_error *err)
{
    struct kap_input_request rq;
    struct kap_input_tls tls;
    long status;
    kap_input_tls_init(&tls);
    if (!kap_input_request_begin(&rq, url.p, &tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    KAP_TRY(kap_input_request_send(&rq, TIMEOUT_NS, NULL, &status, out, err));
    return status == 200 ? KAP_OK : kap_fail(err, KAP_EIO, "the server of the calendar answered %ld", status);
}

static char *copy_path(const struct kap_oncall *o, struct kap_str schedule)
{
    return kap_asprintf("%s/calendars/%.*s.ics", o->opts.data_dir, KAP_STR_ARG(schedule));
}

static void keep_copy(const struct kap_oncall *o, struct kap_str schedule, struct kap_str text)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/calendars", o->opts.data_dir);
    KAP_AUTO_FREE char *path = copy_path(o, schedule);
    KAP_AUTO_FREE char *next = kap_asprintf("%s.new", path);
    FILE *f = kap_make_folder(folder, 0700, NULL) == KAP_OK ? kap_create_private(next) : NULL;
    const bool written = f && fwrite(text.p, 1, text.n, f) == text.n;
    if (f && fclose(f) == 0 && written)
        (void)rename(next, path);
}

static enum kap_status parse(const struct source *s, struct kap_str text, int64_t now_ns, struct kap_calendar **ret,
                             struct kap_error *err)
{
    struct kap_tz *tz;
    KAP_TRY(kap_tz_new(s->zone, &tz, err));
    const enum kap_status st = kap_calendar_read(text, tz, now_ns - BEFORE_NS, now_ns + AHEAD_NS, ret, err);
    kap_tz_free(tz);
    return st;
}

/* `calendar` NULL: the present one stays, as it could not be read. */
static void take(struct kap_oncall *o, const struct source *s, struct kap_calendar *calendar, const char *problem)
{
    kap_lock(&o->lock);
    struct plan *p = kap_map_get(o->schedules, s->schedule);
    const bool is_meant = p && kap_str_eq(p->schedule->calendar, s->calendar);
    const bool is_new = is_meant && problem && !p->problem;
    if (is_meant) {
        kap_free(p->problem);
        p->problem = problem ? kap_strdup(problem) : NULL;
    }
    if (is_meant && calendar) {
        kap_calendar_free(p->calendar);
        p->calendar = KAP_STEAL(calendar);
    }
    kap_unlock(&o->lock);
    kap_calendar_free(calendar);
    if (is_new)
        kap_log(KAP_LOG_ERROR, "oncall", "cannot read a calendar: its last copy is used",
                kap_kv_n("schedule", s->schedule), kap_kv_s("err", problem));
}

static void read_copy(struct kap_oncall *o, const struct source *s, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_FREE char *path = copy_path(o, s->schedule);
    struct kap_calendar *calendar;
    if (read_file(path, &text, NULL) == KAP_OK && parse(s, kap_buf_str(&text), now_ns, &calendar, NULL) == KAP_OK)
        take(o, s, calendar, NULL);
}

static void read_one(struct kap_oncall *o, const struct source *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    struct kap_calendar *calendar = NULL;
    struct kap_error err;
    if (!s->has_any)
        read_copy(o, s, now_ns);
    enum kap_status st = oncall_is_url(s->calendar) ? fetch(o, s->calendar, &text, &err)
                                                    : read_file(s->calendar.p, &text, &err);
    if (st == KAP_OK)
        st = parse(s, kap_buf_str(&text), now_ns, &calendar, &err);
    if (st == KAP_OK)
        keep_copy(o, s->schedule, kap_buf_str(&text));
    take(o, s, calendar, st == KAP_OK ? NULL : err.msg);
}

/* With the lock held. */
static size_t list_sources(const struct kap_oncall *o, struct kap_arena *arena, struct source **ret)
{
    size_t n = 0;
    void *v;
    *ret = KAP_ARENA_ARRAY(arena, struct source, kap_map_len(o->schedules) + 1);
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &v);) {
        const struct plan *p = v;
        if (p->schedule->calendar.n)
            (*ret)[n++] = (struct source){ kap_arena_str(arena, p->schedule->id),
                                           kap_arena_str(arena, p->schedule->calendar),
                                           kap_arena_str(arena, p->schedule->zone), p->calendar };
    }
    return n;
}

static void *read_calendars(void *arg)
{
    struct kap_oncall *o = arg;
    kap_lock(&o->lock);
    while (!o->ending) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
        struct source *sources;
        const size_t n = list_sources(o, arena, &sources);
        o->reads_now = false;
        kap_unlock(&o->lock);
        for (size_t i = 0; i < n; i++)
            read_one(o, &sources[i]);
        kap_lock(&o->lock);
        if (!o->ending && !o->reads_now)
            kap_cond_wait_for(&o->wanted, &o->lock, READ_EVERY_NS);
    }
    kap_unlock(&o->lock);
    return NULL;
}

enum kap_status oncall_calendars_start(struct kap_oncall *o, struct kap_error *err)
{
    if (kap_thread_start(&o->reader, "calendars", read_calendars, o) == 0)
        return KAP_OK;
    o->ending = true;
    return kap_fail(err, KAP_EINTERNAL, "cannot start the thread that reads calendars");
}

void oncall_calendars_wake(struct kap_oncall *o)
{
    kap_lock(&o->lock);
    o->reads_now = true;
    pthread_cond_signal(&o->wanted);
    kap_unlock(&o->lock);
}

void oncall_calendars_stop(struct kap_oncall *o)
{
    kap_lock(&o->lock);
    const bool runs = !o->ending;
    o->ending = true;
    pthread_cond_signal(&o->wanted);
    kap_unlock(&o->lock);
    if (runs)
        kap_thread_join(o->reader);
}
