/* Implements the configuration, the lifecycle and the administrative statements of the InfluxDB client (influxdb.h).
 * Each configured InfluxDB ("cluster") has reference-counted settings, and a sender thread for its writes, which is in
 * sender.c. Statements and pings run on the caller's thread.
 *
 * For the client's other files, kap_influxdb_find_settings() returns a reference to the settings of a cluster, and
 * kap_influxdb_settings_unref() drops it. internal.h declares these two. */
#include "net/influxdb/internal.h"

#include "base/daemon/shadow.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/system/files.h"
#include "net/influxdb/query.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- Settings --- */

static char *copy_str(struct kap_str s)
{
    return kap_strndup(s.p ? s.p : "", s.n);
}

/* Returns a copy of the URL without its path, which the client of Kapacitor 1.5.7 ignores too. */
static char *copy_base_url(struct kap_str url)
{
    return kap_strndup(url.p, url.n - kap_url_split_at_slash(url).rest.n);
}

static struct kap_influxdb_settings *settings_new(const struct kap_influxdb_cluster *o)
{
    struct kap_influxdb_settings *s = KAP_NEW(struct kap_influxdb_settings);
    atomic_init(&s->refs, 1);
    s->name = copy_str(o->name);
    s->username = copy_str(o->username);
    s->password = copy_str(o->password);
    s->token = copy_str(o->token);
    s->shared_secret = copy_str(o->shared_secret);
    s->ssl_ca = copy_str(o->ssl_ca);
    s->ssl_cert = copy_str(o->ssl_cert);
    s->ssl_key = copy_str(o->ssl_key);
    s->urls = KAP_ARRAY(char *, o->nurls + 1);
    for (size_t i = 0; i < o->nurls; i++)
        s->urls[s->nurls++] = copy_base_url(o->urls[i]);
    s->is_default = o->is_default;
    s->insecure_skip_verify = o->insecure_skip_verify;
    s->gzip = o->gzip;
    s->timeout_ns = KAP_MAX(o->timeout_ns, 0);
    s->queue_options = o->queue_options;
    return s;
}

void kap_influxdb_settings_unref(struct kap_influxdb_settings *s)
{
    if (!s || atomic_fetch_sub(&s->refs, 1) > 1)
        return;
    for (size_t i = 0; i < s->nurls; i++)
        kap_free(s->urls[i]);
    kap_free(s->urls);
    char *const texts[] = { s->name,          s->username, s->password, s->token,
                            s->shared_secret, s->ssl_ca,   s->ssl_cert, s->ssl_key };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_free(texts[i]);
    kap_free(s);
}

/* Returns true if two settings of the same cluster are equal. */
static bool are_settings_equal(const struct kap_influxdb_settings *a, const struct kap_influxdb_settings *b)
{
    bool equal = a->nurls == b->nurls && a->is_default == b->is_default && a->gzip == b->gzip &&
                 a->insecure_skip_verify == b->insecure_skip_verify && a->timeout_ns == b->timeout_ns &&
                 a->queue_options.on_disk == b->queue_options.on_disk &&
                 a->queue_options.max_bytes == b->queue_options.max_bytes &&
                 a->queue_options.max_age_ns == b->queue_options.max_age_ns && strcmp(a->username, b->username) == 0 &&
                 strcmp(a->password, b->password) == 0 && strcmp(a->token, b->token) == 0 &&
                 strcmp(a->shared_secret, b->shared_secret) == 0 && strcmp(a->ssl_ca, b->ssl_ca) == 0 &&
                 strcmp(a->ssl_cert, b->ssl_cert) == 0 && strcmp(a->ssl_key, b->ssl_key) == 0;
    for (size_t i = 0; equal && i < a->nurls; i++)
        equal = strcmp(a->urls[i], b->urls[i]) == 0;
    return equal;
}

/* --- The list of clusters (static functions need db->lock) --- */

/* Replaces the settings of a sender, takes over the reference, and wakes the thread. NULL marks the cluster as
 * removed. */
static void set_settings(struct kap_influxdb_sender *s, struct kap_influxdb_settings *settings)
{
    kap_influxdb_settings_unref(s->previous_settings);
    s->previous_settings = s->settings;
    s->settings = settings;
    s->has_new_settings = true;
    curl_multi_wakeup(s->multi);
}

static struct kap_influxdb_sender *find_sender_by_name(const struct kap_influxdb *db, const char *name)
{
    for (size_t i = 0; i < db->n; i++)
        if (db->senders[i]->settings && strcmp(db->senders[i]->settings->name, name) == 0)
            return db->senders[i];
    return NULL;
}

/* Adds a sender for a new cluster, or updates the settings of an existing one if they differ. */
static void add_or_update_cluster(struct kap_influxdb *db, const struct kap_influxdb_cluster *o)
{
    struct kap_influxdb_settings *settings = settings_new(o);
    struct kap_influxdb_sender *s = find_sender_by_name(db, settings->name);
    if (s && are_settings_equal(s->settings, settings)) {
        kap_influxdb_settings_unref(settings);
    } else if (s) {
        set_settings(s, settings);
    } else {
        KAP_GROW(db->senders, db->cap, db->n + 1);
        db->senders[db->n++] = kap_influxdb_sender_new(db, settings);
        if (db->dir)
            kap_influxdb_sender_start(db->senders[db->n - 1]);
    }
}

static bool is_configured(const struct kap_influxdb_cluster *clusters, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(clusters[i].name, name))
            return true;
    return false;
}

/* Returns true if the sender has no thread any more and can be freed. It joins the thread only if that needs no
 * waiting, because the server's main event loop applies configurations and must not block. */
static bool can_free_sender(struct kap_influxdb_sender *s)
{
    if (s->has_ended && s->has_started && pthread_tryjoin_np(s->thread, NULL) == 0) {
        s->has_started = false;
        return true;
    }
    return !s->settings && !s->has_started;
}

void kap_influxdb_configure(struct kap_influxdb *db, const struct kap_influxdb_cluster *clusters, size_t n)
{
    struct kap_influxdb_sender *ended = NULL; /* Each call frees at most one sender, since removed clusters are rare. */
    kap_lock(&db->lock);
    for (size_t i = 0; i < db->n; i++)
        if (db->senders[i]->settings && !is_configured(clusters, n, db->senders[i]->settings->name))
            set_settings(db->senders[i], NULL);
    for (size_t i = 0; i < n; i++)
        add_or_update_cluster(db, &clusters[i]);
    for (size_t i = 0; i < db->n && !ended; i++) {
        if (can_free_sender(db->senders[i])) {
            ended = db->senders[i];
            db->senders[i] = db->senders[--db->n];
        }
    }
    kap_unlock(&db->lock);
    if (ended)
        kap_influxdb_sender_free(ended);
}

struct kap_influxdb *kap_influxdb_new(const struct kap_influxdb_cluster *clusters, size_t n)
{
    struct kap_influxdb *db = KAP_NEW(struct kap_influxdb);
    kap_mutex_init(&db->lock, "influxdb");
    kap_mutex_init(&db->capacity_lock, "influxdb:room");
    db->clock = kap_steady_open(NULL, &kap_clock_system);
    kap_influxdb_configure(db, clusters, n);
    return db;
}

enum kap_status kap_influxdb_open_queue_dir(struct kap_influxdb *db, const char *dir, uint64_t min_free_bytes,
                                            struct kap_error *err)
{
    if (kap_is_shadow())
        /* In shadow mode the server runs beside a production server and must have no effects. The folder may be a copy
         * from that server, which writes these points itself. */
        return KAP_OK;
    KAP_AUTO_FREE char *lock = kap_asprintf("%s/lock", dir);
    if (mkdir(dir, 0700) != 0 && errno != EEXIST)
        return kap_fail(err, KAP_EIO, "%s: %s", dir, strerror(errno));
    kap_make_private(dir);
    kap_make_private(lock);
    const int fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "%s: %s", lock, strerror(errno));
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        close(fd);
        return kap_fail(err, KAP_ESTATE, "another process uses %s", dir);
    }
    kap_lock(&db->lock);
    db->dir = kap_strdup(dir);
    db->lock_fd = fd;
    db->min_free_bytes = min_free_bytes;
    db->clock = kap_steady_open(dir, &kap_clock_system);
    (void)kap_steady_save(&db->clock, dir);
    atomic_store(&db->clock_saved_ns, kap_clock_mono(&kap_clock_system));
    for (size_t i = 0; i < db->n; i++)
        kap_influxdb_sender_start(db->senders[i]);
    kap_unlock(&db->lock);
    return KAP_OK;
}

void kap_influxdb_cancel(struct kap_influxdb *db)
{
    atomic_store(&db->is_cancelled, true);
}

bool kap_influxdb_stop(struct kap_influxdb *db)
{
    bool has_ended = true;
    kap_lock(&db->lock);
    db->is_stopping = true;
    for (size_t i = 0; i < db->n; i++) {
        curl_multi_wakeup(db->senders[i]->multi);
        has_ended = has_ended && (db->senders[i]->has_ended || !db->senders[i]->has_started);
    }
    kap_unlock(&db->lock);
    return has_ended;
}

void kap_influxdb_free(struct kap_influxdb *db)
{
    if (!db)
        return;
    (void)kap_influxdb_stop(db);
    for (size_t i = 0; i < db->n; i++)
        kap_influxdb_sender_free(db->senders[i]);
    kap_http_pool_done(&db->pool);
    if (db->dir) {
        (void)kap_steady_save(&db->clock, db->dir);
        close(db->lock_fd);
    }
    kap_free(db->dir);
    kap_mutex_destroy(&db->lock);
    kap_mutex_destroy(&db->capacity_lock);
    kap_free(db->senders);
    kap_free(db);
}

struct kap_influxdb_settings *kap_influxdb_find_settings(struct kap_influxdb *db, struct kap_str name,
                                                         struct kap_error *err)
{
    struct kap_influxdb_settings *found = NULL;
    kap_lock(&db->lock);
    for (size_t i = 0; i < db->n && !found; i++) {
        struct kap_influxdb_settings *s = db->senders[i]->settings;
        if (s && (name.n ? kap_str_is(name, s->name) : s->is_default))
            found = s;
    }
    if (found)
        atomic_fetch_add(&found->refs, 1);
    kap_unlock(&db->lock);
    if (found)
        return found;
    if (name.n == 0)
        (void)kap_fail(err, KAP_ENOTFOUND, "no default InfluxDB cluster is configured");
    else
        (void)kap_fail(err, KAP_ENOTFOUND, "no such InfluxDB config %.*s", KAP_STR_ARG(name));
    return NULL;
}

bool kap_influxdb_resolve_name(struct kap_influxdb *db, struct kap_str cluster, struct kap_buf *ret)
{
    struct kap_error err;
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, &err);
    if (s)
        kap_buf_adds(ret, s->name);
    kap_influxdb_settings_unref(s);
    return s;
}

/* The token is part of the identity because it selects the organization in InfluxDB 2. Only its hash is shown. */
void kap_influxdb_add_identity(struct kap_influxdb *db, struct kap_str cluster, struct kap_buf *ret)
{
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, NULL);
    if (!s)
        return;
    for (size_t i = 0; i < s->nurls; i++) {
        const struct kap_url url = kap_url_split_at_slash(kap_str(s->urls[i]));
        kap_buf_addf(ret, "%s ", url.login.n ? url.address.p : s->urls[i]);
    }
    kap_buf_addf(ret, "%s %08x", s->username, (unsigned)kap_str_hash(kap_str(s->token)));
    kap_influxdb_settings_unref(s);
}

enum kap_status kap_influxdb_check_configured(struct kap_influxdb *db, struct kap_str cluster, struct kap_error *err)
{
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, err);
    kap_influxdb_settings_unref(s);
    return s ? KAP_OK : KAP_ENOTFOUND;
}

struct kap_influxdb_stats kap_influxdb_stats(struct kap_influxdb *db)
{
    struct kap_influxdb_stats s = { 0 };
    kap_lock(&db->lock);
    for (size_t i = 0; i < db->n; i++) {
        const struct kap_influxdb_sender *from = db->senders[i];
        s.written += from->stats.written;
        s.failed += from->stats.failed;
        s.lost += from->stats.lost;
        s.points += from->stats.points;
        s.refused += from->stats.refused;
        s.dropped += from->stats.dropped;
        s.waiting += from->stats.waiting;
        s.waiting_bytes += from->inbox_bytes + from->queued_bytes;
    }
    kap_unlock(&db->lock);
    return s;
}

/* --- Statements and pings --- */

void kap_influxdb_quote(struct kap_buf *b, struct kap_str s)
{
    kap_buf_addc(b, '"');
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '"' || s.p[i] == '\\')
            kap_buf_addc(b, '\\');
        if (s.p[i] == '\n')
            kap_buf_adds(b, "\\n");
        else
            kap_buf_addc(b, s.p[i]);
    }
    kap_buf_addc(b, '"');
}

static bool is_plain_identifier(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        const char c = s.p[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || (i > 0 && c >= '0' && c <= '9')))
            return false;
    }
    return s.n > 0;
}

/* Sends one request without a body to a cluster, and fails unless the status is 2xx. Appends the response to `ret`, and
 * sets `*ret_status` to the HTTP status, or to 0 if there was no response. Both may be NULL. */
static enum kap_status call_cluster(struct kap_influxdb *db, struct kap_str cluster, const char *path, bool post,
                                    long *ret_status, struct kap_buf *ret, struct kap_error *err)
{
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, err);
    if (!s)
        return KAP_ENOTFOUND;
    CURL *h = kap_http_take_handle(&db->pool);
    struct kap_influxdb_response a = { 0 };
    enum kap_status st = h ? KAP_OK : kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    if (h)
        kap_influxdb_call(
            h, s, &(struct kap_influxdb_call){ .path = path, .is_post = post, .cancel = &db->is_cancelled }, &a);
    if (h && a.status / 100 != 2)
        st = kap_influxdb_read_error(&a, err);
    if (st == KAP_OK && ret)
        kap_buf_add(ret, kap_buf_str(&a.text));
    if (ret_status)
        *ret_status = a.status;
    kap_influxdb_response_done(&a);
    kap_http_release_handle(&db->pool, h);
    kap_influxdb_settings_unref(s);
    return st;
}

enum kap_status kap_influxdb_run_statement(struct kap_influxdb *db, struct kap_str cluster, struct kap_str statement,
                                           struct kap_buf *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&path, "query?");
    kap_influxdb_add_parameter(&path, "q", statement);
    KAP_TRY(call_cluster(db, cluster, path.p, true, NULL, &text, err));
    KAP_TRY(kap_result_check(kap_buf_str(&text), err));
    if (ret)
        kap_buf_add(ret, kap_buf_str(&text));
    return KAP_OK;
}

void kap_influxdb_add_create_database(struct kap_buf *b, struct kap_str database, struct kap_str rp)
{
    kap_buf_adds(b, "CREATE DATABASE ");
    kap_influxdb_quote(b, database);
    if (rp.n) {
        kap_buf_adds(b, " WITH NAME ");
        if (is_plain_identifier(rp))
            kap_buf_add(b, rp);
        else
            kap_influxdb_quote(b, rp);
    }
}

void kap_influxdb_add_create_policy(struct kap_buf *b, struct kap_str database, struct kap_str rp)
{
    kap_buf_adds(b, "CREATE RETENTION POLICY ");
    kap_influxdb_quote(b, rp);
    kap_buf_adds(b, " ON ");
    kap_influxdb_quote(b, database);
    kap_buf_adds(b, " DURATION INF REPLICATION 1");
}

/* Returns true if a ping shows InfluxDB 3 or later, which has no CREATE DATABASE and creates a database with the first
 * write. */
static bool creates_databases_itself(struct kap_influxdb *db, struct kap_str cluster)
{
    long version = 0;
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, NULL);
    CURL *h = s ? kap_http_take_handle(&db->pool) : NULL;
    struct kap_influxdb_response a = { 0 };
    const struct kap_influxdb_call ping = { .path = "ping", .cancel = &db->is_cancelled, .ret_version = &version };
    if (h)
        kap_influxdb_call(h, s, &ping, &a);
    kap_influxdb_response_done(&a);
    kap_http_release_handle(&db->pool, h);
    kap_influxdb_settings_unref(s);
    return version >= 3;
}

enum kap_status kap_influxdb_create_database(struct kap_influxdb *db, struct kap_str cluster, struct kap_str database,
                                             struct kap_str rp, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf query = { 0 };
    kap_influxdb_add_create_database(&query, database, rp);
    const enum kap_status st = kap_influxdb_run_statement(db, cluster, kap_buf_str(&query), NULL, err);
    return st == KAP_OK || st == KAP_ENOTFOUND || !creates_databases_itself(db, cluster) ? st : KAP_OK;
}

enum kap_status kap_influxdb_ping(struct kap_influxdb *db, struct kap_str cluster, struct kap_error *err)
{
    long status = 0;
    KAP_TRY(call_cluster(db, cluster, "ping", false, NULL, NULL, err));
    /* /ping needs no login, so the credentials are checked with a query that every user may send. */
    const enum kap_status st = call_cluster(db, cluster, "query?q=SHOW%20DATABASES", true, &status, NULL, err);
    return status == 401 || status == 403 ? st : KAP_OK;
}
