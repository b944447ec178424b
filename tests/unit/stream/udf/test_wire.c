/* Frames to and from UDFs: what they hold, and what is refused. */
#include "stream/udf/wire.h"

#include "test.h"
#include "stream/udf/udf.pb-c.h"

static void add_frame(struct kap_buf *out, const Kap__Udf__Response *m)
{
    const size_t n = kap__udf__response__get_packed_size(m);
    assert_in_range(n, 1, 127);
    kap_buf_addc(out, (char)n);
    char *p = kap_buf_reserve(out, n);
    kap__udf__response__pack(m, (uint8_t *)p);
    out->n += n;
}

TEST(a_point_holds_what_the_protocol_says)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_groups *groups = kap_groups_new();
    const struct kap_sym *host = kap_sym_c("host");
    const struct kap_tags *tags = kap_tags_new(&(struct kap_tag){ host, KAP_STR("a") }, 1);
    const struct kap_dims dims = { .n = 1, .names = &host };
    const struct kap_field fields[] = { { kap_sym_c("f"), kap_value_f(1.5) },
                                        { kap_sym_c("i"), kap_value_i(-1) },
                                        { kap_sym_c("s"), kap_value_s(KAP_STR("x")) },
                                        { kap_sym_c("none"), { .type = KAP_MISSING } },
                                        { kap_sym_c("b"), kap_value_b(true) } };
    const struct kap_point p = { .time_ns = 7,
                                 .db = kap_sym_c("db"),
                                 .rp = kap_sym_c("rp"),
                                 .name = kap_sym_c("m"),
                                 .tags = tags,
                                 .group = kap_groups_get(groups, &dims, kap_sym_c("m"), tags),
                                 .fields = fields,
                                 .nfields = 5 };
    struct kap_error err;
    OK(kap_udf_write_point(&b, &p, arena, &err), &err);
    Kap__Udf__Request *m = kap__udf__request__unpack(NULL, b.n - 1, (const uint8_t *)b.p + 1);
    assert_non_null(m);
    assert_int_equal(b.p[0], b.n - 1);
    assert_int_equal(m->message_case, KAP__UDF__REQUEST__MESSAGE_POINT);
    assert_int_equal(m->point->time, 7);
    assert_memory_equal(m->point->group.data, "host=a", 6);
    assert_memory_equal(m->point->dimensions[0].data, "host", 4);
    assert_int_equal(m->point->n_doubles + m->point->n_ints + m->point->n_strings + m->point->n_bools, 4);
    assert_int_equal(m->point->ints[0]->value, -1);
    kap__udf__request__free_unpacked(m, NULL);
    kap_group_unref(groups, p.group);
    kap_groups_free(groups);
    kap_tags_unref(tags);
}

TEST(text_that_is_not_utf8_is_not_sent)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_groups *groups = kap_groups_new();
    const struct kap_field field = { kap_sym_c("s"), kap_value_s(KAP_STR("\xff")) };
    struct kap_point p = { .name = kap_sym_c("m"), .tags = kap_tags_empty, .fields = &field, .nfields = 1 };
    struct kap_error err;
    p.group = kap_groups_get(groups, &(struct kap_dims){ 0 }, p.name, p.tags);
    FAILS(kap_udf_write_point(&b, &p, arena, &err), &err, "it holds text that is not UTF-8, which UDFs cannot take");
    assert_int_equal(b.n, 0);
    kap_group_unref(groups, p.group);
    kap_groups_free(groups);
}

TEST(of_fields_with_one_name_the_last_type_counts)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    Kap__Udf__Response r = KAP__UDF__RESPONSE__INIT;
    Kap__Udf__Point p = KAP__UDF__POINT__INIT;
    Kap__Udf__IntEntry i = KAP__UDF__INT_ENTRY__INIT;
    Kap__Udf__DoubleEntry d = KAP__UDF__DOUBLE_ENTRY__INIT, e = KAP__UDF__DOUBLE_ENTRY__INIT;
    uint8_t v[] = "v", a[] = "a";
    i.key = d.key = (ProtobufCBinaryData){ 1, v };
    e.key = (ProtobufCBinaryData){ 1, a };
    i.value = 3;
    d.value = 4.5;
    p.n_ints = 1;
    p.ints = (Kap__Udf__IntEntry *[]){ &i };
    p.n_doubles = 2;
    p.doubles = (Kap__Udf__DoubleEntry *[]){ &d, &e };
    r.message_case = KAP__UDF__RESPONSE__MESSAGE_POINT;
    r.point = &p;
    add_frame(&b, &r);
    struct kap_udf_message m;
    struct kap_error err;
    size_t n = 0;
    OK(kap_udf_find_frame(kap_buf_str(&b), &n, &err), &err);
    assert_int_equal(n, b.n);
    assert_int_equal(kap_udf_peek_kind(kap_buf_str(&b)), KAP_UDF_POINT);
    OK(kap_udf_read(kap_buf_str(&b), arena, &m, &err), &err);
    assert_int_equal(m.point.nfields, 2);
    assert_string_equal(m.point.fields[0].key->s, "a");
    assert_int_equal(m.point.fields[1].v.type, KAP_FLOAT);
    assert_true(m.point.fields[1].v.f == 4.5);
}

TEST(frames_come_in_pieces_and_have_a_limit)
{
    struct kap_error err;
    size_t n = 1;
    OK(kap_udf_find_frame(KAP_STR(""), &n, &err), &err);
    assert_int_equal(n, 0);
    n = 1;
    OK(kap_udf_find_frame(KAP_STR("\x05"
                                  "abc"),
                          &n, &err),
       &err);
    assert_int_equal(n, 0);
    assert_int_equal(kap_udf_find_frame(KAP_STR("\xff\xff\xff\xff\x0f"), &n, &err), KAP_ELIMIT);
    FAILS(kap_udf_find_frame(KAP_STR("\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"), &n, &err), &err,
          KAP_UDF_NO_PROTOCOL);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
