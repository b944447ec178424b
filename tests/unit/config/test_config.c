#include "config/config.h"
#include "alerts/handlers/handlers.h"
#include "alerts/notify/httppost.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "lang/pipeline/handler.h"
#include "test.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

/* A service of which there may be several, one of them the default. */
struct chat {
    bool enabled, is_default;
    struct kap_str name, url;
};

static void init_chat(void *config)
{
    *(struct chat *)config = (struct chat){ .is_default = true, .name = KAP_STR(""), .url = KAP_STR("") };
}

static const struct kap_prop chat_props[] = {
    KAP_PROP_AT(BOOL, struct chat, enabled, NULL, "enabled", ""),
    KAP_PROP_AT(BOOL, struct chat, is_default, NULL, "default", ""),
    KAP_PROP_AT(STRING, struct chat, name, NULL, "name", ""),
    KAP_PROP_AT(STRING, struct chat, url, NULL, "url", ""),
    { 0 },
};
static const struct kap_handler_need chat_needs[] = { { "url", "must specify url" }, { 0 } };

static char path[TEMP_PATH_BYTES];

static const char *file(const char *text)
{
    snprintf(path, sizeof path, "%s/kap-config-%d.conf", get_temp_dir(), (int)getpid());
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
    return path;
}

static const char *const no_env[] = { NULL };

static enum kap_status load_with(const char *text, const char *const *env, bool strict, struct kap_config **ret,
                                 struct kap_error *err)
{
    static const struct kap_handler_type post = {
        .kind = "post",
        .section = "httppost",
        .config_size = sizeof(struct kap_httppost_endpoint),
        .config_init = kap_httppost_init,
        .config_props = kap_httppost_props,
        .config_many = true,
    };
    static const struct kap_handler_type chat = { .kind = "chat",
                                                  .section = "chat",
                                                  .config_size = sizeof(struct chat),
                                                  .config_init = init_chat,
                                                  .config_props = chat_props,
                                                  .config_needs = chat_needs,
                                                  .config_many = true };
    static const struct kap_handler_type *const handlers[] = { &post, &chat, NULL };
    const struct kap_config_args args = {
        .path = file(text), .env = env ? env : no_env, .handlers = handlers, .strict = strict
    };
    const enum kap_status st = kap_config_load(&args, ret, err);
    unlink(path);
    return st;
}

static struct kap_config *load(const char *text, const char *const *env)
{
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    if (load_with(text, env, false, &c, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    return c;
}

TEST(an_empty_file_gives_the_defaults)
{
    struct kap_config *c = load("", NULL);
    const struct kap_config_root *root = kap_config_section(c, "");
    const struct kap_config_http *http = kap_config_section(c, "http");
    const struct kap_config_alert *alert = kap_config_section(c, "alert");
    size_t n;
    const struct kap_config_influxdb *influxdb = kap_config_elements(c, "influxdb", &n);
    assert_true(kap_str_is(root->hostname, "localhost"));
    assert_true(kap_str_is(http->bind_address, ":9092"));
    assert_true(http->log_enabled);
    assert_int_equal(alert->delay_per_member_ns, 10 * KAP_S);
    assert_int_equal(n, 1);
    assert_true(kap_str_is(influxdb[0].urls.v[0], "http://localhost:8086"));
    assert_false(kap_config_is_given(c, "influxdb"));
    assert_null(kap_config_section(c, "nosuch"));
    kap_config_free(c);
}

TEST(the_file_wins_over_defaults_and_the_environment_over_the_file)
{
    const char *const env[] = { "KAPACITOR_HOSTNAME=env",
                                "KAPACITOR_HTTP_LOG_ENABLED=false",
                                "KAPACITOR_ALERT_DELAY_PER_MEMBER=3s",
                                "KAPACITOR_INFLUXDB_1_URLS_0=http://b2",
                                "KAPACITOR_INFLUXDB_7_NAME=ignored",
                                "KAPACITOR_HTTPPOST_0_HEADERS_X_A=changed",
                                "KAPACITOR_HTTPPOST_0_HEADERS_X-B=too",
                                "KAPACITOR_ALERT_REDUNDANCY=", /* as NAME=${UNSET} leaves it */
                                "KAPACITOR_DATA_DIR=",
                                "KAPACITOR_STATS_TIMING_SAMPLE_RATE=0.5",
                                "KAPACITOR_CLUSTER_TASK_REDUNDANCY=2",
                                NULL };
    struct kap_config *c = load("hostname = 'file'\ndata_dir = '/d'\n[http]\nbind-address = ':1'\n[alert]\n"
                                "delay-per-member = '1s'\n[[influxdb]]\nname = 'a'\n[[influxdb]]\nname = 'b'\n"
                                "urls = ['http://b', 'http://c']\nexcluded-subscriptions = {x = ['y', 'z']}\n"
                                "[[httppost]]\nendpoint = 'e'\nheaders = {X-A = '1', X-B = '2'}\n"
                                "[httppost.basic-auth]\nusername = 'u'\npassword = 'p'\n",
                                env);
    const struct kap_config_root *root = kap_config_section(c, "");
    const struct kap_config_http *http = kap_config_section(c, "http");
    const struct kap_config_alert *alert = kap_config_section(c, "alert");
    const struct kap_config_stats *stats = kap_config_section(c, "stats");
    const struct kap_config_cluster *cluster = kap_config_section(c, "cluster");
    const struct kap_httppost_endpoint *post = kap_config_section(c, "httppost");
    size_t n;
    const struct kap_config_influxdb *influxdb = kap_config_elements(c, "influxdb", &n);
    assert_true(kap_str_is(root->hostname, "env"));
    assert_true(kap_str_is(root->data_dir, "/d"));
    assert_true(kap_str_is(http->bind_address, ":1"));
    assert_false(http->log_enabled);
    assert_int_equal(alert->delay_per_member_ns, 3 * KAP_S);
    assert_true(stats->timing_sample_rate == 0.5);
    assert_int_equal(cluster->task_redundancy, 2);
    assert_int_equal(n, 2);
    assert_true(kap_str_is(influxdb[0].name, "a"));
    assert_true(kap_str_is(influxdb[1].urls.v[0], "http://b2"));
    assert_true(kap_str_is(influxdb[1].urls.v[1], "http://c"));
    assert_true(kap_str_is(influxdb[0].excluded_subscriptions.v[0].key, "_kapacitor"));
    assert_int_equal(influxdb[1].excluded_subscriptions.n, 1);
    assert_true(kap_str_is(influxdb[1].excluded_subscriptions.v[0].values.v[1], "z"));
    assert_int_equal(post->nheaders, 2);
    assert_true(kap_str_is(post->headers[0].value, "changed"));
    assert_true(kap_str_is(post->headers[1].value, "too"));
    assert_true(kap_str_is(post->username, "u"));
    assert_true(kap_str_is(post->password, "p"));
    kap_config_free(c);
}

TEST(a_wrong_value_names_file_line_and_key)
{
    static const struct {
        const char *text, *message;
    } cases[] = {
        { "[http]\nlog-enabled = 'yes'", ":2:15: 'log-enabled' in section [http]: must be true or false, got string" },
        { "hostname = ''", "'hostname' is empty" },
        { "hostname = 5", ":1:12: 'hostname': must be a string, got integer" },
        { "hostname = 0.6", "'hostname': must be a string, got float: put the value in quotes" },
        { "[alert]\ndelay-per-member = 10",
          ":2:20: 'delay-per-member' in section [alert]: must be a duration like \"10s\", got integer" },
        { "[alert]\ndelay-per-member = '10'", ":2:20: 'delay-per-member' in section [alert]: must be a "
                                              "duration like \"10s\" or \"1h30m\", got \"10\"" },
        { "[cluster]\nroles = ['worker', 1]",
          ":2:9: 'roles' in section [cluster]: must be a list of strings, element 2 is integer" },
        { "[cluster]\nroles = ['boss']", "[cluster] roles knows 'worker' only, not 'boss'" },
        { "[[http]]\n[[http]]", ":2:3: section [http] may be given only once" },
        { "[http\n", ".conf:1:6: expected ']' after the name of a section, got the end of the line" },
        { "[[httppost]]\nheaders = {a = 1}", ":2:11: 'headers' in section [httppost]: 'a' must be a string" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_config *c = NULL;
        struct kap_error err = { 0 };
        assert_int_equal(load_with(cases[i].text, NULL, false, &c, &err), KAP_EINVAL);
        if (strstr(err.msg, cases[i].message) == NULL)
            fail_msg("got '%s'\nwant '%s'", err.msg, cases[i].message);
    }
    const char *const env[] = { "KAPACITOR_ALERT_REDUNDANCY=two", NULL };
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    assert_int_equal(load_with("", env, false, &c, &err), KAP_EINVAL);
    assert_string_equal(err.msg, "environment variable KAPACITOR_ALERT_REDUNDANCY: must be an integer, got \"two\"");
}

/* The official sample of Kapacitor 1.7 has a text where the server wants a list. */
TEST(one_text_is_a_list_of_one)
{
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    const struct kap_config_cluster *cluster;
    assert_int_equal(load_with("[cluster]\nroles = 'worker'", NULL, false, &c, &err), KAP_OK);
    cluster = kap_config_section(c, "cluster");
    assert_int_equal(cluster->roles.n, 1);
    assert_string_equal(cluster->roles.v[0].p, "worker");
    kap_config_free(c);
    assert_int_equal(load_with("[cluster]\nroles = ''", NULL, false, &c, &err), KAP_OK);
    cluster = kap_config_section(c, "cluster");
    assert_int_equal(cluster->roles.n, 0);
    kap_config_free(c);
}

TEST(a_hostname_is_a_name)
{
    static const struct {
        const char *text;
        size_t notes;
    } cases[] = { { "hostname = 'http://kap.example.org'", 1 },
                  { "hostname = 'kap:9092'", 1 },
                  { "hostname = 'Kap_1.example.org'", 0 },
                  { "hostname = 'fd00::1'", 0 } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_config_note *notes;
        struct kap_config *c = load(cases[i].text, NULL);
        assert_int_equal(kap_config_notes(c, &notes), cases[i].notes);
        kap_config_free(c);
    }
}

TEST(what_is_not_known_is_noted_and_refused_in_strict_mode)
{
    const char *text = "[http]\nbind-adress = ':1'\n[slak]\n[kubernetes]\nin-cluster = true\n[talk]\nenabled = false\n";
    struct kap_config *c = load(text, NULL);
    const struct kap_config_note *notes;
    assert_int_equal(kap_config_notes(c, &notes), 3);
    assert_int_equal(notes[0].level, KAP_LOG_WARN);
    assert_non_null(
        strstr(notes[0].text.p, ":2:1: unknown key 'bind-adress' in section [http], did you mean 'bind-address'?"));
    assert_non_null(strstr(notes[1].text.p, ":3:2: unknown section [slak], did you mean [slack]?"));
    assert_int_equal(notes[2].level, KAP_LOG_WARN);
    assert_non_null(strstr(notes[2].text.p, ":4:2: section [kubernetes] is not supported and has no effect"));
    kap_config_free(c);
    struct kap_error err = { 0 };
    assert_int_equal(load_with(text, NULL, true, &c, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, "bind-adress"));
    assert_non_null(strstr(err.msg, "kubernetes"));
    assert_int_equal(load_with("[http]\nauth-enabled = true\n[auth]\nmeta-addr = 'm:8091'\n", NULL, false, &c, &err),
                     KAP_EINVAL);
    assert_non_null(strstr(err.msg, "[auth] meta-addr: users of InfluxDB Enterprise's meta nodes are not supported"));
    assert_int_equal(load_with("[http]\n", NULL, true, &c, &err), KAP_OK);
    kap_config_free(c);
}

/* Valid settings with which no alert can arrive cause a note at the start, also in strict mode. */
TEST(addresses_that_take_nothing_are_noted)
{
    static const struct {
        const char *text, *note;
    } rows[] = {
        { "[teams]\nenabled = true\nchannel-url = 'https://x.webhook.office.com/webhookb2/a'\n",
          "[teams]: Microsoft ended the connectors of Teams in May 2026" },
        { "[teams]\nenabled = true\nchannel-url = 'https://outlook.office.com/webhook/a'\n",
          "[teams]: Microsoft ended" },
        { "[teams]\nenabled = true\nchannel-url = 'https://prod-1.westeurope.logic.azure.com/workflows/a'\n", NULL },
        { "[opsgenie2]\nenabled = true\napi-key = 'k'\n", "Opsgenie closes on 5 April 2027: use the handler jsm" },
        { "[opsgenie2]\nenabled = true\napi-key = 'k'\nurl = 'https://alerts.example.org/v2/alerts'\n", NULL },
        { "[smtp]\nenabled = true\nfrom = 'a@b'\nhost = 'smtp.office365.com'\npassword = 'p'\n",
          "set oauth-tenant-id" },
        { "[teams]\nchannel-url = 'https://x.webhook.office.com/webhookb2/a'\n", NULL },
        { "[[mqtt]]\nenabled = true\nname = 'b'\nurl = 'http://b:80'\n", "[[mqtt]]: the url must be tcp://host:port" },
        { "[[mqtt]]\nenabled = true\nname = 'b'\nurl = 'WS://b/mqtt'\n", NULL },
    };
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        const struct kap_config_note *notes;
        struct kap_config *c;
        struct kap_error err = { 0 };
        const struct kap_config_args args = {
            .path = file(rows[i].text), .env = no_env, .handlers = kap_handler_types, .strict = true
        };
        assert_int_equal(kap_config_load(&args, &c, &err), KAP_OK);
        unlink(path);
        assert_int_equal(kap_config_notes(c, &notes), rows[i].note != NULL);
        if (rows[i].note)
            assert_non_null(strstr(notes[0].text.p, rows[i].note));
        kap_config_free(c);
    }
}

/* Public files that once were the stock server's own, and what it writes for "none". */
TEST(files_of_other_versions_start_without_a_warning)
{
    struct kap_config *c = load("httppost = []\nhostname = 'h'\ntoken = ''\nreporting-disabled = false\n"
                                "[reporting]\nenterprise-url = 'https://x'\nstats-interval = '1m'\n",
                                NULL);
    const struct kap_config_note *notes;
    assert_int_equal(kap_config_notes(c, &notes), 0);
    kap_config_free(c);
    c = load("[[httppost]]\nendpoint = 'e'\n[influxdb]\nenabled = false\nuurl = ''\n", NULL);
    assert_int_equal(kap_config_notes(c, &notes), 1);
    assert_int_equal(notes[0].level, KAP_LOG_INFO);
    kap_config_free(c);
}

TEST(what_is_printed_reads_back_the_same)
{
    struct kap_config *c = load(
        "hostname = \"a\\\"b\\\\\"\n[[httppost]]\nendpoint='e'\nheaders={\"X Y\"='1'}\n[stats]\n"
        "timing-sample-rate = 1\n[deadman]\ninterval = '1h30m'\n",
        NULL);
    KAP_AUTO_BUF struct kap_buf first = { 0 }, second = { 0 };
    kap_config_print(c, &first);
    kap_config_free(c);
    c = load(first.p, NULL);
    const struct kap_config_note *notes;
    assert_int_equal(kap_config_notes(c, &notes), 1);
    assert_string_equal(notes[0].text.p, "'timing-sample-rate' in section [stats] has no effect");
    kap_config_print(c, &second);
    assert_string_equal(first.p, second.p);
    assert_non_null(strstr(first.p, "\n[deadman]\ninterval = \"1h30m0s\"\n"));
    assert_non_null(strstr(first.p, "headers = { \"X Y\" = \"1\" }\n"));
    kap_config_free(c);
}

static bool show(const struct kap_config *c, size_t element, struct kap_buf *options, struct kap_buf *redacted)
{
    struct kap_json o, r;
    kap_json_init(&o, options, false);
    kap_json_init(&r, redacted, false);
    return kap_config_show(c, "httppost", element, &o, &r);
}

TEST(secrets_are_shown_as_booleans)
{
    struct kap_config *c = load("[[httppost]]\nendpoint='e'\nurl='http://x'\nbasic-auth={username='u',password='p'}\n",
                                NULL);
    KAP_AUTO_BUF struct kap_buf options = { 0 }, redacted = { 0 };
    assert_true(show(c, 0, &options, &redacted));
    assert_string_equal(options.p, "{\"endpoint\":\"e\",\"url\":\"http://x\",\"headers\":null,\"basic-auth\":true,"
                                   "\"alert-template\":\"\",\"alert-template-file\":\"\",\"row-template\":\"\","
                                   "\"row-template-file\":\"\"}");
    assert_string_equal(redacted.p, "[\"basic-auth\"]");
    assert_false(show(c, 1, &options, &redacted));
    kap_config_free(c);
}

TEST(unusable_console_urls_are_warnings)
{
    const struct kap_config_note *notes;
    struct kap_config *c = load("[http]\nconsole-url='a:9092, https://b, http://c/?x'\n", NULL);
    assert_int_equal(kap_config_notes(c, &notes), 2);
    assert_non_null(strstr(notes[0].text.p, "has no scheme"));
    assert_non_null(strstr(notes[1].text.p, "must not contain a space, a query"));
    kap_config_free(c);
}

TEST(secrets_within_urls_and_headers_are_hidden)
{
    static const char *const urls[][2] = {
        { "http://u:pw@h:1/a?b=c", "http://u:xxxxx@h:1/a?b=c" },
        { "http://u:p@w@h/", "http://u:xxxxx@h/" },
        { "http://h/x?u=a&p=pw&api_key=pw&to=ops#p=1", "http://h/x?u=a&p=xxxxx&api_key=xxxxx&to=ops#p=1" },
        { "http://h?token=pw", "http://h?token=xxxxx" },
        { "http://u@h/a:b@c", "http://u@h/a:b@c" },
        { "https://h/{{ .ID }}", "https://h/{{ .ID }}" },
        { "http://u:a/b#c?d@h/x?to=a@b&token=pw", "http://u:xxxxx@h/x?to=a@b&token=xxxxx" },
        { "http://u:12#3@h", "http://u:xxxxx@h" },
        { "http://u:12/3@h", "http://u:xxxxx@h" },
        { "http://u:p@w/d@h", "http://u:xxxxx@h" },
        { "http://h.example:80/a@b", "http://h.example:80/a@b" },
        { "http://[::1]:80/a@b", "http://[::1]:80/a@b" },
        { "a:b@c", "a:b@c" },
        { "", "" },
    };
    for (size_t i = 0; i < KAP_COUNT(urls); i++) {
        KAP_AUTO_BUF struct kap_buf shown = { 0 };
        kap_config_redact_url(kap_str(urls[i][0]), &shown);
        assert_string_equal(shown.n ? shown.p : "", urls[i][1]);
    }
    struct kap_config *c = load("[[httppost]]\nendpoint='e'\nurl='http://u:pw@x'\n"
                                "headers={authorization='Basic pw', X-Api-Key='pw', X-Team='ops'}\n",
                                NULL);
    KAP_AUTO_BUF struct kap_buf shown = { 0 }, redacted = { 0 }, real = { 0 };
    struct kap_json j;
    assert_true(show(c, 0, &shown, &redacted));
    assert_non_null(strstr(shown.p, "\"url\":\"http://u:xxxxx@x\",\"headers\":{\"authorization\":\"xxxxx\","
                                    "\"X-Api-Key\":\"xxxxx\",\"X-Team\":\"ops\"}"));
    assert_null(strstr(shown.p, "pw"));
    kap_json_init(&j, &real, false);
    assert_true(kap_config_reveal(c, "httppost", 0, &j));
    assert_non_null(strstr(real.p, "\"http://u:pw@x\""));
    kap_config_free(c);
}

TEST(addresses_for_others)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_config_advertised_address(KAP_STR(""), KAP_STR(":9090"), KAP_STR("serverA"), &b);
    assert_string_equal(b.p, "serverA:9090");
    kap_buf_reset(&b);
    kap_config_advertised_address(KAP_STR("x:1"), KAP_STR("[::]:9090"), KAP_STR("serverA"), &b);
    assert_string_equal(b.p, "x:1");
    kap_buf_reset(&b);
    kap_config_advertised_address(KAP_STR(""), KAP_STR("[::]:9091"), KAP_STR("h"), &b);
    assert_string_equal(b.p, "h:9091");
}

TEST(a_missing_file_is_named)
{
    static const char *const env[] = { "KAPACITOR_CONFIG_PATH=/nowhere/k.conf", NULL };
    const struct kap_config_args args = { .env = env };
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    assert_int_equal(kap_config_load(&args, &c, &err), KAP_ENOTFOUND);
    assert_string_equal(err.msg, "configuration file: open /nowhere/k.conf: No such file or directory");
}

TEST(the_command_line_wins)
{
    static const char *const env[] = { "HOME=/nowhere", "KAPACITOR_HOSTNAME=env", NULL };
    const struct kap_config_args args = { .env = env, .hostname = "flag", .path = file("") };
    struct kap_config *c = NULL;
    assert_int_equal(kap_config_load(&args, &c, NULL), KAP_OK);
    unlink(path);
    const struct kap_config_root *root = kap_config_section(c, "");
    assert_true(kap_str_is(root->hostname, "flag"));
    kap_config_free(c);
}

TEST(influxdb_sections_are_checked)
{
    static const struct {
        const char *line, *message;
    } bad[] = {
        { "name = \"\"", "[[influxdb]]: influxdb cluster must be given a name" },
        { "name = \"a b\"",
          "[[influxdb]]: influxdb cluster name must contain only numbers, letters or '.', '-', and '_' characters" },
        { "urls = []", "[[influxdb]]: must specify at least one InfluxDB URL" },
        { "urls = [\"localhost:8086\"]", "[[influxdb]]: Unsupported protocol scheme: localhost:8086, your address must "
                                         "start with http:// or https://" },
        { "subscription-protocol = \"tcp\"",
          "[[influxdb]]: invalid subscription protocol, must be one of 'udp', 'http' or 'https', got \"tcp\"" },
        { "subscription-mode = \"any\"", "[[influxdb]]: unknown subscription mode \"any\"" },
        { "compression = \"zip\"", "[[influxdb]]: Invalid compression, must be one of 'gzip' or 'none', got zip" },
        { "ssl-key = \"k\"", "[[influxdb]]: Must provide both key and cert files: only key file provided." },
    };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        KAP_AUTO_FREE char *text = kap_asprintf("[[influxdb]]\n  %s\n", bad[i].line);
        struct kap_config *c = NULL;
        struct kap_error err = { 0 };
        assert_int_equal(load_with(text, NULL, false, &c, &err), KAP_EINVAL);
        assert_string_equal(err.msg, bad[i].message);
    }
    kap_config_free(load("[[influxdb]]\n  name = \"\u00fcber-1.a_b\"\n", NULL));
}

TEST(an_enabled_service_has_what_it_needs)
{
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    assert_int_equal(load_with("[[chat]]\n  enabled = true\n", NULL, false, &c, &err), KAP_EINVAL);
    assert_string_equal(err.msg, "[[chat]]: must specify url");
    kap_config_free(load("[[chat]]\n  enabled = false\n", NULL));
    kap_config_free(load("[[chat]]\n  enabled = true\n  url = \"http://a\"\n", NULL));
}

TEST(the_default_of_several_is_the_one_that_says_so)
{
    size_t n;
    struct kap_config *c = load("", NULL);
    const struct chat *chats = kap_config_elements(c, "chat", &n);
    assert_int_equal(n, 1);
    assert_true(chats[0].is_default);
    kap_config_free(c);
    c = load("[[chat]]\n  name = \"a\"\n[[chat]]\n  name = \"b\"\n  default = true\n", NULL);
    chats = kap_config_elements(c, "chat", &n);
    assert_int_equal(n, 2);
    assert_false(chats[0].is_default);
    assert_true(chats[1].is_default);
    kap_config_free(c);
}

TEST(several_influxdbs_are_on_when_they_say_so)
{
    size_t n;
    struct kap_config *c = load("[[influxdb]]\n  name = \"a\"\n", NULL);
    const struct kap_config_influxdb *v = kap_config_elements(c, "influxdb", &n);
    assert_true(v[0].enabled);
    kap_config_free(c);
    c = load("[[influxdb]]\n  name = \"a\"\n[[influxdb]]\n  name = \"b\"\n  enabled = true\n", NULL);
    v = kap_config_elements(c, "influxdb", &n);
    assert_int_equal(n, 2);
    assert_false(v[0].enabled);
    assert_true(v[1].enabled);
    kap_config_free(c);
    static const char *const bad[][2] = {
        { "[[influxdb]]\n[[influxdb]]\n", "[[influxdb]]: there are two of the name \"default\"" },
        { "[[influxdb]]\nname='a'\nenabled=true\n[[influxdb]]\nname='b'\nenabled=true\n",
          "[[influxdb]]: one of those that are enabled needs default = true" },
        { "[[influxdb]]\nname='a'\nenabled=true\ndefault=true\n[[influxdb]]\nname='b'\nenabled=true\ndefault=true\n",
          "[[influxdb]]: both \"a\" and \"b\" are the default one" },
    };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        struct kap_error err = { 0 };
        assert_int_equal(load_with(bad[i][0], NULL, false, &c, &err), KAP_EINVAL);
        assert_string_equal(err.msg, bad[i][1]);
    }
}

static enum kap_status load_real(const char *text, struct kap_config **ret, struct kap_error *err)
{
    const struct kap_config_args args = { .path = file(text), .env = no_env, .handlers = kap_handler_types };
    const enum kap_status st = kap_config_load(&args, ret, err);
    unlink(path);
    return st;
}

/* As `echo TOKEN | base64` writes it into a Kubernetes secret. A template of many lines keeps its last line end. */
TEST(a_line_end_is_no_part_of_a_secret)
{
    const char *const env[] = { "KAPACITOR_INFLUXDB_0_TOKEN=abc\n", "KAPACITOR_INFLUXDB_0_URLS_0=http://b\r\n", NULL };
    struct kap_config *c = load(
        "[[influxdb]]\nname = 'a'\npassword = \"\"\"\nsecret\n\"\"\"\n"
        "[[httppost]]\nendpoint = 'e'\nurl = 'http://u'\n"
        "alert-template = \"\"\"\none\ntwo\n\"\"\"\nbasic-auth = {username = 'u', password = \"p\\n\"}\n",
        env);
    size_t n;
    const struct kap_config_influxdb *influxdb = kap_config_elements(c, "influxdb", &n);
    const struct kap_httppost_endpoint *post = kap_config_section(c, "httppost");
    assert_string_equal(influxdb->token.p, "abc");
    assert_string_equal(influxdb->password.p, "secret");
    assert_string_equal(influxdb->urls.v[0].p, "http://b");
    assert_string_equal(post->password.p, "p");
    assert_true(kap_str_is(post->alert_template, "one\ntwo\n"));
    kap_config_free(c);
}

TEST(an_endpoint_of_the_file_says_where_it_sends_to)
{
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    assert_int_equal(load_real("", &c, &err), KAP_OK);
    const struct kap_httppost_endpoint *e = kap_config_section(c, "httppost");
    assert_true(kap_str_is(e->url, "http://example.com"));
    kap_config_free(c);
    assert_int_equal(load_real("[[httppost]]\n  endpoint = \"e\"\n", &c, &err), KAP_EINVAL);
    assert_string_equal(err.msg, "[[httppost]]: must specify url");
}

TEST(secrets_come_from_files)
{
    char secret[TEMP_PATH_BYTES], keys[TEMP_PATH_BYTES], headers[TEMP_PATH_BYTES];
    TEMP_PATH(secret, "kap-config-secret");
    TEMP_PATH(keys, "kap-config-keys");
    TEMP_PATH(headers, "kap-config-headers");
    KAP_AUTO_FREE char *credentials = kap_asprintf("CREDENTIALS_DIRECTORY=%s", get_temp_dir());
    const char *const env[] = { "KAPACITOR_INFLUXDB_1_PASSWORD_FILE=kap-config-secret",
                                "KAPACITOR_INFLUXDB_1_NAME=second", "KAPACITOR_INFLUXDB_1_URLS_0=http://b", credentials,
                                NULL };
    struct kap_config *c = NULL;
    struct kap_error err = { 0 };
    size_t n;
    FILE *f = fopen(secret, "w");
    assert_true(f && fputs("\xef\xbb\xbfs3cret #\r\n", f) >= 0 && fclose(f) == 0);
    f = fopen(keys, "w");
    assert_true(f && fputs("one\n\ntwo\n", f) >= 0 && fclose(f) == 0);
    f = fopen(headers, "w");
    assert_true(f && fputs("Authorization: Bearer a:b\n", f) >= 0 && fclose(f) == 0);
    KAP_AUTO_FREE char *text = kap_asprintf(
        "[http]\nshared-secret-file = '%s'\n"
        "[cluster]\ngossip-keys-file = '%s'\n[[influxdb]]\nname = 'first'\n"
        "[[httppost]]\nendpoint = 'e'\nheaders-file = '%s'\nheaders = { X-A = '1' }\n",
        secret, keys, headers);
    if (load_with(text, env, true, &c, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    const struct kap_config_http *http = kap_config_section(c, "http");
    const struct kap_config_cluster *cluster = kap_config_section(c, "cluster");
    const struct kap_config_influxdb *v = kap_config_elements(c, "influxdb", &n);
    assert_true(kap_str_is(http->shared_secret, "s3cret #"));
    assert_true(cluster->gossip_keys.n == 2 && kap_str_is(cluster->gossip_keys.v[1], "two"));
    const struct kap_httppost_endpoint *post = kap_config_section(c, "httppost");
    assert_int_equal(post->nheaders, 2);
    assert_true(kap_str_is(post->headers[0].name, "Authorization") && kap_str_is(post->headers[0].value, "Bearer a:b"));
    KAP_AUTO_BUF struct kap_buf shown = { 0 }, redacted = { 0 };
    assert_true(show(c, 0, &shown, &redacted));
    assert_non_null(strstr(shown.p, "\"headers\":{\"Authorization\":\"\",\"X-A\":\"1\"}"));
    assert_int_equal(n, 2);
    assert_true(kap_str_is(v[1].name, "second") && kap_str_is(v[1].password, "s3cret #"));
    kap_config_free(c);
    assert_int_equal(load_with("[http]\nshared-secret-file = '/nowhere/x'\n", no_env, false, &c, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, "'shared-secret-file' in section [http]: open /nowhere/x: No such file"));
    f = fopen(secret, "w");
    assert_true(f && fwrite("s\0003\0", 4, 1, f) == 1 && fclose(f) == 0); /* UTF-16 without a byte-order mark */
    assert_int_equal(load_with(text, env, true, &c, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, "kap-config-secret: line 1: a null character"));
    f = fopen(secret, "w");
    assert_true(f && fputs("K\xf6ln\n", f) >= 0 && fclose(f) == 0);
    OK(load_with(text, env, true, &c, &err), &err);
    http = kap_config_section(c, "http");
    assert_true(kap_str_is(http->shared_secret, "K\xf6ln"));
    kap_config_free(c);
    unlink(secret);
    unlink(keys);
    unlink(headers);
}

TEST(mistakes_show_when_the_file_is_read)
{
    static const char *const bad[][2] = {
        { "[http]\nbind-address = '9092'", "[http]: bind-address \"9092\" has no port from 0 to 65535" },
        { "[http]\nbind-address = ':'", "[http]: bind-address \":\" has no port" },
        { "[http]\nbind-address = ''", "[http]: bind-address \"\" has no port" },
        { "[http]\nbind-address = 'a:65536'", "[http]: bind-address \"a:65536\" has no port" },
        { "[http]\nhttps-enabled = true\n[tls]\nmin-version = '2'",
          "[tls]: min-version must be 1.2 or 1.3, not \"2\"" },
        { "[http]\nhttps-enabled = true\n[tls]\nciphers = ['ROT13']",
          "[tls]: ciphers: unknown cipher suite \"ROT13\": use TLS_" },
        { "[load]\nenabled = true\ndir = 'load'", "[load]: dir must be an absolute path, not \"load\"" },
        { "[[httppost]]\nurl = 'http://a/{{'", "[[httppost]]: invalid URL template syntax \"http://a/{{\"" },
        { "[[httppost]]\nurl = 'http://a'\nalert-template-file = 'x'",
          "[[httppost]]: must use an absolute path for alert-template-file" },
        { "[[httppost]]\nurl = 'http://a'\nrow-template = 'x'\nrow-template-file = '/x'",
          "[[httppost]]: must specify only one of row-template and row-template-file" },
        { "[http]\nauth-enabled = true\n[auth]\nbcrypt-cost = 3", "[auth] bcrypt-cost must be from 4 to 31, not 3" },
        { "[smtp]\nenabled = true\nfrom = 'me'", "[smtp]: invalid from email address: \"me\"" },
        { "[smtp]\nenabled = true\nfrom = 'a@b'\nto = ['a@b', 'you']", "[smtp]: invalid to email address: \"you\"" },
        { "[smtp]\nenabled = true\nfrom = 'a@b'\nport = 0", "[smtp]: invalid port 0" },
        { "[[influxdb]]\nssl-ca = '/nowhere/ca.pem'",
          "[[influxdb]]: Could not load TLS CA: open /nowhere/ca.pem: no such file" },
        { "[[slack]]\nenabled = true\nurl = 'https://a'\nssl-ca = '/nowhere/ca.pem'",
          "[[slack]]: Could not load TLS CA: open /nowhere/ca.pem: no such file" },
    };
    static const char *const good[] = {
        "[http]\nbind-address = '[::1]:0'",
        /* what is switched off need not make sense */
        "[auth]\nenabled = false\nbcrypt-cost = 0",
        "[http]\nauth-enabled = true\n[auth]\nenabled = false\nbcrypt-cost = 0",
        "[auth]\nenabled = false\nbcrypt-cost = 99",
        "[tls]\nmin-version = 'tls1.0'",
        "[smtp]\nenabled = false\nhost = ''\nport = 0\nfrom = 'me'",
        "[[influxdb]]\nenabled = false\nname = ''\nurls = []",
        "[tls]\nmin-version = 'TLS1.2'\nmax-version = 'tls1.3'",
        "[load]\ndir = 'load'",
        "[[influxdb]]\nenabled = false\nssl-ca = '/nowhere/ca.pem'",
        "[[kafka]]\nenabled = true\nbrokers = ['a:1']\nssl-ca = '/nowhere/ca.pem'",
    };
    struct kap_config *c = NULL;
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        struct kap_error err = { 0 };
        assert_int_equal(load_real(bad[i][0], &c, &err), KAP_EINVAL);
        if (strncmp(err.msg, bad[i][1], strlen(bad[i][1])) != 0)
            fail_msg("got '%s'\nwant '%s'", err.msg, bad[i][1]);
    }
    for (size_t i = 0; i < KAP_COUNT(good); i++) {
        struct kap_error err = { 0 };
        if (load_real(good[i], &c, &err) != KAP_OK)
            fail_msg("%s", err.msg);
        kap_config_free(c);
    }
}

TEST(misspelt_variables_are_named)
{
    const char *const env[] = { "KAPACITOR_HTTP_BIND_ADRESS=:1",
                                "KAPACITOR_HOSTNAME=a",
                                "KAPACITOR_URL=http://a:9092",
                                "KAPACITOR_PORT_9092_TCP_ADDR=10.0.0.1",
                                "KAPACITOR_SERVICE_HOST=10.0.0.1",
                                "KAPACITOR_EMPTY=",
                                "OTHER=1",
                                NULL };
    const struct kap_config_note *notes;
    struct kap_config *c = load("", env);
    assert_int_equal(kap_config_notes(c, &notes), 1);
    assert_string_equal(
        notes[0].text.p,
        "environment variable KAPACITOR_HTTP_BIND_ADRESS has no effect: the configuration has no such key");
    kap_config_free(c);
}

TEST(printed_secrets_of_files_are_their_files)
{
    char secret[TEMP_PATH_BYTES];
    const int fd = mkstemp(TEMP_PATH(secret, "kap-secret-XXXXXX"));
    assert_int_equal(write(fd, "s3cr3t\n", 7), 7);
    close(fd);
    KAP_AUTO_FREE char *text = kap_asprintf("[http]\nshared-secret-file = '%s'\n", secret);
    KAP_AUTO_FREE char *line = kap_asprintf("\nshared-secret-file = \"%s\"\n", secret);
    KAP_AUTO_BUF struct kap_buf people = { 0 }, whole = { 0 };
    struct kap_config *c = load(text, NULL);
    kap_config_print_with_paths(c, &people);
    kap_config_print(c, &whole);
    assert_null(strstr(people.p, "s3cr3t"));
    assert_non_null(strstr(people.p, line));
    assert_non_null(strstr(whole.p, "\nshared-secret = \"s3cr3t\"\n"));
    kap_config_free(c);
    unlink(secret);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
