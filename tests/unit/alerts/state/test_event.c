#include "alerts/state/events/details.h"
#include "sample.h"
#include "lang/template/template.h"
#include "test.h"

#include <stdio.h>
#include <stdarg.h>

static void event_text(const struct kap_event *ev, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_event_json(ev, &j);
}

TEST(test_levels)
{
    enum kap_level l;
    assert_true(kap_level_parse(KAP_STR("warn"), &l));
    assert_int_equal(l, KAP_LEVEL_WARNING);
    assert_true(kap_level_parse(KAP_STR("Critical"), &l));
    assert_int_equal(l, KAP_LEVEL_CRITICAL);
    assert_false(kap_level_parse(KAP_STR("loud"), &l));
    assert_false(kap_level_parse(KAP_STR(""), &l));
    for (int i = KAP_LEVEL_OK; i <= KAP_LEVEL_CRITICAL; i++) {
        assert_true(kap_level_parse(kap_str(kap_level_name((enum kap_level)i)), &l));
        assert_int_equal(l, i);
    }
}

/* The members and their order are those of the golden case alert/levels_basic. */
TEST(test_json)
{
    struct kap_event *ev = sample_event("t", "cpu:host=a", KAP_LEVEL_INFO);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    event_text(ev, &b);
    assert_string_equal(b.p,
                        "{\"id\":\"cpu:host=a\",\"message\":\"cpu:host=a is INFO\","
                        "\"details\":\"\\u003cb\\u003ex\\u003c/b\\u003e\",\"time\":\"1970-01-01T00:00:02Z\","
                        "\"duration\":1000000000,\"level\":\"INFO\",\"data\":{\"series\":[{\"name\":\"cpu\",\"tags\":"
                        "{\"host\":\"a\"},\"columns\":[\"time\",\"v\"],\"values\":[[\"1970-01-01T00:00:02Z\",15]]}]},"
                        "\"previousLevel\":\"OK\",\"recoverable\":true}");
    for (int i = 0; i < 3; i++) { /* values that JSON cannot represent */
        ev->rows[0]->values[1] = kap_value_f(i == 0 ? NAN : i == 1 ? INFINITY : -INFINITY);
        kap_buf_reset(&b);
        event_text(ev, &b);
        assert_non_null(strstr(b.p, "\"values\":[[\"1970-01-01T00:00:02Z\",null]]"));
    }
    kap_event_unref(ev);
}

TEST(test_binary_round_trip)
{
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL), *back;
    struct kap_error err;
    ev->time_ns = INT64_MIN;
    ev->duration_ns = INT64_MAX;
    ev->sequence = UINT64_MAX;
    ev->is_internal_only = true;
    ev->is_replayed = true;
    KAP_AUTO_BUF struct kap_buf one = { 0 }, two = { 0 };
    kap_event_encode(ev, &one);
    assert_int_equal(kap_event_decode(kap_buf_str(&one), &back, &err), KAP_OK);
    kap_event_encode(back, &two);
    assert_true(kap_str_eq(kap_buf_str(&one), kap_buf_str(&two)));
    assert_int_equal(back->time_ns, INT64_MIN);
    assert_true(back->is_internal_only && back->recoverable && back->is_replayed);
    assert_int_equal(back->nfields, 4);
    assert_true(kap_tags_eq(back->tags, ev->tags));
    KAP_AUTO_BUF struct kap_buf a = { 0 }, b = { 0 };
    event_text(ev, &a);
    event_text(back, &b);
    assert_string_equal(a.p, b.p);
    kap_event_unref(ev);
    kap_event_unref(back);
}

/* Truncated forms and forms with a wrong byte are rejected or read, without memory errors. */
TEST(test_binary_damaged)
{
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL), *back;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf good = { 0 };
    kap_event_encode(ev, &good);
    kap_event_unref(ev);
    for (size_t n = 0; n < good.n; n++)
        assert_int_equal(kap_event_decode(kap_strn(good.p, n), &back, &err), KAP_EINVAL);
    for (size_t i = 0; i < good.n; i++) {
        for (int bit = 0; bit < 8; bit++) {
            good.p[i] = (char)(good.p[i] ^ (1 << bit));
            if (kap_event_decode(kap_buf_str(&good), &back, &err) == KAP_OK)
                kap_event_unref(back);
            good.p[i] = (char)(good.p[i] ^ (1 << bit));
        }
    }
    kap_buf_addc(&good, 'x');
    assert_int_equal(kap_event_decode(kap_buf_str(&good), &back, &err), KAP_EINVAL);
    assert_string_equal(err.msg, "event: bad end");
}

/* The result of the template. */
static void rendered(const struct kap_event *ev, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_template *t;
    struct kap_error err;
    const struct kap_tpair server[] = { { KAP_STR("Hostname"), kap_t_str(ev->hostname) },
                                        { KAP_STR("ClusterID"), kap_t_str(ev->cluster_id) },
                                        { KAP_STR("ServerID"), kap_t_str(ev->server_id) } };
    const struct kap_tstruct server_info = { "kapacitor.serverInfo", KAP_COUNT(server), server };
    const struct kap_tpair info[] = { { KAP_STR("Name"), kap_t_str(ev->name) },
                                      { KAP_STR("TaskName"), kap_t_str(ev->task) },
                                      { KAP_STR("Group"), kap_t_str(ev->group) },
                                      { KAP_STR("Tags"), kap_t_tags(arena, ev->tags) },
                                      { KAP_STR("ServerInfo"), kap_t_struct(&server_info) },
                                      { KAP_STR("ID"), kap_t_str(ev->id) },
                                      { KAP_STR("Fields"), kap_t_fields(arena, ev->fields, ev->nfields) },
                                      { KAP_STR("Level"), kap_t_str(kap_str(kap_level_name(ev->level))) },
                                      { KAP_STR("Time"), kap_t_time(ev->time_ns) },
                                      { KAP_STR("Duration"), kap_t_duration(ev->duration_ns) },
                                      { KAP_STR("Message"), kap_t_str(ev->message) } };
    const struct kap_tstruct dot = { "kapacitor.detailsInfo", KAP_COUNT(info), info };
    assert_int_equal(
        kap_template_new("details", KAP_STR(KAP_DEFAULT_DETAILS), KAP_TEMPLATE_HTML | KAP_TEMPLATE_JSON, &t, &err),
        KAP_OK);
    assert_int_equal(kap_template_render(t, kap_t_struct(&dot), arena, out, &err), KAP_OK);
    kap_template_free(t);
}

/* Details equal the result of the template, and its form in a JSON string: for every byte at every position, and for
 * all kinds of runes. */
TEST(test_whole_details)
{
    static const char runes[] = "\xc3\xa4+\xe2\x80\xa8<\xf0\x9f\x98\x80\xed\xa0\x80'\xff";
    for (int c = 0; c < 257; c++) {
        struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL), *back;
        struct kap_error err;
        char text[64];
        const int n = snprintf(text, sizeof text, "a%c\"%c%c and sixteen more of them%c%s", c, c, c, c,
                               c == 256 ? runes : "");
        const struct kap_str nasty = kap_strn(text, (size_t)n);
        struct kap_str *const places[] = { &ev->name,     &ev->task,       &ev->group,     &ev->id,
                                           &ev->hostname, &ev->cluster_id, &ev->server_id, &ev->message };
        for (size_t i = 0; i < KAP_COUNT(places); i++)
            *places[i] = nasty;
        const struct kap_tag tags[] = { { kap_sym(nasty), nasty }, { kap_sym_c("zzz"), KAP_STR("a") } };
        kap_tags_unref(ev->tags);
        ev->tags = kap_tags_new(tags, 2);
        ev->fields[0].v = kap_value_f(c % 2 ? 1e300 : 1.5);
        ev->fields[2] = (struct kap_field){ kap_sym(nasty), kap_value_s(nasty) };
        ev->has_default_details = true;
        ev->details = KAP_STR("");
        KAP_AUTO_BUF struct kap_buf packed = { 0 }, want = { 0 }, quoted = { 0 }, got = { 0 };
        kap_event_encode(ev, &packed);
        assert_int_equal(kap_event_decode(kap_buf_str(&packed), &back, &err), KAP_OK);
        rendered(ev, &want);
        assert_string_equal(kap_event_get_details(back, back->arena).p, want.p);
        kap_json_escape(&quoted, kap_buf_str(&want), true);
        kap_buf_addc(&got, '"');
        kap_details_write(back, true, &got);
        kap_buf_addc(&got, '"');
        assert_string_equal(got.p, quoted.p);

        back->fields[1].v = kap_value_f(NAN); /* null in JSON */
        kap_buf_reset(&want);
        rendered(back, &want);
        assert_non_null(strstr(want.p, "&#34;:null"));
        assert_string_equal(kap_event_get_details(back, back->arena).p, want.p);
        kap_event_unref(ev);
        kap_event_unref(back);
    }
}

TEST(test_derive)
{
    struct kap_event *ev = sample_event("a", "x", KAP_LEVEL_INFO);
    struct kap_event *b = kap_event_derive(ev, KAP_STR("b"));
    struct kap_event *c = kap_event_derive(b, KAP_STR("c"));
    kap_event_unref(ev);
    kap_event_unref(b);
    assert_true(kap_str_is(c->topic, "c"));
    assert_true(kap_str_is(c->message, "x is INFO"));
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    event_text(c, &text);
    assert_non_null(strstr(text.p, "\"id\":\"x\""));
    kap_event_unref(c);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
