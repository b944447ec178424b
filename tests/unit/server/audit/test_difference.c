/* The difference of a definition shows what changed, and no secrets. */
#include "test.h"

#include "server/audit/difference.h"
#include "base/mem.h"
#include "alerts/handlers/handlers.h"

static struct kap_config *config;

static void check(enum kap_definition_kind kind, const char *id, const char *before, const char *after,
                  const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_audit_difference(config, kind, kap_str(id), kap_str(before), kap_str(after), &out);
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
          ".slack().token('xoxb-1')\\n\",\"status\":"
          "\"enabled\"}",
          "script:\n        |from()\n  -     |log()\n  +     |alert()\n  +         .slack().token('***')\n");
}

TEST(secrets)
{
    check(KAP_DEFINITION_CONFIG, "slack/", "",
          "{\"options\":{\"channel\":\"#ops\",\"url\":\"https://hooks.slack.com/services/T024BE7LD/B1/x1\"}}",
          "channel: (none) -> #ops\nurl: ***\n");
    check(KAP_DEFINITION_HANDLER, "cpu/post",
          "{\"topic\":\"cpu\",\"options\":{\"url\":\"http://a/x?key=1\",\"routing-key\":\"R1\"}}",
          "{\"topic\":\"cpu\",\"options\":{\"url\":\"http://u:p@b/x\",\"routing-key\":\"R2\"}}",
          "url: http://a/x?*** -> http://b/x\nrouting-key: *** -> ***\n");
    check(KAP_DEFINITION_USER, "ann", "{\"admin\":false,\"permissions\":1,\"hash\":\"$2b$1\"}",
          "{\"admin\":false,\"permissions\":4,\"hash\":\"$2b$2\"}",
          "permissions: api -> write_points\npassword: ***\n");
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
    const struct CMUnitTest tests[] = { cmocka_unit_test(a_task), cmocka_unit_test(secrets) };
    return cmocka_run_group_tests(tests, load, unload);
}
