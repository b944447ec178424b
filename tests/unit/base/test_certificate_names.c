/* Each TLS client of the product refuses a trusted certificate that names another host, unless verification is turned off.
 * RPC between members is not among them, because it identifies a member by its key or its authority (net/rpc/tls.h). */
#include "alerts/handlers/made.h"
#include "test.h"
#include "tls_server.h"

#include "alerts/handlers/transport/channel.h"
#include "alerts/handlers/transport/oauth.h"
#include "alerts/handlers/mail/smtp_session.h"
#include "alerts/notify/dispatcher/http_send.h"
#include "base/logging/log.h"
#include "client/http.h"
#include "config/http_client.h"
#include "net/influxdb/influxdb.h"
#include "net/prometheus/client.h"
#include "cluster/membership/http_client.h"
#ifdef KAP_WITH_KAFKA
#include "alerts/handlers/brokers/kafka.h"
#endif

#include <signal.h>
#include <sys/stat.h>

#define OTHER_HOST "other.example"

static struct server right = { "trusted/right.pem" }, wrong = { "trusted/wrong.pem", "DNS:" OTHER_HOST },
                     right_smtp = { "trusted/right-smtp.pem", NULL, true },
                     wrong_smtp = { "trusted/wrong-smtp.pem", "DNS:" OTHER_HOST, true };
static struct server *const servers[] = { &right, &wrong, &right_smtp, &wrong_smtp };
static char dir[TEMP_PATH_BYTES];
static struct kap_arena *arena;

static int start_servers(void **state)
{
    signal(SIGPIPE, SIG_IGN);
    kap_log_set_level(KAP_LOG_OFF);
    assert_true(mkdtemp(TEMP_PATH(dir, "kap-names-XXXXXX")) && chdir(dir) == 0 && mkdir("trusted", 0700) == 0);
    setenv("SSL_CERT_DIR", "trusted", 1);
    setenv("no_proxy", "*", 1);
    setenv("NO_PROXY", "*", 1);
    arena = kap_arena_new();
    for (size_t i = 0; i < KAP_COUNT(servers); i++)
        start_server(servers[i]);
    return 0;
}

static int stop_servers(void **state)
{
    for (size_t i = 0; i < KAP_COUNT(servers); i++)
        stop_server(servers[i]);
    kap_arena_free(arena);
    return rmdir("trusted") || rmdir(dir);
}

static const char *format_address(const char *prefix, const struct server *s)
{
    return kap_arena_printf(arena, "%s127.0.0.1:%d", prefix, s->port);
}

/* Sends something to the server, and waits for the response or the failure. */
typedef void (*send_fn)(struct server *s, bool skip_verify, struct kap_error *err);

static void assert_reaches(send_fn send_to, struct server *s, bool skip_verify)
{
    struct kap_error err = { 0 };
    const int before = s->requests;
    send_to(s, skip_verify, &err);
    if (s->requests == before)
        fail_msg("the server of %s has received nothing: %s", s->file, err.msg);
}

static void assert_refuses(send_fn send_to, struct server *s)
{
    struct kap_error err = { 0 };
    const int before = s->requests;
    send_to(s, false, &err);
    if (s->requests != before)
        fail_msg("a server with a certificate for another host has received a request");
    if (!strstr(err.msg, "certificate"))
        fail_msg("the error does not mention the certificate: %s", err.msg);
}

static void assert_verifies_name(send_fn send_to)
{
    assert_refuses(send_to, &wrong);
    assert_reaches(send_to, &right, false);
    assert_reaches(send_to, &wrong, true);
}

static void post_event(struct server *s, bool skip_verify, struct kap_error *err)
{
    const char *options = kap_arena_printf(arena, "{\"url\": \"%s\", \"skip-ssl-verification\": %s}",
                                           format_address("https://", s), skip_verify ? "true" : "false");
    struct made m = make(&kap_handler_post, options, NULL);
    struct kap_event *ev = event("a", KAP_LEVEL_CRITICAL, 1);
    (void)kap_handler_attempt(&kap_handler_post, m.options, &m.env, ev, err);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

TEST(handlers_that_use_http_verify_the_name)
{
    assert_verifies_name(post_event);
}

static void write_to_channel(struct server *s, bool skip_verify, struct kap_error *err)
{
    const struct kap_channel_options options = {
        .address = format_address("", s), .uses_tls = true, .skip_verify = skip_verify, .timeout_ns = KAP_MINUTE
    };
    struct kap_channel *c = NULL;
    char first;
    if (kap_channel_open(&options, &c, err) == KAP_OK && kap_channel_write(c, KAP_STR("hello"), err) == KAP_OK)
        (void)kap_channel_read(c, &first, 1, err);
    kap_channel_close(c);
}

TEST(the_channel_of_mqtt_verifies_the_name)
{
    assert_verifies_name(write_to_channel);
}

static void send_mail(struct server *s, bool skip_verify, struct kap_error *err)
{
    struct kap_str to = KAP_STR("ann@example.org");
    const struct kap_smtp_server server = { .url = kap_str(format_address("smtp://", s)),
                                            .from = KAP_STR("kapacitor@example.org"),
                                            .no_verify = skip_verify };
    struct kap_smtp_reply answer;
    (void)kap_smtp_send(&server, &(struct kap_smtp_mail){ { &to, 1 }, KAP_STR("text") }, &(struct kap_handler_env){ 0 },
                        arena, &answer, err);
}

TEST(smtp_verifies_the_name_after_starttls)
{
    assert_refuses(send_mail, &wrong_smtp);
    assert_reaches(send_mail, &right_smtp, false);
    assert_reaches(send_mail, &wrong_smtp, true);
}

static void fetch_token(struct server *s, bool skip_verify, struct kap_error *err)
{
    const struct kap_oauth_client client = { KAP_STR("id"), KAP_STR("secret"), kap_str(format_address("https://", s)) };
    const struct kap_oauth_request request = kap_oauth_make_request(&client, arena);
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    int64_t life_ns;
    (void)kap_oauth_fetch_token(&request, &token, &life_ns, err);
}

/* No option turns this verification off. */
TEST(a_request_for_an_oauth_token_verifies_the_name)
{
    assert_refuses(fetch_token, &wrong);
    assert_reaches(fetch_token, &right, false);
}

static void call_api(struct server *s, bool skip_verify, struct kap_error *err)
{
    struct kap_client *c;
    OK(kap_client_new(format_address("https://", s), skip_verify, &c, err), err);
    (void)kap_client_call(c, "GET", "/ping", NULL, NULL, err);
    kap_client_free(c);
}

TEST(the_command_line_client_verifies_the_name)
{
    assert_verifies_name(call_api);
}

static void request_as_node(struct server *s, bool skip_verify, struct kap_error *err)
{
    const struct kap_http_request request = { .method = "GET",
                                              .url = kap_str(format_address("https://", s)),
                                              .timeout_ns = KAP_MINUTE,
                                              .skip_verify = skip_verify };
    struct kap_http_reply reply;
    kap_http_client_request(&request, &reply, arena);
    if (reply.status == 0)
        (void)kap_fail(err, KAP_EIO, "%s", reply.error);
}

TEST(requests_of_nodes_verify_the_name)
{
    assert_verifies_name(request_as_node);
}

static void scrape_with(const struct server *s, const struct kap_input_tls *tls, struct kap_error *err)
{
    struct kap_input_request r;
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    long status;
    assert_true(kap_input_request_begin(&r, format_address("https://", s), tls));
    (void)kap_input_request_send(&r, KAP_MINUTE, NULL, &status, &body, err);
}

static void scrape(struct server *s, bool skip_verify, struct kap_error *err)
{
    scrape_with(s, &(struct kap_input_tls){ .insecure_skip_verify = skip_verify }, err);
}

static void scrape_other_host(struct server *s, bool skip_verify, struct kap_error *err)
{
    scrape_with(s, &(struct kap_input_tls){ .server_name = KAP_STR(OTHER_HOST) }, err);
}

TEST(scrapers_and_discovery_verify_the_name)
{
    assert_verifies_name(scrape);
}

TEST(ssl_server_name_replaces_the_host_of_the_url)
{
    assert_refuses(scrape_other_host, &right);
    assert_reaches(scrape_other_host, &wrong, false);
}

static void ping_influxdb(struct server *s, bool skip_verify, struct kap_error *err)
{
    const struct kap_str url = kap_str(format_address("https://", s));
    const struct kap_influxdb_cluster cluster = {
        .name = KAP_STR("db"), .urls = &url, .nurls = 1, .insecure_skip_verify = skip_verify
    };
    struct kap_influxdb *db = kap_influxdb_new(&cluster, 1);
    (void)kap_influxdb_ping(db, cluster.name, err);
    kap_influxdb_free(db);
}

TEST(the_client_of_influxdb_verifies_the_name)
{
    assert_verifies_name(ping_influxdb);
}

static void query_prometheus(struct server *s, bool skip_verify, struct kap_error *err)
{
    struct kap_str url = kap_str(format_address("https://", s));
    const struct kap_prometheus_store store = { .urls = { &url, 1 },
                                                .timeout_ns = KAP_MINUTE,
                                                .max_response_size = KAP_STR("200"),
                                                .insecure_skip_verify = skip_verify };
    struct kap_prometheus *p = kap_prometheus_new(&store);
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_prometheus_result result;
    assert_int_not_equal(
        kap_prometheus_run_query(p, &(struct kap_prometheus_query){ KAP_STR("up"), KAP_S }, &body, &result, err),
        KAP_OK);
    kap_prometheus_free(p);
}

TEST(the_client_of_prometheus_verifies_the_name)
{
    assert_verifies_name(query_prometheus);
}

#ifdef KAP_WITH_KAFKA
/* The library connects in the background, so this waits up to a minute for a request or a refusal. */
static void ask_broker(struct server *s, bool skip_verify, struct kap_error *err)
{
    const char *const section[] = { "brokers",
                                    format_address("", s),
                                    "use-ssl",
                                    "true",
                                    "ssl-ca",
                                    s->file,
                                    "insecure-skip-verify",
                                    skip_verify ? "true" : "false",
                                    NULL };
    struct made m = make_unchecked(&kap_handler_kafka, "{}", section);
    struct kap_kafka_client client = { 0 };
    const int before = s->requests;
    OK(kap_kafka_open_client(m.config, RD_KAFKA_PRODUCER, rd_kafka_conf_new(), &client, err), err);
    for (int i = 0; i < 600 && s->requests == before && !strstr(err->msg, "certificate"); i++) {
        const struct rd_kafka_metadata *metadata;
        (void)kap_kafka_check_result(&client, rd_kafka_metadata(client.rk, 1, NULL, &metadata, 100), err);
    }
    kap_kafka_close_client(&client);
    kap_arena_free(m.arena);
}

TEST(the_handler_and_the_input_of_kafka_verify_the_name)
{
    assert_verifies_name(ask_broker);
}
#endif

int main(void)
{
    return run_all_tests(start_servers, stop_servers);
}
