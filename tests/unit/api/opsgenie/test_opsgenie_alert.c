/* How the body of Opsgenie's request to create an alert is read. tests/e2e/test_senders.py has real senders. */
#include "test.h"

#include "api/opsgenie/opsgenie_alert.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"

static enum kap_level read_level(const char *members)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    json_auto_t *body = json_loads(kap_arena_printf(arena, "{\"message\": \"m\", %s}", members), 0, NULL);
    struct kap_opsgenie_alert request;
    struct kap_error err;
    OK(kap_opsgenie_read_alert(body, NULL, arena, &request, &err), &err);
    json_decref(request.alert.labels);
    return request.alert.level;
}

TEST(only_a_low_priority_or_severity_makes_an_alert_less_than_critical)
{
    assert_int_equal(read_level("\"alias\": \"a\""), KAP_LEVEL_CRITICAL);
    assert_int_equal(read_level("\"priority\": \"P3\""), KAP_LEVEL_CRITICAL);
    assert_int_equal(read_level("\"priority\": \"urgent\""), KAP_LEVEL_CRITICAL);
    assert_int_equal(read_level("\"priority\": \"P2\", \"details\": {\"severity\": \"info\"}"), KAP_LEVEL_CRITICAL);
    assert_int_equal(read_level("\"details\": {\"severity\": \"warning\"}"), KAP_LEVEL_WARNING);
    assert_int_equal(read_level("\"details\": {\"severity\": \"info\", \"Level\": \"WARNING\"}"), KAP_LEVEL_WARNING);
    assert_int_equal(read_level("\"priority\": \" p4 \""), KAP_LEVEL_WARNING);
    assert_int_equal(read_level("\"priority\": \"P5\""), KAP_LEVEL_INFO);
}

TEST(a_tag_adds_a_label_but_replaces_none_and_lowers_no_level)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    json_auto_t *body = json_pack("{s:s, s:{s:s}, s:[s, s, s, s, s, s, s, s, s]}", "message", "m", "details", "team",
                                  "db", "tags", "team:web", "instance:db2:9100", "instance:db3", "severity:info",
                                  "alertname:Disk", "Level:INFO", "night", "empty:", "see also:x");
    struct kap_opsgenie_alert request;
    struct kap_error err;
    OK(kap_opsgenie_read_alert(body, NULL, arena, &request, &err), &err);
    json_auto_t *labels = request.alert.labels;
    assert_int_equal(json_object_del(labels, "tags"), 0);
    KAP_AUTO_FREE char *text = json_dumps(labels, JSON_SORT_KEYS);
    assert_string_equal(text, "{\"Level\": \"INFO\", \"instance\": \"db2:9100\", \"team\": \"db\"}");
    assert_int_equal(request.alert.level, KAP_LEVEL_CRITICAL);
    STR_EQ(request.alert.name, "Opsgenie");
}

TEST(long_aliases_that_begin_alike_are_different_alerts)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_str first = kap_opsgenie_make_key(kap_str(kap_arena_printf(arena, "%0900d", 1)), arena);
    const struct kap_str second = kap_opsgenie_make_key(kap_str(kap_arena_printf(arena, "%0900d", 2)), arena);
    assert_false(kap_str_eq(first, second));
    assert_in_range(first.n, 512, 600);
}

static const char *const members[] = { "alias",  "description", "priority", "responders", "teams",    "details",
                                       "entity", "source",      "tags",     "name",       "alertname" };

/* Returns a new JSON value of any type, with up to `depth` levels of lists and objects. */
static json_t *make_value(struct kap_random *r, int depth)
{
    static const char *const texts[] = { "", " ", "P5", "db", "\xc3\xa4\xc3\xa4", "<b>&\"" };
    const uint64_t kind = kap_random_below(r, depth ? 7 : 5);
    if (kind < 2)
        return json_string(texts[kap_random_below(r, KAP_COUNT(texts))]);
    if (kind < 5)
        return kind == 2 ? json_sprintf("%02000d", 1) : kind == 3 ? json_real(0.1) : json_null();
    json_t *container = kind == 5 ? json_array() : json_object();
    for (size_t n = kap_random_below(r, 2) ? 3 : 60; n; n--)
        if (json_is_array(container))
            json_array_append_new(container, make_value(r, n < 3 ? depth - 1 : 0));
        else
            json_object_set_new(container, members[kap_random_below(r, KAP_COUNT(members))], make_value(r, 0));
    return container;
}

TEST(any_body_with_a_message_gives_an_open_alert_within_the_limits)
{
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 300; i++) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
        json_auto_t *body = json_pack("{s:s}", "message", " The disk is full ");
        struct kap_opsgenie_alert request;
        struct kap_error err;
        for (size_t k = 0; k < KAP_COUNT(members); k++)
            json_object_set_new(body, members[k], make_value(&r, 2));
        OK(kap_opsgenie_read_alert(body, NULL, arena, &request, &err), &err);
        request.alert.topic = KAP_STR("t");
        struct kap_event *ev = kap_open_ended_event_new(&request.alert);
        STR_EQ(ev->message, "The disk is full");
        assert_int_not_equal(ev->level, KAP_LEVEL_OK);
        assert_in_range(request.nresponders, 0, KAP_OPSGENIE_RESPONDERS_MAX);
        assert_in_range(ev->id.n, 1, 600);
        for (uint32_t k = 0; k < ev->tags->n; k++)
            assert_in_range(ev->tags->v[k].val.n, 1, 1000);
        kap_event_unref(ev);
        json_decref(request.alert.labels);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
