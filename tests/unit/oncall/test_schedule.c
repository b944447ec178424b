/* Who is on call, for each minute around the changes of summer time. */
#include "soak.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "oncall/migrate.h"
#include "oncall/read.h"
#include "oncall/schedule.h"

#include <stdio.h>

static struct kap_schedule *schedule_of(const char *text)
{
    struct kap_schedule *s;
    struct kap_error err;
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    OK(kap_schedule_read(json, &s, &err), &err);
    json_decref(json);
    return s;
}

static int64_t at(const char *text)
{
    int64_t ns;
    struct kap_error err;
    OK(kap_time_parse_rfc3339(kap_str(text), &ns, &err), &err);
    return ns;
}

static const struct kap_duties none;

static const char *who_with(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                            int64_t time_ns)
{
    static char text[256];
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    const size_t n = kap_schedule_at(s, calendar, overrides, time_ns, people);
    text[0] = '\0';
    for (size_t i = 0; i < n; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s%.*s", i ? "," : "", KAP_STR_ARG(people[i]));
    return text;
}

static const char *who(const struct kap_schedule *s, const char *time)
{
    return who_with(s, none, none, at(time));
}

/* Walks through all minutes, and lets the next person begin when the clocks first show the time of a change. */
static void check_each_minute(const char *zone, const char *change, int minute, const char *from, const char *to)
{
    static const char *const people[] = { "ann", "ben", "cho" };
    KAP_AUTO_FREE char *text = kap_asprintf("{\"id\":\"s\",\"zone\":\"%s\",\"rotations\":[{\"people\":[\"ann\",\"ben\","
                                            "\"cho\"],\"change\":\"%s\",\"from\":\"%.10s\"}]}",
                                            zone, change, from);
    struct kap_schedule *s = schedule_of(text);
    const int64_t first = at(from) / (24 * KAP_HOUR);
    const bool begins_on_change = s->rotations[0].changes[0].days >> kap_civil(at(from)).weekday & 1;
    int64_t begun = begins_on_change ? -1 : first, next_ns = 0;
    size_t turn = 0, changes = 0;
    const char *before = "";
    for (int64_t t = at(from); t < at(to); t += KAP_MINUTE) {
        const int64_t local_ns = t + kap_tz_ahead_s(s->tz, t) * KAP_S;
        const struct kap_civil c = kap_civil(local_ns);
        const int64_t day = local_ns / (24 * KAP_HOUR);
        const bool is_day = s->rotations[0].changes[0].days >> c.weekday & 1;
        if (is_day && c.hour * 60 + c.minute >= minute && day > begun && day >= first) {
            turn += begun >= 0;
            begun = day;
        }
        if (begun < 0 || day < first)
            continue;
        const char *now = who_with(s, none, none, t);
        if (strcmp(now, people[turn % 3]) != 0)
            fail_msg("%s, %s: %s is on call at day %d %02d:%02d, not %s", zone, change, now, c.day, c.hour, c.minute,
                     people[turn % 3]);
        /* the times at which somebody else may begin are all known before */
        if (strcmp(before, people[turn % 3]) != 0) {
            assert_true(next_ns == 0 || next_ns == t);
            before = people[turn % 3];
            changes++;
        }
        if (next_ns <= t)
            next_ns = kap_schedule_next_change(s, none, none, t);
        while (next_ns < at(to) && strcmp(who_with(s, none, none, next_ns), before) == 0)
            next_ns = kap_schedule_next_change(s, none, none, next_ns);
    }
    assert_true(changes > 3);
    kap_schedule_free(s);
}

TEST(each_minute_around_the_changes_of_summer_time)
{
    static const char *const changes[] = { "sun 02:00", "02:30", "mon,thu 00:00", "mon 09:00", "sat-tue 23:59" };
    static const int minutes[] = { 120, 150, 0, 540, 1439 };
    for (size_t i = 0; i < short_or_long(2, KAP_COUNT(changes)); i++) {
        check_each_minute("Europe/Berlin", changes[i], minutes[i], "2027-03-05T00:00:00Z", "2027-04-10T00:00:00Z");
        check_each_minute("Europe/Berlin", changes[i], minutes[i], "2027-10-08T00:00:00Z", "2027-11-20T00:00:00Z");
        check_each_minute("America/New_York", changes[i], minutes[i], "2027-02-20T00:00:00Z", "2027-04-01T00:00:00Z");
        check_each_minute("America/New_York", changes[i], minutes[i], "2027-10-20T00:00:00Z", "2027-12-01T00:00:00Z");
        check_each_minute("Australia/Lord_Howe", changes[i], minutes[i], "2027-03-15T00:00:00Z",
                          "2027-04-25T00:00:00Z");
        check_each_minute("Australia/Lord_Howe", changes[i], minutes[i], "2027-09-15T00:00:00Z",
                          "2027-10-25T00:00:00Z");
    }
}

TEST(the_last_rotation_that_applies_counts)
{
    struct kap_schedule *s = schedule_of(
        "{\"schedule\":\"db\",\"zone\":\"Europe/Berlin\",\"rotations\":[{\"people\":[\"ann\",\"ben\"],\"change\":\"mon "
        "09:00\",\"from\":\"2027-01-04\",\"every\":2},{\"people\":[\"dan\"],\"hours\":\"mon-fri 09:00-17:00\"}]}");
    assert_string_equal(who(s, "2027-01-04T07:59:00Z"), "");
    assert_string_equal(who(s, "2027-01-04T08:00:00Z"), "dan"); /* it is 09:00 in Berlin */
    assert_string_equal(who(s, "2027-01-04T16:00:00Z"), "ann");
    assert_string_equal(who(s, "2027-01-16T12:00:00Z"), "ann"); /* two weeks each */
    assert_string_equal(who(s, "2027-01-23T12:00:00Z"), "ben");
    assert_string_equal(who(s, "2027-02-06T12:00:00Z"), "ann");

    const struct kap_duty eva = { KAP_STR("eva"), at("2027-01-04T18:00:00Z"), at("2027-01-04T20:00:00Z"), 0 };
    const struct kap_duty entries[] = { { KAP_STR("fay"), at("2027-01-04T19:00:00Z"), at("2027-01-05T20:00:00Z"), 1 },
                                        { KAP_STR("gil"), at("2027-01-04T19:00:00Z"), at("2027-01-05T20:00:00Z"), 1 },
                                        { KAP_STR("hal"), at("2027-01-04T19:00:00Z"), at("2027-01-05T20:00:00Z"), 0 } };
    const struct kap_duties overrides = { &eva, 1 }, calendar = { entries, 3 };
    assert_string_equal(who_with(s, calendar, overrides, at("2027-01-04T17:59:00Z")), "ann");
    assert_string_equal(who_with(s, calendar, overrides, at("2027-01-04T19:30:00Z")), "eva");
    assert_string_equal(who_with(s, calendar, overrides, at("2027-01-04T20:00:00Z")), "fay,gil");
    kap_schedule_free(s);
}

TEST(an_absence_yields_only_to_a_later_override_of_its_person)
{
    struct kap_schedule *s = schedule_of("{\"id\":\"s\",\"rotations\":[{\"people\":\"Ann\"}]}");
    const int64_t from_ns = at("2027-01-04T00:00:00Z"), to_ns = at("2027-01-05T00:00:00Z");
    const struct kap_duty takes = { KAP_STR("ann"), from_ns, to_ns }, covers = { KAP_STR("ben"), from_ns, to_ns };
    const struct kap_duty away = { KAP_STR("ann"), from_ns, to_ns, .is_away = true };
    const struct kap_duty namesake = { KAP_STR("ann"), from_ns, to_ns, .is_away = true, .has_namesake = true };
    const struct kap_duty list[] = { takes, away, takes }, covered[] = { away, covers };
    assert_string_equal(who_with(s, none, (struct kap_duties){ &away, 1 }, from_ns), "");
    assert_string_equal(who_with(s, none, (struct kap_duties){ &away, 1 }, to_ns), "Ann");
    assert_string_equal(who_with(s, none, (struct kap_duties){ &namesake, 1 }, from_ns), "Ann");
    assert_string_equal(who_with(s, none, (struct kap_duties){ list, 2 }, from_ns), "");
    assert_string_equal(who_with(s, none, (struct kap_duties){ list, 3 }, from_ns), "ann");
    assert_true(kap_schedule_is_away((struct kap_duties){ covered, 2 }, KAP_STR("ann"), from_ns));
    kap_schedule_free(s);
}

TEST(several_changes_and_hours)
{
    struct kap_schedule *s = schedule_of("{\"id\":\"s\",\"rotations\":[{\"people\":[\"ann\",\"ben\",\"cho\"],\"from\":"
                                         "\"2027-01-04\",\"change\":[\"21:00\",\"09:00\",\"mon 09:00\"]},{\"people\":"
                                         "\"dan\",\"hours\":[\"sat 10:00-12:00, 14:00-15:00\",\"sun 23:00-01:00\"]}]}");
    static const char *const wanted[][2] = {
        { "2027-01-04T08:59:00Z", "" },    { "2027-01-04T09:00:00Z", "ann" }, { "2027-01-04T21:00:00Z", "ben" },
        { "2027-01-05T08:59:00Z", "ben" }, { "2027-01-05T09:00:00Z", "cho" }, { "2027-01-05T21:00:00Z", "ann" },
        { "2027-01-09T11:00:00Z", "dan" }, { "2027-01-09T13:00:00Z", "ben" }, { "2027-01-09T14:30:00Z", "dan" },
        { "2027-01-11T00:30:00Z", "dan" }, { "2027-01-11T09:00:00Z", "cho" }, { "2027-01-12T14:30:00Z", "ben" },
    };
    for (size_t i = 0; i < KAP_COUNT(wanted); i++)
        assert_string_equal(who(s, wanted[i][0]), wanted[i][1]);
    assert_int_equal(kap_schedule_next_change(s, none, none, at("2027-01-09T15:00:00Z")), at("2027-01-09T21:00:00Z"));
    kap_schedule_free(s);
}

TEST(stored_texts_that_are_refused_now_keep_their_meaning)
{
    json_t *json = json_loads("{\"id\":\"s\",\"zone\":[\"Europe/Berlin\"],\"rotations\":[{\"people\":[\"ann\",\"ben\"],"
                              "\"change\":\"Montag 09:00-17:00\",\"from\":\"2027-01-04\"},{\"people\":\"dan\","
                              "\"hours\":\"tue - wed except holidays, fri 09:00-17:00\"}]}",
                              0, NULL);
    struct kap_schedule *s;
    struct kap_error err;
    assert_int_equal(kap_schedule_read(json, &s, &err), KAP_EINVAL);
    json_t *problems = kap_on_call_migrate(json);
    assert_int_equal(json_array_size(problems), 3);
    STR_EQ(kap_on_call_get_text(json_array_get(problems, 0)),
           "rotation 1: \"change\": must be like \"mon 09:00\", but \"Montag 09:00-17:00\" is not understood at "
           "\"Montag 09:00-17:00\"; it is read as \"Mon 09:00\"");
    STR_EQ(kap_on_call_get_text(json_array_get(problems, 2)), "\"zone\" must be one text; it is ignored");
    OK(kap_schedule_read(json, &s, &err), &err);
    assert_string_equal(who(s, "2027-01-06T09:00:00Z"), "dan");
    assert_string_equal(who(s, "2027-01-07T09:00:00Z"), "ann");
    assert_string_equal(who(s, "2027-01-11T09:00:00Z"), "ben");
    kap_schedule_free(s);
    json_decref(problems);
    json_decref(json);

    json = json_loads("{\"contacts\":[{\"hours\":[\"sat 1:00-2:00\",\"mon bis fri 09:00-17:00\"]}]}", 0, NULL);
    problems = kap_on_call_migrate(json);
    assert_int_equal(json_array_size(problems), 1);
    KAP_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    assert_string_equal(text, "{\"contacts\":[{\"hours\":[\"sat 1:00-2:00\",\"mon 09:00-17:00\"]}]}");
    json_decref(problems);
    json_decref(json);
}

TEST(keys_are_not_case_sensitive)
{
    struct kap_schedule *s;
    struct kap_error err;
    json_t *json;
    OK(kap_on_call_read_file(KAP_STR("Zone: Asia/Tokyo\nROTATIONS: [{People: 007, Hours: '09:00-17:00'}]\n"
                                     "Steps: [{Notify: next, After: 1m}]\nRepeat: 20m\n"),
                             KAP_STR("db"), &json, &err),
       &err);
    OK(kap_schedule_read(json, &s, &err), &err);
    assert_string_equal(who(s, "2027-01-06T00:00:00Z"), "007");
    assert_int_equal(s->steps[0].after_ns, KAP_MINUTE);
    assert_int_equal(s->repeat_ns, 20 * KAP_MINUTE);
    kap_schedule_free(s);
    json_decref(json);
}

static int64_t read_repeat(const json_t *json)
{
    struct kap_schedule *s;
    struct kap_error err;
    OK(kap_schedule_read(json, &s, &err), &err);
    const int64_t repeat_ns = s->repeat_ns;
    kap_schedule_free(s);
    return repeat_ns;
}

TEST(steps_repeat_unless_the_schedule_says_never)
{
    json_auto_t *json = json_pack("{s:s, s:[{s:s}]}", "id", "db", "rotations", "people", "ann");
    assert_int_equal(read_repeat(json), 30 * KAP_MINUTE);
    json_object_set_new(json, "repeat", json_string("never"));
    assert_int_equal(read_repeat(json), 0);

    json_auto_t *stored = json_deep_copy(json);
    kap_schedule_encode_stored(stored);
    assert_null(json_object_get(stored, "repeat")); /* Release 0.7.0 would refuse the schedule. */
    kap_schedule_decode_stored(stored);
    assert_true(json_equal(stored, json));
}

TEST(mistakes_are_named)
{
    static const char *const texts[][2] = {
        { "{\"id\":\"s\"}", "schedule: \"rotations\" or \"calendar\" must say who is on call" },
        { "{\"id\":\"a b\",\"rotations\":[]}",
          "schedule: \"id\": \"a b\" must be one or more of letters, digits, '-', '.' and '_'" },
        { "{\"id\":\"s\",\"zone\":\"Europe/Berlni\",\"calendar\":\"x\"}", NULL },
        { "{\"id\":\"s\",\"rotations\":[{\"people\":[\"a\",\"b\"]}]}",
          "schedule: rotation 1: \"change\" is missing: when the next person begins, like \"mon 09:00\"" },
        { "{\"id\":\"s\",\"rotations\":[{\"people\":[\"a\",\"b\"],\"change\":\"mon 9 Uhr\"}]}", NULL },
        { "{\"id\":\"s\",\"rotations\":[{\"people\":\"a\",\"from\":\"4.1.2027\"}]}",
          "schedule: rotation 1: \"from\": must be a day like \"2027-01-04\"" },
        { "{\"id\":\"s\",\"rotations\":[{\"people\":\"a\"}],\"steps\":[{\"notify\":\"next\",\"after\":\"5m\"},{"
          "\"notify\":"
          "\"on-call\"}]}",
          "schedule: step 2 is before the previous one: \"after\" counts from the beginning" },
        { "{\"id\":\"s\",\"zone\":[\"UTC\"],\"calendar\":\"x\"}", "schedule: \"zone\" must be one text" },
        { "{\"id\":\"s\",\"calendar\":[\"a\",\"b\"]}", "schedule: \"calendar\" must be one text" },
        { "{\"id\":\"s\",\"rotations\":[{\"people\":\"a\",\"hours\":[]}]}", NULL },
        { "{\"id\":\"s\",\"rotations\":[{\"people\":\"a\",\"change\":\"00:00, 24:00\"}]}", NULL },
        { "{\"id\":\"s\",\"rotation\":[]}", "schedule: unknown member \"rotation\"" },
    };
    for (size_t i = 0; i < KAP_COUNT(texts); i++) {
        struct kap_schedule *s;
        struct kap_error err = { 0 };
        json_t *json = json_loads(texts[i][0], 0, NULL);
        assert_int_not_equal(kap_schedule_read(json, &s, &err), KAP_OK);
        if (texts[i][1])
            assert_string_equal(err.msg, texts[i][1]);
        json_decref(json);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
