/* The thread that keeps the calendars of on-call schedules up to date. Every 10 minutes it reads each calendar from its
 * address, which is a URL or a file. It parses the text, stores a copy on disk (calendar_copies.h), and installs the
 * result in the schedule's "plan", which is the schedule together with its loaded calendar. After a failure it uses the
 * stored copy, and retries sooner. A "source" is the thread's own state for one calendar.
 *
 * impl.h declares the exported functions. They start and stop the thread, and wake it after a schedule has changed.
 * oncall_read_calendar_range() parses the stored copy for a range of time that the plan does not cover.
 *
 * HTTP requests run concurrently on a libcurl multi handle, and a shutdown aborts them. "The lock" is
 * kap_oncall.lock. */
#include "oncall/impl.h"

#include "oncall/calendars/calendar_copies.h"
#include "base/network/blocked_addresses.h"
#include "base/network/http.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/daemon/problems.h"
#include "base/threads/thread.h"
#include "config/http_client.h"

#define READ_EVERY_NS (10 * KAP_MINUTE)
/* Pause after the first failure. It doubles with each further one, up to READ_EVERY_NS. */
#define RETRY_NS (10 * KAP_S)
/* A plan keeps the repetitions of the calendar's events from this long before the time of reading until AHEAD_NS after
 * it. */
#define BEFORE_NS (7 * 24 * KAP_HOUR)
#define AHEAD_NS (92 * 24 * KAP_HOUR)
/* The timeout of a request, the limit of concurrent requests, and the longest sleep of the thread. */
enum { TIMEOUT_MS = 30000, MAX_REQUESTS = 64, IDLE_MS = 60000 };

/* The thread's state for the calendar of one schedule. */
struct source {
    struct kap_arena *arena;
    /* Copied from the schedule, so that they can be used without the lock. `schedule` is its ID. */
    struct kap_str schedule, address, zone, user_agent;
    /* The plan's serial numbers when this source was created. The plan gets new ones when its calendar address changes,
     * and when it is defined again. */
    uint64_t address_serial, definition_serial;
    /* The stored copy has not been tried yet. */
    bool should_load_copy;
    /* When to read the calendar next, by the monotonic clock. */
    int64_t due_ns;
    /* The pause after the latest failure, or 0 if the latest attempt did not fail. */
    int64_t pause_ns;
    /* The running request. Its `easy` is NULL if there is none. */
    struct kap_input_request request;
    struct kap_buf body;
    char curl_error[CURL_ERROR_SIZE];
};

/* The state of the thread. */
struct calendars {
    struct kap_oncall *o;
    pthread_t thread;
    CURLM *multi;
    /* Other threads set these flags to stop the thread, and to report that schedules have changed. */
    atomic_bool is_stopping, has_changes;
    /* Maps schedule IDs to struct source. Once the thread runs, no other uses the map. */
    struct kap_map *sources;
    /* Number of running requests. */
    size_t nrequests;
};

/* --- Installing results --- */

static enum kap_status parse_calendar(struct kap_str zone, struct kap_str text, int64_t from_ns, int64_t to_ns,
                                      struct kap_calendar **ret, struct kap_error *err)
{
    struct kap_tz *tz;
    KAP_TRY(kap_tz_new(zone, &tz, err));
    const enum kap_status st = kap_calendar_read(text, tz, from_ns, to_ns, ret, err);
    kap_tz_free(tz);
    return st;
}

/* Parses `text` for the range around the current time that a plan keeps. */
static enum kap_status parse_for_now(const struct calendars *c, const struct source *s, struct kap_str text,
                                     struct kap_calendar **ret, struct kap_error *err)
{
    const int64_t now_ns = kap_clock_wall(c->o->opts.clock);
    return parse_calendar(s->zone, text, now_ns - BEFORE_NS, now_ns + AHEAD_NS, ret, err);
}

/* Returns the plan that a source belongs to, or NULL if the schedule was deleted or its calendar address has changed
 * meanwhile. The caller holds the lock. */
static struct plan *find_plan(const struct calendars *c, const struct source *s)
{
    struct plan *p = kap_map_get(c->o->schedules, s->schedule);
    return p && p->address_serial == s->address_serial ? p : NULL;
}

/* Replaces the calendar of the source's plan. Takes ownership of `calendar`. */
static void install_calendar(const struct calendars *c, const struct source *s, struct kap_calendar *calendar)
{
    struct kap_calendar *unused = calendar;
    kap_lock(&c->o->lock);
    struct plan *p = find_plan(c, s);
    if (p) {
        unused = p->calendar;
        p->calendar = calendar;
        c->o->revision++;
        kap_roster_free(KAP_STEAL(p->roster));
    }
    kap_unlock(&c->o->lock);
    kap_calendar_free(unused);
}

/* Records the result of an attempt to read the calendar, in the plan and in the server's list of problems. `problem` is
 * NULL after a success. Only the first of consecutive failures is logged. */
static void record_result(const struct calendars *c, const struct source *s, const char *problem)
{
    kap_lock(&c->o->lock);
    struct plan *p = find_plan(c, s);
    const bool is_new = p && problem && !p->calendar_error, has_copy = p && p->calendar;
    if (p) {
        kap_free(p->calendar_error);
        p->calendar_error = problem ? kap_strdup(problem) : NULL;
    }
    kap_unlock(&c->o->lock);
    if (p && problem)
        kap_problem_raise(KAP_PROBLEM_CALENDAR_FAILS, s->schedule,
                          "the calendar of schedule %.*s cannot be read, and %s: %s", KAP_STR_ARG(s->schedule),
                          has_copy ? "its last copy is used" : "it has no copy", problem);
    else
        kap_problem_end(KAP_PROBLEM_CALENDAR_FAILS, s->schedule);
    if (is_new)
        kap_log(KAP_LOG_ERROR, "oncall",
                has_copy ? "cannot read a calendar: its last copy is used" : "cannot read a calendar: it has no copy",
                kap_kv_n("schedule", s->schedule), kap_kv_s("err", problem));
}

/* Installs the stored copy of the calendar, if there is a valid one. */
static void load_copy(const struct calendars *c, struct source *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_calendar *calendar;
    s->should_load_copy = false;
    if (kap_calendar_copy_read(c->o->opts.data_dir, s->schedule, s->address, &text) &&
        parse_for_now(c, s, kap_buf_str(&text), &calendar, NULL) == KAP_OK)
        install_calendar(c, s, calendar);
}

/* Records a failed attempt and schedules the retry. The stored copy is parsed again, so that the plan still covers
 * AHEAD_NS from now. */
static void handle_failure(const struct calendars *c, struct source *s, const char *why)
{
    load_copy(c, s);
    record_result(c, s, why);
    s->pause_ns = s->pause_ns ? KAP_MIN(2 * s->pause_ns, READ_EVERY_NS) : RETRY_NS;
    s->due_ns = kap_clock_mono(c->o->opts.clock) + s->pause_ns;
}

/* Parses a calendar that was just read. If it is valid, stores a copy and installs it. */
static void handle_fetched_text(const struct calendars *c, struct source *s, struct kap_str text)
{
    struct kap_calendar *calendar;
    struct kap_error err;
    if (parse_for_now(c, s, text, &calendar, &err) != KAP_OK) {
        handle_failure(c, s, err.msg);
        return;
    }
    if (kap_calendar_copy_write(c->o->opts.data_dir, s->schedule, s->address, text, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "oncall", "cannot store the copy of a calendar", kap_kv_n("schedule", s->schedule),
                kap_kv_s("err", err.msg));
    install_calendar(c, s, calendar);
    record_result(c, s, NULL);
    s->pause_ns = 0;
}

/* --- Fetching calendars --- */

/* The write callback of libcurl. Aborts the transfer if the body is too large. */
static size_t append_body(char *p, size_t size, size_t n, void *ctx)
{
    struct kap_buf *body = ctx;
    kap_buf_addn(body, p, size * n);
    return body->failed ? 0 : size * n;
}

static void begin_request(struct calendars *c, struct source *s)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    struct kap_input_tls tls;
    kap_input_tls_init(&tls);
    kap_calendar_source_url(s->address, &url);
    if (!kap_input_request_begin(&s->request, url.p, &tls)) {
        handle_failure(c, s, "the HTTP client could not be set up");
        return;
    }
    kap_input_request_add_header(&s->request, "User-Agent", kap_str_trim(s->user_agent));
    CURL *h = s->request.easy;
    kap_blocked_guard(h); /* The URL is from a definition, so unlike an input it must not reach link-local addresses. */
    s->body = (struct kap_buf){ .max = KAP_CALENDAR_BYTES };
    s->curl_error[0] = '\0';
    curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS);
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, s->curl_error);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, append_body);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, &s->body);
    curl_easy_setopt(h, CURLOPT_PRIVATE, s);
    curl_easy_setopt(h, CURLOPT_FORBID_REUSE, 1L); /* The next request is minutes away. */
    curl_multi_add_handle(c->multi, h);
    c->nrequests++;
}

static void end_request(struct calendars *c, struct source *s)
{
    if (!s->request.easy)
        return;
    curl_multi_remove_handle(c->multi, s->request.easy);
    kap_input_request_end(&s->request);
    kap_buf_done(&s->body);
    c->nrequests--;
}

static enum kap_status check_response(const struct source *s, CURLcode code, struct kap_error *err)
{
    long status = 0;
    curl_easy_getinfo(s->request.easy, CURLINFO_RESPONSE_CODE, &status);
    if (s->body.failed)
        return kap_fail(err, KAP_ELIMIT, "the calendar has more than %d MiB", KAP_CALENDAR_BYTES >> 20);
    if (code != CURLE_OK)
        return kap_fail(err, KAP_EIO, "%s", kap_blocked_error_text(code, s->curl_error));
    return status == 200 ? KAP_OK : kap_fail(err, KAP_EIO, "the server of the calendar answered %ld", status);
}

/* Advances the running requests, and processes those that have finished. */
static void process_responses(struct calendars *c)
{
    int left;
    curl_multi_perform(c->multi, &left);
    for (const CURLMsg *m; !atomic_load(&c->is_stopping) && (m = curl_multi_info_read(c->multi, &left)) != NULL;) {
        struct kap_error err;
        void *private = NULL;
        curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &private);
        struct source *s = private;
        if (check_response(s, m->data.result, &err) == KAP_OK)
            handle_fetched_text(c, s, kap_buf_str(&s->body));
        else
            handle_failure(c, s, err.msg);
        end_request(c, s);
    }
}

static void read_file(const struct calendars *c, struct source *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    if (kap_calendar_file_read(s->address.p, &text, &err) == KAP_OK) {
        handle_fetched_text(c, s, kap_buf_str(&text));
        return;
    }
    /* The message omits the path, because it may be a secret URL that lacks its scheme. */
    KAP_AUTO_FREE char *why = kap_asprintf(
        "%s%s", err.msg, s->address.p[0] == '/' ? "" : " (the path is relative to the server's working directory)");
    handle_failure(c, s, why);
}

/* Reads the files and starts the requests that are due. Returns how many milliseconds may pass until the next call. */
static int start_due_reads(struct calendars *c)
{
    const int64_t now_ns = kap_clock_mono(c->o->opts.clock);
    int64_t wait_ms = IDLE_MS;
    void *v;
    for (size_t i = 0; !atomic_load(&c->is_stopping) && kap_map_next(c->sources, &i, NULL, &v);) {
        struct source *s = v;
        const bool is_due = s->due_ns <= now_ns;
        if (is_due && !oncall_is_url(s->address)) {
            s->due_ns = now_ns + READ_EVERY_NS;
            read_file(c, s);
        } else if (is_due && !s->request.easy && c->nrequests < MAX_REQUESTS) {
            s->due_ns = now_ns + READ_EVERY_NS;
            begin_request(c, s);
        }
        if (s->due_ns > now_ns)
            wait_ms = KAP_MIN(wait_ms, (s->due_ns - now_ns) / KAP_MS + 1);
    }
    return (int)wait_ms;
}

/* --- Tracking changes of schedules --- */

static void free_source(struct calendars *c, struct source *s)
{
    end_request(c, s);
    kap_arena_free(s->arena);
}

/* Creates a source for the plan's calendar, which is due at once. The caller holds the lock. */
static struct source *new_source(const struct plan *p)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct source *s = KAP_ARENA_NEW(arena, struct source);
    *s = (struct source){ .arena = arena,
                          .schedule = kap_arena_str(arena, p->schedule->id),
                          .address = kap_arena_str(arena, p->schedule->calendar),
                          .zone = kap_arena_str(arena, p->schedule->zone),
                          .user_agent = kap_arena_str(arena, p->schedule->user_agent),
                          .address_serial = p->address_serial,
                          .definition_serial = p->definition_serial,
                          .should_load_copy = true,
                          .due_ns = INT64_MIN };
    return s;
}

/* Makes the sources match the current schedules. A schedule that was defined again gets a new source, and unchanged
 * ones keep theirs. If a schedule no longer has its previous calendar address, the stored copy is deleted. */
static void sync_sources(struct calendars *c)
{
    struct kap_map *before = c->sources;
    void *v;
    c->sources = kap_map_new();
    kap_lock(&c->o->lock);
    for (size_t i = 0; kap_map_next(c->o->schedules, &i, NULL, &v);) {
        const struct plan *p = v;
        const struct source *s = kap_map_get(before, p->schedule->id);
        if (p->schedule->calendar.n)
            kap_map_put(c->sources, p->schedule->id,
                        s && s->definition_serial == p->definition_serial ? kap_map_del(before, p->schedule->id)
                                                                          : new_source(p));
    }
    kap_unlock(&c->o->lock);
    for (size_t i = 0; kap_map_next(before, &i, NULL, &v);) {
        struct source *old = v;
        const struct source *s = kap_map_get(c->sources, old->schedule);
        if (!s || s->address_serial != old->address_serial) {
            kap_calendar_copy_remove(c->o->opts.data_dir, old->schedule);
            kap_problem_end(KAP_PROBLEM_CALENDAR_FAILS, old->schedule);
        }
        free_source(c, old);
    }
    kap_map_free(before);
}

static void load_pending_copies(const struct calendars *c)
{
    void *s;
    for (size_t i = 0; !atomic_load(&c->is_stopping) && kap_map_next(c->sources, &i, NULL, &s);)
        if (((struct source *)s)->should_load_copy)
            load_copy(c, s);
}

static void *run_refresh_thread(void *arg)
{
    struct calendars *c = arg;
    while (!atomic_load(&c->is_stopping)) {
        if (atomic_exchange(&c->has_changes, false)) {
            sync_sources(c);
            load_pending_copies(c);
        }
        process_responses(c);
        curl_multi_poll(c->multi, NULL, 0, start_due_reads(c), NULL);
    }
    sync_sources(c); /* Removes the copy of a schedule that was deleted just before the shutdown. */
    return NULL;
}

/* --- Other ranges of time --- */

/* Parses the stored copy for the given range. Fails if limits omit more events than `left_out`, the number that the
 * plan's own calendar omits. */
static enum kap_status read_copy_between(const char *data_dir, const struct source *s, int64_t from_ns, int64_t to_ns,
                                         size_t left_out, struct kap_calendar **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_calendar *calendar;
    if (!kap_calendar_copy_read(data_dir, s->schedule, s->address, &text))
        return kap_fail(err, KAP_EIO, "the calendar has no stored copy, so only the next 92 days are known");
    KAP_TRY(parse_calendar(s->zone, kap_buf_str(&text), from_ns, to_ns, &calendar, err));
    /* The schedule's list of problems would not mention the additional omitted events. */
    if (calendar->left_out > left_out) {
        kap_calendar_free(calendar);
        return kap_fail(err, KAP_EINVAL, "the calendar has too many repetitions for this range of time");
    }
    *ret = calendar;
    return KAP_OK;
}

enum kap_status oncall_read_calendar_range(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns,
                                           int64_t to_ns, struct kap_calendar **ret, struct kap_error *err)
{
    *ret = NULL;
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    const struct kap_calendar *known = p ? p->calendar : NULL;
    const bool is_beyond = known && from_ns < to_ns && (from_ns < known->from_ns || to_ns > known->to_ns);
    const size_t left_out = known ? known->left_out : 0;
    struct source *s = is_beyond ? new_source(p) : NULL;
    kap_unlock(&o->lock);
    if (!s)
        return KAP_OK;
    const enum kap_status st = read_copy_between(o->opts.data_dir, s, from_ns, to_ns, left_out, ret, err);
    kap_arena_free(s->arena);
    return st;
}

/* --- Start and stop --- */

static struct kap_str get_address(void *ctx, struct kap_str schedule)
{
    const struct source *s = kap_map_get(((const struct calendars *)ctx)->sources, schedule);
    return s ? s->address : KAP_STR("");
}

static void free_calendars(struct calendars *c)
{
    void *s;
    for (size_t i = 0; kap_map_next(c->sources, &i, NULL, &s);)
        free_source(c, s);
    kap_map_free(c->sources);
    curl_multi_cleanup(c->multi);
    kap_free(c);
}

enum kap_status oncall_calendars_start(struct kap_oncall *o, struct kap_error *err)
{
    struct calendars *c = KAP_NEW(struct calendars);
    c->o = o;
    c->sources = kap_map_new();
    c->multi = kap_http_new_multi();
    sync_sources(c);
    kap_calendar_copies_tidy(o->opts.data_dir, get_address, c);
    load_pending_copies(c);
    if (!c->multi || kap_thread_start(&c->thread, "calendars", run_refresh_thread, c) != 0) {
        free_calendars(c);
        return kap_fail(err, KAP_EINTERNAL, "cannot start the thread that reads calendars");
    }
    o->calendars = c;
    return KAP_OK;
}

void oncall_calendars_wake(struct kap_oncall *o)
{
    if (!o->calendars)
        return;
    atomic_store(&o->calendars->has_changes, true);
    curl_multi_wakeup(o->calendars->multi);
}

void oncall_calendars_stop(struct kap_oncall *o)
{
    kap_lock(&o->lock);
    struct calendars *c = KAP_STEAL(o->calendars);
    kap_unlock(&o->lock);
    if (!c)
        return;
    atomic_store(&c->is_stopping, true);
    curl_multi_wakeup(c->multi);
    kap_thread_join(c->thread);
    free_calendars(c);
}
