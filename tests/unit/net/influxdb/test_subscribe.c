#include "net/influxdb/subscribe.h"
#include "base/memory/mem.h"
#include "test.h"

#define ME "10.0.0.1:9092"
#define NAME "kapacitor-11111111-1111-4111-8111-111111111111"
#define OTHER "kapacitor-22222222-2222-4222-8222-222222222222"

static struct kap_arena *arena;

static bool all_but_internal(void *ctx, struct kap_str db, struct kap_str rp)
{
    return !kap_str_is(db, "_internal");
}

static struct kap_subscription sub(const char *db, const char *name, const char *mode, const char *first,
                                   const char *second)
{
    struct kap_subscription s = { kap_str(db), KAP_STR("autogen"), kap_str(name), kap_str(mode), NULL, second ? 2 : 1 };
    s.destinations = KAP_ARENA_ARRAY(arena, struct kap_str, 2);
    s.destinations[0] = kap_str(first);
    s.destinations[1] = kap_str(second ? second : "");
    return s;
}

#define YOU "10.0.0.2:9092"

/* Ours, and that of another member of our cluster. */
static const struct kap_subscribe_receiver members[] = { { { NAME, sizeof NAME - 1 }, { ME, sizeof ME - 1 } },
                                                         { { OTHER, sizeof OTHER - 1 }, { YOU, sizeof YOU - 1 } } };

static struct kap_subscribe_options options(const char *protocol)
{
    return (struct kap_subscribe_options){ .protocol = kap_str(protocol),
                                           .receivers = members,
                                           .nreceivers = 1,
                                           .host = KAP_STR("10.0.0.1"),
                                           .is_wanted = all_but_internal };
}

/* "drop d kapacitor-1..; keep ..": the name is shortened to its distinguishing part. */
static void plans(const struct kap_subscribe_options *o, const struct kap_subscription *v, size_t n, const char *want)
{
    static const char *const kinds[] = { "keep", "drop", "create" };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_subscription policies[] = { { KAP_STR("_internal"), KAP_STR("monitor") },
                                           { KAP_STR("d"), KAP_STR("autogen") } };
    const struct kap_subscribed have = { (struct kap_subscription *)(uintptr_t)v, n, policies, 2 };
    struct kap_subscribe_action *actions;
    size_t nactions;
    kap_subscribe_plan(&have, o, arena, &actions, &nactions);
    for (size_t i = 0; i < nactions; i++) {
        const struct kap_subscription *s = actions[i].subscription;
        kap_buf_addf(&out, "%s %.*s %.*s;", kinds[actions[i].kind], KAP_STR_ARG(s->db), (int)KAP_MIN(s->name.n, 11),
                     s->name.p);
    }
    STR_EQ(kap_buf_str(&out), want);
}

TEST(what_is_missing_is_made_and_what_fits_stays)
{
    const struct kap_subscribe_options o = options("http");
    plans(&o, NULL, 0, "create d kapacitor-1;");
    const struct kap_subscription good = sub("d", NAME, "ANY", "http://" ME, NULL);
    plans(&o, &good, 1, "keep d kapacitor-1;");
}

TEST(what_does_not_fit_is_made_anew)
{
    const struct kap_subscribe_options o = options("http");
    const char *const bad[] = { "https://" ME,
                                "http://10.0.0.9:9092",
                                "http://10.0.0.1:9999",
                                "udp://10.0.0.1:9092",
                                "http://~subscriber:tok@" ME,
                                "http://" ME "/kap",
                                "::",
                                "" };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        const struct kap_subscription s = sub("d", NAME, "ANY", bad[i], NULL);
        plans(&o, &s, 1, "drop d kapacitor-1;create d kapacitor-1;");
    }
    const struct kap_subscription two = sub("d", NAME, "ANY", "http://" ME, "http://10.0.0.2:9092");
    plans(&o, &two, 1, "drop d kapacitor-1;create d kapacitor-1;");
}

TEST(what_is_not_wanted_goes)
{
    const struct kap_subscribe_options o = options("http");
    const struct kap_subscription v[] = { sub("_internal", NAME, "ANY", "http://" ME, NULL),
                                          sub("d", NAME, "ANY", "http://" ME, NULL) };
    plans(&o, v, 2, "drop _internal kapacitor-1;keep d kapacitor-1;");
}

TEST(foreign_ones_are_left_alone_and_left_overs_are_not)
{
    struct kap_subscribe_options o = options("http");
    const struct kap_subscription foreign[] = { sub("d", "mine", "ANY", "http://" ME, NULL),
                                                sub("d", OTHER, "ANY", "http://10.0.0.2:9092", NULL),
                                                sub("d", OTHER, "ALL", "http://" ME, "http://10.0.0.2:9092"),
                                                sub("d", "kapacitor", "ANY", "http://10.0.0.2:9092", NULL) };
    plans(&o, foreign, KAP_COUNT(foreign), "create d kapacitor-1;");
    const struct kap_subscription old[] = { sub("d", OTHER, "ANY", "http://" ME, NULL),
                                            sub("d", "kapacitor", "ANY", "http://" ME, NULL) };
    plans(&o, old, 2, "drop d kapacitor;drop d kapacitor-2;create d kapacitor-1;");
    o.host = KAP_STR("localhost"); /* any machine may have this name */
    const struct kap_subscribe_receiver local = { KAP_STR(NAME), KAP_STR("localhost:9092") };
    o.receivers = &local;
    const struct kap_subscription same = sub("d", OTHER, "ANY", "http://localhost:9092", NULL);
    plans(&o, &same, 1, "create d kapacitor-1;");
}

TEST(removed_members_lose_theirs)
{
    struct kap_subscribe_options o = options("http");
    const struct kap_str gone = KAP_STR(OTHER);
    o.obsolete = &gone;
    o.nobsolete = 1;
    const struct kap_subscription v[] = { sub("d", OTHER, "ANY", "http://10.0.0.2:9092", NULL),
                                          sub("d", NAME, "ANY", "http://" ME, NULL) };
    plans(&o, v, 2, "drop d kapacitor-2;keep d kapacitor-1;");
}

/* InfluxDB's writers of a subscription wait for the slowest of its destinations. */
TEST(each_member_has_a_subscription_with_one_destination)
{
    struct kap_subscribe_options o = options("http");
    o.nreceivers = 2;
    plans(&o, NULL, 0, "create d kapacitor-1;create d kapacitor-2;");
    const struct kap_subscription both = sub("d", NAME, "ALL", "http://" ME, "http://" YOU),
                                  good[] = { sub("d", OTHER, "ANY", "http://" YOU, NULL),
                                             sub("d", NAME, "ANY", "http://" ME, NULL) },
                                  crossed[] = { sub("d", OTHER, "ANY", "http://" ME, NULL), good[1] };
    plans(&o, &both, 1, "drop d kapacitor-1;create d kapacitor-1;create d kapacitor-2;");
    plans(&o, good, 2, "keep d kapacitor-1;keep d kapacitor-2;");
    plans(&o, crossed, 2, "drop d kapacitor-2;keep d kapacitor-1;create d kapacitor-2;");
}

TEST(the_set_that_the_cluster_had_goes_with_what_members_left_behind)
{
    struct kap_subscribe_options o = options("http");
    const struct kap_str gone = KAP_STR("kapacitor-33333333-3333-4333-8333-333333333333");
    o.nreceivers = 2;
    o.obsolete = &gone;
    o.nobsolete = 1;
    const struct kap_subscription v[] = {
        sub("d", gone.p, "ALL", "http://" ME, "http://" YOU),
        sub("d", "kapacitor-44444444-4444-4444-8444-444444444444", "ANY", "http://" YOU, NULL),
        sub("d", "kapacitor-55555555-5555-4555-8555-555555555555", "ANY", "http://10.0.0.3:9092", NULL),
    };
    plans(&o, v, 3, "drop d kapacitor-3;drop d kapacitor-4;create d kapacitor-1;create d kapacitor-2;");
}

TEST(udp_goes_by_the_host)
{
    const struct kap_subscribe_options o = options("udp");
    const struct kap_subscription good = sub("d", NAME, "ANY", "udp://10.0.0.1:4711", NULL),
                                  bad = sub("d", NAME, "ANY", "udp://10.0.0.2:4711", NULL);
    plans(&o, &good, 1, "keep d kapacitor-1;");
    plans(&o, &bad, 1, "drop d kapacitor-1;create d kapacitor-1;");
    assert_int_equal(kap_subscribe_udp_port(KAP_STR("udp://h:4711")), 4711);
    assert_int_equal(kap_subscribe_udp_port(KAP_STR("http://h:4711")), 0);
    assert_int_equal(kap_subscribe_udp_port(KAP_STR("udp://h")), 0);
    assert_int_equal(kap_subscribe_udp_port(KAP_STR("udp://h:65536")), 0);
}

TEST(tokens_name_their_cluster)
{
    struct kap_subscribe_options o = options("http");
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    o.token_prefix = KAP_STR("main");
    kap_subscribe_new_token(o.token_prefix, &token);
    assert_true(kap_subscribe_is_token_for(kap_buf_str(&token), KAP_STR("main")));
    assert_false(kap_subscribe_is_token_for(kap_buf_str(&token), KAP_STR("mail")));
    assert_false(kap_subscribe_is_token_for(kap_buf_str(&token), KAP_STR("mai")));
    kap_subscribe_add_url(&o, KAP_STR(ME), kap_buf_str(&token), &url);
    STR_EQ(kap_subscribe_find_token(kap_buf_str(&url)), token.p);
    const struct kap_subscription good = sub("d", NAME, "ANY", url.p, NULL),
                                  none = sub("d", NAME, "ANY", "http://" ME, NULL),
                                  other = sub("d", NAME, "ANY", "http://~subscriber:abc@" ME, NULL);
    plans(&o, &good, 1, "keep d kapacitor-1;");
    plans(&o, &none, 1, "drop d kapacitor-1;create d kapacitor-1;");
    plans(&o, &other, 1, "drop d kapacitor-1;create d kapacitor-1;");
}

TEST(statements_quote_names)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_subscription s = sub("a\"b", "n", "ALL", "http://h:1/it's", "http://i:1");
    kap_subscribe_add_create(&s, &text);
    STR_EQ(kap_buf_str(&text), "CREATE SUBSCRIPTION \"n\" ON \"a\\\"b\".\"autogen\" DESTINATIONS ALL "
                               "'http://h:1/it\\'s', 'http://i:1'");
    kap_buf_reset(&text);
    kap_subscribe_add_drop(&s, &text);
    STR_EQ(kap_buf_str(&text), "DROP SUBSCRIPTION \"n\" ON \"a\\\"b\".\"autogen\"");
    kap_buf_reset(&text);
    struct kap_subscribe_options o = options("https");
    o.path = KAP_STR("kap");
    kap_subscribe_add_url(&o, KAP_STR(ME), KAP_STR(""), &text);
    STR_EQ(kap_buf_str(&text), "https://" ME "/kap");
}

int main(void)
{
    arena = kap_arena_new();
    const int failed = run_all_tests(NULL, NULL);
    kap_arena_free(arena);
    return failed;
}
