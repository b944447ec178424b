/* Graphite's lines as points: the cases of the templates' rules, and what is refused. */
#include "inputs/listeners/graphite.h"

#include "base/memory/mem.h"
#include "test.h"

static struct kap_str templates[] = { { "servers.* .host.measurement*", 28 },
                                      { "stats.* .host.measurement.field*", 32 },
                                      { "stats.mail .measurement.host.role zone=a,rack=7", 47 },
                                      { "measurement.measurement.field.dc.dc", 35 } };
static struct kap_str tags[] = { { "region=eu", 9 }, { "zone=z", 6 } };

static struct kap_graphite_config config(void)
{
    struct kap_graphite_config c;
    kap_graphite_section.init(&c);
    c.templates = (struct kap_strings){ templates, KAP_COUNT(templates) };
    c.tags = (struct kap_strings){ tags, KAP_COUNT(tags) };
    return c;
}

TEST(templates_report_what_the_parts_of_a_path_are)
{
    const struct kap_graphite_config c = config();
    struct kap_graphite *g;
    struct kap_error err;
    OK(kap_graphite_new(&c, &g, &err), &err);
    static const struct {
        const char *in, *out;
    } cases[] = {
        { "servers.web1.cpu.idle 97.5 1500000000\n",
          "cpu.idle,host=web1,region=eu,zone=z value=97.5 1500000000000000000\n" },
        { "stats.web1.disk.used.bytes 3 1.5\r\n", "disk,host=web1,region=eu,zone=z used.bytes=3 1500000000\n" },
        { "stats.mail.m1.smtp 1 -1\n", "mail,zone=a,rack=7,host=m1,role=smtp,region=eu value=1 42\n" },
        { "a.b.c.d.e 1e3\n", "a.b,dc=d.e,region=eu,zone=z c=1000 42\n" },
        { "a.b.j\t6 \t 1500000000\r\n", "a.b,region=eu,zone=z j=6 1500000000000000000\n" },
        { "servers.web1.disk.used;dc=x;rack=a1 4 1\n",
          "disk.used,dc=x,rack=a1,host=web1,region=eu,zone=z value=4 1000000000\n" },
        { "servers.web1.disk;used 4 1\n", "disk;used,host=web1,region=eu,zone=z value=4 1000000000\n" },
        { ".lead 1 1\n", ".lead,region=eu,zone=z value=1 1000000000\n" },
        { "a,x 1\n\n", "a\\,x,region=eu,zone=z value=1 42\n" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_parsed_input taken = { 0 };
        assert_int_equal(kap_graphite_parse(g, kap_str(cases[i].in), 42, &taken), strlen(cases[i].in));
        STR_EQ(kap_buf_str(&taken.lines), cases[i].out);
        assert_int_equal(taken.invalid, 0);
        kap_buf_done(&taken.lines);
    }
    kap_graphite_free(g);
}

TEST(wrong_lines_are_counted_and_the_others_taken)
{
    const struct kap_graphite_config c = config();
    struct kap_graphite *g;
    struct kap_parsed_input taken = { 0 };
    struct kap_error err;
    OK(kap_graphite_new(&c, &g, &err), &err);
    const struct kap_str in = KAP_STR("a\na b\na nan\na 1 x\na 1 1e300\na 1 1\nrest");
    assert_int_equal(kap_graphite_parse(g, in, 42, &taken), in.n - 4);
    assert_int_equal(taken.invalid, 5);
    assert_string_equal(taken.first_error.msg, "received \"a\" which doesn't have required fields");
    STR_EQ(kap_buf_str(&taken.lines), "a,region=eu,zone=z value=1 1000000000\n");
    kap_buf_done(&taken.lines);
    kap_graphite_free(g);
}

TEST(templates_that_make_no_sense_are_refused)
{
    static const struct {
        const char *template, *message;
    } cases[] = {
        { "host.zone", "no measurement in template 'host.zone'" },
        { "measurement.field.field", "'field' can only be used once in each template: 'measurement.field.field'" },
        { "a b c", "invalid template format: 'a b c'" },
        { "measurement x=", "invalid template tags: 'x='" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_graphite_config c = config();
        struct kap_str one = kap_str(cases[i].template);
        struct kap_error err;
        c.templates = (struct kap_strings){ &one, 1 };
        FAILS(kap_graphite_section.check(&c, &err), &err, cases[i].message);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
