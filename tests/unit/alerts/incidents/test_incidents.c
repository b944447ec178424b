/* Which alerts are one incident, and its name. A simple model that compares each alert with all others must agree. */
#include "test.h"
#include "seeded.h"

#include "base/data/binary.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "alerts/incidents/incidents.h"
#include "alerts/state/events/labels.h"

#include <stdio.h>

enum { AMS = 24, FRA = 176, HOSTS = AMS + FRA, RACK = 8 };
#define NOON_S INT64_C(1700000000)

static const char *const rules[] = { "cpu", "disk", "memory", "ping", "silent" };

static void name_host(int h, char ret[8])
{
    snprintf(ret, 8, h < AMS ? "a%03d" : "f%03d", h < AMS ? h : h - AMS);
}

static int rack_of(int h)
{
    return h < AMS ? h / RACK : 100 + (h - AMS) / RACK;
}

/* --- alerts of a deadman node: their places are known from elsewhere --- */

static struct kap_listed_alert alert_of(const char *rule, const char *host, int64_t begun_s,
                                        const struct kap_tags *tags)
{
    static const struct kap_sym *topics[1024]; /* Each of the latest alerts has an element. */
    static size_t n;
    const struct kap_sym **topic = &topics[n++ % KAP_COUNT(topics)];
    *topic = kap_sym_c(*rule ? rule : "t");
    return (struct kap_listed_alert){ .task = kap_str(rule),
                                      .node = KAP_STR("alert2"),
                                      .id = kap_str(host),
                                      .level = KAP_LEVEL_CRITICAL,
                                      .worst = KAP_LEVEL_CRITICAL,
                                      .open_ns = (NOON_S + begun_s) * KAP_S,
                                      .time_ns = (NOON_S + begun_s) * KAP_S,
                                      .tags = tags,
                                      .topics = topic,
                                      .ntopics = 1 };
}

static bool note(struct kap_incidents *x, const char *rule, const char *host, int64_t begun_s, int64_t ended_s)
{
    const struct kap_tag tag = { kap_sym_c("host"), kap_str(host) };
    const struct kap_tags *tags = kap_tags_new(&tag, 1);
    struct kap_listed_alert a = alert_of(rule, host, begun_s, tags);
    if (ended_s) {
        a.level = KAP_LEVEL_OK;
        a.time_ns = (NOON_S + ended_s) * KAP_S;
        a.by = KAP_STR("ben");
        a.note = KAP_STR("");
        a.by_ns = a.time_ns - 1;
    }
    const bool is_new = kap_incidents_note(x, &a);
    kap_tags_unref(tags);
    return is_new;
}

/* As another member or the locator reports it. */
static void place(struct kap_incidents *x, int rule, int h, int64_t begun_s)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    char host[8], rack[8];
    name_host(h, host);
    snprintf(rack, sizeof rack, "r%d", rack_of(h));
    struct kap_location places[] = { { KAP_STR("rack"), kap_str(rack), RACK },
                                     { KAP_STR("site"), h < AMS ? KAP_STR("ams") : KAP_STR("fra"),
                                       h < AMS ? AMS : FRA } };
    kap_incident_alert_pack(&(struct kap_incident_alert){ .topic = kap_sym_c(rules[rule]),
                                                          .task = kap_sym_c(rules[rule]),
                                                          .node = kap_sym_c("alert2"),
                                                          .id = kap_str(host),
                                                          .host_tag = kap_sym_c("host"),
                                                          .host = kap_str(host),
                                                          .level = KAP_LEVEL_CRITICAL,
                                                          .begun_ns = (NOON_S + begun_s) * KAP_S,
                                                          .by = KAP_STR(""),
                                                          .note = KAP_STR(""),
                                                          .hosts = HOSTS,
                                                          .locations = places,
                                                          .nlocations = KAP_COUNT(places) },
                            &packed);
    assert_int_equal(kap_incidents_unpack(x, &(struct kap_str){ packed.p, packed.n }, 1), 1);
}

static void begin(struct kap_incidents *x, int64_t s, const char *rule, int h)
{
    char host[8];
    int r = 0;
    while (strcmp(rules[r], rule) != 0)
        r++;
    name_host(h, host);
    assert_true(note(x, rule, host, s, 0));
    place(x, r, h, s);
}

/* The names of all incidents, with "; " between them. */
static const char *names(struct kap_incidents *x)
{
    static char text[8192];
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    size_t n;
    kap_incidents_lock(x);
    const struct kap_incident *const *all = kap_incidents_all(x, &n);
    for (size_t i = 0; i < n; i++) {
        kap_buf_adds(&b, i ? "; " : "");
        kap_incident_name(x, all[i], &b);
    }
    kap_incidents_unlock(x);
    snprintf(text, sizeof text, "%s", b.n ? b.p : "");
    return text;
}

static void expect(struct kap_incidents *x, const char *wanted)
{
    assert_string_equal(names(x), wanted);
    kap_incidents_free(x);
}

TEST(they_are_named_by_what_is_wrong)
{
    struct kap_incidents *x = kap_incidents_new();
    for (int h = 0; h < 22; h++)
        begin(x, 0, "silent", h);
    expect(x, "silent: 22 of 24 hosts in ams");

    x = kap_incidents_new();
    for (int h = 0; h < 22; h++) {
        begin(x, h * 2, "silent", h);
        begin(x, 50 - h * 2, "ping", h);
    }
    expect(x, "ping, silent: 22 of 24 hosts in ams");

    x = kap_incidents_new();
    for (int h = 0; h < RACK; h++)
        begin(x, h, "silent", h);
    expect(x, "silent: 8 of 8 hosts in r0");

    x = kap_incidents_new();
    for (int h = 0; h < 170; h++)
        begin(x, h / 9, "memory", h);
    expect(x, "memory: 170 of 200 hosts");

    /* Most hosts are in one site: it is the site nevertheless, and a host elsewhere has a problem of its own. */
    x = kap_incidents_new();
    for (int h = AMS; h < HOSTS; h++)
        begin(x, 0, "silent", h);
    begin(x, 1, "silent", 3);
    expect(x, "silent: 176 of 176 hosts in fra; a003: silent");

    x = kap_incidents_new();
    begin(x, 0, "silent", AMS + 7);
    begin(x, 20, "ping", AMS + 7);
    begin(x, 60, "disk", AMS + 7);
    expect(x, "f007: disk, ping, silent");

    x = kap_incidents_new();
    begin(x, 0, "disk", 1);
    begin(x, 2, "disk", 100 + AMS);
    expect(x, "a001: disk; f100: disk");
}

TEST(without_a_place_they_are_about_a_host)
{
    struct kap_incidents *x = kap_incidents_new();
    for (int h = 0; h < 22; h++) {
        char host[8];
        name_host(h, host);
        assert_true(note(x, "silent", host, 0, 0));
        assert_false(note(x, "silent", host, 0, 0));
    }
    size_t n;
    kap_incidents_lock(x);
    (void)kap_incidents_all(x, &n);
    kap_incidents_unlock(x);
    assert_int_equal(n, 22);
    kap_incidents_free(x);
}

static void expect_title(struct kap_incidents *x, bool counts_recovered, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf title = { 0 };
    struct kap_event ev = { .id = KAP_STR("a001"), .level = KAP_LEVEL_CRITICAL, .time_ns = NOON_S * KAP_S };
    assert_true(kap_incidents_name_of(x, (struct kap_event *[]){ &ev }, 1, counts_recovered, &title));
    assert_string_equal(title.p, wanted);
}

TEST(a_title_counts_the_hosts_that_have_recovered)
{
    struct kap_incidents *x = kap_incidents_new();
    for (int h = 0; h < 22; h++)
        begin(x, 0, "disk", h);
    note(x, "disk", "a000", 0, 10);
    expect_title(x, true, "disk: 22 of 24 hosts in ams (1 recovered)");
    expect_title(x, false, "disk: 22 of 24 hosts in ams");
    begin(x, 20, "disk", 0);
    expect_title(x, true, "disk: 22 of 24 hosts in ams");
    kap_incidents_free(x);
}

TEST(a_shared_label_is_not_a_host)
{
    static const char *const cases[][6] = {
        { "ops", "env", "prod", "instance", "a:80", "a:80: Slow" },
        { "ops", "instance", "exporter", "pod", "api-1", "api-1: Slow" },
        { "ops", "host", "a", "node", "b", "a: Slow" },
        { "ops", "env", "prod", "team", "db", "Slow (prod, db)" },
        { "kapacitor", "severity", "critical", "task", "cpu", "cpu: Slow" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const char *const *c = cases[i];
        const struct kap_tag labels[] = { { kap_sym_c(c[1]), kap_str(c[2]) }, { kap_sym_c(c[3]), kap_str(c[4]) } };
        const struct kap_tags *tags = kap_tags_new(labels, KAP_COUNT(labels));
        KAP_AUTO_BUF struct kap_buf id = { 0 };
        kap_labels_write_id(KAP_STR("Slow"), tags, kap_str(c[0]), &id);
        struct kap_listed_alert a = alert_of("Slow", id.p, 0, tags);
        a.node = KAP_STR(KAP_POSTED_RUN);
        a.topics = (const struct kap_sym *[]){ kap_sym_c(c[0]) };
        struct kap_incidents *x = kap_incidents_new();
        assert_true(kap_incidents_note(x, &a));
        expect(x, c[5]);
        kap_tags_unref(tags);
    }
}

TEST(a_scripts_alert_without_a_subject_is_counted_by_a_tag_only_if_its_id_has_no_other)
{
    static const char *const cases[][2] = { { "orders", "orders: lag" }, { "prod/orders", "prod/orders: lag" } };
    const struct kap_tag tags[] = { { kap_sym_c("cluster"), KAP_STR("prod") },
                                    { kap_sym_c("queue"), KAP_STR("orders") } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_listed_alert a = alert_of("lag", cases[i][0], 0, kap_tags_new(tags, KAP_COUNT(tags)));
        struct kap_incidents *x = kap_incidents_new();
        assert_true(kap_incidents_note(x, &a));
        kap_incidents_lock(x);
        assert_string_equal(kap_incidents_of(x, &a)->first->host_tag->s, i ? "" : "queue");
        kap_incidents_unlock(x);
        expect(x, cases[i][1]);
        kap_tags_unref(a.tags);
    }
}

TEST(a_page_without_a_rule_is_named_by_its_message)
{
    /* The first two IDs contain the value of the tag by chance, and must not become one incident. */
    static const char *const cases[][4] = { { "page:3fdb07", "team", "db", "The shop is down\nsince noon" },
                                            { "page:db1234", "team", "db", "The backup has failed" },
                                            { "opsgenie:k1", "team", "db", "Disk full" },
                                            { "opsgenie:k2", "host", "web1", "Load" } };
    struct kap_incidents *x = kap_incidents_new(), *copy = kap_incidents_new();
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_tag tag = { kap_sym_c(cases[i][1]), kap_str(cases[i][2]) };
        struct kap_listed_alert a = alert_of("Opsgenie", cases[i][0], (int64_t)i, kap_tags_new(&tag, 1));
        a.node = KAP_STR(KAP_POSTED_RUN);
        a.message = kap_str(cases[i][3]);
        struct kap_listed_alert recovery = a;
        recovery.level = KAP_LEVEL_OK;
        recovery.message = KAP_STR("ended by ben");
        assert_true(kap_incidents_note(x, &recovery));
        assert_false(kap_incidents_note(x, &a));
        KAP_AUTO_BUF struct kap_buf packed = { 0 };
        kap_incidents_lock(x);
        kap_incident_alert_pack(kap_incidents_of(x, &a)->first, &packed);
        kap_incidents_unlock(x);
        const struct kap_str text = kap_buf_str(&packed);
        assert_int_equal(kap_incidents_unpack(copy, &text, 1), 1);
        kap_tags_unref(a.tags);
    }
    expect(x, "The shop is down; The backup has failed; Disk full; Load (web1)");
    expect(copy, "The shop is down; The backup has failed; Disk full; Load (web1)");
}

TEST(an_alert_that_comes_back_continues_its_incident)
{
    struct kap_incidents *x = kap_incidents_new();
    size_t n;
    for (int i = 0; i < 14; i++) {
        note(x, "cpu", "web-3", i * 3000, 0);
        note(x, "cpu", "web-3", i * 3000, i * 3000 + 60);
    }
    note(x, "cpu", "web-3", 14 * 3000 + 700, 0); /* more than an hour later */
    kap_incidents_lock(x);
    const struct kap_incident *const *all = kap_incidents_all(x, &n);
    assert_int_equal(n, 2);
    assert_int_equal(all[0]->times, 14);
    assert_int_equal(all[0]->nalerts, 1);
    assert_int_equal(all[0]->nopen, 0);
    assert_int_equal(all[0]->ended_ns, (NOON_S + 13 * 3000 + 60) * KAP_S);
    assert_true(kap_str_is(all[0]->first->by, "ben"));
    assert_int_equal(all[1]->nopen, 1);
    assert_ptr_equal(kap_incidents_at(x, KAP_STR("web-3"), (NOON_S + 3030) * KAP_S), all[0]);
    assert_null(kap_incidents_at(x, KAP_STR("web-3"), (NOON_S + 2000) * KAP_S));
    kap_incidents_unlock(x);
    kap_incidents_free(x);
}

static bool exists(void *ctx, const struct kap_incident_alert *p)
{
    return !kap_str_is(p->id, ctx);
}

TEST(the_end_of_an_alert_that_was_removed)
{
    struct kap_incidents *x = kap_incidents_new();
    size_t n;
    note(x, "cpu", "a", 0, 0);
    note(x, "cpu", "b", 0, 0);
    kap_incidents_check(x, exists, (void *)(uintptr_t) "a", (NOON_S + 9) * KAP_S);
    kap_incidents_lock(x);
    const struct kap_incident *const *all = kap_incidents_all(x, &n);
    assert_int_equal(n, 2);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(all[i]->ended_ns, kap_str_is(all[i]->first->id, "a") ? (NOON_S + 9) * KAP_S : 0);
    kap_incidents_unlock(x);
    note(x, "cpu", "a", 0, 0); /* it was reported by another member before it arrived here */
    kap_incidents_lock(x);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(kap_incidents_all(x, &n)[i]->nopen, 1);
    kap_incidents_unlock(x);
    kap_incidents_free(x);
}

static void copy_id_of(struct kap_incidents *x, const struct kap_listed_alert *a, char ret[KAP_INCIDENT_ID_LEN + 1])
{
    kap_incidents_lock(x);
    const struct kap_incident *in = kap_incidents_of(x, a);
    assert_non_null(in);
    memcpy(ret, in->id, sizeof in->id);
    kap_incidents_unlock(x);
}

TEST(an_alert_keeps_its_incident_when_another_task_reports_it)
{
    struct kap_incidents *x = kap_incidents_new();
    struct kap_listed_alert first = alert_of("cpu", "h", 0, NULL), second = first;
    second.task = KAP_STR("disk");
    char before[KAP_INCIDENT_ID_LEN + 1], after[KAP_INCIDENT_ID_LEN + 1];
    note(x, "cpu", "h", 0, 0);
    copy_id_of(x, &first, before);
    copy_id_of(x, &second, after);
    assert_string_equal(before, after);
    kap_incidents_free(x);
}

/* A member that starts reads its history from the newest record on. */
TEST(an_alert_that_another_task_ends_is_one_problem_in_any_order)
{
    const struct kap_tags *tags = kap_tags_new(NULL, 0);
    struct kap_listed_alert changes[2] = { alert_of("cpu", "h", 0, tags), alert_of("cpu", "h", 0, tags) };
    char ids[2][KAP_INCIDENT_ID_LEN + 1];
    changes[1].task = KAP_STR("renamed");
    changes[1].previous = KAP_LEVEL_CRITICAL;
    changes[1].level = KAP_LEVEL_OK;
    changes[1].time_ns += KAP_MINUTE;
    for (size_t i = 0; i < 2; i++) {
        struct kap_incidents *x = kap_incidents_new();
        size_t n;
        assert_true(kap_incidents_note(x, &changes[i]));
        copy_id_of(x, &changes[i], ids[i]);
        assert_false(kap_incidents_note(x, &changes[1 - i]));
        copy_id_of(x, &changes[1], ids[i]);
        kap_incidents_lock(x);
        const struct kap_incident *incident = kap_incidents_all(x, &n)[0];
        assert_int_equal(incident->nepisodes, 1);
        assert_int_equal(incident->ended_ns, changes[1].time_ns);
        assert_string_equal(incident->first->task->s, "cpu");
        kap_incidents_unlock(x);
        kap_incidents_free(x);
    }
    assert_string_equal(ids[0], ids[1]);
    kap_tags_unref(tags);
}

TEST(members_agree_on_an_aggregate_whichever_topic_they_saw_first)
{
    static const char *const nodes[] = { "aggregate:a", "aggregate:b" };
    const struct kap_tags *tags = kap_tags_new(NULL, 0);
    struct kap_listed_alert a = alert_of("", "many", 0, tags);
    char ids[2][KAP_INCIDENT_ID_LEN + 1];
    for (size_t i = 0; i < 2; i++) {
        struct kap_incidents *x = kap_incidents_new();
        a.node = kap_str(nodes[i]);
        assert_true(kap_incidents_note(x, &a));
        a.node = kap_str(nodes[1 - i]);
        assert_false(kap_incidents_note(x, &a));
        copy_id_of(x, &a, ids[i]);
        kap_incidents_free(x);
    }
    assert_string_equal(ids[0], ids[1]);
    kap_tags_unref(tags);
}

TEST(damaged_problems_are_refused)
{
    struct kap_incidents *x = kap_incidents_new();
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    size_t n;
    begin(x, 0, "cpu", 3);
    kap_incidents_lock(x);
    kap_incident_alert_pack(kap_incidents_all(x, &n)[0]->first, &packed);
    kap_incidents_unlock(x);
    struct kap_incidents *y = kap_incidents_new();
    for (size_t i = 0; i < packed.n; i++)
        assert_int_equal(kap_incidents_unpack(y, &(struct kap_str){ packed.p, i }, 1), 0);
    assert_string_equal(names(y), "");
    assert_int_equal(kap_incidents_unpack(y, &(struct kap_str){ packed.p, packed.n }, 1), 1);
    expect(y, "a003: cpu");
    kap_incidents_free(x);
}

/* --- the model --- */

enum { ALERTS = 400 };
enum where { NOWHERE, EVERYWHERE, AT_SITE, AT_RACK };

struct spot {
    enum where kind;
    int value; /* rule, site or rack */
};

struct model_alert {
    int64_t s;
    int rule, host, incident;
};

struct model_incident {
    bool is_gone;
    int64_t last_s, back_s;
    struct spot place;
};

static struct model_alert alerts[ALERTS];
static struct model_incident incidents[ALERTS];
static int nincidents;

static bool is_there(int h, struct spot p)
{
    return p.kind == EVERYWHERE || (p.kind == AT_SITE && (h < AMS) == p.value) ||
           (p.kind == AT_RACK && rack_of(h) == p.value);
}

static int recent_hosts(int i, struct spot p)
{
    bool seen[HOSTS] = { false };
    int n = 0;
    for (int k = 0; k <= i; k++) {
        const struct model_alert *a = &alerts[k];
        if (a->rule != alerts[i].rule || alerts[i].s - a->s > 300 || !is_there(a->host, p) || seen[a->host])
            continue;
        seen[a->host] = true;
        n++;
    }
    return n;
}

static struct spot place_of(int i)
{
    const int h = alerts[i].host;
    const struct spot rack = { AT_RACK, rack_of(h) }, site = { AT_SITE, h < AMS }, all = { EVERYWHERE, alerts[i].rule };
    const int hosts = h < AMS ? AMS : FRA;
    const int in_rack = recent_hosts(i, rack), in_site = recent_hosts(i, site), in_all = recent_hosts(i, all);
    struct spot best = { NOWHERE, 0 };
    int size = 0, recent = 0;
    if (in_rack < 2)
        return best;
    if (in_rack >= RACK / 2) {
        best = rack;
        size = RACK;
        recent = in_rack;
    } else if (4 * in_site < hosts) {
        return best;
    }
    if (2 * (in_site - recent) >= hosts - size && in_site >= 3 && in_site > recent) {
        best = site;
        size = hosts;
        recent = in_site;
    } else if (size == 0 && 4 * in_all < HOSTS) {
        return best;
    }
    return 2 * (in_all - recent) >= HOSTS - size && in_all > recent ? all : best;
}

static bool belongs(int i, int in, struct spot place)
{
    if (place.kind > EVERYWHERE && incidents[in].place.kind == place.kind && incidents[in].place.value == place.value)
        return true;
    for (int k = 0; k < i; k++) {
        const struct model_alert *a = &alerts[k];
        if (a->incident == in && a->s >= incidents[in].back_s &&
            (a->host == alerts[i].host ||
             (place.kind != NOWHERE && a->rule == alerts[i].rule && is_there(a->host, place))))
            return true;
    }
    /* One that has taken over the place from another incident, without an alert of the task. */
    return place.kind == EVERYWHERE && incidents[in].place.kind == EVERYWHERE &&
           incidents[in].place.value == place.value;
}

static void model_begin(int i)
{
    const struct spot place = place_of(i);
    const int64_t s = alerts[i].s;
    bool mine[ALERTS] = { false };
    int first = -1, before = -1;
    for (int k = i - 1; k >= 0 && before < 0; k--)
        if (alerts[k].rule == alerts[i].rule && alerts[k].host == alerts[i].host)
            before = k;
    if (before >= 0 && (s - alerts[before].s > 3600 || incidents[alerts[before].incident].place.kind != NOWHERE))
        before = -1;
    for (int in = 0; in < nincidents; in++)
        mine[in] = !incidents[in].is_gone && s - incidents[in].last_s <= 300 && belongs(i, in, place);
    if (before >= 0) {
        const int in = alerts[before].incident;
        mine[in] = true;
        if (s - incidents[in].last_s > 300)
            incidents[in].back_s = s;
    }
    for (int in = 0; in < nincidents; in++) {
        if (!mine[in])
            continue;
        if (first < 0) {
            first = in;
            continue;
        }
        for (int k = 0; k < i; k++)
            alerts[k].incident = alerts[k].incident == in ? first : alerts[k].incident;
        incidents[in].is_gone = true;
        incidents[first].back_s = KAP_MAX(incidents[first].back_s, incidents[in].back_s);
        if (incidents[first].place.kind == NOWHERE)
            incidents[first].place = incidents[in].place;
    }
    if (first < 0) {
        first = nincidents++;
        incidents[first] = (struct model_incident){ .back_s = INT64_MIN };
    }
    alerts[i].incident = first;
    incidents[first].last_s = s;
    if (place.kind != NOWHERE)
        incidents[first].place = place;
}

/* Mostly noise, now and then a site or a rack. */
static int make_alerts(struct kap_random *r)
{
    int64_t s = 0;
    int n = 0, rack = -1;
    while (n < ALERTS) {
        s += 1 + (int64_t)kap_random_below(r, kap_random_below(r, 20) ? 90 : 4000);
        if (kap_random_below(r, 40) == 0)
            rack = rack < 0 ? (int)kap_random_below(r, HOSTS / RACK) : -1;
        const int host = rack >= 0 && kap_random_below(r, 4) ? rack * RACK + (int)kap_random_below(r, RACK)
                                                             : (int)kap_random_below(r, 40);
        alerts[n++] = (struct model_alert){ s, (int)kap_random_below(r, 3), host, 0 };
    }
    return n;
}

static const struct kap_incident *incident_of(struct kap_incidents *x, int i)
{
    char host[8];
    name_host(alerts[i].host, host);
    const struct kap_listed_alert a = alert_of(rules[alerts[i].rule], host, alerts[i].s, kap_tags_empty);
    return kap_incidents_of(x, &a);
}

static void add_alert(struct kap_incidents *x, int i)
{
    begin(x, alerts[i].s, rules[alerts[i].rule], alerts[i].host);
}

TEST(the_result_is_that_of_the_model_in_any_order)
{
    const char *seed = getenv("KAP_SEED");
    for (uint64_t n = 1; n <= 20; n++) {
        struct kap_random r;
        struct kap_incidents *in_order = kap_incidents_new(), *mixed = kap_incidents_new();
        int order[ALERTS];
        kap_random_seed(&r, seed ? strtoull(seed, NULL, 10) : n);
        const int count = make_alerts(&r);
        nincidents = 0;
        for (int i = 0; i < count; i++) {
            model_begin(i);
            add_alert(in_order, i);
            if (i % 50 == 0)
                (void)names(in_order); /* which groups those so far */
            const int at = (int)kap_random_below(&r, (uint64_t)i + 1);
            order[i] = order[at];
            order[at] = i;
        }
        for (int i = 0; i < count; i++) {
            add_alert(mixed, order[i]);
            if (i % 70 == 0)
                (void)names(mixed);
        }
        static struct kap_incident of_mixed[ALERTS];
        kap_incidents_lock(mixed);
        for (int i = 0; i < count; i++)
            of_mixed[i] = *incident_of(mixed, i);
        kap_incidents_unlock(mixed);
        kap_incidents_lock(in_order);
        for (int i = 0; i < count; i++) {
            const struct kap_incident *a = incident_of(in_order, i), *b = &of_mixed[i];
            if (strcmp(a->id, b->id) != 0)
                fail_msg("KAP_SEED=%d: the order matters to alert %d", (int)n, i);
            for (int k = 0; k < i; k++)
                if ((alerts[k].incident == alerts[i].incident) != (incident_of(in_order, k) == a))
                    fail_msg("KAP_SEED=%d: alerts %d and %d", (int)n, k, i);
        }
        kap_incidents_unlock(in_order);
        kap_incidents_free(mixed);
        kap_incidents_free(in_order);
    }
}

/* Appends the ID, the name and the episodes of each incident, in the order of the list. */
static void describe_all(struct kap_incidents *x, struct kap_buf *out)
{
    size_t n;
    kap_incidents_lock(x);
    const struct kap_incident *const *all = kap_incidents_all(x, &n);
    for (size_t i = 0; i < n; i++) {
        kap_buf_addf(out, "\n%s %d %zu ", all[i]->id, all[i]->has_location, all[i]->times);
        kap_incident_name(x, all[i], out);
        for (const struct kap_incident_alert *p = all[i]->first; p; p = p->next)
            kap_buf_addf(out, " %lld", (long long)(p->begun_ns / KAP_S - NOON_S));
    }
    kap_incidents_unlock(x);
}

/* Makes alerts that arrive a little out of order, and now and then much too late. */
static int make_late_alerts(struct kap_random *r)
{
    const int count = make_alerts(r);
    for (int i = 1; i < count; i++) {
        const int back = (int)kap_random_below(r, kap_random_below(r, 50) ? 3 : ALERTS), other = KAP_MAX(i - back, 0);
        const struct model_alert swapped = alerts[i];
        alerts[i] = alerts[other];
        alerts[other] = swapped;
    }
    return count;
}

/* Alerts get their locations after a first grouping. */
static void check_grouping_in_steps(struct kap_random *r)
{
    struct kap_incidents *stepwise = kap_incidents_new(), *at_once = kap_incidents_new();
    KAP_AUTO_BUF struct kap_buf got = { 0 }, wanted = { 0 };
    const int count = make_late_alerts(r);
    for (int i = 0; i < count; i++) {
        char host[8];
        name_host(alerts[i].host, host);
        add_alert(at_once, i);
        assert_true(note(stepwise, rules[alerts[i].rule], host, alerts[i].s, 0));
        for (int step = 0; step < 2; step++) {
            if (step == 1)
                place(stepwise, alerts[i].rule, alerts[i].host, alerts[i].s);
            if (kap_random_below(r, 4) == 0)
                continue;
            kap_incidents_lock_uncounted(stepwise);
            kap_incidents_unlock(stepwise);
        }
    }
    describe_all(stepwise, &got);
    describe_all(at_once, &wanted);
    assert_string_equal(got.p, wanted.p);
    kap_incidents_free(at_once);
    kap_incidents_free(stepwise);
}

TEST(grouping_after_each_alert_gives_the_result_of_grouping_once)
{
    for_seeds(100, check_grouping_in_steps);
}

/* Gives `to` the episodes of `from` in binary form, as another member or the journal does. */
static void copy_episodes(struct kap_incidents *from, struct kap_incidents *to)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 }, records = { 0 };
    size_t n;
    kap_incidents_lock(from);
    const struct kap_incident *const *all = kap_incidents_all(from, &n);
    for (size_t i = 0; i < n; i++) {
        for (const struct kap_incident_alert *p = all[i]->first; p; p = p->next) {
            kap_buf_reset(&packed);
            kap_incident_alert_pack(p, &packed);
            kap_add_str(&records, kap_buf_str(&packed));
        }
    }
    kap_incidents_unlock(from);
    for (struct kap_reader r = { .in = kap_buf_str(&records) }; r.in.n;) {
        const struct kap_str record = kap_get_bytes(&r, "episode");
        assert_int_equal(kap_incidents_unpack(to, &record, 1), 1);
    }
}

/* Compares `*x` with a restarted member, which groups the same episodes in one pass, and may continue as that one. */
static void compare_with_whole_pass(struct kap_incidents **x, bool restarts)
{
    struct kap_incidents *whole = kap_incidents_new();
    KAP_AUTO_BUF struct kap_buf got = { 0 }, wanted = { 0 };
    copy_episodes(*x, whole);
    describe_all(*x, &got);
    describe_all(whole, &wanted);
    assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&wanted)));
    kap_incidents_free(restarts ? *x : whole);
    *x = restarts ? whole : *x;
}

/* Reports something about one of the alerts up to `latest`, usually a recent one: its locations, its end, or its end
 * under another task. Its opening may not have arrived yet. */
static void report_further_news(struct kap_incidents *x, struct kap_random *r, int latest)
{
    const int back = (int)kap_random_below(r, kap_random_below(r, 20) ? 8 : 150);
    const struct model_alert *a = &alerts[KAP_MAX(latest - back, 0)];
    char host[8];
    name_host(a->host, host);
    if (kap_random_below(r, 3)) {
        place(x, a->rule, a->host, a->s);
    } else if (kap_random_below(r, 30)) {
        note(x, rules[a->rule], host, a->s, a->s + 1);
    } else {
        struct kap_listed_alert end = alert_of(rules[a->rule], host, a->s, kap_tags_empty);
        end.task = KAP_STR("renamed");
        end.level = KAP_LEVEL_OK;
        (void)kap_incidents_note(x, &end);
    }
}

/* Adds so many ended episodes after the last alert that all earlier ended ones expire. */
static void expire_episodes(struct kap_incidents *x)
{
    char host[16];
    int64_t last_s = 0;
    for (int i = 0; i < ALERTS; i++)
        last_s = KAP_MAX(last_s, alerts[i].s);
    for (int i = 0; i < 20000; i++) {
        snprintf(host, sizeof host, "h%d", i);
        note(x, "cpu", host, last_s + 1, last_s + 2);
    }
}

/* Some alerts reach only the other side of a partition, until a merge. In a storm many begin at the same time. */
static void play_history(struct kap_random *r, bool expires)
{
    struct kap_incidents *x = kap_incidents_new(), *other_side = kap_incidents_new();
    const int count = make_late_alerts(r);
    const int64_t speedup = kap_random_below(r, 2) ? 1 : 1 + (int64_t)kap_random_below(r, 100);
    for (int i = 0; i < count; i++)
        alerts[i].s /= speedup;
    for (int i = 0; i < count; i++) {
        char host[8];
        name_host(alerts[i].host, host);
        note(kap_random_below(r, 10) ? x : other_side, rules[alerts[i].rule], host, alerts[i].s, 0);
        for (int step = 0; step < 4; step++) {
            if (kap_random_below(r, 4)) {
                kap_incidents_lock_uncounted(x);
                kap_incidents_unlock(x);
            }
            report_further_news(x, r, KAP_MIN(i + 1, count - 1));
        }
        if (kap_random_below(r, 30) == 0)
            copy_episodes(other_side, x);
        if (kap_random_below(r, 20) == 0)
            compare_with_whole_pass(&x, kap_random_below(r, 10) == 0);
    }
    compare_with_whole_pass(&x, false);
    if (expires) {
        expire_episodes(x);
        compare_with_whole_pass(&x, false);
    }
    kap_incidents_free(other_side);
    kap_incidents_free(x);
}

static void check_history(struct kap_random *r)
{
    play_history(r, false);
}

static void check_history_with_expiry(struct kap_random *r)
{
    play_history(r, true);
}

TEST(the_incidents_are_those_of_a_whole_pass_after_late_reports_merges_and_restarts)
{
    for_seeds(20, check_history);
}

TEST(the_incidents_are_those_of_a_whole_pass_after_episodes_have_expired)
{
    for_seeds(1, check_history_with_expiry);
}

/* An incident that is formed anew has no counts until kap_incidents_lock(), which shows what a pass has visited. */
static size_t count_formed_anew(struct kap_incidents *x, int nhosts, int64_t every_s)
{
    char host[16];
    size_t n = 0;
    kap_incidents_lock_uncounted(x);
    for (int i = 0; i < nhosts; i++) {
        snprintf(host, sizeof host, "h%d", i % 20 ? i : 0);
        n += kap_incidents_at(x, kap_str(host), (NOON_S + i * every_s) * KAP_S)->nepisodes == 0;
    }
    kap_incidents_unlock(x);
    return n;
}

TEST(a_new_alert_leaves_the_incidents_of_a_busy_past_and_of_a_storm_alone)
{
    enum { PAST = 1000 };
    static const int64_t gaps_s[] = { 150, 0 };
    for (size_t k = 0; k < KAP_COUNT(gaps_s); k++) {
        struct kap_incidents *x = kap_incidents_new();
        const int64_t every_s = gaps_s[k], now_s = PAST * every_s + 10;
        char host[16];
        for (int i = 0; i < PAST; i++) {
            snprintf(host, sizeof host, "h%d", i % 20 ? i : 0); /* The first host returns every 50 minutes. */
            note(x, "cpu", host, i * every_s, i * every_s + 5);
        }
        kap_incidents_lock(x);
        kap_incidents_unlock(x);
        note(x, "cpu", "h0", now_s, 0);
        note(x, "cpu", "a000", now_s, 0);
        assert_int_equal(count_formed_anew(x, PAST, every_s), 0);
        place(x, 0, 0, now_s);
        note(x, "cpu", "late", now_s - 1, 0);
        assert_int_equal(count_formed_anew(x, PAST, every_s), 0);
        kap_incidents_free(x);
    }
}

/* Not how long it takes: that the work grows faster than the number of alerts would show as a test that never ends. */
TEST(many_alerts_are_no_trouble)
{
    struct kap_incidents *x = kap_incidents_new();
    char host[16];
    size_t n;
    for (int i = 0; i < 30000; i++) {
        snprintf(host, sizeof host, "h%d", i);
        note(x, "cpu", host, i / 100, 0);
        note(x, "cpu", host, i / 100, i % 2 ? i / 100 + 5 : 0);
        if (i % 1000 == 0) {
            kap_incidents_lock(x);
            const struct kap_incident *const *all = kap_incidents_all(x, &n);
            size_t nopen = 0;
            for (size_t k = 0; k < n; k++)
                nopen += all[k]->nopen;
            assert_int_equal(n, i + 1);
            assert_int_equal(nopen, i / 2 + 1);
            kap_incidents_unlock(x);
        }
    }
    kap_incidents_free(x);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
