#include "test.h"
#include "seeded.h"
#include "alerts/state/sample.h"

#include "alerts/silences/ack_search.h"
#include "alerts/silences/required_texts.h"
#include "alerts/silences/silences.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

static enum kap_status read_text(const char *text, struct kap_silence *ret, struct kap_error *err)
{
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    const enum kap_status status = kap_silence_read(json, 1000 * KAP_S, ret, err);
    json_decref(json);
    return status;
}

static struct kap_silence silence(const char *text)
{
    struct kap_silence s;
    struct kap_error err;
    assert_int_equal(read_text(text, &s, &err), KAP_OK);
    return s;
}

static void count(void *ctx, const struct kap_silence *s)
{
    ++*(int *)ctx;
}

static int holding(struct kap_silences *ss, const struct kap_event *ev, const struct kap_alert_timestamps *marks,
                   int64_t now_ns)
{
    int n = 0;
    kap_silences_each_matching(ss, ev, marks, now_ns, count, &n);
    return n;
}

static bool is_silenced(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns)
{
    return holding(ss, ev, NULL, now_ns) > 0;
}

TEST(round_trip)
{
    struct kap_silence s = silence(
        "{\"id\": \"a\", \"topic\": \"cpu*\", \"event\": \"x\", \"tags\": {\"host\": \"web*\"},"
        " \"levels\": [\"warning\", \"CRITICAL\"], \"comment\": \"c\", \"duration\": \"2h\"}");
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_silence_json(&s, &j);
    assert_string_equal(b.p, "{\"id\":\"a\",\"topic\":\"cpu*\",\"event\":\"x\",\"tags\":{\"host\":\"web*\"},"
                             "\"levels\":[\"WARNING\",\"CRITICAL\"],\"comment\":\"c\","
                             "\"created\":\"1970-01-01T00:16:40Z\",\"expires\":\"1970-01-01T02:16:40Z\"}");
    struct kap_silence again = silence(b.p);
    assert_int_equal(again.expires_ns, s.expires_ns);
    kap_silence_done(&again);
    kap_silence_done(&s);
    s = silence("{\"topic\": \"t\", \"duration\": \"1m\"}");
    assert_int_equal(s.id.n, 36);
    kap_silence_done(&s);
}

TEST(matchers_and_start_time)
{
    struct kap_silence s = silence(
        "{\"id\": \"a\", \"author\": \"ann\", \"duration\": \"1h\", \"starts\": \"1970-01-01T01:00:00Z\","
        " \"matchers\": [{\"name\": \"host\", \"value\": \"w.*\", \"isRegex\": true},"
        " {\"name\": \"severity\", \"value\": \"info\", \"isEqual\": false}]}");
    assert_int_equal(s.expires_ns, 7200 * KAP_S);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_silence_json(&s, &j);
    struct kap_silence again = silence(b.p);
    assert_int_equal(again.nmatchers, 2);
    assert_int_equal(again.starts_ns, 3600 * KAP_S);
    kap_silence_done(&again);

    const struct kap_tag web = { kap_sym_c("host"), KAP_STR("web1") }, db = { kap_sym_c("host"), KAP_STR("aw") };
    struct kap_event ev = {
        .topic = KAP_STR("t"), .id = KAP_STR("i"), .task = KAP_STR("x"), .level = KAP_LEVEL_CRITICAL
    };
    ev.tags = kap_tags_new(&web, 1);
    assert_true(kap_silence_matches(&s, &ev));
    ev.level = KAP_LEVEL_INFO;
    assert_false(kap_silence_matches(&s, &ev));
    ev.level = KAP_LEVEL_CRITICAL;
    struct kap_silences *all = kap_silences_new();
    kap_silences_put(all, &s);
    assert_false(is_silenced(all, &ev, 3599 * KAP_S));
    assert_true(is_silenced(all, &ev, 3600 * KAP_S));
    assert_false(is_silenced(all, &ev, 7200 * KAP_S));
    kap_tags_unref(ev.tags);
    ev.tags = kap_tags_new(&db, 1);
    assert_false(is_silenced(all, &ev, 3600 * KAP_S)); /* the expression must match the whole value */
    kap_tags_unref(ev.tags);
    kap_silences_free(all);
}

TEST(a_tag_with_the_name_of_a_label_has_a_prefix)
{
    struct kap_silence of_tag = silence(
        "{\"duration\": \"1h\", \"matchers\": [{\"name\": \"tag.topic\", \"value\": \"orders\"}]}");
    struct kap_silence of_label = silence(
        "{\"duration\": \"1h\", \"matchers\": [{\"name\": \"topic\", \"value\": \"orders\"}]}");
    const struct kap_tag tag = { kap_sym_c("topic"), KAP_STR("orders") };
    const struct kap_event ev = {
        .topic = KAP_STR("kafka"), .id = KAP_STR("i"), .task = KAP_STR("x"), .tags = kap_tags_new(&tag, 1)
    };
    assert_true(kap_silence_matches(&of_tag, &ev));
    assert_false(kap_silence_matches(&of_label, &ev));
    kap_tags_unref(ev.tags);
    kap_silence_done(&of_label);
    kap_silence_done(&of_tag);
}

/* A silence that matches all events without a tag would silence nearly all alerts. As in Alertmanager, at least one
 * matcher must not match "". */
TEST(boundless_silences_are_rejected)
{
    static const struct {
        const char *members;
        bool is_taken;
    } rows[] = {
        { "\"matchers\": [{\"name\": \"team\", \"value\": \".*\", \"isRegex\": true}]", false },
        { "\"matchers\": [{\"name\": \"team\", \"value\": \"(web)?\", \"isRegex\": true}]", false },
        { "\"matchers\": [{\"name\": \"team\", \"value\": \"\"}, {\"name\": \"x\", \"value\": \"\"}]", false },
        { "\"tags\": {\"team\": \"\"}", false },
        { "\"tags\": {\"team\": \"\"}, \"matchers\": [{\"name\": \"x\", \"value\": \"\"}]", false },
        { "\"matchers\": [{\"name\": \"team\", \"value\": \".+\", \"isRegex\": true}]", true },
        { "\"matchers\": [{\"name\": \"team\", \"value\": \"\"}, {\"name\": \"x\", \"value\": \"y\"}]", true },
        { "\"matchers\": [{\"name\": \"team\", \"value\": \"shop\", \"isEqual\": false}]", true },
        { "\"tags\": {\"team\": \"\"}, \"topic\": \"cpu\"", true },
        { "\"tags\": {\"team\": \"\"}, \"levels\": [\"WARNING\"]", true },
        { "\"topic\": \"*\"", true }, /* explicitly all alerts */
        { "\"tags\": {\"team\": \"*\"}", true },
        { "\"tags\": {\"id\": \"*\"}", true },
    };
    struct kap_event *without = sample_event("t", "x", KAP_LEVEL_WARNING);
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        KAP_AUTO_FREE char *text = kap_asprintf("{%s, \"duration\": \"1h\"}", rows[i].members);
        struct kap_silence s;
        struct kap_error err = { 0 };
        json_t *json = json_loads(text, 0, NULL);
        assert_non_null(json);
        const enum kap_status st = kap_silence_make(json, 1000 * KAP_S, &s, &err);
        if ((st == KAP_OK) != rows[i].is_taken)
            fail_msg("%s: %s", text, err.msg);
        if (st == KAP_OK) {
            if (strstr(text, "\"*\"") && strstr(text, "tags")) /* the tags must exist */
                assert_false(kap_silence_matches(&s, without));
            kap_silence_done(&s);
        }
        assert_int_equal(kap_silence_read(json, 0, &s, &err), KAP_OK); /* a stored silence stays valid */
        assert_int_equal(kap_silence_is_too_broad(&s), !rows[i].is_taken || strstr(text, "tags\": {\"team\": \"*") ||
                                                           strstr(text, "tags\": {\"id\": \"*"));
        kap_silence_done(&s);
        json_decref(json);
    }
    kap_event_unref(without);
}

TEST(errors_name_the_member)
{
    static const char *const bad[][2] = {
        { "[]", "silence: must be an object" },
        { "{\"topic\": \"t\"}", "silence: \"expires\" or \"duration\" is missing" },
        { "{\"duration\": \"1h\"}", "silence: it must name a topic, an event, tags, levels or matchers" },
        { "{\"topic\": \"t\", \"duration\": \"0s\"}", "silence: \"duration\" must be greater than 0" },
        { "{\"topic\": 1}", "silence: \"topic\" must be a string" },
        { "{\"topic\": \"[a\"}", "silence: \"topic\": bad pattern \"[a\"" },
        { "{\"tags\": {\"h\": \"[a\"}}", "silence: \"h\": bad pattern \"[a\"" },
        { "{\"levels\": [\"BAD\"]}", "silence: \"levels\": unknown level \"BAD\"" },
        { "{\"topik\": \"t\"}", "silence: unknown member \"topik\", did you mean \"topic\"?" },
        { "{\"topic\": \"t\", \"zone\": \"Mars/Base\"}", "silence: \"zone\": unknown time zone \"Mars/Base\"" },
        { "{\"topic\": \"t\", \"windows\": [{\"from\": \"25:00\"}]}",
          "silence: \"windows\": \"from\" must be a time of the day like \"22:00\"" },
        { "{\"topic\": \"t\", \"windows\": [{\"days\": \"mon-x\"}]}",
          "silence: \"windows\": \"days\" are like \"mon-fri\", \"sat,sun\" or \"2nd tue\", not \"mon-x\"" },
        { "{\"topic\": \"t\", \"until\": \"later\"}", "silence: \"until\" must be \"ok\"" },
        { "{\"topic\": \"t\", \"id\": \"a/b\", \"duration\": \"1h\"}", "silence: \"id\" must not contain '/'" },
    };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        struct kap_silence s;
        struct kap_error err = { 0 };
        assert_int_not_equal(read_text(bad[i][0], &s, &err), KAP_OK);
        assert_string_equal(err.msg, bad[i][1]);
    }
}

TEST(matches_until_it_expires)
{
    struct kap_silences *ss = kap_silences_new();
    struct kap_event *warn = sample_event("cpu_load", "x", KAP_LEVEL_WARNING);
    struct kap_event *ok = sample_event("cpu_load", "x", KAP_LEVEL_OK);
    const int64_t start = 1000 * KAP_S, end = start + KAP_HOUR;
    assert_false(is_silenced(ss, warn, start));
    struct kap_silence s = silence(
        "{\"id\": \"a\", \"topic\": \"cpu*\", \"levels\": [\"WARNING\"], \"duration\": \"1h\"}");
    kap_silences_put(ss, &s);
    assert_true(is_silenced(ss, warn, end - 1));
    assert_false(is_silenced(ss, warn, end));
    assert_false(is_silenced(ss, ok, start));
    s = silence("{\"id\": \"a\", \"event\": \"y\", \"duration\": \"1h\"}"); /* replaces */
    kap_silences_put(ss, &s);
    assert_false(is_silenced(ss, warn, start));
    s = silence("{\"id\": \"0\", \"tags\": {\"nosuch\": \"\"}, \"duration\": \"1h\"}");
    kap_silences_put(ss, &s);
    assert_true(is_silenced(ss, warn, start));
    assert_int_equal(kap_silences_len(ss), 2);
    kap_silences_drop(ss, KAP_STR("0"));
    kap_silences_drop(ss, KAP_STR("0"));
    assert_int_equal(kap_silences_len(ss), 1);
    assert_false(is_silenced(ss, warn, start));
    kap_event_unref(warn);
    kap_event_unref(ok);
    kap_silences_free(ss);
}

struct moment {
    const char *time;
    bool holds;
};

static void holds_at(const struct kap_silence *s, const struct moment *at, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        int64_t time_ns;
        assert_int_equal(kap_time_parse_rfc3339(kap_str(at[i].time), &time_ns, NULL), KAP_OK);
        if (kap_silence_is_active_at(s, time_ns) != at[i].holds)
            fail_msg("%s: %d", at[i].time, !at[i].holds);
    }
}

/* Windows follow the wall clock of the zone, also on days with a change of daylight saving time. */
TEST(windows_recur_in_their_zone)
{
    static const struct moment weekdays[] = {
        { "2026-01-09T20:59:59Z", false }, /* a Friday; 22:00 there */
        { "2026-01-09T21:00:00Z", true },  { "2026-01-10T04:59:00Z", true },
        { "2026-01-10T05:00:00Z", false }, { "2026-01-10T21:30:00Z", false }, /* the night after is Saturday's */
        { "2026-07-10T20:00:00Z", true },  { "2026-07-10T19:59:00Z", false },
        { "2026-07-11T03:59:00Z", true },  { "2026-07-11T04:00:00Z", false },
    };
    static const struct moment nights[] = {
        { "2026-03-28T20:59:00Z", false }, { "2026-03-28T21:00:00Z", true }, /* the night that has 23 hours */
        { "2026-03-29T03:59:00Z", true },  { "2026-03-29T04:00:00Z", false },
        { "2026-10-24T19:59:00Z", false }, { "2026-10-24T20:00:00Z", true }, /* and 25 */
        { "2026-10-25T04:59:00Z", true },  { "2026-10-25T05:00:00Z", false },
    };
    struct kap_silence each = silence("{\"id\": \"n\", \"topic\": \"t\", \"zone\": \"Europe/Berlin\","
                                      " \"windows\": [{\"from\": \"22:00\", \"to\": \"6:00\"}]}");
    holds_at(&each, nights, KAP_COUNT(nights));
    kap_silence_done(&each);
    struct kap_silence s = silence("{\"id\": \"w\", \"topic\": \"t\", \"zone\": \"Europe/Berlin\","
                                   " \"windows\": [{\"days\": \"mon-fri\", \"from\": \"22:00\", \"to\": \"6:00\"}]}");
    holds_at(&s, weekdays, KAP_COUNT(weekdays));
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_silence_json(&s, &j);
    assert_string_equal(b.p, "{\"id\":\"w\",\"topic\":\"t\",\"created\":\"1970-01-01T00:16:40Z\","
                             "\"windows\":[{\"days\":\"mon,tue,wed,thu,fri\",\"from\":\"22:00\",\"to\":\"06:00\"}],"
                             "\"zone\":\"Europe/Berlin\"}");
    kap_silence_done(&s);
}

/* An acknowledgement silences repetitions, but not a higher level or the end. Then it is over. */
TEST(acknowledgements_last_until_ok)
{
    static const char taken[] = "{\"id\": \"a\", \"kind\": \"on-it\", \"until\": \"ok\", \"author\": \"ann\","
                                " \"alerts\": [{\"topic\": \"t\", \"event\": \"x/*\", \"level\": \"WARNING\"},"
                                " {\"topic\": \"t\", \"event\": \"y\"}]}";
    struct kap_silences *ss = kap_silences_new();
    struct kap_event *warn = sample_event("t", "x/*", KAP_LEVEL_WARNING),
                     *other = sample_event("t", "x/1", KAP_LEVEL_WARNING);
    struct kap_event *crit = sample_event("t", "x/*", KAP_LEVEL_CRITICAL), *ok = sample_event("t", "x/*", KAP_LEVEL_OK);
    struct kap_event *last = sample_event("t", "y", KAP_LEVEL_WARNING);
    struct kap_silence s = silence(taken); /* created after 1000 s */
    kap_silences_put(ss, &s);
    const int64_t now = 2000 * KAP_S;
    const struct kap_alert_timestamps first = { .began_ns = 900 * KAP_S }, next = { .began_ns = 1100 * KAP_S };
    assert_true(holding(ss, warn, &first, now));
    assert_false(holding(ss, other, &first, now)); /* an ID is not a pattern */
    assert_false(holding(ss, crit, &first, now));
    assert_false(holding(ss, ok, &first, now));
    assert_false(holding(ss, warn, &next, now));
    assert_true(holding(ss, last, &first, now)); /* the other one is open */
    s = silence(taken);                          /* as received from another member */
    kap_silences_put(ss, &s);
    assert_false(holding(ss, warn, &next, now));
    kap_silences_drop(ss, KAP_STR("a"));
    assert_int_equal(kap_silences_len(ss), 0);
    struct kap_event *const all[] = { warn, other, crit, ok, last };
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        kap_event_unref(all[i]);
    kap_silences_free(ss);
}

static void ignore(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
}

TEST(acknowledgements_end_when_the_alert_gets_worse)
{
    static const char taken[] = "{\"id\": \"a\", \"kind\": \"on-it\", \"until\": \"ok\", \"author\": \"ann\","
                                " \"created\": \"1970-01-01T00:20:00Z\","
                                " \"alerts\": [{\"topic\": \"t\", \"event\": \"x\", \"level\": \"WARNING\"},"
                                " {\"topic\": \"t\", \"event\": \"y\", \"level\": \"WARNING\"}]}";
    const struct kap_str t = KAP_STR("t"), x = KAP_STR("x"), y = KAP_STR("y");
    const int64_t now = 2000 * KAP_S;
    struct kap_silences *ss = kap_silences_new();
    struct kap_event *warn = sample_event("t", "x", KAP_LEVEL_WARNING),
                     *crit = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    struct kap_silence s = silence(taken);
    struct kap_alert_timestamps marks = { 900 * KAP_S, { [KAP_LEVEL_WARNING] = 900 * KAP_S } };
    kap_silences_put(ss, &s);
    assert_true(holding(ss, warn, &marks, now));
    marks.reached_ns[KAP_LEVEL_CRITICAL] = 1300 * KAP_S;
    assert_false(holding(ss, crit, &marks, now));
    s = silence(taken); /* as received from another member */
    kap_silences_put(ss, &s);
    marks.reached_ns[KAP_LEVEL_WARNING] = 1400 * KAP_S;
    assert_false(holding(ss, warn, &marks, now));
    assert_false(kap_silences_find_ack(ss, t, x, &marks, now, ignore, NULL));
    assert_true(kap_silences_find_ack(ss, t, x, &marks, 0, ignore, NULL));

    marks.reached_ns[KAP_LEVEL_CRITICAL] = 1000 * KAP_S; /* before it was acknowledged */
    assert_true(kap_silences_find_ack(ss, t, y, &marks, now, ignore, NULL));
    marks.reached_ns[KAP_LEVEL_CRITICAL] = now;
    assert_false(kap_silences_find_ack(ss, t, y, &marks, now, ignore, NULL));
    kap_event_unref(warn);
    kap_event_unref(crit);
    kap_silences_free(ss);
}

static void add_id(void *ids, const struct kap_silence *s)
{
    kap_buf_add(ids, s->id);
}

static void put_listing_silence(struct kap_silences *ss, const char *id, const char *kind, const char *event,
                                const char *members)
{
    KAP_AUTO_FREE char *text = kap_asprintf("{\"id\": \"%s\", %s \"until\": \"ok\", \"alerts\": [{\"topic\": \"t\", "
                                            "\"event\": \"%s1\", \"level\": \"WARNING\"},"
                                            " {\"topic\": \"t\", \"event\": \"%s2\", \"level\": \"WARNING\" %s}]}",
                                            id, kind, event, event, members);
    struct kap_silence s = silence(text);
    kap_silences_put(ss, &s);
}

TEST(an_action_visits_only_the_acknowledgements_that_it_may_change)
{
    static const char ack[] = "\"kind\": \"on-it\", \"author\": \"ann\",";
    KAP_AUTO_BUF struct kap_buf of_alert = { 0 }, of_incidents = { 0 };
    struct kap_silences *ss = kap_silences_new();
    put_listing_silence(ss, "a", ack, "x", "");
    put_listing_silence(ss, "b", ack, "y", ", \"incident\": true");
    put_listing_silence(ss, "c", "", "x", "");
    put_listing_silence(ss, "d", ack, "x", "");
    kap_silences_each_ack_of(ss, KAP_STR("t"), KAP_STR("x2"), add_id, &of_alert);
    kap_silences_each_incident_ack(ss, add_id, &of_incidents);
    assert_string_equal(of_alert.p, "da");
    assert_string_equal(of_incidents.p, "b");
    kap_silences_free(ss);
}

TEST(a_silence_by_alertname_finds_an_alert_from_labels)
{
    struct kap_silences *ss = kap_silences_new();
    struct kap_silence s = silence(
        "{\"duration\": \"1h\", \"matchers\": [{\"name\": \"alertname\", \"value\": \"DiskFull\"}]}");
    kap_silences_put(ss, &s);
    struct kap_event *ev = sample_event("rules", "DiskFull{host=a}", KAP_LEVEL_CRITICAL);
    ev->name = KAP_STR("DiskFull");
    assert_false(is_silenced(ss, ev, 1001 * KAP_S));
    ev->from_labels = true;
    assert_true(is_silenced(ss, ev, 1001 * KAP_S));
    kap_event_unref(ev);
    kap_silences_free(ss);
}

/* Returns a text of up to four of the pieces. */
static const char *choose_text(struct kap_random *r, const char *const *pieces, size_t n, struct kap_arena *arena)
{
    const char *text = "";
    for (uint64_t left = 1 + kap_random_below(r, 4); left > 0; left--)
        text = kap_arena_printf(arena, "%s%s", text, pieces[kap_random_below(r, n)]);
    return text;
}

static void add_random_silence(struct kap_silences *ss, struct kap_random *r, struct kap_arena *arena)
{
    static const char *const pieces[] = { "a",      "a",    "a",     "b",        "b",     "ä",           "?",
                                          "*",      "+",    ".",     ".*",       "{0}",   "[ab]",        "|",
                                          "(",      ")",    "(b)?",  "(a|b)",    "(?i)",  "A",           "\\b",
                                          "\\Q\\E", "$",    "^",     "-",        ")*(",   "[(])*(",      "k",
                                          "\\.",    "[]a]", "{1,2}", "(?:a|b-)", "\\x61", "[[:alpha:]|]" };
    const char *pattern = choose_text(r, pieces, KAP_COUNT(pieces), arena);
    const uint64_t form = KAP_MIN(kap_random_below(r, 6), kap_random_below(r, 2) ? 2U : 3U);
    if (form == 2 && kap_random_below(r, 2))
        pattern = kap_arena_printf(arena, "(?i)%s", pattern);
    json_auto_t *json = form == 0   ? json_pack("{s:{s:s}}", "tags", "host", pattern)
                        : form == 1 ? json_pack("{s:s}", "event", pattern)
                                    : json_pack("{s:[{s:s, s:s, s:b, s:b}]}", "matchers", "name", "host", "value",
                                                pattern, "isRegex", form == 2, "isEqual", kap_random_below(r, 8) > 0);
    struct kap_silence s;
    struct kap_error err;
    json_object_set_new(json, "duration", json_string("1h"));
    if (kap_silence_read(json, 1000 * KAP_S, &s, &err) == KAP_OK)
        kap_silences_put(ss, &s);
}

struct scan {
    const struct kap_event *ev;
    int nmatches;
};

static void count_if_matching(void *ctx, const struct kap_silence *s)
{
    struct scan *scan = ctx;
    scan->nmatches += kap_silence_matches(s, scan->ev);
}

static void compare_index_with_scan(struct kap_random *r)
{
    static const char *const letters[] = { "a", "a", "b", "ä", "A", "-", "Ä", ".", "\xe2\x84\xaa" };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_silences *ss = kap_silences_new();
    for (int i = 0; i < 60; i++)
        add_random_silence(ss, r, arena);
    assert_true(kap_silences_len(ss) > 10);
    for (int i = 0; i < 40; i++) {
        struct kap_event *ev = sample_event("t", choose_text(r, letters, KAP_COUNT(letters), arena), KAP_LEVEL_WARNING);
        const struct kap_tag host = { kap_sym_c("host"), kap_str(choose_text(r, letters, KAP_COUNT(letters), arena)) };
        struct scan scan = { ev };
        kap_tags_unref(ev->tags);
        ev->tags = kap_tags_new(&host, 1);
        kap_silences_each(ss, count_if_matching, &scan);
        assert_int_equal(holding(ss, ev, NULL, 1001 * KAP_S), scan.nmatches);
        kap_event_unref(ev);
    }
    kap_silences_free(ss);
}

TEST(the_index_finds_each_matching_silence_once)
{
    for_seeds(100, compare_index_with_scan);
}

/* Prices the texts that many silences share as the index does after a few of them. */
static size_t rate_text(void *ctx, struct kap_required_text required)
{
    return (kap_str_is(required.text, "critical") ? 10 : 0) + required.place;
}

TEST(each_usual_form_requires_a_text_of_its_own)
{
    /* The texts are written as wildcard patterns. */
    static const char *const cases[][2] = { { "db1", "db1" },
                                            { "(?i)db-.*", "db-*" },
                                            { "db1:9100|db2:9100", "db1:9100 db2:9100" },
                                            { "^(db1|web\\.2)$", "db1* web.2*" },
                                            { "(?:db1|db2):9100", "db1* db2*" },
                                            { ".*-17\\.example", "*-17.example*" },
                                            { "dbs?[0-9]{2}", "db*" },
                                            { "db|.*", "critical" } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        json_auto_t *json = json_pack("{s:s, s:[{s:s, s:s}, {s:s, s:s, s:b}]}", "duration", "1h", "matchers", "name",
                                      "severity", "value", "critical", "name", "host", "value", cases[i][0], "isRegex",
                                      true);
        KAP_AUTO_BUF struct kap_buf texts = { 0 };
        struct kap_silence s;
        struct kap_error err;
        OK(kap_silence_read(json, KAP_S, &s, &err), &err);
        const struct kap_required_texts all = kap_silence_find_required_texts(&s, rate_text, NULL, s.arena);
        for (size_t k = 0; k < all.n; k++)
            kap_buf_addf(&texts, "%s%s%.*s%s", k ? " " : "", all.v[k].place == KAP_TEXT_ANYWHERE ? "*" : "",
                         KAP_STR_ARG(all.v[k].text), all.v[k].place == KAP_TEXT_WHOLE ? "" : "*");
        STR_EQ(kap_buf_str(&texts), cases[i][1]);
        kap_silence_done(&s);
    }
}

TEST(a_silence_that_is_not_active_yet_has_hits)
{
    struct kap_silences *ss = kap_silences_new();
    struct kap_silence s = silence(
        "{\"tags\": {\"host\": \"a*\"}, \"starts\": \"1970-01-01T01:00:00Z\", \"expires\": \"1970-01-01T02:00:00Z\"}");
    kap_silences_put(ss, &s);
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_WARNING);
    int before = 0, after = 0;
    kap_silences_each_hitting(ss, ev, 1001 * KAP_S, count, &before);
    kap_silences_each_hitting(ss, ev, 3 * KAP_HOUR, count, &after);
    assert_false(is_silenced(ss, ev, 1001 * KAP_S));
    assert_int_equal(before, 1);
    assert_int_equal(after, 0);
    kap_event_unref(ev);
    kap_silences_free(ss);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
