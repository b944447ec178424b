/* The difference of a definition shows what changed, and no secrets. */
#include "test.h"

#include "server/audit/difference.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"

#include <jansson.h>

static struct kap_config *config;

static void check(enum kap_definition_kind kind, const char *id, const char *before, const char *after,
                  const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_audit_write_difference(config, kind, kap_str(id), kap_str(before), kap_str(after), &out);
    assert_string_equal(out.n ? out.p : "", wanted);
}

TEST(a_task)
{
    const char *before =
        "{\"id\":\"a\",\"script\":\"stream\\n    |from()\\n    |log()\\n\",\"status\":\"enabled\",\"modified\":1}";
    check(KAP_DEFINITION_TASK, "a", before, before, "");
    check(KAP_DEFINITION_TASK, "a", before,
          "{\"id\":\"a\",\"script\":\"stream\\n    |from()\\n    |log()\\n\",\"status\":\"disabled\",\"modified\":2}",
          "status: enabled -> disabled\n");
    check(KAP_DEFINITION_TASK, "a", before,
          "{\"id\":\"a\",\"script\":\"stream\\n    |from()\\n    |alert()\\n        "
          ".alerta().token('xoxb-1')\\n\",\"status\":"
          "\"enabled\"}",
          "script:\n        |from()\n  -     |log()\n  +     |alert()\n  +         .alerta().token('***')\n");
}

TEST(secrets)
{
    check(KAP_DEFINITION_CONFIG, "slack/", "",
          "{\"options\":{\"channel\":\"#ops\",\"url\":\"https://hooks.slack.com/services/T024BE7LD/B1/x1\"}}",
          "channel: (none) -> #ops\nurl: ***\n");
    check(KAP_DEFINITION_HANDLER, "cpu/post",
          "{\"kind\":\"post\",\"options\":{\"url\":\"http://a/x?key=1\",\"routing-key\":\"R1\"}}",
          "{\"kind\":\"post\",\"options\":{\"url\":\"http://u:p@b/x\",\"routing-key\":\"R2\"}}",
          "url: http://a/x?*** -> http://b/x\nrouting-key: *** -> ***\n");
    check(KAP_DEFINITION_USER, "ann", "{\"admin\":false,\"permissions\":1,\"hash\":\"$2b$1\"}",
          "{\"admin\":false,\"permissions\":4,\"hash\":\"$2b$2\"}",
          "permissions: api -> write_points\npassword: ***\n");
}

TEST(an_option_may_be_named_like_bookkeeping)
{
    check(KAP_DEFINITION_HANDLER, "cpu/sum", "{\"id\":\"sum\",\"kind\":\"aggregate\",\"options\":{\"id\":\"a\"}}",
          "{\"id\":\"sum\",\"kind\":\"aggregate\",\"options\":{\"id\":\"b\"}}", "id: a -> b\n");
}

/* Takes the definition. When it is created or deleted, the word "plain" is shown and "marker" is not. */
static void check_hidden(enum kap_definition_kind kind, const char *id, json_t *definition)
{
    KAP_AUTO_FREE char *text = json_dumps(definition, 0);
    json_decref(definition);
    for (int deletes = 0; deletes < 2; deletes++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        kap_audit_write_difference(config, kind, kap_str(id), kap_str(deletes ? text : ""),
                                   kap_str(deletes ? "" : text), &out);
        if (!out.n || strstr(out.p, "marker") || !strstr(out.p, "plain"))
            fail_msg("%s gives %s", text, out.p);
    }
}

static void check_script(const char *script)
{
    check_hidden(KAP_DEFINITION_TASK, "t", json_pack("{s:s}", "script", script));
}

static json_t *option_of(const struct kap_prop *p)
{
    const char *form = p->kind == KAP_PROP_CALL     ? "{s:s, s:{s:s}}"
                       : p->kind == KAP_PROP_STRING ? "{s:s, s:s}"
                                                    : "{s:s, s:[s]}";
    return json_pack(form, "other", "plain", p->option, p->kind == KAP_PROP_CALL ? "name" : "marker", "marker");
}

TEST(each_marked_option_is_hidden_wherever_it_is_set)
{
    size_t n = 0;
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        for (const struct kap_prop *p = (*t)->props; p && p->kind != KAP_PROP_END; p++) {
            if (!kap_prop_is_hidden(p))
                continue;
            n++;
            KAP_AUTO_FREE char *script = kap_asprintf("stream|from()|alert().id('plain').%s().%s(%s'marker')",
                                                      (*t)->method, p->name ? p->name : "",
                                                      p->kind == KAP_PROP_CALL ? "'name', " : "");
            if (p->name)
                check_script(script);
            if (!p->option)
                continue;
            check_hidden(KAP_DEFINITION_HANDLER, "t/h",
                         json_pack("{s:s, s:o}", "kind", (*t)->kind, "options", option_of(p)));
            check_hidden(KAP_DEFINITION_ON_CALL, "person/p",
                         json_pack("{s:[{s:s, s:o}]}", "contacts", "KIND", (*t)->kind, "Options", option_of(p)));
        }
        KAP_AUTO_FREE char *section = kap_asprintf("%s/", (*t)->section ? (*t)->section : (*t)->kind);
        for (const struct kap_prop *p = (*t)->config_props; p && p->kind != KAP_PROP_END; p++)
            if (kap_prop_is_hidden(p))
                check_hidden(KAP_DEFINITION_CONFIG, section, json_pack("{s:o}", "options", option_of(p)));
    }
    assert_true(n > 10);
}

TEST(secrets_of_scripts)
{
    check_script("stream\n|from()\n|alert()\n.post('http://plain/')\n.header(\n'X',\n'Bearer marker')");
    check_script("stream|from()|httpPost().header('plain', 'marker')");
    check_script("stream|from()|alert().exec('/bin/plain', '--password', 'marker')");
    check_script("var all = ['x', 'marker']\nstream|from()|alert().id('plain').exec(all)");
    check_script(
        "var a = 'marker'\r\nvar b = 'marker' + a\r\nstream|from()|alert().id('plain').pagerDuty2().routingKey(b)");
    check_script("var k = \'\'\'marker\nmarker\'\'\'\nstream|from()|alert().victorOps().routingKey(k)\n.id('plain')");
    check_script("stream|from()|alert().topic('plain').ntfy().Topic('marker')");
    check_script("var a = stream|from()|alert().id('plain').ntfy()\na.topic('marker')");
    check_script("plain| |from('marker')\n'marker");
    check_hidden(KAP_DEFINITION_TASK, "t",
                 json_pack("{s:s, s:{s:{s:s}, s:{s:s}}}", "script",
                           "var k string\nvar n string\nstream|from()|alert().id(n).pagerDuty2().routingKey(k)", "vars",
                           "k", "value", "marker", "n", "value", "plain"));
}

TEST(a_changed_secret_is_a_change)
{
    check(KAP_DEFINITION_TASK, "a", "{\"script\":\"stream|from()|alert()\\n.ntfy().topic('a')\\n\"}",
          "{\"script\":\"stream|from()|alert()\\n.ntfy().topic('b')\\n\"}",
          "script:\n    stream|from()|alert()\n  - .ntfy().topic('***')\n  + .ntfy().topic('***')\n");
}

TEST(the_url_of_a_calendar)
{
    check_hidden(KAP_DEFINITION_ON_CALL, "schedule/s",
                 json_pack("{s:s}", "calendar", "https://u:marker@plain/marker/a.ics?marker"));
}

static int load(void **state)
{
    static const char *const env[] = { NULL };
    const struct kap_config_args args = { .path = "/dev/null", .env = env, .handlers = kap_handler_types };
    struct kap_error err;
    OK(kap_config_load(&args, &config, &err), &err);
    return 0;
}

static int unload(void **state)
{
    kap_config_free(config);
    return 0;
}

int main(void)
{
    return run_all_tests(load, unload);
}
