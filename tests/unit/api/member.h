/* The parts of a server that the API calls: membership, alerts and history, with a control loop on a thread of its own.
 * The member listens on free ports of 127.0.0.1, and has its files in a folder of test_dir. */
#ifndef KAP_TESTS_UNIT_API_MEMBER_H
#define KAP_TESTS_UNIT_API_MEMBER_H

#include "storage/dir.h"

#include "alerts/handlers/handlers.h"
#include "api/v1/api.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "cluster/alerts/alerts.h"
#include "cluster/membership/cluster_impl.h"
#include "cluster/membership/peers.h"
#include "config/certificates.h"
#include "storage/disk.h"

struct test_member {
    char *data_dir;
    struct kap_config *config;
    struct kap_identity identity;
    struct kap_certificates certificates;
    _Atomic bool is_setting_up;
    struct kap_loop *loop;
    struct kap_replog_driver *replog_driver;
    pthread_t thread;
    sem_t is_open;
    struct kap_api api; /* The test adds the engine and the tasks. */
};

static bool answer_no(void *ctx)
{
    return false;
}

static void ignore_event(void *ctx)
{
}

static void ignore_removal(void *ctx, struct kap_str id)
{
}

static void ignore_definition(void *ctx, const struct kap_catalog_entry *e, bool local)
{
}

static void pass_members(void *ctx, const struct kap_member_life *members, size_t n)
{
    const struct test_member *m = ctx;
    kap_alerts_note_members_changed(m->api.alerts, n);
    kap_replog_driver_set_members(m->replog_driver, members, n);
}

static void pass_message(void *ctx, struct kap_str from, struct kap_str bytes)
{
    kap_replog_driver_receive_message(((struct test_member *)ctx)->replog_driver, from, bytes);
}

static void open_membership(struct test_member *m)
{
    struct kap_error err;
    const struct kap_cluster_options options = { m->loop,      &kap_clock_system, m->config,
                                                 &m->identity, m->data_dir,       m->api.hostname };
    const struct kap_cluster_io io = { .ctx = m,
                                       .definition_changed = ignore_definition,
                                       .members_changed = pass_members,
                                       .replog_message = pass_message,
                                       .before_removal = ignore_removal,
                                       .detached = ignore_event,
                                       .removed = ignore_event,
                                       .has_admin = answer_no,
                                       .began_work = ignore_event };
    OK(kap_cluster_new(&options, &io, &m->api.cluster, &err), &err);
    m->api.peers = kap_peers_new(m->loop, m->api.cluster);
}

static void open_member(struct test_member *m)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const char *rpc = kap_arena_printf(arena, "KAPACITOR_RPC_BIND_ADDRESS=127.0.0.1%s",
                                       kap_cluster_find_free_port(arena).p);
    const char *const env[] = { "KAPACITOR_CLUSTER_BIND_ADDRESS=127.0.0.1:0", rpc, NULL };
    const struct kap_config_args args = {
        .path = "/dev/null", .env = env, .handlers = kap_handler_types, .strict = true
    };
    struct kap_error err;
    struct kap_api *a = &m->api;
    const struct kap_clock *clock = a->clock;
    m->loop = kap_loop_new();
    OK(kap_config_load(&args, &m->config, &err), &err);
    OK(kap_identity_open(m->data_dir, &m->identity, &err), &err);
    m->certificates.config = m->config;
    *a = (struct kap_api){ .hostname = KAP_STR("127.0.0.1"),
                           .handler_types = kap_handler_types,
                           .clock = clock,
                           .config = m->config,
                           .certificates = &m->certificates,
                           .is_setting_up = &m->is_setting_up };
    a->history = kap_history_new(m->config, clock, m->data_dir, m->identity.server_id,
                                 &(struct kap_history_listener){ .is_watched = answer_no });
    m->replog_driver = kap_replog_driver_new(
        &(struct kap_replog_driver_options){ m->loop, clock, m->config, &m->identity });
    a->alerts = kap_alerts_new(&(struct kap_alerts_options){ m->loop, clock, m->config, &m->identity, m->data_dir,
                                                             a->hostname, a->history, m->replog_driver });
    OK(kap_alerts_open(a->alerts, &err), &err);
    a->topics = kap_alerts_topics(a->alerts);
    a->disk = kap_disk_new(
        &(struct kap_disk_options){ m->loop, clock, m->data_dir, kap_alerts_is_store_failing, a->alerts });
    open_membership(m);
    kap_cluster_start(a->cluster);
    kap_alerts_start(a->alerts, a->cluster);
    kap_replog_driver_start(m->replog_driver, a->cluster);
}

static void close_member(struct test_member *m)
{
    kap_loop_refuse_calls(m->loop);
    kap_disk_close(m->api.disk);
    kap_replog_driver_close(m->replog_driver);
    kap_alerts_close(m->api.alerts);
    kap_cluster_close(m->api.cluster);
    kap_loop_drain(m->loop);
    kap_disk_free(m->api.disk);
    kap_replog_driver_free(m->replog_driver);
    kap_alerts_free(m->api.alerts);
    kap_peers_free(m->api.peers);
    kap_cluster_free(m->api.cluster);
    kap_history_free(m->api.history);
    kap_loop_free(m->loop);
    kap_identity_close(&m->identity);
    kap_config_free(m->config);
    kap_free(m->data_dir);
}

/* A loop belongs to the thread that creates it. */
static void *run_member(void *arg)
{
    struct test_member *m = arg;
    open_member(m);
    sem_post(&m->is_open);
    kap_loop_run(m->loop);
    close_member(m);
    return NULL;
}

static void start_member(struct test_member *m, const char *folder, const struct kap_clock *clock)
{
    *m = (struct test_member){ .data_dir = test_path(folder), .api.clock = clock };
    sem_init(&m->is_open, 0, 0);
    assert_int_equal(kap_thread_start(&m->thread, "loop", run_member, m), 0);
    kap_sem_wait(&m->is_open);
}

static void stop_member(struct test_member *m)
{
    kap_peers_stop(m->api.peers);
    kap_loop_stop(m->loop);
    kap_thread_join(m->thread);
    sem_destroy(&m->is_open);
}

#endif
