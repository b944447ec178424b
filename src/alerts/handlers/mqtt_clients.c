#include "alerts/handlers/mqtt_clients.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/thread.h"
#include "base/timer.h"

#define PING_EVERY_NS (KAP_MQTT_KEEP_ALIVE_S * KAP_S / 2)
#define TRUST_NS (5 * KAP_S) /* After a longer pause a firewall may have forgotten the connection. */
#define UNUSED_NS KAP_HOUR   /* The connection is closed then, as its section may have been deleted. */
#define RECONNECT_NS KAP_S   /* AWS IoT allows one CONNECT a second. */
enum { CLOSINGS_MAX = 3 };   /* MQTT 3.1.1 has no other way to refuse a message than to close the connection. */

struct client {
    struct kap_timer timer;
    pthread_cond_t turn_ended;
    uint64_t next_ticket, turn;
    /* The thread whose ticket is `turn` owns the rest. */
    struct kap_mqtt_session session;
    struct kap_buf settings; /* of the session, or of the failure */
    struct kap_error failure;
    int64_t failed_ns, used_ns; /* monotonic */
};

static kap_mutex lock = KAP_MUTEX("handlers/mqtt_clients"); /* Protects `clients`, and their tickets and turns. */
static struct kap_map *clients;                             /* by address and client ID */

static void take_turn(struct client *c)
{
    kap_lock(&lock);
    const uint64_t ticket = c->next_ticket++;
    while (c->turn != ticket)
        kap_cond_wait(&c->turn_ended, &lock);
    kap_unlock(&lock);
}

static void end_turn(struct client *c)
{
    kap_lock(&lock);
    c->turn++;
    pthread_cond_broadcast(&c->turn_ended);
    kap_unlock(&lock);
}

static int64_t keep_session_alive(void *client)
{
    struct client *c = client;
    take_turn(c);
    if (kap_clock_mono(&kap_clock_system) - c->used_ns > UNUSED_NS)
        kap_mqtt_close_session(&c->session);
    kap_mqtt_check_session(&c->session, TRUST_NS);
    const int64_t next_ns = c->session.channel ? PING_EVERY_NS : KAP_TIMER_IDLE;
    end_turn(c);
    return next_ns;
}

static struct client *get_client(const struct kap_mqtt_broker *broker)
{
    KAP_AUTO_FREE char *key = kap_asprintf("%s %s", broker->channel.address, broker->client_id);
    kap_lock(&lock);
    if (!clients)
        clients = kap_map_new();
    struct client *c = kap_map_get(clients, kap_str(key));
    if (!c) {
        c = KAP_NEW(struct client);
        pthread_cond_init(&c->turn_ended, NULL);
        kap_timer_start(&c->timer, "mqtt", keep_session_alive, c, KAP_TIMER_IDLE);
        kap_map_put(clients, kap_str(key), c);
    }
    kap_unlock(&lock);
    return c;
}

static void apply_settings(struct client *c, const struct kap_mqtt_broker *b)
{
    const char *const texts[] = { b->username, b->password, b->channel.ca_file, b->channel.cert_file,
                                  b->channel.key_file };
    KAP_AUTO_BUF struct kap_buf settings = { 0 };
    kap_buf_addf(&settings, "%d%d%d%.*s", b->channel.uses_tls, b->channel.is_http, b->channel.skip_verify,
                 KAP_STR_ARG(b->path));
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_buf_addf(&settings, "\n%s", texts[i] ? texts[i] : "");
    if (kap_str_eq(kap_buf_str(&settings), kap_buf_str(&c->settings)))
        return;
    kap_mqtt_close_session(&c->session);
    kap_buf_reset(&c->settings);
    kap_buf_add(&c->settings, kap_buf_str(&settings));
    c->failed_ns = 0;
}

/* KAP_ESTATE: the message must not leave now. KAP_EINVAL: the broker refuses it. Other errors are failures of the broker. */
static enum kap_status deliver_message(struct client *c, const struct kap_mqtt_broker *broker,
                                       const struct kap_mqtt_message *m, const struct kap_handler_env *env,
                                       struct kap_error *err)
{
    for (int closings = 0; closings < CLOSINGS_MAX; closings++) {
        if (kap_server_is_stopping(env))
            return kap_fail(err, KAP_ESTATE, "the server is stopping");
        if (closings)
            kap_sleep(RECONNECT_NS);
        kap_mqtt_check_session(&c->session, env->must_verify_connection ? 0 : TRUST_NS);
        if (!c->session.channel) {
            KAP_TRY(kap_mqtt_open_session(&c->session, broker, err));
            kap_timer_within(&c->timer, PING_EVERY_NS);
        }
        if (closings) /* A broker that closes all connections is not refusing this message. */
            kap_mqtt_check_session(&c->session, 0);
        if (!c->session.channel)
            return kap_fail(err, KAP_EIO, "the broker does not respond after the login");
        if (!kap_may_send(env))
            return kap_fail(err, KAP_ESTATE, "another member may deliver the message");
        const enum kap_status status = kap_mqtt_publish_message(&c->session, m, env, err);
        if (status != KAP_EIO)
            return status;
    }
    return kap_fail(err, KAP_EINVAL,
                    "the broker has closed the connection %d times at this message of %zu bytes: is it too large, or "
                    "its topic or QoS not allowed?",
                    CLOSINGS_MAX, m->text.n);
}

/* Messages that have waited for a failed attempt share its result, so that a silent broker costs them one time limit together. */
static enum kap_status deliver_in_turn(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m,
                                       const struct kap_handler_env *env, struct kap_error *err)
{
    const int64_t arrived_ns = kap_clock_mono(&kap_clock_system);
    struct client *c = get_client(broker);
    enum kap_status status = KAP_EIO;
    take_turn(c);
    apply_settings(c, broker);
    struct kap_error why = c->failure;
    if (c->failed_ns <= arrived_ns) {
        status = deliver_message(c, broker, m, env, &why);
        c->used_ns = kap_clock_mono(&kap_clock_system);
        if (status == KAP_EIO || status == KAP_ETIMEOUT) {
            c->failure = why;
            c->failed_ns = c->used_ns;
        }
    }
    end_turn(c);
    return status == KAP_OK ? KAP_OK : kap_fail(err, status, "mqtt: %s: %s", broker->channel.address, why.msg);
}

enum kap_verdict kap_mqtt_send(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m,
                               const struct kap_handler_env *env, struct kap_error *err)
{
    const char *flaw = kap_mqtt_find_flaw(broker, m);
    switch (flaw ? kap_fail(err, KAP_EINVAL, "mqtt: %s", flaw) : deliver_in_turn(broker, m, env, err)) {
    case KAP_OK: return KAP_SENT;
    case KAP_EINVAL: return KAP_GIVE_UP;
    default: return KAP_RETRY;
    }
}

void kap_mqtt_close_clients(void)
{
    void *client;
    kap_lock(&lock);
    struct kap_map *all = KAP_STEAL(clients);
    kap_unlock(&lock);
    for (size_t i = 0; all && kap_map_next(all, &i, NULL, &client);) {
        struct client *c = client;
        kap_timer_stop(&c->timer);
        kap_mqtt_close_session(&c->session);
        kap_buf_done(&c->settings);
        pthread_cond_destroy(&c->turn_ended);
        kap_free(c);
    }
    kap_map_free(all);
}
