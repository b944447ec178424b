/* Implements the scraper of scraper.h, which fetches Prometheus metrics over HTTP, and defines the [[scraper]] section
 * of the configuration.
 *
 * A job is an enabled [[scraper]] section, and a target is one URL that it scrapes. One thread keeps the targets in a
 * heap by their due time, and runs the requests with libcurl's multi interface. When the configuration or the
 * discovered targets change, a refresh marks the jobs and targets that still exist, and frees the others. In a cluster,
 * every member knows all targets, but only one writes the points of each. A problem is a fault that the server reports
 * about itself (base/daemon/problems.h). */
#include "inputs/scraping/scraper.h"

#include "base/logging/invariant.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "base/containers/heap.h"
#include "base/network/http.h"
#include "base/logging/log.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "base/daemon/problems.h"
#include "base/threads/thread.h"
#include "inputs/scraping/discoveries.h"
#include "config/http_client.h"
#include "inputs/scraping/prometheus.h"

#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#define BODY_BYTES ((size_t)64 << 20)
enum {
    /* Number of start times within an interval. Targets with the same one share a wake-up. */
    SPREAD_STEPS = 100,
    /* Idle connections use at most this fraction (a quarter) of the file descriptors, which is 16,384 under systemd. */
    FILES_SHARE = 4,
    /* After this many new requests, those in progress get a turn. A busy server would otherwise begin all handshakes,
     * and finish none in time. */
    STARTS_PER_TURN = 8,
};

/* One [[scraper]] section. `scraper_props` describes its options. */
struct scraper_config {
    bool enabled;
    struct kap_str name, type, db, rp, scheme, metrics_path, username, password, bearer_token;
    struct kap_str proxy_url, discoverer_id, discoverer_service;
    struct kap_input_tls tls;
    struct kap_config_pairs params;
    struct kap_strings blacklist;
    int64_t interval_ns, timeout_ns;
};

/* The result of the latest request to a target. */
enum health {
    UNKNOWN,
    UP,
    DOWN,
    /* This value and the next are for a target that another member scrapes, and that this one has only checked (see
     * needs_check()). */
    OTHERS_UP,
    OTHERS_DOWN,
    HEALTH_COUNT
};

/* An enabled [[scraper]] section. */
struct job {
    /* The section. Its memory stays valid after the configuration has changed. */
    const struct scraper_config *config;
    /* The section's name, made unique among the jobs. */
    char *name;
    /* Number of the job's targets for each enum health. */
    size_t targets[HEALTH_COUNT];
    /* The latest error, with the name of its target. */
    char *last_error;
    /* The discovery section that the job names exists and is enabled. */
    bool has_discovery;
    /* Number of the latest refresh that has found this job. */
    uint64_t refresh;
};

struct target {
    struct job *job;
    /* Holds `url` and `tags`. */
    struct kap_arena *arena;
    const char *url;
    /* Tags for all points of the target. The first one is `instance`. */
    struct kap_reading_tag *tags;
    size_t ntags;
    enum health health;
    /* The current failure has been logged. */
    bool has_logged_failure;
    /* This member is responsible for the target, and writes the points of the current request. */
    bool is_own;
    /* Number of the latest refresh that has found this target. */
    uint64_t refresh;
    /* The interval with which `due_ns` was computed. */
    int64_t interval_ns;
    /* Monotonic times of the next request, and of the end of the previous one. */
    int64_t due_ns, ended_ns;
    /* Wall clock time at which the request began. It is the time of samples without a timestamp. */
    int64_t requested_ns;
    /* Index in the schedule, or SIZE_MAX if the target is not in it, as during its request. */
    size_t heap_index;
    /* The request in progress. Its `easy` is NULL if there is none. */
    struct kap_input_request request;
    struct kap_buf body;
};

struct kap_scraper {
    struct kap_scraper_options opt;
    pthread_t thread;
    bool is_running;
    /* Other threads set these flags, and then wake the scraper's thread. */
    _Atomic bool is_stopping, has_new_config, has_new_targets;
    CURLM *multi;
    struct kap_discoveries *discoveries;
    /* The configuration in use. Only the scraper's thread uses this field and the following ones. */
    const struct kap_config *config;
    /* Maps a job's name to its struct job. */
    struct kap_map *jobs;
    /* Maps a key of job name, URL and tags to its struct target. */
    struct kap_map *targets;
    /* The targets without a request in progress, ordered by `due_ns`. */
    struct kap_heap schedule;
    /* Number of refreshes so far. */
    uint64_t refreshes;
};

/* --- The health of a job --- */

/* Raises the job's problem if it lacks its discovery section or all its targets are down. Ends it if any is up, or none
 * of this member's is down. */
static void report_job(const struct job *j)
{
    const struct scraper_config *c = j->config;
    const size_t *n = j->targets;
    if (!j->has_discovery)
        kap_problem_raise(KAP_PROBLEM_SCRAPER_FAILS, kap_str(j->name),
                          "scraper %.*s has no targets: no enabled [[%.*s]] has the id \"%.*s\"", KAP_STR_ARG(c->name),
                          KAP_STR_ARG(c->discoverer_service), KAP_STR_ARG(c->discoverer_id));
    else if (n[UP] || n[OTHERS_UP] || !n[DOWN])
        kap_problem_end(KAP_PROBLEM_SCRAPER_FAILS, kap_str(j->name));
    else if (!n[UNKNOWN])
        kap_problem_raise(KAP_PROBLEM_SCRAPER_FAILS, kap_str(j->name),
                          "no target of scraper %.*s answers (%zu tried): %s", KAP_STR_ARG(c->name),
                          n[DOWN] + n[OTHERS_DOWN], j->last_error);
}

static void set_health(struct target *t, enum health health)
{
    KAP_INVARIANT(t->job->targets[t->health] > 0);
    t->job->targets[t->health]--;
    t->job->targets[health]++;
    t->health = health;
    report_job(t->job);
}

/* Returns whether to request a target that another member scrapes, only to learn its health. This member's share may be
 * a single dead host, which does not mean that the job fails. So while all its own targets are down, it checks those of
 * other members until one responds, and then only that one. These requests write no points. */
static bool needs_check(const struct target *t)
{
    const size_t *n = t->job->targets;
    return n[DOWN] && !n[UP] && (!n[OTHERS_UP] || t->health == OTHERS_UP);
}

/* --- The schedule --- */

static int compare_due(const void *a, const void *b)
{
    const struct target *x = a, *y = b;
    return x->due_ns < y->due_ns ? -1 : x->due_ns > y->due_ns;
}

static void set_heap_index(void *target, size_t index)
{
    ((struct target *)target)->heap_index = index;
}

static void unschedule_target(struct kap_scraper *s, struct target *t)
{
    if (t->heap_index != SIZE_MAX)
        kap_heap_remove(&s->schedule, t->heap_index);
    t->heap_index = SIZE_MAX;
}

/* Schedules a target at the offset within its interval that `hash` selects. The offset refers to the wall clock, so
 * that it is the same after a restart and on another member. Later due times follow the monotonic clock. */
static void spread_target(struct kap_scraper *s, struct target *t, uint64_t hash)
{
    const int64_t interval_ns = t->interval_ns = t->job->config->interval_ns;
    const int64_t step_ns = (int64_t)(hash % SPREAD_STEPS) * (interval_ns / SPREAD_STEPS);
    const int64_t wait_ns = step_ns - kap_clock_wall(&kap_clock_system) % interval_ns;
    unschedule_target(s, t);
    t->due_ns = kap_clock_mono(&kap_clock_system) + (wait_ns < 0 ? wait_ns + interval_ns : wait_ns);
    if (!t->request.easy)
        kap_heap_push(&s->schedule, t);
}

/* Advances `due_ns` to the first due time after `now_ns`, skipping missed scrapes, and raises a problem if this scrape
 * is a whole interval late. For a target that is not up, lateness counts from the end of its previous request, since
 * its timeouts are not the scraper's fault. */
static void advance_target(struct target *t, int64_t now_ns)
{
    const int64_t late_ns = now_ns - (t->health == UP ? t->due_ns : KAP_MAX(t->due_ns, t->ended_ns));
    const struct kap_str name = kap_str(t->job->name);
    t->due_ns += ((now_ns - t->due_ns) / t->interval_ns + 1) * t->interval_ns;
    if (t->is_own && late_ns >= KAP_MAX(t->interval_ns, KAP_S))
        kap_problem_raise(KAP_PROBLEM_SCRAPER_LATE, name,
                          "scraper %.*s cannot keep its interval: a scrape was %lld s late", KAP_STR_ARG(name),
                          (long long)(late_ns / KAP_S));
}

/* --- Refreshing jobs and targets --- */

#define PARAM "__param_"

static struct kap_str get_label_or(const struct kap_found_target *t, const char *name, struct kap_str otherwise)
{
    for (size_t i = 0; i < t->nlabels; i++)
        if (kap_str_is(t->labels[i].key, name))
            return t->labels[i].value;
    return otherwise;
}

static void add_param(struct kap_buf *url, struct kap_str name, struct kap_str value)
{
    kap_buf_addc(url, memchr(url->p, '?', url->n) ? '&' : '?');
    kap_url_escape_part(url, name);
    kap_buf_addc(url, '=');
    kap_url_escape_part(url, value);
}

/* Appends the query parameters of the configuration and of the target's labels. A label __param_NAME replaces the first
 * configured value of NAME, or adds that parameter. */
static void add_params(struct kap_buf *url, const struct scraper_config *c, const struct kap_found_target *t)
{
    for (size_t i = 0; i < c->params.n; i++) {
        const struct kap_config_pair *p = &c->params.v[i];
        KAP_AUTO_FREE char *label = kap_asprintf(PARAM "%.*s", KAP_STR_ARG(p->key));
        for (size_t k = 0; k < p->values.n; k++)
            add_param(url, p->key, k == 0 ? get_label_or(t, label, p->values.v[k]) : p->values.v[k]);
    }
    for (size_t i = 0; i < t->nlabels; i++) {
        const struct kap_str key = t->labels[i].key;
        bool done = !kap_str_has_prefix(key, KAP_STR(PARAM));
        for (size_t k = 0; !done && k < c->params.n; k++)
            done = kap_str_eq(c->params.v[k].key, kap_strn(key.p + strlen(PARAM), key.n - strlen(PARAM)));
        if (!done)
            add_param(url, kap_strn(key.p + strlen(PARAM), key.n - strlen(PARAM)), t->labels[i].value);
    }
}

static struct kap_str add_default_port(struct kap_arena *arena, struct kap_str address, struct kap_str scheme)
{
    if (kap_address_split(address).has_port)
        return kap_arena_str(arena, address);
    return kap_str(kap_arena_printf(arena, "%.*s:%d", KAP_STR_ARG(address), kap_str_is(scheme, "https") ? 443 : 80));
}

/* Sets the tags of a target: `instance`, and its labels except for "instance", "job" and those that begin with "__". */
static void add_tags(struct target *to, const struct kap_found_target *t, struct kap_str instance)
{
    to->tags = KAP_ARENA_ARRAY(to->arena, struct kap_reading_tag, t->nlabels + 1);
    to->tags[to->ntags++] = (struct kap_reading_tag){ KAP_STR("instance"), instance };
    for (size_t i = 0; i < t->nlabels; i++) {
        const struct kap_reading_tag *l = &t->labels[i];
        if (!kap_str_is(l->key, "instance") && !kap_str_is(l->key, "job") && !kap_str_has_prefix(l->key, KAP_STR("__")))
            to->tags[to->ntags++] = (struct kap_reading_tag){ kap_arena_str(to->arena, l->key),
                                                              kap_arena_str(to->arena, l->value) };
    }
}

static bool is_listed(const struct kap_strings *list, struct kap_str s)
{
    for (size_t i = 0; i < list->n; i++)
        if (kap_str_eq(list->v[i], s))
            return true;
    return false;
}

/* The context of add_target(). */
struct job_refresh {
    struct kap_scraper *s;
    const struct scraper_config *c;
    struct job *job;
};

/* Adds a target unless it exists, and marks it as found by the current refresh. An existing one keeps its request and,
 * unless its interval has changed, its due time. Takes ownership of `found->arena`. */
static void register_target(struct kap_scraper *s, const struct target *found)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%s\n%s", found->job->name, found->url);
    for (size_t i = 0; i < found->ntags; i++)
        kap_buf_addf(&key, "\n%.*s=%.*s", KAP_STR_ARG(found->tags[i].key), KAP_STR_ARG(found->tags[i].value));
    struct target *t = kap_map_get(s->targets, kap_buf_str(&key));
    if (t) {
        kap_arena_free(found->arena);
    } else {
        t = KAP_NEW(struct target);
        *t = *found;
        t->job->targets[UNKNOWN]++;
        kap_map_put(s->targets, kap_buf_str(&key), t);
    }
    t->refresh = s->refreshes;
    if (t->interval_ns != t->job->config->interval_ns)
        spread_target(s, t, kap_str_hash(kap_buf_str(&key)));
}

/* Builds the URL and the tags of a discovered target, and registers it unless it is on the blacklist. */
static void add_target(void *ctx, const struct kap_found_target *found)
{
    struct job_refresh *to = ctx;
    struct kap_arena *a = kap_arena_new_small();
    const struct kap_str scheme = get_label_or(found, "__scheme__", to->c->scheme);
    const struct kap_str path = get_label_or(found, "__metrics_path__", to->c->metrics_path);
    const struct kap_str address = add_default_port(a, found->address, scheme);
    const struct kap_str instance = kap_arena_str(a, get_label_or(found, "instance", address));
    if (is_listed(&to->c->blacklist, instance)) {
        kap_arena_free(a);
        return;
    }
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    kap_buf_addf(&url, "%.*s://%.*s%.*s", KAP_STR_ARG(scheme), KAP_STR_ARG(address), KAP_STR_ARG(path));
    add_params(&url, to->c, found);
    struct target t = {
        .job = to->job, .arena = a, .url = kap_arena_str(a, kap_buf_str(&url)).p, .heap_index = SIZE_MAX
    };
    add_tags(&t, found, instance);
    register_target(to->s, &t);
}

static void end_request(struct kap_scraper *s, struct target *t)
{
    if (t->request.easy)
        curl_multi_remove_handle(s->multi, t->request.easy);
    kap_input_request_end(&t->request);
    kap_buf_done(&t->body);
}

/* Frees the targets and jobs that the latest refresh has not found. */
static void remove_stale(struct kap_scraper *s)
{
    struct kap_str key;
    void *v;
    for (size_t i = 0; kap_map_next(s->targets, &i, &key, &v);) {
        struct target *t = v;
        if (t->refresh == s->refreshes)
            continue;
        t->job->targets[t->health]--;
        unschedule_target(s, t);
        end_request(s, t);
        kap_arena_free(t->arena);
        kap_free(kap_map_del(s->targets, key));
    }
    for (size_t i = 0; kap_map_next(s->jobs, &i, &key, &v);) {
        struct job *j = v;
        if (j->refresh == s->refreshes) {
            report_job(j);
            continue;
        }
        kap_problem_end(KAP_PROBLEM_SCRAPER_FAILS, key);
        kap_problem_end(KAP_PROBLEM_SCRAPER_LATE, key);
        kap_free(j->name);
        kap_free(j->last_error);
        kap_free(kap_map_del(s->jobs, key));
    }
}

/* Loads the current configuration, and selects the discovery sections that its enabled scrapers name. */
static void load_config(struct kap_scraper *s)
{
    size_t n, nuses = 0;
    s->config = s->opt.config(s->opt.ctx);
    const struct scraper_config *scrapers = kap_config_elements(s->config, "scraper", &n);
    struct kap_discovery_use *uses = KAP_ARRAY(struct kap_discovery_use, n + 1);
    for (size_t i = 0; i < n; i++) {
        if (!scrapers[i].enabled)
            continue;
        if (!kap_discoveries_supports_kind(scrapers[i].discoverer_service))
            kap_log(KAP_LOG_WARN, "scraper", "this kind of discovery is not supported yet: the scraper has no effect",
                    kap_kv_n("name", scrapers[i].name), kap_kv_n("discoverer", scrapers[i].discoverer_service));
        uses[nuses++] = (struct kap_discovery_use){ scrapers[i].discoverer_service, scrapers[i].discoverer_id };
    }
    kap_discoveries_set_used(s->discoveries, s->config, uses, nuses);
    kap_free(uses);
}

/* Finds or creates the job for a section, and registers its current targets. */
static void refresh_job(struct kap_scraper *s, const struct scraper_config *c)
{
    const struct kap_discovery_use use = { c->discoverer_service, c->discoverer_id };
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct job *j;
    kap_buf_add(&name, c->name);
    while ((j = kap_map_get(s->jobs, kap_buf_str(&name))) && j->refresh == s->refreshes)
        kap_buf_addc(&name, '+'); /* The configuration file may have two sections with the same name. */
    if (!j) {
        j = KAP_NEW(struct job);
        j->name = kap_strdup(name.p);
        kap_map_put(s->jobs, kap_buf_str(&name), j);
    }
    j->config = c;
    j->refresh = s->refreshes;
    j->has_discovery = kap_discoveries_visit_targets(s->discoveries, &use, add_target,
                                                     &(struct job_refresh){ s, c, j });
}

static void refresh(struct kap_scraper *s)
{
    size_t n;
    const struct scraper_config *scrapers = kap_config_elements(s->config, "scraper", &n);
    s->refreshes++;
    for (size_t i = 0; i < n; i++)
        if (scrapers[i].enabled)
            refresh_job(s, &scrapers[i]);
    remove_stale(s);
    /* Keep a connection open for each target, as a TLS handshake costs more than most scrapes. */
    const long wanted = (long)kap_map_len(s->targets) + 1, most = sysconf(_SC_OPEN_MAX) / FILES_SHARE;
    curl_multi_setopt(s->multi, CURLMOPT_MAXCONNECTS, KAP_MIN(wanted, most));
}

/* --- Requests --- */

/* Appends received bytes to the body, as libcurl's write callback. Aborts the request if the body becomes too large. */
static size_t on_body_data(char *p, size_t size, size_t n, void *ctx)
{
    struct kap_buf *body = ctx;
    kap_buf_addn(body, p, size * n);
    return body->failed ? 0 : size * n;
}

static void begin_request(struct kap_scraper *s, struct target *t)
{
    const struct scraper_config *c = t->job->config;
    t->requested_ns = kap_clock_wall(&kap_clock_system);
    if (!kap_input_request_begin(&t->request, t->url, &c->tls))
        return;
    CURL *h = t->request.easy;
    kap_buf_reset(&t->body);
    t->body.max = BODY_BYTES;
    kap_input_request_add_header(&t->request, "Accept", KAP_STR("text/plain;version=0.0.4"));
    if (c->bearer_token.n) {
        KAP_AUTO_FREE char *bearer = kap_asprintf("Bearer %.*s", KAP_STR_ARG(c->bearer_token));
        kap_input_request_add_header(&t->request, "Authorization", kap_str(bearer));
    }
    kap_input_request_set_login(&t->request, c->username, c->password);
    curl_easy_setopt(h, CURLOPT_PRIVATE, t);
    curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, (long)(KAP_MIN(c->timeout_ns, c->interval_ns) / KAP_MS));
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, on_body_data);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, &t->body);
    /* As in Prometheus, proxy settings in the environment are ignored. */
    kap_http_proxy(h, c->proxy_url.n ? c->proxy_url.p : "");
    curl_multi_add_handle(s->multi, h);
}

/* Appends a point about the scrape itself, such as "up", as Prometheus does. */
static void add_scrape_metric(const struct target *t, const char *name, double value, struct kap_buf *lines)
{
    struct kap_reading_tag *tags = KAP_ARRAY(struct kap_reading_tag, t->ntags + 1);
    memcpy(tags, t->tags, t->ntags * sizeof *tags);
    tags[t->ntags] = (struct kap_reading_tag){ KAP_STR("__name__"), kap_str(name) };
    const struct kap_reading r = { .name = kap_str(name),
                                   .tags = tags,
                                   .ntags = t->ntags + 1,
                                   .field = KAP_STR("value"),
                                   .value = value,
                                   .time_ns = t->requested_ns };
    kap_reading_write(lines, &r);
    kap_free(tags);
}

/* Stores the error for the job's problem. Logs it only for the first failure in a row, and only if this member is
 * responsible for the target. */
static void report_down(struct target *t, const char *why)
{
    kap_free(t->job->last_error);
    t->job->last_error = kap_asprintf("%.*s: %s", KAP_STR_ARG(t->tags[0].value), why);
    if (!t->is_own)
        return;
    if (!t->has_logged_failure)
        kap_log(KAP_LOG_WARN, "scraper", "cannot scrape a target", kap_kv_s("url", t->url), kap_kv_s("err", why));
    t->has_logged_failure = true;
}

/* Handles a finished request: parses the metrics, writes them if this member is responsible for the target, updates its
 * health and puts it back into the schedule. */
static void finish_request(struct kap_scraper *s, struct target *t, CURLcode code)
{
    struct kap_parsed_input parsed = { 0 };
    struct kap_error err;
    long status = 0;
    double seconds = 0;
    size_t n;
    char why[64];
    curl_easy_getinfo(t->request.easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(t->request.easy, CURLINFO_TOTAL_TIME, &seconds);
    const bool has_response = code == CURLE_OK && status == 200;
    if (t->body.failed)
        snprintf(why, sizeof why, "the response is larger than %zu bytes", BODY_BYTES);
    else
        snprintf(why, sizeof why, "HTTP status %ld", status);
    if (has_response)
        kap_prometheus_parse_metrics(kap_buf_str(&t->body), t->tags, t->ntags, t->requested_ns, &parsed);
    else
        report_down(t, code == CURLE_OK || t->body.failed ? why : curl_easy_strerror(code));
    if (parsed.invalid)
        report_down(t, parsed.first_error.msg);
    /* A response that does not parse, such as a login page, counts as down. */
    const bool up = has_response && parsed.invalid == 0;
    t->has_logged_failure = t->has_logged_failure && !up;
    add_scrape_metric(t, "up", up, &parsed.lines);
    add_scrape_metric(t, "scrape_duration_seconds", seconds, &parsed.lines);
    const struct kap_write w = { .db = t->job->config->db,
                                 .rp = t->job->config->rp,
                                 .precision = KAP_STR("n"),
                                 .body = kap_buf_str(&parsed.lines),
                                 .is_scraped = true };
    if (t->is_own && kap_intake_write(s->opt.intake, &w, &n, &err) != KAP_OK)
        report_down(t, err.msg);
    kap_buf_done(&parsed.lines);
    set_health(t, t->is_own ? (up ? UP : DOWN) : (up ? OTHERS_UP : OTHERS_DOWN));
    end_request(s, t);
    t->ended_ns = kap_clock_mono(&kap_clock_system);
    kap_heap_push(&s->schedule, t);
}

static void finish_requests(struct kap_scraper *s)
{
    int left;
    for (const CURLMsg *m; (m = curl_multi_info_read(s->multi, &left)) != NULL;) {
        struct target *t;
        const CURLcode code = m->data.result;
        if (m->msg == CURLMSG_DONE && curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &t) == CURLE_OK)
            finish_request(s, t, code);
    }
}

static void begin_due_requests(struct kap_scraper *s)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    size_t begun = 0;
    for (struct target *t; begun < STARTS_PER_TURN && (t = kap_heap_peek(&s->schedule)) && t->due_ns <= now_ns;) {
        unschedule_target(s, t);
        t->is_own = !kap_intake_has_members(s->opt.intake) || s->opt.is_responsible(s->opt.ctx, kap_str(t->url));
        advance_target(t, now_ns);
        if (t->is_own || needs_check(t))
            begin_request(s, t);
        else
            set_health(t, UNKNOWN);
        if (t->request.easy)
            begun++;
        else
            kap_heap_push(&s->schedule, t);
    }
}

static void await_events(struct kap_scraper *s)
{
    const struct target *next = kap_heap_peek(&s->schedule);
    const int64_t wait_ns = next ? next->due_ns - kap_clock_mono(&kap_clock_system) : KAP_HOUR;
    if (wait_ns > 0)
        curl_multi_poll(s->multi, NULL, 0, (int)(KAP_MIN(wait_ns, KAP_HOUR) / KAP_MS) + 1, NULL);
}

static void *run_scraper(void *arg)
{
    struct kap_scraper *s = arg;
    atomic_store(&s->has_new_config, true);
    while (!atomic_load(&s->is_stopping)) {
        int running;
        const bool changed = atomic_exchange(&s->has_new_config, false);
        if (changed)
            load_config(s);
        if (atomic_exchange(&s->has_new_targets, false) || changed)
            refresh(s);
        begin_due_requests(s);
        curl_multi_perform(s->multi, &running);
        finish_requests(s);
        await_events(s);
    }
    s->refreshes++;
    remove_stale(s);
    return NULL;
}

/* --- Setup and shutdown --- */

static void on_targets_changed(void *ctx)
{
    struct kap_scraper *s = ctx;
    atomic_store(&s->has_new_targets, true);
    curl_multi_wakeup(s->multi);
}

enum kap_status kap_scraper_new(const struct kap_scraper_options *options, struct kap_scraper **ret,
                                struct kap_error *err)
{
    struct kap_scraper *s = KAP_NEW(struct kap_scraper);
    s->opt = *options;
    s->jobs = kap_map_new();
    s->targets = kap_map_new();
    kap_heap_init(&s->schedule, compare_due, set_heap_index);
    s->multi = kap_http_new_multi();
    s->is_running = s->multi && kap_discoveries_new(on_targets_changed, s, &s->discoveries, err) == KAP_OK &&
                    kap_thread_start(&s->thread, "scraper", run_scraper, s) == 0;
    if (!s->is_running) {
        kap_scraper_free(s);
        return kap_fail(err, KAP_EINTERNAL, "scrapers cannot be set up");
    }
    *ret = s;
    return KAP_OK;
}

void kap_scraper_reload(struct kap_scraper *s)
{
    atomic_store(&s->has_new_config, true);
    curl_multi_wakeup(s->multi);
}

void kap_scraper_stop(struct kap_scraper *s)
{
    if (!s || !s->is_running)
        return;
    atomic_store(&s->is_stopping, true);
    curl_multi_wakeup(s->multi);
    kap_thread_join(s->thread);
    kap_discoveries_free(KAP_STEAL(s->discoveries));
    s->is_running = false;
}

void kap_scraper_free(struct kap_scraper *s)
{
    if (!s)
        return;
    kap_scraper_stop(s);
    kap_discoveries_free(s->discoveries);
    curl_multi_cleanup(s->multi);
    kap_map_free(s->jobs);
    kap_map_free(s->targets);
    kap_heap_done(&s->schedule);
    kap_free(s);
}

/* --- The [[scraper]] section --- */

static void init_scraper(void *config)
{
    const struct kap_str none = KAP_STR("");
    struct scraper_config *c = config;
    *c = (struct scraper_config){
        .name = none,
        .type = KAP_STR("prometheus"),
        .db = none,
        .rp = none,
        .scheme = KAP_STR("http"),
        .metrics_path = KAP_STR("/metrics"),
        .username = none,
        .password = none,
        .bearer_token = none,
        .proxy_url = none,
        .discoverer_id = none,
        .discoverer_service = none,
        .interval_ns = KAP_MINUTE,
        .timeout_ns = 10 * KAP_S,
    };
    kap_input_tls_init(&c->tls);
}

static enum kap_status set_params(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                  struct kap_error *err)
{
    return kap_config_add_pair(&((struct scraper_config *)config)->params, arena, args, nargs, true, err);
}

static enum kap_status check_scraper(const void *config, struct kap_error *err)
{
    const struct scraper_config *c = config;
    if (!c->enabled)
        return KAP_OK;
    if (c->name.n == 0)
        return kap_fail(err, KAP_EINVAL, "scraper config must be given a name");
    if (c->db.n == 0)
        return kap_fail(err, KAP_EINVAL, "scraper config must be given a db");
    if (c->rp.n == 0)
        return kap_fail(err, KAP_EINVAL, "scraper config must be given an rp");
    if (!kap_str_is(c->type, "prometheus"))
        return kap_fail(err, KAP_EINVAL, "Unknown scraper type");
    if (c->interval_ns < KAP_MS || c->timeout_ns < KAP_MS)
        return kap_fail(err, KAP_EINVAL, "scraper %.*s: scrape-interval and scrape-timeout must be at least 1ms",
                        KAP_STR_ARG(c->name));
    return KAP_OK;
}

#define SCRAPER(kind, member, option, text) KAP_PROP_AT(kind, struct scraper_config, member, NULL, option, text)
#define SECRET(member, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .secret = true, .option = (opt), .offset = offsetof(struct scraper_config, member), \
        .doc = (text) \
    }
static const struct kap_prop scraper_props[] = {
    SCRAPER(BOOL, enabled, "enabled", "Scrape."),
    SCRAPER(STRING, name, "name", "Name of this scraper."),
    SCRAPER(STRING, type, "type", "prometheus."),
    SCRAPER(STRING, db, "db", "Database of the points."),
    SCRAPER(STRING, rp, "rp", "Retention policy of the points."),
    SCRAPER(STRING, scheme, "scheme", "http or https."),
    SCRAPER(STRING, metrics_path, "metrics-path", "Path of the metrics at each target."),
    { .kind = KAP_PROP_CALL,
      .option = "params",
      .set = set_params,
      .doc = "Parameters of the URL: name = [\"value\"]." },
    SCRAPER(DURATION, interval_ns, "scrape-interval", "Time between two requests."),
    SCRAPER(DURATION, timeout_ns, "scrape-timeout", "Time limit of a request."),
    SCRAPER(STRING, username, "username", "User for basic authentication."),
    SECRET(password, "password", "Password."),
    SECRET(bearer_token, "bearer-token", "Bearer token, instead of a user."),
    KAP_INPUT_TLS_PROPS(struct scraper_config),
    SCRAPER(STRING, proxy_url, "proxy-url", "HTTP proxy."),
    SCRAPER(STRING, discoverer_id, "discoverer-id", "ID of the discovery section with the targets."),
    SCRAPER(STRING, discoverer_service, "discoverer-service", "Name of that discovery section, such as \"consul\"."),
    SCRAPER(STRINGS, blacklist, "blacklist", "Addresses of targets that are not scraped."),
    { .kind = KAP_PROP_END },
};
const struct kap_section kap_scraper_section = {
    .name = "scraper",
    .doc = "Metrics that the server reads from targets by HTTP, as Prometheus does.",
    .size = sizeof(struct scraper_config),
    .init = init_scraper,
    .props = scraper_props,
    .is_repeatable = true,
    .element_key = "name",
    .is_overridable = true,
    .check = check_scraper
};
