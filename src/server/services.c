/* Implements the services that the nodes of tasks use, and creates the InfluxDB client (services.h). Most static
 * functions implement the callback of a similar name in struct kap_services, which stream/runtime/services.h documents;
 * `ctx` is the struct kap_daemon_services.
 *
 * In a cluster a task runs as a replica on several members. A request with an external effect is therefore a shared
 * call: one replica sends it, and the others get its result. */
#include "server/services.h"

#include "cluster/alerts/alerts_api.h"
#include "cluster/input/sideload_offers.h"
#include "cluster/input/writes.h"
#include "cluster/membership/cluster_api.h"
#include "cluster/membership/http_client.h"
#include "cluster/side_effects/standby.h"
#include "alerts/handlers/handlers.h"
#include "alerts/notify/httppost.h"
#include "alerts/notify/service.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "base/threads/activity.h"
#include "base/data/line.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/daemon/shadow.h"
#include "base/numbers/size.h"
#include "base/threads/timer.h"
#include "config/service_settings.h"
#include "net/influxdb/write_queue/queues.h"
#include "stream/runtime/shadow_services.h"
#include "inputs/scaling/scaling.h"
#include "alerts/state/lifecycle/succession.h"

/* Added to the timeout of a shared request, as time for its result to reach the other replicas. */
#define REQUEST_MARGIN_NS (2 * INT64_C(1000000000))

/* Looks up the state with which a group of an alert node begins, and returns false if there is none. If needed, asks
 * the leader to continue the group's alerts from an earlier run of the task. */
static bool alert_restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    const struct kap_daemon_services *s = ctx;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    bool continues;
    const bool is_known = kap_topics_restore_group(kap_alerts_topics(s->alerts), who, ret, &continues);
    if (continues) {
        kap_command_continue(who, &command);
        kap_alerts_send_node_command(s->alerts, kap_buf_str(&command));
    }
    return is_known;
}

static bool alert_is_inhibited(void *ctx, const struct kap_event *ev)
{
    const struct kap_daemon_services *s = ctx;
    return kap_topics_is_inhibited(kap_alerts_topics(s->alerts), ev);
}

/* Asks the leader to end the alerts of a deleted group, whose last event had the time `last_ns`. If that is INT64_MIN,
 * the node knows no open alert, and only those that an earlier run has left are ended. */
static void alert_end_group(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason)
{
    const struct kap_daemon_services *s = ctx;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (last_ns == INT64_MIN)
        last_ns = kap_topics_get_earlier_run_time(kap_alerts_topics(s->alerts), who);
    if (last_ns == INT64_MIN)
        return;
    kap_command_end_group(who, last_ns, reason, &command);
    kap_alerts_send_node_command(s->alerts, kap_buf_str(&command));
}

static void alert_command(void *ctx, struct kap_str command)
{
    const struct kap_daemon_services *s = ctx;
    kap_alerts_send_node_command(s->alerts, command);
}

static struct kap_group_alerts alert_find_group(void *ctx, struct kap_str task, struct kap_str group)
{
    const struct kap_daemon_services *s = ctx;
    return kap_topics_find_group_alerts(kap_alerts_topics(s->alerts), task, group);
}

static void alert_each_inheritable(void *ctx, const struct kap_alert_lookup *who,
                                   void (*fn)(void *arg, const struct kap_event *ev), void *arg)
{
    const struct kap_daemon_services *s = ctx;
    kap_topics_each_inheritable(kap_alerts_topics(s->alerts), who, fn, arg);
}

static void alert_each_open(void *ctx, struct kap_str task, struct kap_str name,
                            void (*fn)(void *arg, const struct kap_event *ev, bool is_own), void *arg)
{
    const struct kap_daemon_services *s = ctx;
    kap_topics_visit_open_alerts(kap_alerts_topics(s->alerts), task, name, fn, arg);
}

static void alert_collect(void *ctx, struct kap_event *ev)
{
    const struct kap_daemon_services *s = ctx;
    kap_alerts_collect(s->alerts, ev);
}

/* Begins or ends a bundle, within which this thread's events are passed on together. */
static void alert_bundle(void *ctx, bool open)
{
    const struct kap_daemon_services *s = ctx;
    kap_alerts_set_bundling(s->alerts, open);
}

/* Returns the number of handlers that the configuration adds to an alert node. */
static size_t alert_globals(void *ctx, const struct kap_graph_node *node, bool *changes_only)
{
    const struct kap_daemon_services *s = ctx;
    return kap_topics_count_globals(kap_alerts_topics(s->alerts), node, changes_only);
}

/* Opens the anonymous topic of an alert node, which has the handlers that the script names. */
static enum kap_status alert_open(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    kap_alerts_forget_runs(s->alerts, topic, KAP_TOPIC_OPENS);
    return kap_topics_open(kap_alerts_topics(s->alerts), topic, node, err);
}

static void alert_close(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
    const struct kap_daemon_services *s = ctx;
    kap_topics_close(kap_alerts_topics(s->alerts), topic);
    kap_alerts_forget_runs(s->alerts, topic,
                           kap_cluster_input_has_members(s->cluster_input) ? KAP_TOPIC_CLOSED : KAP_TOPIC_CLOSED_ALONE);
}

/* Asks the leader to delete a closed topic with the states of its alerts. */
static void alert_forget(void *ctx, struct kap_str topic)
{
    const struct kap_daemon_services *s = ctx;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_delete_topic(topic, &command);
    kap_alerts_send_node_command(s->alerts, kap_buf_str(&command));
}

/* Stores the latest result of an `httpOut` node for the API. */
static void publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
    const struct kap_daemon_services *s = ctx;
    kap_outputs_publish(s->outputs, task, endpoint, json, ok);
}

static void unpublish(void *ctx, struct kap_str task, struct kap_str endpoint)
{
    const struct kap_daemon_services *s = ctx;
    kap_outputs_unpublish(s->outputs, task, endpoint);
}

/* Writes a point of `kapacitorLoopback` into the server's own input. In a cluster each replica proposes the point, and
 * it counts only once. */
static enum kap_status loopback(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    if (!kap_cluster_input_has_members(s->cluster_input))
        return kap_engine_loop_back(s->engine, p, err);
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_line_write(&line, p, 1);
    const struct kap_write w = {
        .db = kap_sym_str(p->db), .rp = kap_sym_str(p->rp), .body = kap_buf_str(&line), .is_own = true, .loop = origin
    };
    return kap_cluster_input_send_lines(s->cluster_input, &w, false, err);
}

static void send_http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret,
                      struct kap_arena *arena)
{
    kap_http_client_request(req, ret, arena);
}

/* The result code of a shared request has the HTTP status in these bits, and a digest of the request's body above
 * them. */
#define STATUS_MASK INT64_C(0xffff)

/* An HTTP request that is made as a shared call. */
struct shared_request {
    const struct kap_http_request *req;
    /* Receives the response, whose body is allocated in `arena`. */
    struct kap_http_reply *reply;
    struct kap_arena *arena;
    /* Delays the request while this member may be cut off from the cluster. May be NULL. */
    struct kap_standby_service *standby;
    /* A hash of the request's body, shifted above STATUS_MASK. */
    int64_t digest;
    /* This replica has made an attempt itself. */
    bool was_sent;
};

/* Sends the request when it is this replica's turn, and stores the result for the others in `ret`, unless that is NULL.
 * Returns false if the request was cancelled or withheld, so that another replica makes it. After a partition, the
 * losing side may come to a request first, and its failure must not become the result for the winning side. */
static bool make_request(void *ctx, struct kap_shared_call_result *ret)
{
    struct shared_request *r = ctx;
    const bool is_admitted = !r->standby || kap_standby_service_admit_request(r->standby, r->req);
    if (is_admitted) {
        kap_http_client_request(r->req, r->reply, r->arena);
    } else {
        const bool is_cancelled = r->req->cancel && *r->req->cancel;
        *r->reply = (struct kap_http_reply){
            .body = KAP_STR(""),
            .error = "this member reaches neither the endpoint nor a majority of the members",
            .is_unreached = !is_cancelled,
            .is_cancelled = is_cancelled
        };
    }
    r->was_sent = true;
    if (ret) {
        ret->code = r->digest | (r->reply->status & STATUS_MASK);
        ret->is_unreached = r->reply->is_unreached;
    }
    return is_admitted && !r->reply->is_cancelled;
}

static enum kap_shared_call_outcome run_shared_call(void *ctx, const struct kap_shared_call_spec *spec,
                                                    struct kap_shared_call_result *ret)
{
    return kap_shared_call_run(((const struct kap_daemon_services *)ctx)->shared_calls, spec, ret);
}

/* Makes an HTTP request as a shared call, so that one replica sends it and all get its status.
 *
 * The name of the call does not include the body, so that a task which has lost state still finds the responses to its
 * requests. Calls with equal names are numbered, and a node that has just started begins at 0. The loop therefore skips
 * the numbers that were used for other bodies, which it recognises by the digest. */
static void send_http_once(void *ctx, const struct kap_request_origin *origin, const struct kap_http_request *req,
                           struct kap_http_reply *ret, struct kap_arena *arena)
{
    const struct kap_daemon_services *s = ctx;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_shared_call_result result = { 0 };
    struct shared_request r = { req, ret, arena, s->standby, .digest = (int64_t)(kap_str_hash(req->body) >> 17) << 16 };
    kap_buf_add(&name, origin->name);
    kap_buf_addc(&name, '\0');
    kap_buf_add(&name, req->url);
    const struct kap_shared_call_spec spec = {
        .task = origin->task,
        .name = kap_buf_str(&name),
        .most_ns = (req->timeout_ns ? req->timeout_ns : KAP_NODE_HTTP_TIMEOUT_NS) + REQUEST_MARGIN_NS,
        .cancel = req->cancel,
        .run = make_request,
        .ctx = &r,
        .caller = origin->caller
    };
    enum kap_shared_call_outcome outcome;
    do {
        outcome = kap_shared_call_run(s->shared_calls, &spec, &result);
        kap_buf_done(&result.data);
    } while (outcome == KAP_SHARED_CALL_KNOWN && (result.code & ~STATUS_MASK) != r.digest && !r.was_sent);
    ret->is_cancelled |= outcome == KAP_SHARED_CALL_CANCELLED;
    /* Another replica's result counts. Members share only the status, so an error text can only be from this replica's
     * own attempt. */
    if (outcome == KAP_SHARED_CALL_KNOWN)
        *ret = (struct kap_http_reply){ .status = (int)(result.code & STATUS_MASK),
                                        .body = KAP_STR("the log of another member has the response"),
                                        .error = r.was_sent ? ret->error : NULL };
}

/* Returns the [[httppost]] section with that endpoint name, or NULL if there is none. */
static const struct kap_httppost_endpoint *find_httppost_endpoint(void *ctx, struct kap_str name)
{
    const struct kap_daemon_services *s = ctx;
    size_t n;
    const struct kap_httppost_endpoint *endpoints = kap_config_elements(kap_overrides_config(s->overrides), "httppost",
                                                                        &n);
    for (size_t i = 0; i < n; i++)
        if (kap_str_eq(endpoints[i].endpoint, name))
            return &endpoints[i];
    return NULL;
}

static void choose_sideload(void *ctx, struct kap_str task, struct kap_str location,
                            struct kap_sideload_source **source)
{
    const struct kap_daemon_services *s = ctx;
    kap_uuid leader = "";
    (void)kap_cluster_list_topic_members(s->cluster, KAP_STR(""), &leader, 1);
    if (kap_cluster_input_choose_sideload(s->cluster_input, leader, task, location, source))
        kap_timer_within(s->sideload_timer, 0);
}

/* Queues lines for InfluxDB. With the standby service, only one replica of the task really writes them. */
static enum kap_status influxdb_write(void *ctx, const struct kap_influxdb_lines *l, struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    struct kap_influxdb_write w = { .cluster = l->cluster,
                                    .db = l->db,
                                    .rp = l->rp,
                                    .consistency = l->consistency,
                                    .precision = l->precision,
                                    .lines = l->lines,
                                    .points = l->points,
                                    .first_ns = l->first_ns,
                                    .last_ns = l->last_ns,
                                    .creates_database = l->create,
                                    .has_more = l->has_more_parts,
                                    .completion = l->completion };
    return s->standby ? kap_standby_service_write(s->standby, l->task, l->is_only_writer, l->flush_ns, &w, err)
                      : kap_influxdb_write(s->influxdb, &w, err);
}

static enum kap_status influxdb_create(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                       struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    return kap_influxdb_create_database(s->influxdb, cluster, db, rp, err);
}

static enum kap_status influxdb_check(void *ctx, struct kap_str cluster, struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    return kap_influxdb_check_configured(s->influxdb, cluster, err);
}

static enum kap_status scale_check(void *ctx, const char *service, struct kap_str cluster, struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    return kap_scaling_check(kap_overrides_config(s->overrides), service, cluster, err);
}

static enum kap_status scale_get(void *ctx, const struct kap_scale_target *what, int64_t *ret, struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    return kap_scaling_get(kap_overrides_config(s->overrides), what, ret, err);
}

static enum kap_status scale_set(void *ctx, const struct kap_scale_target *what, int64_t copies, struct kap_error *err)
{
    const struct kap_daemon_services *s = ctx;
    return kap_scaling_set(kap_overrides_config(s->overrides), what, copies, err);
}

/* Returns true if this member is the first of those that run the task, or if none is chosen to run it. */
static bool is_first_replica(void *ctx, struct kap_str task)
{
    const struct kap_daemon_services *s = ctx;
    const struct kap_placement p = kap_cluster_get_placement(s->cluster);
    const char *first = kap_placement_first_replica(&p, task);
    return !first || kap_cluster_is_self(s->cluster, kap_str(first));
}

void kap_daemon_services_init(struct kap_daemon_services *s, const struct kap_clock *clock, struct kap_str hostname,
                              const struct kap_identity *identity)
{
    s->api = (struct kap_services){
        .ctx = s,
        .clock = clock,
        .hostname = hostname,
        .server_id = kap_str(identity->server_id),
        .cluster_id = kap_str(identity->cluster_id),
        .alert_restore = alert_restore,
        .alert_collect = alert_collect,
        .alert_is_inhibited = alert_is_inhibited,
        .alert_end_group = alert_end_group,
        .alert_command = alert_command,
        .alert_find_group = alert_find_group,
        .alert_each_inheritable = alert_each_inheritable,
        .alert_end_count = kap_topics_get_end_counter(kap_alerts_topics(s->alerts)),
        .alert_each_open = alert_each_open,
        .alert_bundle = alert_bundle,
        .alert_globals = alert_globals,
        .alert_open = alert_open,
        .alert_close = alert_close,
        .alert_forget = alert_forget,
        .publish_on_request = true,
        .publish = publish,
        .unpublish = unpublish,
        .loopback = loopback,
        .http = send_http,
        .http_shared = send_http_once,
        .run_shared_call = run_shared_call,
        .httppost_endpoint = find_httppost_endpoint,
        .choose_sideload = choose_sideload,
        .influxdb_keeps_parts = true,
        .influxdb_write = influxdb_write,
        .influxdb_create = influxdb_create,
        .influxdb_check = influxdb_check,
        .scale_check = scale_check,
        .scale_get = scale_get,
        .scale_set = scale_set,
        .is_responsible = is_first_replica,
    };
    if (kap_is_shadow())
        kap_services_set_shadow_mode(&s->api);
}

void kap_daemon_note_service_settings(struct kap_alerts *alerts, const struct kap_config *config)
{
    bool has_changed = false;
    for (const struct kap_handler_type *const *type = kap_handler_types; *type; type++)
        has_changed |= kap_service_set_version(*type, kap_config_hash_service(config, (*type)->section));
    if (has_changed)
        kap_topics_note_service_change(kap_alerts_topics(alerts));
}

/* Converts the enabled [[influxdb]] sections to the client's options, and returns their number. If there is only one,
 * it is the default. The caller frees *ret. */
static size_t read_influxdb_sections(const struct kap_config *config, struct kap_influxdb_cluster **ret)
{
    const struct kap_config_http *http = kap_config_section(config, "http");
    size_t n, used = 0;
    const struct kap_config_influxdb *sections = kap_config_elements(config, "influxdb", &n);
    struct kap_influxdb_cluster *clusters = *ret = KAP_ARRAY(struct kap_influxdb_cluster, n + 1);
    for (size_t i = 0; i < n; i++) {
        const struct kap_config_influxdb *s = &sections[i];
        uint64_t max_bytes = 0;
        if (!s->enabled)
            continue;
        /* The size was validated when the configuration was loaded. */
        (void)kap_size_parse(s->queue_max_size, &max_bytes);
        clusters[used++] = (struct kap_influxdb_cluster){
            .name = s->name,
            .is_default = s->is_default,
            .urls = s->urls.v,
            .nurls = s->urls.n,
            .username = s->username,
            .password = s->password,
            .token = s->token,
            .shared_secret = s->http_shared_secret ? http->shared_secret : KAP_STR(""),
            .ssl_ca = s->ssl_ca,
            .ssl_cert = s->ssl_cert,
            .ssl_key = s->ssl_key,
            .insecure_skip_verify = s->insecure_skip_verify,
            .gzip = !kap_str_is(s->compression, "none"),
            .timeout_ns = s->timeout_ns,
            .queue_options = { s->queue, max_bytes, s->queue_max_age_ns },
        };
    }
    if (used == 1)
        clusters[0].is_default = true;
    return used;
}

void kap_daemon_influxdb_persist(struct kap_influxdb *db, const struct kap_config *config, const char *data_dir)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("influxdb-queue") });
    const struct kap_config_influxdb_queue *c = kap_config_section(config, "influxdb-queue");
    KAP_AUTO_FREE char *default_dir = kap_asprintf("%s/influxdb-queue", data_dir);
    uint64_t min_free = 0;
    struct kap_error err;
    (void)kap_size_parse(c->min_free, &min_free);
    if (kap_influxdb_open_queue_dir(db, c->dir.n ? c->dir.p : default_dir, min_free, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "influxdb", "the queue of points for InfluxDB is in memory only",
                kap_kv_s("err", err.msg));
}

static void write_queue_stats(void *ctx, const struct kap_influxdb_queue *q)
{
    struct kap_stat_writer *w = ctx;
    KAP_AUTO_FREE char *cluster = kap_strndup(q->cluster.p, q->cluster.n);
    KAP_AUTO_FREE char *db = kap_strndup(q->db.p, q->db.n);
    KAP_AUTO_FREE char *rp = kap_strndup(q->rp.p, q->rp.n);
    const int64_t now_ns = kap_clock_wall(&kap_clock_system);
    kap_stat_begin(w, "kapacitor_influxdb_queue",
                   (const char *const[]){ "cluster", cluster, "database", db, "retention_policy", rp, NULL });
    kap_stat(w, KAP_STAT_COUNTER, "points_written", q->written);
    kap_stat(w, KAP_STAT_COUNTER, "points_refused", q->refused);
    kap_stat(w, KAP_STAT_COUNTER, "points_dropped", q->dropped);
    kap_stat(w, KAP_STAT_GAUGE, "points_waiting", q->points);
    kap_stat(w, KAP_STAT_GAUGE, "bytes_on_disk", (int64_t)q->disk_bytes);
    kap_stat(w, KAP_STAT_GAUGE, "oldest_seconds", q->oldest_ns ? KAP_MAX(now_ns - q->oldest_ns, 0) / 1000000000 : 0);
    kap_stat_end(w);
}

void kap_daemon_write_queue_stats(struct kap_influxdb *db, struct kap_stat_writer *w)
{
    kap_influxdb_each_queue(db, write_queue_stats, w);
}

struct kap_influxdb *kap_daemon_influxdb_new(const struct kap_config *config)
{
    struct kap_influxdb_cluster *clusters;
    const size_t n = read_influxdb_sections(config, &clusters);
    struct kap_influxdb *db = kap_influxdb_new(clusters, n);
    kap_free(clusters);
    return db;
}

void kap_daemon_influxdb_reconfigure(struct kap_influxdb *db, const struct kap_config *config)
{
    struct kap_influxdb_cluster *clusters;
    const size_t n = read_influxdb_sections(config, &clusters);
    kap_influxdb_configure(db, clusters, n);
    kap_free(clusters);
}
