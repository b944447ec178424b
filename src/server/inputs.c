/* Creates the server's inputs other than HTTP from their sections of the configuration (inputs.h). It also provides the
 * callbacks through which they reach the cluster and the users; `ctx` is the struct kap_inputs there. */
#include "server/inputs.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "cluster/input/writes.h"
#include "cluster/membership/cluster_api.h"
#include "server/kafka/kafka_inputs.h"
#include "stream/engine/control_entries.h"
#include "server/services.h"
#include "inputs/listeners/collectd.h"
#include "inputs/listeners/graphite.h"
#include "inputs/listeners/opentsdb.h"
#include "inputs/scraping/scraper.h"
#include "inputs/listeners/subscriptions/subscriptions.h"
#include "inputs/listeners/tcp.h"
#include "config/definitions/overrides.h"
#include "config/definitions/users.h"
#include "cluster/side_effects/shared_calls.h"

enum { QUEUED_DATAGRAMS = 1000 }; /* Number of datagrams that may be queued for a Graphite or collectd listener. */

struct kap_inputs {
    struct kap_inputs_options opt;
    /* Where listeners and scrapers send their points: to the engine, or through the cluster. */
    struct kap_point_intake intake;
    /* Serves all UDP sockets. */
    struct kap_udp *udp;
    /* Serves all TCP listeners. NULL if there are none. */
    struct kap_tcp *tcp;
    /* One parser for each enabled [[graphite]] section. */
    struct kap_graphite **graphites;
    size_t ngraphites;
    /* The parser for collectd, or NULL if that is disabled. */
    struct kap_collectd *collectd;
    struct kap_scraper *scraper;
    struct kap_kafka_inputs *kafka;
    struct kap_subscriptions *subscriptions;
    /* The callbacks through which `subscriptions` manages its tokens. */
    struct kap_subscription_tokens tokens;
};

/* --- callbacks for the subscriptions at InfluxDB --- */

static const struct kap_config *get_current_config(void *ctx)
{
    const struct kap_inputs *in = ctx;
    return kap_overrides_config(in->opt.overrides);
}

static struct kap_influxdb *new_influxdb_client(void *ctx, const struct kap_config *config)
{
    return kap_daemon_influxdb_new(config);
}

static void reconfigure_influxdb_client(void *ctx, struct kap_influxdb *db, const struct kap_config *config)
{
    kap_daemon_influxdb_reconfigure(db, config);
}

static void get_ids(void *ctx, kap_uuid cluster_id, kap_uuid server_id)
{
    struct kap_cluster *c = ((const struct kap_inputs *)ctx)->opt.cluster;
    kap_cluster_get_ids(c, cluster_id, server_id);
}

/* The subscriptions' callback, while the list of members is visited for it. */
struct member_visitor {
    void (*fn)(void *fn_ctx, const struct kap_subscriptions_member *m);
    void *fn_ctx;
};

static void report_member(void *ctx, const struct kap_listed_member *m)
{
    const struct member_visitor *t = ctx;
    const struct kap_subscriptions_member member = { .id = m->id,
                                                     .api_address = m->api_address,
                                                     .alive = kap_str_is(m->status, "alive") };
    t->fn(t->fn_ctx, &member);
}

/* Calls `fn` for each member of the cluster. */
static void visit_members(void *ctx, void (*fn)(void *fn_ctx, const struct kap_subscriptions_member *m), void *fn_ctx)
{
    struct kap_cluster *c = ((const struct kap_inputs *)ctx)->opt.cluster;
    kap_cluster_each_member(c, report_member, &(struct member_visitor){ fn, fn_ctx });
}

/* Returns true if the server `id` was a member of this cluster and has been removed. */
static bool was_member_removed(void *ctx, struct kap_str id)
{
    struct kap_cluster *c = ((const struct kap_inputs *)ctx)->opt.cluster;
    return kap_cluster_has_removed(c, id);
}

/* --- tokens with which InfluxDB authenticates the writes of a subscription --- */

static enum kap_status grant_token(void *ctx, struct kap_str token, struct kap_str db, struct kap_str rp,
                                   struct kap_error *err)
{
    return kap_users_grant_subscription(((const struct kap_inputs *)ctx)->opt.users, token, db, err);
}

static enum kap_status revoke_token(void *ctx, struct kap_str token, struct kap_error *err)
{
    return kap_users_revoke_subscription(((const struct kap_inputs *)ctx)->opt.users, token, err);
}

/* Returns true if the token exists and was granted for the database `db`. */
static bool is_token_valid(void *ctx, struct kap_str token, struct kap_str db)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str granted;
    return kap_users_find_subscription(((const struct kap_inputs *)ctx)->opt.users, token, arena, &granted) &&
           kap_str_eq(granted, db);
}

static void list_tokens(void *ctx, struct kap_arena *arena, struct kap_str **ret, size_t *ret_n)
{
    kap_users_list_subscriptions(((const struct kap_inputs *)ctx)->opt.users, arena, ret, ret_n);
}

/* --- starting and stopping --- */

/* Opens a socket for each enabled [[udp]] section. */
static enum kap_status open_udp(struct kap_inputs *in, struct kap_error *err)
{
    size_t n;
    const struct kap_config_udp *sections = kap_config_elements(in->opt.config, "udp", &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_config_udp *c = &sections[i];
        if (!c->enabled)
            continue;
        const struct kap_udp_options o = { .bind = c->bind_address,
                                           .db = c->database,
                                           .rp = c->retention_policy.n ? c->retention_policy : in->opt.default_rp,
                                           .read_buffer_bytes = c->read_buffer,
                                           .buffer = c->buffer };
        struct kap_udp_socket *socket;
        if (c->database.n == 0)
            return kap_fail(err, KAP_EINVAL, "[[udp]] database has to be specified in config");
        if (kap_udp_open(in->udp, &o, &socket, err) != KAP_OK)
            return kap_wrap(err, "[[udp]] bind-address");
        kap_log(KAP_LOG_INFO, "udp", "listening", kap_kv_n("bind", c->bind_address), kap_kv_n("db", c->database));
    }
    return KAP_OK;
}

/* Opens a TCP listener. The first call creates the object that serves all of them. */
static enum kap_status listen_tcp(struct kap_inputs *in, const struct kap_tcp_options *o, struct kap_error *err)
{
    int port;
    if (!in->tcp)
        KAP_TRY(kap_tcp_new(&in->intake, &in->tcp, err));
    return kap_tcp_listen(in->tcp, o, &port, err);
}

/* Opens the TCP or UDP listener of one [[graphite]] section. */
static enum kap_status open_graphite(struct kap_inputs *in, const struct kap_graphite_config *c, struct kap_error *err)
{
    struct kap_graphite *g;
    KAP_TRY(kap_graphite_new(c, &g, err));
    in->graphites[in->ngraphites++] = g;
    const struct kap_str rp = c->retention_policy.n ? c->retention_policy : in->opt.default_rp;
    if (kap_str_is(c->protocol, "tcp"))
        return listen_tcp(in,
                          &(struct kap_tcp_options){ .bind = c->bind_address,
                                                     .db = c->database,
                                                     .rp = rp,
                                                     .service = "graphite",
                                                     .parse = kap_graphite_parse,
                                                     .protocol = g },
                          err);
    const struct kap_udp_options o = { .bind = c->bind_address,
                                       .db = c->database,
                                       .rp = rp,
                                       .read_buffer_bytes = c->udp_read_buffer,
                                       .buffer = QUEUED_DATAGRAMS,
                                       .service = "graphite",
                                       .parse = kap_graphite_parse,
                                       .protocol = g,
                                       .needs_newline = true };
    struct kap_udp_socket *socket;
    return kap_udp_open(in->udp, &o, &socket, err);
}

static enum kap_status open_graphites(struct kap_inputs *in, struct kap_error *err)
{
    size_t n;
    const struct kap_graphite_config *sections = kap_config_elements(in->opt.config, "graphite", &n);
    in->graphites = KAP_ARRAY(struct kap_graphite *, n + 1);
    for (size_t i = 0; i < n; i++) {
        if (!sections[i].enabled)
            continue;
        if (open_graphite(in, &sections[i], err) != KAP_OK)
            return kap_wrap(err, "[[graphite]]");
        kap_log(KAP_LOG_INFO, "graphite", "listening", kap_kv_n("bind", sections[i].bind_address),
                kap_kv_n("protocol", sections[i].protocol), kap_kv_n("db", sections[i].database));
    }
    return KAP_OK;
}

static enum kap_status open_collectd(struct kap_inputs *in, struct kap_error *err)
{
    const struct kap_collectd_config *c = kap_config_section(in->opt.config, "collectd");
    if (!c->enabled)
        return KAP_OK;
    if (kap_collectd_new(c, &in->collectd, err) != KAP_OK)
        return kap_wrap(err, "[collectd]");
    const struct kap_udp_options o = { .bind = c->bind_address,
                                       .db = c->database,
                                       .rp = c->retention_policy.n ? c->retention_policy : in->opt.default_rp,
                                       .read_buffer_bytes = c->read_buffer,
                                       .buffer = QUEUED_DATAGRAMS,
                                       .service = "collectd",
                                       .parse = kap_collectd_parse,
                                       .protocol = in->collectd };
    struct kap_udp_socket *socket;
    if (kap_udp_open(in->udp, &o, &socket, err) != KAP_OK)
        return kap_wrap(err, "[collectd]");
    kap_log(KAP_LOG_INFO, "collectd", "listening", kap_kv_n("bind", c->bind_address), kap_kv_n("db", c->database));
    return KAP_OK;
}

static enum kap_status open_opentsdb(struct kap_inputs *in, struct kap_error *err)
{
    const struct kap_opentsdb_config *c = kap_config_section(in->opt.config, "opentsdb");
    if (!c->enabled)
        return KAP_OK;
    const struct kap_tcp_options o = { .bind = c->bind_address,
                                       .db = c->database,
                                       .rp = c->retention_policy.n ? c->retention_policy : in->opt.default_rp,
                                       .service = "opentsdb",
                                       .is_quiet = !c->log_point_errors,
                                       .parse = kap_opentsdb_parse };
    if (listen_tcp(in, &o, err) != KAP_OK)
        return kap_wrap(err, "[opentsdb]");
    kap_log(KAP_LOG_INFO, "opentsdb", "listening", kap_kv_n("bind", c->bind_address), kap_kv_n("db", c->database));
    return KAP_OK;
}

/* Returns true if this member is the one that scrapes `url` for the cluster. */
static bool should_scrape_here(void *ctx, struct kap_str url)
{
    return kap_shared_calls_is_first(((const struct kap_inputs *)ctx)->opt.shared_calls, url);
}

static bool has_members(void *cluster_input)
{
    return kap_cluster_input_has_members(cluster_input);
}

static enum kap_status send_lines(void *cluster_input, const struct kap_write *w, bool may_wait, struct kap_error *err)
{
    return kap_cluster_input_send_lines(cluster_input, w, may_wait, err);
}

/* Creates all inputs. After a failure, kap_inputs_free() releases those that were created. */
static enum kap_status open_inputs(struct kap_inputs *in, struct kap_error *err)
{
    in->intake = (struct kap_point_intake){ in->opt.engine, in->opt.cluster_input, has_members, send_lines };
    KAP_TRY(kap_udp_new(&in->intake, &in->udp, err));
    KAP_TRY(open_udp(in, err));
    KAP_TRY(open_graphites(in, err));
    KAP_TRY(open_collectd(in, err));
    KAP_TRY(open_opentsdb(in, err));
    KAP_TRY(kap_kafka_inputs_new(&in->opt, &in->kafka, err));
    const struct kap_scraper_options scraper = {
        .ctx = in, .config = get_current_config, .intake = &in->intake, .is_responsible = should_scrape_here
    };
    KAP_TRY(kap_scraper_new(&scraper, &in->scraper, err));
    in->tokens = (struct kap_subscription_tokens){
        .ctx = in, .grant = grant_token, .revoke = revoke_token, .is_valid = is_token_valid, .list = list_tokens
    };
    const struct kap_subscriptions_options o = {
        .ctx = in,
        .config = get_current_config,
        .client_new = new_influxdb_client,
        .client_change = reconfigure_influxdb_client,
        .ids = get_ids,
        .members = visit_members,
        .is_removed = was_member_removed,
        .hostname = in->opt.hostname,
        .http_port = in->opt.http_port,
        .udp = in->udp,
        .tokens = in->opt.users ? &in->tokens : NULL,
    };
    return kap_subscriptions_new(&o, &in->subscriptions, err);
}

enum kap_status kap_inputs_new(const struct kap_inputs_options *options, struct kap_inputs **ret, struct kap_error *err)
{
    struct kap_inputs *in = KAP_NEW(struct kap_inputs);
    in->opt = *options;
    const enum kap_status st = open_inputs(in, err);
    if (st != KAP_OK) {
        kap_inputs_free(in);
        return st;
    }
    *ret = in;
    return KAP_OK;
}

void kap_inputs_stop(struct kap_inputs *in)
{
    if (!in)
        return;
    kap_subscriptions_stop(in->subscriptions);
    kap_udp_stop(in->udp);
    kap_tcp_stop(in->tcp);
    kap_scraper_stop(in->scraper);
    kap_kafka_inputs_stop(in->kafka);
}

void kap_inputs_free(struct kap_inputs *in)
{
    if (!in)
        return;
    kap_subscriptions_free(in->subscriptions);
    kap_udp_free(in->udp);
    kap_tcp_free(in->tcp);
    kap_scraper_free(in->scraper);
    kap_kafka_inputs_free(in->kafka);
    for (size_t i = 0; i < in->ngraphites; i++)
        kap_graphite_free(in->graphites[i]);
    kap_free((void *)in->graphites);
    kap_collectd_free(in->collectd);
    kap_free(in);
}

void kap_inputs_wake(struct kap_inputs *in)
{
    kap_subscriptions_sync_soon(in->subscriptions);
    kap_scraper_reload(in->scraper);
}

/* --- subscriptions and statistics for the API --- */

bool kap_inputs_can_lead(const struct kap_inputs *in)
{
    KAP_AUTO_BUF struct kap_buf missing = { 0 };
    return kap_kafka_inputs_can_read(in->kafka) && !kap_engine_find_missing_input(in->opt.engine, &missing);
}

struct kap_subscriptions *kap_inputs_subscriptions(struct kap_inputs *in)
{
    return in->subscriptions;
}

static void write_udp_stats(void *ctx, const struct kap_udp_stats *s)
{
    struct kap_stat_writer *w = ctx;
    const char *const tags[] = { "bind", s->bind, NULL };
    kap_stat_begin(w, s->service, tags);
    kap_stat(w, KAP_STAT_COUNTER, "bytes_rx", s->bytes_rx);
    kap_stat(w, KAP_STAT_COUNTER, "points_parse_fail", s->points_parse_fail);
    kap_stat(w, KAP_STAT_COUNTER, "points_rx", s->points_rx);
    kap_stat(w, KAP_STAT_COUNTER, "points_tx", s->points_tx);
    kap_stat(w, KAP_STAT_COUNTER, "read_fail", s->read_fail);
    kap_stat(w, KAP_STAT_COUNTER, "kernel_drops", s->kernel_drops);
    kap_stat(w, KAP_STAT_COUNTER, "tx_fail", s->tx_fail);
    kap_stat_end(w);
}

static void write_tcp_stats(void *ctx, const struct kap_tcp_stats *s)
{
    struct kap_stat_writer *w = ctx;
    const char *const tags[] = { "bind", s->bind, NULL };
    kap_stat_begin(w, s->service, tags);
    kap_stat(w, KAP_STAT_COUNTER, "bytes_rx", s->bytes_rx);
    kap_stat(w, KAP_STAT_GAUGE, "connections", s->connections);
    kap_stat(w, KAP_STAT_COUNTER, "points_parse_fail", s->points_parse_fail);
    kap_stat(w, KAP_STAT_COUNTER, "points_rx", s->points_rx);
    kap_stat_end(w);
}

void kap_inputs_write_stats(struct kap_inputs *in, struct kap_stat_writer *w)
{
    kap_udp_visit_stats(in->udp, write_udp_stats, w);
    kap_kafka_inputs_write_stats(in->kafka, w);
    if (in->tcp)
        kap_tcp_visit_stats(in->tcp, write_tcp_stats, w);
}
