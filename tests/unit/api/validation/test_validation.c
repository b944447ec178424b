/* What the validation finds without a server, and what it must leave alone. */
#include "test.h"
#include "api/validation/validation.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "server/registry.h"

#define BY_HOST "stream|from().measurement('m').groupBy('host')"
#define WINDOW "|window().period(1m).every(1m)"
#define ALERT "|alert().topic('t')"
#define HOST_ID ALERT ".id('{{ index .Tags \"host\" }}')"
#define MEMORY "stream|from().measurement('mem').groupBy('host')"
#define TEAM "\"team\" == 'db'"

/* One handler and up to two tasks of the topic t. `checks` has the names of the errors and warnings. */
static void expect_findings(const char *match, const char *first, const char *second, const char *checks)
{
    KAP_AUTO_BUF struct kap_buf found = { 0 };
    json_t *proposal = json_pack("{s:{s:{s:s, s:s, s:s, s:s}}, s:{s:o*, s:o*}, s:[s, s]}", "handlers", "t/h", "topic",
                                 "t", "id", "h", "kind", "slack", "match", match, "tasks", "a",
                                 json_pack("{s:s}", "script", first), "b", json_pack("{s:s}", "script", second),
                                 "complete", "handlers", "schedules");
    assert_non_null(proposal);
    json_t *findings = kap_validate_proposal(&(struct kap_validation_site){ &kap_client_registry }, proposal);
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (!kap_str_is(kap_json_get_str(json_array_get(findings, i), "severity"), "hint"))
            kap_buf_addf(&found, "%s%s", i ? " " : "", kap_json_get_cstr(json_array_get(findings, i), "check"));
    if (!kap_str_is(kap_buf_str(&found), checks))
        fail_msg("%s: %s", json_dumps(proposal, 0), json_dumps(findings, 0));
    json_decref(findings);
    json_decref(proposal);
}

TEST(a_match_that_cannot_work_is_named)
{
    static const char *const wrong[] = { "level() == 'CRITICAL'",
                                         "level() >= \"WARNING\"",
                                         "\"level\" == CRITICAL",
                                         "\"team\" == \"db\"",
                                         "'team' == 'db'",
                                         "taskName() == \"cpu\"",
                                         "level() > CRITICAL",
                                         "level() == WARNING AND level() == CRITICAL",
                                         "\"a\" == 'x' AND changed() AND 'y' == \"a\"",
                                         "\"a\" == 'x' AND !(\"a\" =~ /x/)",
                                         "alertDuration() > 5",
                                         "level()",
                                         "FALSE" };
    static const char *const right[] = { "",
                                         TEAM,
                                         "\"a\" == 'x' OR \"a\" == 'y'",
                                         "\"a\" == 'x' AND \"b\" == 'y'",
                                         "\"used\" > \"limit\"",
                                         "changed()",
                                         "level() == CRITICAL OR level() == OK",
                                         "!isPresent(\"team\")",
                                         "hour(\"time\") > 8",
                                         "alertDuration() > 5m" };
    for (size_t i = 0; i < KAP_COUNT(wrong); i++)
        expect_findings(wrong[i], NULL, NULL, "match");
    for (size_t i = 0; i < KAP_COUNT(right); i++)
        expect_findings(right[i], NULL, NULL, "");
    expect_findings("level() >= WARNING AND " TEAM, NULL, NULL, "no-recovery");
}

TEST(a_tag_that_the_rule_drops_is_named)
{
    expect_findings(TEAM, BY_HOST WINDOW "|mean('v')" ALERT, NULL, "dropped-tag");
    expect_findings(TEAM, BY_HOST WINDOW ALERT, NULL, "dropped-tag");
    expect_findings(TEAM, BY_HOST "|deadman(0.0, 1m).topic('t')", NULL, "dropped-tag");
    expect_findings(TEAM, BY_HOST "|delete().tag('team')" ALERT, NULL, "dropped-tag");
    expect_findings(TEAM, BY_HOST "|groupBy(*).exclude('team')" WINDOW "|sum('v')" ALERT, NULL, "dropped-tag");
    expect_findings("strContains(\"team\", 'db')", "batch|query('SELECT v FROM d.r.m').period(1m).every(1m)" ALERT,
                    NULL, "dropped-tag");
    expect_findings(TEAM, BY_HOST ALERT, NULL, "");
    expect_findings(TEAM, BY_HOST WINDOW "|max('v')" ALERT, NULL, "");
    expect_findings(TEAM, BY_HOST "|groupBy('team')" WINDOW "|mean('v')" ALERT, NULL, "");
    expect_findings(TEAM, BY_HOST WINDOW "|mean('v')|default().tag('team', 'db')" ALERT, NULL, "");
    expect_findings(TEAM " AND taskName() =~ /^other/", BY_HOST WINDOW ALERT, NULL, "");
    expect_findings("\"mean\" > 1.0", BY_HOST WINDOW "|mean('v')" ALERT, NULL, "");
}

TEST(rules_with_the_same_ids_are_named)
{
    expect_findings("", BY_HOST HOST_ID, MEMORY ALERT ".id('{{.Tags.host}}')", "shared-id");
    expect_findings("", BY_HOST ALERT, BY_HOST WINDOW ALERT, "shared-id");
    expect_findings("", BY_HOST HOST_ID "\n" MEMORY HOST_ID, NULL, "shared-id");
    expect_findings("", BY_HOST ".where(lambda: isPresent(\"a\"))" HOST_ID, BY_HOST "|where(lambda: \"b\" > 1)" HOST_ID,
                    "shared-id");
    expect_findings("", BY_HOST ALERT, MEMORY ALERT, "");
    expect_findings("", BY_HOST ALERT ".id('{{ .TaskName }}')", BY_HOST ALERT ".id('{{ .TaskName }}')", "");
    expect_findings("", BY_HOST ".where(lambda: " TEAM ")" HOST_ID, BY_HOST "|where(lambda: \"team\" == 'web')" HOST_ID,
                    "");
}

TEST(unknown_names_in_a_script_are_named)
{
    expect_findings("", BY_HOST "|alert().topic('tt')", NULL, "no-handler");
    expect_findings("", BY_HOST "|alert().onCall('ops')", NULL, "unknown-name");
    expect_findings("", BY_HOST "|alert().kafka().kafkaTopic('k')", NULL, "");
    expect_findings("", BY_HOST "|influxDBOut().precision('x')", NULL, "script");
    expect_findings("", BY_HOST "|alert().post()", NULL, "invalid");
    expect_findings("", BY_HOST "|alert().post().endpoint('of-the-server').kafka().cluster('c').kafkaTopic('k')", NULL,
                    "");
    expect_findings("", BY_HOST "|influxDBOut().precision('sec')", BY_HOST "|influxDBOut().precision('s')", "script");
    expect_findings("", "batch|query('SELECT v FROM d.r.m').period(1m).cron('x')|log()", NULL, "script");
}

TEST(a_topic_that_is_lost_behind_mqtt_is_named)
{
    expect_findings("", BY_HOST "|alert().mqtt('').topic('t')", NULL, "invalid");
    expect_findings("", BY_HOST "|alert().mqtt('').topic('schedule:db')", NULL, "invalid");
    expect_findings("", BY_HOST "|alert().mqtt('site/a').topic('site/b')", NULL, "invalid");
    expect_findings("", BY_HOST "|alert().mqtt('').topic('unhandled')", NULL, "");
    expect_findings("", BY_HOST "|alert().topic('t').mqtt('t').topic('t')", NULL, "");
    expect_findings("", BY_HOST "|alert().topic('t').mqtt('site/a').mqtt('site/b')", NULL, "");
}

#define READS(condition) ALERT ".warn(lambda: " condition ")"

TEST(a_field_that_a_node_has_replaced_is_named)
{
    static const char *const wrong[] = {
        BY_HOST WINDOW "|mean('v')" READS("\"v\" < 10"),
        BY_HOST WINDOW "|mean('v').as('m')|log()" READS("\"mean\" < 10"),
        BY_HOST WINDOW "|max('v')" READS("abs(\"v\") > 1.0"),
        BY_HOST WINDOW "|sum('v')|where(lambda: \"w\" > 1)|log()",
        BY_HOST "|eval(lambda: \"v\" * 2.0).as('twice')" READS("\"v\" > 1"),
    };
    static const char *const right[] = {
        BY_HOST WINDOW "|mean('v')" READS("\"mean\" < 10 AND \"host\" == 'a' AND hour(\"time\") > 8"),
        BY_HOST WINDOW "|mean('v').as('v')" READS("\"v\" < 10"),
        BY_HOST WINDOW "|max('v')" READS("\"w\" > 1"),
        BY_HOST WINDOW "|mean('v')|default().field('v', 1.0)" READS("\"v\" < 10"),
        BY_HOST WINDOW "|mean('v')|stateCount(lambda: \"mean\" > 1)" READS("\"state_count\" > 2"),
        BY_HOST WINDOW "|mean('v')|derivative('mean')" READS("\"mean\" > 2"),
        BY_HOST WINDOW "|mean('v')" READS("isPresent(\"v\") AND \"v\" > 1"),
        BY_HOST "|eval(lambda: \"v\" * 2.0).as('twice').keep()" READS("\"v\" > 1"),
    };
    for (size_t i = 0; i < KAP_COUNT(wrong); i++)
        expect_findings("", wrong[i], NULL, "invalid");
    for (size_t i = 0; i < KAP_COUNT(right); i++)
        expect_findings("", right[i], NULL, "");
}

TEST(severity_is_not_the_level_and_an_address_needs_its_at_sign)
{
    expect_findings("\"severity\" =~ /warning|critical/", BY_HOST WINDOW ALERT, NULL, "match");
    expect_findings("\"severity\" == 'emerg'", BY_HOST WINDOW ALERT, NULL, "dropped-tag");
    expect_findings("\"severity\" == 'critical'", BY_HOST "|groupBy('severity')" WINDOW ALERT, NULL, "");
    expect_findings("", BY_HOST ALERT ".email('a@example.org, ben.example.org')", NULL, "invalid");
    expect_findings("", BY_HOST ALERT ".email('root', 'A. B <a@example.org>', '{{ .Tags.owner }}')", NULL, "");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
