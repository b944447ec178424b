/* Silences in the store: what an older version has left there, and how many there may be. */
#include "config/definitions/silences.h"

#include "alerts/state/sample.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "test.h"

static void take_line(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                      const struct kap_kv *kvs, struct kap_str line)
{
    if (level == KAP_LOG_WARN)
        kap_buf_add(ctx, line);
}

static void take_id(void *ctx, const struct kap_silence *s)
{
    kap_buf_add(ctx, s->id);
}

TEST(a_stored_one_that_holds_for_nearly_all_holds_on_with_a_warning)
{
    struct kap_definitions *store = kap_definitions_memory_new();
    struct kap_silences *all = kap_silences_new();
    struct kap_stored_silences *silences;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf warned = { 0 };
    OK(kap_definitions_put(
           store, KAP_DEFINITION_SILENCE, KAP_STR("wide"),
           KAP_STR(
               "{\"id\":\"wide\",\"matchers\":[{\"name\":\"team\",\"value\":\".*\",\"isRegex\":true,\"isEqual\":true}],"
               "\"author\":\"ann\",\"created\":\"2020-01-01T00:00:00Z\",\"expires\":\"2200-01-01T00:00:00Z\"}"),
           &err),
       &err);
    OK(kap_definitions_put(
           store, KAP_DEFINITION_SILENCE, KAP_STR("works"),
           KAP_STR("{\"id\":\"works\",\"tags\":{\"host\":\"db1\"},\"expires\":\"2200-01-01T00:00:00Z\"}"), &err),
       &err);
    const int log = kap_log_subscribe(take_line, &warned);
    OK(kap_stored_silences_new(store, all, &silences, &err), &err);
    kap_log_unsubscribe(log);
    assert_non_null(strstr(warned.p, "silence=wide"));
    assert_null(strstr(warned.p, "silence=works"));
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_WARNING);
    KAP_AUTO_BUF struct kap_buf holding = { 0 };
    kap_silences_each_matching(all, ev, NULL, kap_clock_wall(&kap_clock_system), take_id, &holding);
    STR_EQ(kap_buf_str(&holding), "wide");
    kap_event_unref(ev);
    kap_stored_silences_free(silences);
    kap_silences_free(all);
    kap_definitions_memory_free(store);
}

/* Ignoring the unknown condition of the second silence would make it mute more than its author has said. */
TEST(a_silence_of_a_later_release_applies_unless_it_has_an_unknown_condition)
{
    struct kap_definitions *store = kap_definitions_memory_new();
    struct kap_silences *all = kap_silences_new();
    struct kap_stored_silences *silences;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf ids = { 0 };
    const struct kap_str described = KAP_STR("{\"id\":\"described\",\"topic\":\"t\",\"about\":{\"ticket\":7},"
                                             "\"expires\":\"2200-01-01T00:00:00Z\"}");
    const struct kap_str narrowed = KAP_STR("{\"id\":\"narrowed\",\"topic\":\"t\",\"about\":{},\"except\":\"db1\","
                                            "\"expires\":\"2200-01-01T00:00:00Z\"}");
    OK(kap_definitions_put(store, KAP_DEFINITION_SILENCE, KAP_STR("described"), described, &err), &err);
    OK(kap_stored_silences_new(store, all, &silences, &err), &err);
    kap_definitions_changed(store, KAP_DEFINITION_SILENCE, KAP_STR("narrowed"), &narrowed, KAP_CHANGED_ELSEWHERE);
    kap_silences_each(all, take_id, &ids);
    STR_EQ(kap_buf_str(&ids), "described");
    /* A change that is made on this member is read strictly. */
    assert_int_equal(kap_definitions_put(store, KAP_DEFINITION_SILENCE, KAP_STR("described"), described, &err),
                     KAP_EINVAL);
    kap_stored_silences_free(silences);
    kap_silences_free(all);
    kap_definitions_memory_free(store);
}

static enum kap_status put(struct kap_stored_silences *to, const char *id, int64_t now_ns, int64_t expires_ns)
{
    struct kap_silence s;
    struct kap_error err;
    json_t *json = json_pack("{ssssss}", "id", id, "topic", "t", "duration", "1h");
    OK(kap_silence_make(json, now_ns, &s, &err), &err);
    json_decref(json);
    s.expires_ns = expires_ns;
    return kap_stored_silences_put(to, &s, now_ns, &err);
}

TEST(one_that_outlasts_the_clock_can_be_stored)
{
    struct kap_definitions *store = kap_definitions_memory_new();
    struct kap_silences *all = kap_silences_new();
    struct kap_stored_silences *silences;
    struct kap_silence s;
    struct kap_error err;
    const int64_t now_ns = 1800000000 * KAP_S;
    json_t *json = json_pack("{ssss}", "topic", "t", "duration", "15000w");
    OK(kap_stored_silences_new(store, all, &silences, &err), &err);
    OK(kap_silence_make(json, now_ns, &s, &err), &err);
    json_decref(json);
    OK(kap_stored_silences_put(silences, &s, now_ns, &err), &err);
    assert_int_equal(kap_silences_len(all), 1);
    kap_stored_silences_free(silences);
    kap_silences_free(all);
    kap_definitions_memory_free(store);
}

TEST(ended_ones_make_room)
{
    struct kap_definitions *store = kap_definitions_memory_new();
    struct kap_silences *all = kap_silences_new();
    struct kap_stored_silences *silences;
    struct kap_error err;
    const int64_t now_ns = 1000 * KAP_S;
    char id[16];
    OK(kap_stored_silences_new(store, all, &silences, &err), &err);
    for (int i = 0; i < 10; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(put(silences, id, now_ns, now_ns - 1), KAP_OK);
    }
    for (int i = 10; i < KAP_SILENCES_MAX; i++) { /* These are only in memory, which is quicker. */
        struct kap_silence s;
        snprintf(id, sizeof id, "%d", i);
        json_t *json = json_pack("{ssssss}", "id", id, "topic", "t", "duration", "1h");
        OK(kap_silence_make(json, now_ns, &s, &err), &err);
        json_decref(json);
        s.expires_ns = now_ns + KAP_HOUR;
        kap_silences_put(all, &s);
    }
    assert_int_equal(put(silences, "new", now_ns, now_ns + KAP_HOUR), KAP_OK);
    assert_int_equal(kap_silences_len(all), KAP_SILENCES_MAX - 9);
    for (int i = 0; i < 9; i++) {
        snprintf(id, sizeof id, "more%d", i);
        assert_int_equal(put(silences, id, now_ns, now_ns + KAP_HOUR), KAP_OK);
    }
    assert_int_equal(put(silences, "too many", now_ns, now_ns + KAP_HOUR), KAP_ELIMIT);
    assert_int_equal(put(silences, "new", now_ns, now_ns), KAP_OK); /* one that is there may end */
    struct kap_silence taken;
    json_auto_t *json = json_pack("{ssssss}", "id", "taken", "topic", "t", "duration", "1h");
    OK(kap_silence_make(json, now_ns, &taken, &err), &err);
    taken.is_acknowledgement = true;
    assert_int_equal(put(silences, "last", now_ns + 1, now_ns + KAP_HOUR), KAP_OK);
    assert_int_equal(kap_silences_len(all), KAP_SILENCES_MAX);
    OK(kap_stored_silences_put(silences, &taken, now_ns, &err), &err);
    kap_stored_silences_free(silences);
    kap_silences_free(all);
    kap_definitions_memory_free(store);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
