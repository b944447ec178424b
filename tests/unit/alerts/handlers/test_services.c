/* What the handlers of services send. The bodies are those of the golden cases in tests/golden/cases/services. */
#include "made.h"

#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/notify/service.h"
#include "alerts/notify/spec.h"
#include "alerts/handlers/handlers.h"
#include "lang/pipeline/bind.h"

#include <stdio.h>

static void same_json(const char *got, const char *want)
{
    json_t *a = json_loads(got, JSON_DECODE_ANY, NULL), *b = json_loads(want, JSON_DECODE_ANY, NULL);
    assert_non_null(b);
    if (!a || !json_equal(a, b))
        fail_msg("sent %s, not %s", got, want);
    json_decref(a);
    json_decref(b);
}

/* Headers are joined by " | ". */
static void sends(const struct kap_handler_type *t, const char *options, const char *const *config,
                  enum kap_level level, const char *url, const char *header, const char *body)
{
    struct made m = make(t, options, config);
    struct kap_event *ev = event("ID", level, 2);
    struct kap_http_out out = { 0 };
    struct kap_error err;
    if (t->build(m.options, &m.env, ev, m.arena, &out, &err) != KAP_OK)
        fail_msg("%s: %s", t->kind, err.msg);
    assert_string_equal(kap_arena_str(m.arena, out.url).p, url);
    const char *text = kap_arena_str(m.arena, out.body).p;
    if (body[0] == '{')
        same_json(text, body);
    else
        assert_string_equal(text, body);
    bool found = header == NULL;
    for (size_t i = 0; header && out.headers[i]; i++)
        found |= strcmp(out.headers[i], header) == 0;
    assert_true(found);
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

#define CONFIG(...) ((const char *const[]){ "enabled", "true", __VA_ARGS__, NULL })
#define SERIES \
    "{\"series\":[{\"name\":\"m\",\"tags\":{\"h\":\"a\"},\"columns\":[\"time\",\"v\"],\"values\":[[\"1970-01-01T00:" \
    "00:01Z\",2]]}]}"
#define SERIES_TEXT \
    "\"{\\\"series\\\":[{\\\"name\\\":\\\"m\\\",\\\"tags\\\":{\\\"h\\\":\\\"a\\\"},\\\"columns\\\":[\\\"time\\\"," \
    "\\\"v\\\"]," \
    "\\\"values\\\":[[\\\"1970-01-01T00:00:01Z\\\",2]]}]}\""

TEST(slack)
{
    sends(&kap_handler_slack, "{}", CONFIG("url", "http://u/hook", "channel", "#ops", "username", "kap"),
          KAP_LEVEL_CRITICAL, "http://u/hook", "Content-Type: application/json",
          "{\"as_user\":false,\"attachments\":[{\"color\":\"danger\",\"fallback\":\"ID "
          "CRITICAL\",\"mrkdwn_in\":[\"text\"],"
          "\"text\":\"ID CRITICAL\"}],\"channel\":\"#ops\",\"icon_emoji\":\"\",\"text\":\"\",\"username\":\"kap\"}");
    sends(&kap_handler_slack, "{\"channel\":\"@me\",\"username\":\"bot\",\"icon-emoji\":\":boom:\"}",
          CONFIG("url", "http://u", "token", "tok"), KAP_LEVEL_OK, "http://u", "Authorization: Bearer tok",
          "{\"attachments\":[{\"color\":\"good\",\"fallback\":\"ID OK\",\"mrkdwn_in\":[\"text\"],"
          "\"text\":\"ID OK\"}],\"channel\":\"@me\",\"icon_emoji\":\":boom:\",\"text\":\"\",\"username\":\"bot\"}");
}

TEST(chat_services)
{
    sends(&kap_handler_telegram, "{\"chat-id\":\"42\",\"disable-notification\":true}",
          CONFIG("url", "http://u/bot", "token", "tgtoken", "parse-mode", "Markdown"), KAP_LEVEL_CRITICAL,
          "http://u/bottgtoken/sendMessage", NULL,
          "{\"chat_id\":\"42\",\"disable_notification\":true,\"parse_mode\":\"Markdown\",\"text\":\"ID CRITICAL\"}");
    sends(&kap_handler_discord, "{}", CONFIG("url", "http://u/hook", "username", "kap"), KAP_LEVEL_CRITICAL,
          "http://u/hook?wait=true", NULL,
          "{\"avatar_url\":\"\",\"embeds\":[{\"color\":16342867,\"description\":\"ID "
          "CRITICAL\",\"timestamp\":\"\",\"title\":\"\"}],"
          "\"username\":\"kap\"}");
    sends(
        &kap_handler_teams, "{}", CONFIG("channel-url", "http://u/hook"), KAP_LEVEL_OK, "http://u/hook", NULL,
        "{\"@context\":\"http://schema.org/extensions\",\"@type\":\"MessageCard\",\"summary\":\"OK: [ID] - ID OK...\","
        "\"text\":\"ID OK\",\"title\":\"OK: [ID]\"}");
    sends(&kap_handler_pushover, "{\"device\":\"d1\",\"title\":\"T\",\"sound\":\"siren\"}",
          CONFIG("token", "potoken", "user-key", "pouser", "url", "http://u/messages"), KAP_LEVEL_CRITICAL,
          "http://u/messages", "Content-Type: application/x-www-form-urlencoded",
          "device=d1&message=ID+CRITICAL&priority=1&sound=siren&title=T&token=potoken&user=pouser");
}

/* By the reference's source, services/hipchat: the vendor's pages are gone. */
TEST(hipchat)
{
    sends(&kap_handler_hipchat, "{\"room\":\"ops\"}", CONFIG("url", "http://u/v2/room", "token", "a b"),
          KAP_LEVEL_CRITICAL, "http://u/v2/room/ops/notification?auth_token=a+b", NULL,
          "{\"color\":\"red\",\"from\":\"kapacitor\",\"message\":\"ID CRITICAL\",\"notify\":true}");
}

TEST(pagers)
{
    sends(&kap_handler_pagerduty2,
          "{\"routing-key\":\"other\",\"links\":[{\"href\":\"http://x/{{ .ID }}\",\"text\":\"text {{ .Level }}\"}]}",
          CONFIG("url", "http://u/v2"), KAP_LEVEL_WARNING, "http://u/v2", NULL,
          "{\"client\":\"kapacitor\",\"client_url\":\"http://SERVER/kapacitor/"
          "v1\",\"dedup_key\":\"ID\",\"event_action\":\"trigger\","
          "\"images\":null,\"links\":[{\"href\":\"http://x/ID\",\"text\":\"text "
          "WARNING\"}],\"payload\":{\"class\":\"task-t\","
          "\"component\":\"\",\"custom_details\":{\"result\":" SERIES
          "},\"group\":\"\",\"severity\":\"warning\",\"source\":"
          "\"unknown\",\"summary\":\"ID "
          "WARNING\",\"timestamp\":\"1970-01-01T00:00:01.000000000Z\"},\"routing_key\":\"other\"}");
    sends(&kap_handler_pagerduty2, "{}", CONFIG("url", "http://u/v2", "routing-key", "k"), KAP_LEVEL_OK, "http://u/v2",
          NULL, "{\"dedup_key\":\"ID\",\"event_action\":\"resolve\",\"routing_key\":\"k\"}");
    sends(&kap_handler_pagerduty, "{}", CONFIG("url", "http://u/v1", "service-key", "k"), KAP_LEVEL_CRITICAL,
          "http://u/v1", NULL,
          "{\"client\":\"kapacitor\",\"client_url\":\"http://SERVER/kapacitor/v1\",\"description\":\"ID "
          "CRITICAL\",\"details\":\"\","
          "\"event_type\":\"trigger\",\"incident_key\":\"ID\",\"service_key\":\"k\"}");
    sends(&kap_handler_opsgenie2, "{\"teams-list\":[\"t1\"],\"recipients-list\":[\"r1\",\"r2\"]}",
          CONFIG("url", "http://u/alerts", "api-key", "og2key"), KAP_LEVEL_WARNING, "http://u/alerts",
          "Authorization: GenieKey og2key",
          "{\"alias\":\"SUQ=\",\"description\":" SERIES_TEXT
          ",\"details\":{\"Kapacitor Task Name\":\"m\",\"Level\":\"WARNING\","
          "\"Monitoring Tool\":\"Kapacitor\",\"h\":\"a\"},\"entity\":\"ID\",\"message\":\"ID "
          "WARNING\",\"note\":\"\",\"priority\":\"P3\","
          "\"responders\":[{\"name\":\"t1\",\"type\":\"team\"},{\"type\":\"user\",\"username\":\"r1\"},{\"type\":"
          "\"user\",\"username\":"
          "\"r2\"}]}");
    sends(&kap_handler_opsgenie2, "{}", CONFIG("url", "http://u/alerts"), KAP_LEVEL_OK,
          "http://u/alerts/SUQ=/close?identifierType=alias", NULL, "{\"note\":\"ID OK\"}");
    sends(&kap_handler_opsgenie2, "{}", CONFIG("url", "http://u/alerts", "recovery_action", "notes"), KAP_LEVEL_OK,
          "http://u/alerts/SUQ=/notes?identifierType=alias", NULL, "{\"note\":\"ID OK\"}");
    sends(&kap_handler_opsgenie, "{\"teams-list\":[\"t1\"]}", CONFIG("url", "http://u/alert", "api-key", "k"),
          KAP_LEVEL_CRITICAL, "http://u/alert/", NULL,
          "{\"alias\":\"ID\",\"apiKey\":\"k\",\"description\":" SERIES_TEXT ",\"details\":{\"Level\":\"CRITICAL\","
          "\"Monitoring Tool\":\"Kapacitor\"},\"entity\":\"ID\",\"message\":\"ID "
          "CRITICAL\",\"monitoring_tool\":\"kapacitor\","
          "\"note\":\"\",\"teams\":[\"t1\"]}");
    sends(
        &kap_handler_opsgenie, "{}", CONFIG("recovery_url", "http://u/note", "api-key", "k"), KAP_LEVEL_OK,
        "http://u/note/", NULL,
        "{\"alias\":\"ID\",\"apiKey\":\"k\",\"description\":" SERIES_TEXT ",\"details\":{\"Level\":\"RECOVERY\","
        "\"Monitoring Tool\":\"Kapacitor\"},\"entity\":\"ID\",\"message\":\"ID OK\",\"monitoring_tool\":\"kapacitor\","
        "\"note\":\"ID OK\"}");
    sends(&kap_handler_victorops, "{\"routing-key\":\"rk\"}", CONFIG("url", "http://u", "api-key", "vokey"),
          KAP_LEVEL_OK, "http://u/vokey/rk", NULL,
          "{\"data\":" SERIES_TEXT
          ",\"entity_id\":\"ID\",\"message_type\":\"RECOVERY\",\"monitoring_tool\":\"kapacitor\","
          "\"state_message\":\"ID OK\",\"timestamp\":1}");
}

TEST(operations)
{
    sends(&kap_handler_alerta,
          "{\"resource\":\"res {{ index .Tags \\\"h\\\" }}\",\"event\":\"ev {{ .ID "
          "}}\",\"group\":\"grp\",\"value\":\"{{ index .Fields "
          "\\\"v\\\" }}\",\"service\":[\"s1\",\"s2\"],\"timeout\":300000000000}",
          CONFIG("url", "http://u", "token", "altoken", "environment", "Production", "origin", "golden"),
          KAP_LEVEL_WARNING, "http://u/alert", "Authorization: Bearer altoken",
          "{\"environment\":\"Production\",\"event\":\"ev "
          "ID\",\"group\":\"grp\",\"origin\":\"golden\",\"rawData\":" SERIES ","
          "\"resource\":\"res "
          "a\",\"service\":[\"s1\",\"s2\"],\"severity\":\"warning\",\"tags\":[\"h=a\"],\"text\":\"ID WARNING\","
          "\"timeout\":300,\"value\":\"2\"}");
    sends(&kap_handler_servicenow,
          "{\"node\":\"{{ index .Tags \\\"h\\\" "
          "}}\",\"type\":\"typ\",\"resource\":\"rs\",\"metric_name\":\"mn\",\"message_key\":\"mk {{ .ID }}\"}",
          CONFIG("url", "http://u/em", "source", "Kap"), KAP_LEVEL_WARNING, "http://u/em", NULL,
          "{\"description\":\"ID WARNING\",\"message_key\":\"mk "
          "ID\",\"metric_name\":\"mn\",\"node\":\"a\",\"resource\":\"rs\","
          "\"severity\":\"4\",\"source\":\"Kap\",\"type\":\"typ\"}");
    sends(&kap_handler_bigpanda, "{\"host\":\"h-{{ .ID }}\",\"attributes\":{\"n\":5}}",
          CONFIG("url", "http://u", "token", "t", "app-key", "k"), KAP_LEVEL_CRITICAL, "http://u",
          "Authorization: Bearer t",
          "{\"description\":\"ID "
          "CRITICAL\",\"check\":\"ID\",\"task\":\"task-t:m\",\"timestamp\":1,\"status\":\"critical\",\"app_key\":"
          "\"k\",\"h\":\"a\",\"v\":\"2\",\"host\":\"h-ID\",\"n\":\"5\"}");
    sends(&kap_handler_zenoss, "{\"device\":\"{{ index .Tags \\\"h\\\" }}\",\"customField\":{\"c\":1}}",
          CONFIG("url", "http://u"), KAP_LEVEL_OK, "http://u", NULL,
          "{\"action\":\"EventsRouter\",\"method\":\"add_event\",\"data\":[{\"summary\":\"ID "
          "OK\",\"device\":\"a\",\"component\":\"\","
          "\"severity\":\"Clear\",\"evclasskey\":\"\",\"evclass\":\"\",\"collector\":\"Kapacitor\",\"c\":1}],\"type\":"
          "\"rpc\",\"tid\":1}");
}

/* As the services want it today, where the reference's form is refused. */
TEST(what_is_taken_today)
{
    sends(&kap_handler_discord, "{}", CONFIG("url", "http://u/hook"), KAP_LEVEL_CRITICAL, "http://u/hook?wait=true",
          NULL, "{\"embeds\":[{\"color\":16342867,\"description\":\"ID CRITICAL\"}]}");
    sends(&kap_handler_servicenow, "{}", CONFIG("url", "http://u/api/global/em/jsonv2"), KAP_LEVEL_CRITICAL,
          "http://u/api/global/em/jsonv2", NULL,
          "{\"records\":[{\"description\":\"ID CRITICAL\",\"message_key\":\"ID\",\"metric_name\":\"\",\"node\":\"\","
          "\"resource\":\"\",\"severity\":\"1\",\"source\":\"Kapacitor\",\"type\":\"\"}]}");
    sends(&kap_handler_servicenow, "{}", CONFIG("url", "http://u/api/now/v1/table/em_alert"), KAP_LEVEL_OK,
          "http://u/api/now/v1/table/em_alert", NULL,
          "{\"description\":\"ID OK\",\"message_key\":\"ID\",\"metric_name\":\"\",\"node\":\"\",\"resource\":\"\","
          "\"severity\":\"0\",\"source\":\"Kapacitor\",\"type\":\"\"}");
}

/* Workflows take Adaptive Cards: learn.microsoft.com, "Create incoming webhooks with Workflows for Microsoft Teams". */
TEST(teams_workflow)
{
    static const char card[] =
        "{\"type\":\"message\",\"attachments\":[{\"contentType\":\"application/"
        "vnd.microsoft.card.adaptive\",\"content\":"
        "{\"$schema\":\"http://adaptivecards.io/schemas/"
        "adaptive-card.json\",\"type\":\"AdaptiveCard\",\"version\":\"1.2\","
        "\"body\":[{\"type\":\"TextBlock\",\"text\":\"OK: [ID]\",\"weight\":\"Bolder\",\"wrap\":true},"
        "{\"type\":\"TextBlock\",\"text\":\"ID OK\",\"weight\":\"Default\",\"wrap\":true}]}}]}";
    static const char url[] = "https://prod-1.westeurope.logic.azure.com:443/workflows/x/triggers/manual/paths/invoke";
    sends(&kap_handler_teams, "{}", CONFIG("channel-url", url), KAP_LEVEL_OK, url, NULL, card);
    sends(&kap_handler_teams, "{\"channel-url\":\"http://u\"}", CONFIG("adaptive-card", "true"), KAP_LEVEL_OK,
          "http://u", NULL, card);
}

/* Keys as the stock server reads them from handler files, beside those of its documentation. */
TEST(other_spellings)
{
    sends(&kap_handler_servicenow, "{\"metricname\":\"mn\",\"messagekey\":\"mk\"}", CONFIG("url", "http://u"),
          KAP_LEVEL_CRITICAL, "http://u", NULL,
          "{\"description\":\"ID "
          "CRITICAL\",\"message_key\":\"mk\",\"metric_name\":\"mn\",\"node\":\"\",\"resource\":\"\","
          "\"severity\":\"1\",\"source\":\"Kapacitor\",\"type\":\"\"}");
    sends(&kap_handler_zenoss,
          "{\"eventclasskey\":\"k\",\"eventclass\":\"c\",\"url\":\"http://other\",\"summary\":\"s\"}",
          CONFIG("url", "http://u"), KAP_LEVEL_WARNING, "http://other", NULL,
          "{\"action\":\"EventsRouter\",\"method\":\"add_event\",\"data\":[{\"summary\":\"s\",\"device\":\"\","
          "\"component\":"
          "\"\",\"severity\":\"Warning\",\"evclasskey\":\"k\",\"evclass\":\"c\",\"collector\":\"Kapacitor\"}],\"type\":"
          "\"rpc\",\"tid\":1}");
    struct made m = make(&kap_handler_smtp, "{\"to-field\":[\"{{ .ID }}@x\"]}", NULL);
    kap_arena_free(m.arena);
}

/* A template that does not parse is refused when the handler is defined. */
TEST(bad_templates)
{
    static const struct {
        const struct kap_handler_type *t;
        const char *options;
    } bad[] = {
        { &kap_handler_alerta, "{\"attributes\":{\"a\":\"{{ .ID\"}}" },
        { &kap_handler_alerta, "{\"service\":[\"{{ end }}\"]}" },
        { &kap_handler_bigpanda, "{\"attributes\":{\"a\":\"{{ nope }}\"}}" },
        { &kap_handler_discord, "{\"embed-title\":\"{{ .ID\"}" },
        { &kap_handler_sensu, "{\"source\":\"{{ .ID\"}" },
        { &kap_handler_servicenow, "{\"node\":\"{{ .ID\"}" },
        { &kap_handler_servicenow, "{\"additional_info\":{\"a\":\"{{\"}}" },
        { &kap_handler_smtp, "{\"to-templates\":[\"{{ .ID\"]}" },
        { &kap_handler_zenoss, "{\"summary\":\"{{ .ID\"}" },
        { &kap_handler_zenoss, "{\"customField\":{\"a\":\"{{\"}}" },
    };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        struct kap_error err;
        struct made m = make_unchecked(bad[i].t, bad[i].options, NULL);
        assert_int_not_equal(bad[i].t->check(m.options, &m.env, &err), KAP_OK);
        kap_arena_free(m.arena);
    }
}

/* Of several configurations the handler names one; else the default one is meant. */
TEST(several_configurations)
{
    struct made m = make(&kap_handler_slack, "{}", CONFIG("workspace", "a", "url", "http://a", "default", "false"));
    const struct made other = make(&kap_handler_slack, "{\"workspace\":\"a\"}",
                                   CONFIG("workspace", "b", "url", "http://b"));
    char *both = kap_arena_alloc(m.arena, 2 * kap_handler_slack.config_size);
    memcpy(both, m.config, kap_handler_slack.config_size);
    memcpy(both + kap_handler_slack.config_size, other.config, kap_handler_slack.config_size);
    struct kap_error err;
    struct kap_handler_env env = { .config = both, .nconfigs = 2 };
    assert_int_equal(kap_service_choose(&kap_handler_slack, m.options, &env, &err), KAP_OK);
    assert_ptr_equal(env.config, both + kap_handler_slack.config_size);
    env = (struct kap_handler_env){ .config = both, .nconfigs = 2 };
    assert_int_equal(kap_service_choose(&kap_handler_slack, other.options, &env, &err), KAP_OK);
    assert_ptr_equal(env.config, both);
    struct made none = make(&kap_handler_slack, "{\"workspace\":\"c\"}", NULL);
    env = (struct kap_handler_env){ .config = both, .nconfigs = 2 };
    assert_int_equal(kap_service_choose(&kap_handler_slack, none.options, &env, &err), KAP_ESTATE);
    assert_string_equal(err.msg, "[[slack]] has no workspace \"c\"");
    kap_arena_free(none.arena);
    kap_arena_free(other.arena);
    kap_arena_free(m.arena);
}

static bool is_duration(const struct kap_handler_type *t, const char *option)
{
    for (const struct kap_prop *p = t->props; p->kind != KAP_PROP_END; p++)
        if (p->option && strcmp(p->option, option) == 0)
            return p->kind == KAP_PROP_DURATION;
    return false;
}

/* What the service tests of the API offer fits the handlers' options, but for durations, which are texts there. */
TEST(service_tests)
{
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        assert_true(((*t)->section != NULL) == ((*t)->tests != NULL));
        json_t *options = json_object();
        for (const struct kap_handler_test *o = (*t)->tests; o && o->name; o++) {
            json_t *value = o->value ? json_loads(o->value, JSON_DECODE_ANY, NULL) : NULL;
            assert_true(value || !o->value);
            const char *option = o->sets ? o->sets : o->name;
            if (value && option[0] && option[0] != '.' && !is_duration(*t, option))
                json_object_set(options, option, value);
            json_decref(value);
        }
        KAP_AUTO_FREE char *text = json_dumps(options, 0);
        struct made m = make_unchecked(*t, text, NULL);
        kap_arena_free(m.arena);
        json_decref(options);
    }
}

/* The error names a service that is not enabled, and there is no retry. */
TEST(not_enabled)
{
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        if (!(*t)->section || strcmp((*t)->section, "httppost") == 0)
            continue;
        struct made m = make_unchecked(*t, "{}", NULL);
        struct kap_event *ev = event("ID", KAP_LEVEL_CRITICAL, 2);
        struct kap_error err = { 0 };
        assert_int_equal(kap_handler_attempt(*t, m.options, &m.env, ev, &err), KAP_GIVE_UP);
        assert_string_equal(err.msg, "service is not enabled");
        kap_event_unref(ev);
        kap_arena_free(m.arena);
    }
}

/* Descriptors are complete: every option has a name somewhere, a sentence, and no two are called the same. */
TEST(tables)
{
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        assert_non_null((*t)->doc);
        const int sends = ((*t)->build != NULL) + ((*t)->send != NULL);
        assert_true((*t)->internal ? (*t)->collect != NULL : sends == !(*t)->escalates);
        for (const struct kap_prop *p = (*t)->props; p->kind != KAP_PROP_END; p++) {
            assert_true(p->name || p->option);
            assert_non_null(p->doc);
            for (const struct kap_prop *q = p + 1; q->kind != KAP_PROP_END; q++)
                assert_false(p->name && q->name && strcmp(p->name, q->name) == 0);
        }
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
