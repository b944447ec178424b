/* Line protocol: the forms and errors recorded from the reference, both parsers against each other, and back.
 */
#include "soak.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/data/line.h"
#include "base/data/line_number.h"
#include "base/data/line_sorted.h"

#include <inttypes.h>
#include <stdio.h>

static struct kap_source source;
static struct kap_series_cache *cache;
static struct kap_line_parser *parser;
static bool shows_order; /* of fields, which depends on earlier lines if they have had another one */

static int set_up(void **state)
{
    source = (struct kap_source){ kap_sym_c("db"), kap_sym_c("rp"), 7 };
    cache = kap_series_cache_new(4096, NULL);
    parser = kap_line_parser_new();
    return 0;
}

static int tear_down(void **state)
{
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
    return 0;
}

static void show(struct kap_buf *out, const struct kap_line_batch *b)
{
    for (size_t i = 0; i < b->n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(b, i, &room, &p);
        kap_buf_addf(out, "%s", p.name->s);
        for (uint32_t k = 0; k < p.tags->n; k++)
            kap_buf_addf(out, "|%s=%.*s", p.tags->v[k].key->s, KAP_STR_ARG(p.tags->v[k].val));
        KAP_AUTO_FREE struct kap_field *fields = KAP_ARRAY(struct kap_field, p.nfields + 1);
        memcpy(fields, p.fields, p.nfields * sizeof *fields);
        if (!shows_order)
            kap_line_sort_fields(fields, p.nfields);
        for (uint32_t k = 0; k < p.nfields; k++) {
            const struct kap_field *f = &fields[k];
            kap_buf_addf(out, "|%s:%s=", f->key->s, kap_type_name(f->v.type));
            if (f->v.type == KAP_FLOAT)
                kap_buf_addf(out, "%a", f->v.f);
            else if (f->v.type == KAP_INT)
                kap_buf_addf(out, "%" PRId64, f->v.i);
            else if (f->v.type == KAP_BOOL)
                kap_buf_addf(out, "%d", f->v.b);
            else
                kap_buf_addf(out, "%.*s", KAP_STR_ARG(f->v.s));
        }
        kap_buf_addf(out, "|%" PRId64 "\n", p.time_ns);
    }
}

enum way { USUAL, CAREFUL, PORTABLE, PIECES };

/* Cut anywhere, into many or few. */
static enum kap_status parse_pieces(struct kap_str body, const struct kap_line_options *opts, struct kap_line_batch *b,
                                    struct kap_error *err)
{
    static struct kap_random r = { { 1, 2, 3, 4 } };
    const size_t most = 1 + kap_random_below(&r, 1 + kap_random_below(&r, body.n + 1));
    kap_line_begin_chunks(parser, cache, &source, opts, b);
    for (size_t at = 0, n; at < body.n; at += n) {
        n = kap_random_below(&r, most + 1);
        n = KAP_MIN(n, body.n - at);
        KAP_AUTO_FREE char *piece = kap_strndup(body.p + at, n); /* it is gone behind the call */
        kap_line_add_chunk(parser, kap_strn(piece, n));
    }
    return kap_line_end_chunks(parser, err);
}

/* What comes out of a body, and the error. */
static char *parse(struct kap_str body, const char *precision, enum way way)
{
    struct kap_line_batch b = { 0 };
    struct kap_buf out = { 0 };
    struct kap_error err;
    const struct kap_line_options opts = { .unit_ns = kap_line_precision(kap_str(precision)),
                                           .now_ns = 1234567890,
                                           .slow_path_only = way == CAREFUL,
                                           .portable = way == PORTABLE };
    const enum kap_status st = way == PIECES ? parse_pieces(body, &opts, &b, &err)
                                             : kap_line_parse(parser, cache, &source, body, &opts, &b, &err);
    show(&out, &b);
    kap_buf_adds(&out, st == KAP_OK ? "" : err.msg);
    kap_line_batch_done(&b);
    return kap_buf_take(&out);
}

static void same(const char *body, const char *precision, const char *want)
{
    static const enum way ways[] = { USUAL, USUAL /* the series is known then */, CAREFUL, PIECES };
    shows_order = true;
    for (size_t i = 0; i < KAP_COUNT(ways); i++) {
        KAP_AUTO_FREE char *got = parse(kap_str(body), precision, ways[i]);
        assert_string_equal(got, want);
    }
    shows_order = false;
}

TEST_WITH(test_forms, set_up, tear_down)
{
    same("", "s", "");
    same("# comment\n\n", "s", "");
    same("we\\,ird\\ na\\=me,t\\ ag=v\\,al\\=ue,e=\\\\x f\\ 1=\"str \\\"q\\\" \\\\ , "
         "=\",f2=-1.5e-3,f3=t,f4=FALSE,f5=-3i,"
         "f6=True 1\n",
         "s",
         "we,ird na=me|e=\\\\x|t ag=v,al=ue|f 1:string=str \"q\" \\ , "
         "=|f2:float=-0x1.89374bc6a7efap-10|f3:boolean=1|"
         "f4:boolean=0|f5:int=-3|f6:boolean=1|1000000000\n");
    same("   m v=1 2\n", "s", "m|v:float=0x1p+0|2000000000\n");
    same("m v=1,w=\"\xc3\xa9\" -5", "s", "m|v:float=0x1p+0|w:string=\xc3\xa9|-5000000000\n");
    same("m,b=1,a=2 z=1,y=2 3", "s", "m|a=2|b=1|z:float=0x1p+0|y:float=0x1p+1|3000000000\n");
    same("m v=\"multi\nline\" 4\n", "n", "m|v:string=multi\nline|4\n");
    same("m v=1e5 5\r\n\r\nm v=1\r\n# none\r\nm v=\"a\r\nb\"\r\nm v=t 6\r", "n",
         "m|v:float=0x1.86ap+16|5\nm|v:float=0x1p+0|1234567890\nm|v:string=a\r\nb|1234567890\nm|v:boolean=1|6\n");
    same("m v=1 5\r6\n", "n", "unable to parse 'm v=1 5\r6': bad timestamp");
    same("m v=1i,v=2 5", "n", "m|v:float=0x1p+1|5\n");
    same("m v=1", "s", "m|v:float=0x1p+0|1000000000\n");
    same("m v=1", "ms", "m|v:float=0x1p+0|1234000000\n");
    same("m v=1  7  \n\nm v=2 8", "u", "m|v:float=0x1p+0|7000\nm|v:float=0x1p+1|8000\n");
    same("m \t v=.5,w=5.,x=-0 1", "h", "m|v:float=0x1p-1|w:float=0x1.4p+2|x:float=-0x0p+0|3600000000000\n");
    same("m v=\"a\"b,w=1 1", "n", "m|v:string=a\"|w:float=0x1p+0|1\n");
    same("m v=9223372036854775807i,w=-9223372036854775808i 9223372036854775806", "n",
         "m|v:int=9223372036854775807|w:int=-9223372036854775808|9223372036854775806\n");
    same("m v=0.1,w=123456789012345678901,x=1.7976931348623157e308 1", "n",
         "m|v:float=0x1.999999999999ap-4|w:float=0x1.ac53a7e04bcdap+66|x:float=0x1.fffffffffffffp+1023|1\n");
}

/* Of equal keys the last counts, in a line of any width. */
TEST_WITH(test_many_fields, set_up, tear_down)
{
    for (int n = 60; n < 3000; n += n / 3) {
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        KAP_AUTO_BUF struct kap_buf want = { 0 };
        kap_buf_adds(&line, "m ");
        kap_buf_adds(&want, "m");
        for (int i = 0; i < n; i++)
            kap_buf_addf(&line, "f%d=0i,", i);
        for (int i = 0; i < n; i++) {
            kap_buf_addf(&line, "f%d=%di,", i, i);
            kap_buf_addf(&want, "|f%d:int=%d", i, i);
        }
        kap_buf_adds(&line, "last=1i 1\n");
        kap_buf_adds(&want, "|last:int=1|1\n");
        same(line.p, "n", want.p);
    }
}

/* What has no form in a line takes nothing along: the line stays one line, its other tags stay. */
TEST_WITH(test_names_that_have_no_form, set_up, tear_down)
{
    const struct kap_tag tags[] = { { kap_sym_c("a\n"), KAP_STR("x\ny z") },
                                    { kap_sym_c("b"), KAP_STR("C:\\dir\\") },
                                    { kap_sym_c("c"), KAP_STR("\\\\") },
                                    { kap_sym_c("d"), KAP_STR("\\ ,e") } };
    struct kap_field field = { kap_sym_c("v\\"), kap_value_s(KAP_STR("two\nlines\\")) };
    const struct kap_tags *set = kap_tags_new(tags, KAP_COUNT(tags));
    const struct kap_point p = { .name = kap_sym_c("m\\"), .tags = set, .fields = &field, .nfields = 1, .time_ns = 7 };
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_line_write(&line, &p, 1);
    assert_string_equal(line.p, "m,a\\n=x\\ny\\ z,b=C:\\dir,d=\\\\ \\,e v=\"two\nlines\\\\\" 7\n");
    same(line.p, "n", "m|a\\n=x\\ny z|b=C:\\dir|d=\\ ,e|v:string=two\nlines\\|7\n");
    kap_tags_unref(set);
}

TEST_WITH(test_errors, set_up, tear_down)
{
    static const struct {
        const char *line, *reason;
    } cases[] = {
        { "bad line here", "invalid field format" },
        { "m v= 1", "missing field value" },
        { "m 1", "invalid field format" },
        { "m", "missing fields" },
        { "m,tag v=1 1", "missing tag value" },
        { "m,t= v=1 1", "missing tag value" },
        { "m,=x v=1 1", "missing tag key" },
        { "m,a=b=c v=1 1", "invalid tag format" },
        { "m,a=b", "missing fields" },
        { ",a=b v=1 1", "missing measurement" },
        { "m v=1x 1", "invalid number" },
        { "m v=bad 2", "invalid boolean" },
        { "m v=+2 6", "invalid boolean" },
        { "m v=nan 6", "invalid number" },
        { "m v=-1u 6", "invalid number" },
        { "m v=1.5u 6", "invalid number" },
        { "m v=1u2 6", "invalid number" },
        { "m v=18446744073709551616u 6", "unable to parse unsigned 18446744073709551616: strconv.ParseUint: parsing "
                                         "\"18446744073709551616\": value out of range" },
        { "m v=1.5i 6", "invalid number" },
        { "m v=- 6", "invalid number" },
        { "m v=1e 6", "invalid float" },
        { "m v=1e400 6", "invalid float" },
        { "m v=0x1 6", "invalid number" },
        { "m v=\"open 1", "unbalanced quotes" },
        { "m v=1 notatime", "bad timestamp" },
        { "m v=1 1 2", "point is invalid" },
        { "m v=1 -", "strconv.ParseInt: parsing \"-\": invalid syntax" },
        { "m v=1 9223372036854775807", "time outside range -9223372036854775806 - 9223372036854775806" },
        { "m v=1 99999999999999999999", "strconv.ParseInt: parsing \"99999999999999999999\": value out of range" },
        { "m =1 1", "missing field key" },
        { "m v=1,=2 1", "missing field key" },
        { "m v=1, 1", "invalid field format" },
        { "m,a=1,a=2 v=1 1", "duplicate tags" },
        { "m,b=1,a=2,b=3 v=1 1", "duplicate tags" },
        { "m v=99999999999999999999i 1", "unable to parse integer 99999999999999999999: strconv.ParseInt: parsing "
                                         "\"99999999999999999999\": value out of range" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *want = kap_asprintf("unable to parse '%s': %s", cases[i].line, cases[i].reason);
        same(cases[i].line, "n", want);
        KAP_AUTO_FREE char *body = kap_asprintf("m v=1 1\n%s\nm v= 2\n", cases[i].line);
        KAP_AUTO_FREE char *both = kap_asprintf("m|v:float=0x1p+0|1\n%s\nunable to parse 'm v= 2': missing field value",
                                                want);
        if (!strchr(cases[i].line, '"'))
            same(body, "n", both);
    }
}

TEST_WITH(test_long, set_up, tear_down)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, "m,t=");
    for (int i = 0; i < 70000; i++)
        kap_buf_addc(&b, 'x');
    kap_buf_adds(&b, " v=1 1");
    KAP_AUTO_FREE char *got = parse(kap_buf_str(&b), "n", USUAL);
    assert_non_null(strstr(got, "...': max key length exceeded: 70004 > 65535"));
    kap_buf_reset(&b);
    kap_buf_adds(&b, "m ");
    for (int i = 0; i < 500; i++)
        kap_buf_addf(&b, "%sf%d=%d", i ? "," : "", i, i);
    struct kap_line_batch lb = { 0 };
    const struct kap_line_options opts = { .unit_ns = 1 };
    assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&b), &opts, &lb, NULL), KAP_OK);
    assert_int_equal(lb.points[0].shape->n, 500);
    kap_line_batch_done(&lb);
}

/* If no task reads the points, their number or the error is the same. */
static void assert_unwanted(struct kap_str body)
{
    struct kap_line_batch all = { 0 }, b = { 0 };
    struct kap_error why, err;
    struct kap_line_options opts = { .unit_ns = 1, .now_ns = 1234567890 };
    const enum kap_status want = kap_line_parse(parser, cache, &source, body, &opts, &all, &why);
    opts.discard = true;
    assert_int_equal(kap_line_parse(parser, cache, &source, body, &opts, &b, &err), want);
    assert_int_equal(b.n, all.n);
    if (want != KAP_OK)
        assert_string_equal(err.msg, why.msg);
    kap_line_batch_done(&all);
    kap_line_batch_done(&b);
}

/* Lines of numbers of all lengths, which end anywhere in the 64 characters that are checked at once. Most have one changed
 * character. Some follow a negative number, after which the values are checked one by one. */
TEST_WITH(test_unwanted_numbers, set_up, tear_down)
{
    static const char others[] = "..ii-+e, =u/:\"\\\t";
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 20000; i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_buf_adds(&b, i % 5 ? "m v=1\nm" : "m v=1\nm v=-1\nm");
        for (uint64_t k = 0, fields = 1 + kap_random_below(&r, 12); k < fields; k++) {
            const uint64_t digits = 1 + kap_random_below(&r, i % 2 ? 4 : 20), point = kap_random_below(&r, 2 * digits);
            kap_buf_addf(&b, "%c%.*s%" PRIu64 "=", k ? ',' : ' ', i % 17, "usage.i0_guest_nice", k);
            for (uint64_t d = 0; d < digits; d++)
                kap_buf_addf(&b, "%d%s", (int)kap_random_below(&r, 10), d == point ? "." : "");
            kap_buf_adds(&b, point >= digits && point % 2 ? "i" : "");
        }
        if (i % 4)
            b.p[8 + kap_random_below(&r, b.n - 8)] = others[kap_random_below(&r, sizeof others - 1)];
        kap_buf_addf(&b, "%s\nm v=1\n#%0100d\n", i % 3 ? " 5" : "", 0);
        assert_unwanted(kap_buf_str(&b));
    }
}

/* The shortest texts of the characters that give fields their form, also across the end of the 64 that are checked at once. */
TEST_WITH(test_unwanted_forms, set_up, tear_down)
{
    static const char alphabet[] = "1=,.i\\";
    enum { LETTERS = sizeof alphabet - 1 };
    for (int i = 0; i < (int)short_or_long(20000, 700000); i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_buf_adds(&b, "m v=1\nm ");
        if (i % 2)
            kap_buf_addf(&b, "%0*d=1,", 55 + i / 2 % 7, 0);
        for (int left = i / 2 + 1; left > 0; left = (left - 1) / LETTERS)
            kap_buf_addc(&b, alphabet[(left - 1) % LETTERS]);
        kap_buf_addf(&b, " 5\nm v=1\n#%0100d\n", 0);
        assert_unwanted(kap_buf_str(&b));
    }
}

/* Random bytes of the characters that matter, and random changes to good lines: both parsers agree on all. */
TEST_WITH(test_both_parsers_agree, set_up, tear_down)
{
    static const char alphabet[] = "mab,,== \\\"\n\t#0123459.-eEiutfTrueNn\x80";
    static const char *const seeds[] = {
        "m,a=b,c=d v=1.5,w=2i,s=\"x y\",t=true 1500000000000000000\n",
        "m v=1,w=2 12\nm v=3,w=4 13\nm w=3,v=4 13\n",
        "cpu,host=a v=1e3 1\n",
        "cpu usage_idle=98.79518072289157,usage_user=0.3012048 1500000000000\n",
        "m,a=b v=1,w=2i 14\nn v=1.5 14\nm,a=b v=1.5,w=3 15\nn v=7i 15\nm,a=b w=1 16\n",
        ("m a_long_name_of_a_field=1.5,b=123456789.12345,c=1234567890123456,d=-1.25,e=.5,"
         "f=7.,g=12i,h=12345678901234i,i=0.1 1500000000000000000\n")
    };
    struct kap_random r;
    kap_random_seed(&r, 42);
    for (size_t round = 0; round < short_or_long(15000, 60000); round++) {
        char body[256];
        size_t n;
        if (round % 2) {
            const char *seed = seeds[kap_random_below(&r, KAP_COUNT(seeds))];
            n = strlen(seed);
            memcpy(body, seed, n);
            for (uint64_t changes = kap_random_below(&r, 4); changes > 0; changes--)
                body[kap_random_below(&r, n)] = alphabet[kap_random_below(&r, sizeof alphabet - 1)];
        } else {
            n = kap_random_below(&r, 40);
            for (size_t i = 0; i < n; i++)
                body[i] = alphabet[kap_random_below(&r, sizeof alphabet - 1)];
        }
        if (round % 4 < 2) { /* lines with others after them are read without checks of the end */
            static const char others[] = "\nm,a=b v=1,w=2 14\nm,a=b v=1.25,w=-2 1500000000000000000\n";
            memcpy(body + n, others, sizeof others - 1);
            n += sizeof others - 1;
        }
        KAP_AUTO_FREE char *copy = kap_strndup(body, n); /* exact size: reading past it is seen */
        KAP_AUTO_FREE char *careful = parse(kap_strn(copy, n), "n", CAREFUL);
        KAP_AUTO_FREE char *usual = parse(kap_strn(copy, n), "n", USUAL);
        KAP_AUTO_FREE char *portable = parse(kap_strn(copy, n), "n", PORTABLE);
        KAP_AUTO_FREE char *pieces = parse(kap_strn(copy, n), "n", PIECES);
        if (strcmp(usual, careful) != 0 || strcmp(portable, careful) != 0 || strcmp(pieces, careful) != 0)
            print_message("body: %.*s\n", (int)n, body);
        assert_string_equal(usual, careful);
        assert_string_equal(portable, careful);
        assert_string_equal(pieces, careful);
        assert_unwanted(kap_strn(copy, n));
    }
}

/* A body of many pieces, with texts in it that go over several of them, line by line. */
TEST_WITH(test_pieces, set_up, tear_down)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    for (int i = 0; i < 3000; i++) {
        kap_buf_addf(&body, "m,host=%d v=%d.25,s=\"", i % 100, i);
        for (int k = 0; k < (i % 1000 == 999 ? 5000 : i % 7 == 6); k++)
            kap_buf_adds(&body, "two\nlines ");
        kap_buf_addf(&body, "\" %d\n", i);
    }
    KAP_AUTO_FREE char *whole = parse(kap_buf_str(&body), "ms", USUAL);
    for (int round = 0; round < 10; round++) {
        KAP_AUTO_FREE char *pieces = parse(kap_buf_str(&body), "ms", PIECES);
        assert_string_equal(pieces, whole);
    }
}

static struct kap_value random_value(struct kap_random *r, struct kap_arena *a)
{
    static const char text[] = "ab \",=\\\n\xc3\xa9";
    switch (kap_random_below(r, 4)) {
    case 0: return kap_value_i((int64_t)kap_random_u64(r) >> kap_random_below(r, 64));
    case 1: return kap_value_b(kap_random_below(r, 2));
    case 2: {
        const size_t n = kap_random_below(r, 12);
        char *p = kap_arena_alloc(a, n + 1);
        for (size_t i = 0; i < n; i++)
            p[i] = text[kap_random_below(r, sizeof text - 1)];
        return kap_value_s(kap_strn(p, n));
    }
    default:
        return kap_value_f(kap_random_below(r, 2) ? (double)(int64_t)kap_random_below(r, 100000) / 64
                                                  : (kap_random_f64(r) - 0.5) * 1e6);
    }
}

/* Points written as lines and read again are the same points. */
TEST_WITH(test_write_and_read, set_up, tear_down)
{
    struct kap_random r;
    kap_random_seed(&r, 7);
    struct kap_arena *a = kap_arena_new();
    for (int round = 0; round < 5000; round++) {
        kap_arena_reset(a);
        struct kap_tag tags[3];
        const size_t ntags = kap_random_below(&r, 4);
        static const char *const keys[] = { "host", "a b", "d,c=" };
        static const char *const vals[] = { "x", "y z", "q=,", "\xc3\xa9" };
        for (size_t i = 0; i < ntags; i++)
            tags[i] = (struct kap_tag){ kap_sym_c(keys[i]), kap_str(vals[kap_random_below(&r, KAP_COUNT(vals))]) };
        struct kap_field fields[3];
        static const char *const names[] = { "v", "w x", "y=\"z" };
        const uint32_t nfields = 1 + (uint32_t)kap_random_below(&r, 3);
        for (uint32_t i = 0; i < nfields; i++)
            fields[i] = (struct kap_field){ kap_sym_c(names[i]), random_value(&r, a) };
        const struct kap_point p = {
            .time_ns = (int64_t)(kap_random_u64(&r) >> 2),
            .name = kap_sym_c("m, 1"),
            .tags = kap_tags_new(tags, ntags),
            .fields = fields,
            .nfields = nfields,
        };
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        kap_line_write(&line, &p, 1);
        struct kap_line_batch b = { 0 };
        struct kap_error err;
        const struct kap_line_options opts = { .unit_ns = 1 };
        if (kap_line_parse(parser, cache, &source, kap_buf_str(&line), &opts, &b, &err) != KAP_OK)
            fail_msg("%s", err.msg);
        assert_int_equal(b.n, 1);
        struct kap_line_field_buf room;
        struct kap_point q;
        kap_line_batch_point(&b, 0, &room, &q);
        assert_true(q.name == p.name && q.time_ns == p.time_ns && q.nfields == nfields);
        assert_true(kap_tags_eq(q.tags, p.tags));
        for (uint32_t i = 0; i < nfields; i++)
            assert_true(q.fields[i].key == fields[i].key && kap_value_eq(&q.fields[i].v, &fields[i].v));
        kap_line_batch_done(&b);
        kap_tags_unref(p.tags);
    }
    kap_arena_free(a);
}

/* Many more series than the cache holds: all points come out right, and memory stays bounded. */
TEST_WITH(test_many_series, set_up, tear_down)
{
    struct kap_line_batch b = { 0 };
    const struct kap_line_options opts = { .unit_ns = 1 };
    for (int round = 0; round < 300; round++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 };
        for (int i = 0; i < 200; i++)
            kap_buf_addf(&body, "m,host=h%d v=%d %d\n", round * 150 + i, i, i);
        assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&body), &opts, &b, NULL), KAP_OK);
        assert_int_equal(b.n, 200);
        for (int i = 0; i < 200; i++) {
            char want[32];
            snprintf(want, sizeof want, "h%d", round * 150 + i);
            assert_true(kap_str_is(kap_series_tags(b.points[i].series)->v[0].val, want));
        }
        assert_true(kap_series_cache_len(cache) <= 4096);
    }
    assert_true(kap_series_cache_bytes(cache) < 4 << 20);
    kap_line_batch_done(&b);
}

/* The parser expects the series that followed the previous one last time. One other character must show that it is wrong. */
TEST_WITH(test_similar_series, set_up, tear_down)
{
    struct kap_line_batch b = { 0 };
    const struct kap_line_options opts = { .unit_ns = 1 };
    for (size_t n = 1; n <= 70; n++)
        for (size_t at = 0; at < n; at++) {
            char key[71] = { 0 };
            KAP_AUTO_BUF struct kap_buf body = { 0 };
            memset(key, 'a', n);
            kap_buf_addf(&body, "m v=1\n%s v=1\n", key);
            key[at] = 'b';
            kap_buf_addf(&body, "m v=1\n%s v=1\n", key);
            for (int round = 0; round < 2; round++) {
                assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&body), &opts, &b, NULL), KAP_OK);
                assert_memory_equal(b.points[3].series->head, key, n);
            }
        }
    kap_line_batch_done(&b);
}

/* Parses the lines of these keys twice, so that the second pass relies on predictions, and checks the series. */
static void parse_keys(const char *const *keys, size_t n, struct kap_line_batch *ret)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, key = { 0 };
    for (size_t i = 0; i < 2 * n; i++)
        kap_buf_addf(&body, "%s v=1\n", keys[i % n]);
    const struct kap_line_options opts = { .unit_ns = 1 };
    assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&body), &opts, ret, NULL), KAP_OK);
    for (size_t i = 0; i < 2 * n; i++) {
        kap_buf_reset(&key);
        kap_series_write_key(ret->points[i].series, &key);
        STR_EQ(kap_buf_str(&key), keys[i % n]);
        assert_ptr_equal(ret->points[i].series, ret->points[i % n].series);
    }
}

TEST_WITH(series_with_equal_tags_share_them, set_up, tear_down)
{
    struct kap_line_batch b = { 0 };
    parse_keys((const char *[]){ "mem,dc=x\\ y,host=a", "swap,dc=x\\ y,host=a", "a\\,b,dc=x\\ y,host=a" }, 3, &b);
    const struct kap_tags *tags = kap_series_tags(b.points[0].series);
    assert_ptr_equal(kap_series_tags(b.points[1].series), tags);
    assert_ptr_equal(kap_series_tags(b.points[2].series), tags);
    /* The predicted series differs only in the part of the key that it has borrowed. */
    parse_keys((const char *[]){ "mem,dc=x\\ y,host=a", "swap,dc=x\\ y,host=b" }, 2, &b);
    /* The lender is evicted, and its ID and any freed memory are used again. */
    for (int round = 0; round < 3; round++) {
        parse_keys((const char *[]){ "swap,dc=x\\ y,host=a" }, 1, &b);
        kap_series_age(cache, 1000);
    }
    assert_int_equal(kap_series_cache_len(cache), 1);
    parse_keys((const char *[]){ "mem,dc=x\\ z,host=c", "swap,dc=x\\ y,host=a" }, 2, &b);
    STR_EQ(kap_series_tags(b.points[1].series)->v[0].val, "x y");
    kap_line_batch_done(&b);
}

/* A series that was not used since the last check is removed, used ones stay, and batches that hold a removed
 * series may continue to use it. */
TEST_WITH(test_unused_series_leave, set_up, tear_down)
{
    struct kap_line_batch held = { 0 }, b = { 0 };
    const struct kap_line_options opts = { .unit_ns = 1 };
    const struct kap_str both = KAP_STR("m,host=a v=1 1\nm,host=b v=1 1\n"), one = KAP_STR("m,host=a v=1 2\n");
    OK(kap_line_parse(parser, cache, &source, both, &opts, &held, NULL), &(struct kap_error){ 0 });
    for (int round = 0; round < 3; round++) {
        OK(kap_line_parse(parser, cache, &source, one, &opts, &b, NULL), &(struct kap_error){ 0 });
        kap_series_age(cache, 1000);
        assert_int_equal(kap_series_cache_len(cache), round == 0 ? 2 : 1);
    }
    STR_EQ(kap_series_tags(held.points[1].series)->v[0].val, "b");
    kap_line_batch_done(&held);
    kap_line_batch_done(&b);
    kap_series_age(cache, 1000);
    kap_series_age(cache, 1000);
    assert_int_equal(kap_series_cache_len(cache), 0);
    OK(kap_line_parse(parser, cache, &source, both, &opts, &b, NULL), &(struct kap_error){ 0 });
    STR_EQ(kap_series_tags(b.points[1].series)->v[0].val, "b");
    kap_line_batch_done(&b);
}

static void note_bad_line(void *ctx, size_t number, struct kap_str line, const char *why)
{
    kap_buf_addf(ctx, "%zu '%.*s' %s\n", number, KAP_STR_ARG(line), why);
}

/* Good lines are taken, bad ones are named by their number among lines that are no comments. */
TEST_WITH(test_bad_lines_are_left_out, set_up, tear_down)
{
    const struct kap_str body = KAP_STR("# x\nm v=1 1\n\nm v=1,w= 2\r\nm s=\"a\nb\" 3\nm v=x 4\nm v=5 5");
    KAP_AUTO_BUF struct kap_buf named = { 0 };
    struct kap_line_options opts = { .unit_ns = 1, .bad_line = note_bad_line, .bad_line_ctx = &named };
    struct kap_line_batch b = { 0 };
    struct kap_buf out = { 0 };
    struct kap_error err;
    for (int careful = 0; careful < 2; careful++) {
        opts.slow_path_only = careful;
        kap_buf_reset(&named);
        kap_buf_reset(&out);
        assert_int_equal(kap_line_parse(parser, cache, &source, body, &opts, &b, &err), KAP_EINVAL);
        show(&out, &b);
        assert_string_equal(out.p, "m|v:float=0x1p+0|1\nm|s:string=a\nb|3\nm|v:float=0x1.4p+2|5\n");
        assert_string_equal(named.p, "2 'm v=1,w= 2' missing field value\n4 'm v=x 4' invalid boolean\n");
        assert_string_equal(err.msg, "unable to parse 'm v=1,w= 2': missing field value\n"
                                     "unable to parse 'm v=x 4': invalid boolean");
    }
    kap_buf_done(&out);
    kap_line_batch_done(&b);
}

#define UNCLOSED "unable to parse 'm s=\"x': unbalanced quotes"

TEST_WITH(an_unclosed_quote_costs_only_its_own_line, set_up, tear_down)
{
    static const char *const later_texts[] = { "ok", "", " 12", ",a=b", "a\nb", "=" };
    same("m s=\"x\nm v=1i 1\nm v=2i 2\n", "n", "m|v:int=1|1\nm|v:int=2|2\n" UNCLOSED);
    same("m s=\"x\r\nm v=1i 1\r\nm s=\"x\r\nm v=2i 2", "n", "m|v:int=1|1\nm|v:int=2|2\n" UNCLOSED "\n" UNCLOSED);
    same("m s=\"C:\\\" 1\nm v=1i 1", "n", "m|v:int=1|1\nunable to parse 'm s=\"C:\\\" 1': unbalanced quotes");
    same("# a=\"\nm v=1i 1", "n", "m|v:int=1|1\n");
    for (size_t i = 0; i < KAP_COUNT(later_texts); i++) {
        KAP_AUTO_FREE char *body = kap_asprintf("m s=\"x\nm v=1i 1\nm s=\"%s\" 2\nm v=3i 3\n", later_texts[i]);
        KAP_AUTO_FREE char *want = kap_asprintf("m|v:int=1|1\nm|s:string=%s|2\nm|v:int=3|3\n" UNCLOSED, later_texts[i]);
        same(body, "n", want);
    }
}

TEST_WITH(the_lines_within_a_closed_string_are_no_points, set_up, tear_down)
{
    same("m s=\"a\nm v=1i 1\nYQ==\",t=\"b\n=\" 2\nm t=\"c\" 3", "n",
         "m|s:string=a\nm v=1i 1\nYQ==|t:string=b\n=|2\nm|t:string=c|3\n");
    same("m s=\"a\nm v=1i 1\n\" x", "n", "unable to parse 'm s=\"a\nm v=1i 1\n\" x': bad timestamp");
}

/* The message names as many as it has room for, each whole, and counts the others. */
TEST_WITH(test_many_bad_lines, set_up, tear_down)
{
    const struct kap_line_options opts = { .unit_ns = 1 };
    struct kap_line_batch b = { 0 };
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    for (int i = 0; i < 1000; i++)
        kap_buf_addf(&body, "m,host=h%d v=NaN 1\nm,host=h%d v=1 1\n", i, i);
    assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&body), &opts, &b, &err), KAP_EINVAL);
    assert_int_equal(b.n, 1000);
    size_t named = 0, more = 0;
    for (const char *p = err.msg; p; p = strchr(p, '\n') ? strchr(p, '\n') + 1 : NULL)
        if (sscanf(p, "and %zu more", &more) != 1 && ++named)
            assert_non_null(strstr(p, ": invalid number"));
    assert_int_equal(named + more, 1000);
    assert_true(named > 20);
    struct kap_error in_pieces;
    kap_line_begin_chunks(parser, cache, &source, &opts, &b);
    kap_line_add_chunk(parser, kap_buf_str(&body));
    assert_int_equal(kap_line_end_chunks(parser, &in_pieces), KAP_EINVAL);
    assert_string_equal(in_pieces.msg, err.msg);
    kap_line_batch_done(&b);
}

/* Values that are too large count as the largest integer, and that is noted. */
TEST_WITH(test_unsigned, set_up, tear_down)
{
    const struct kap_line_options opts = { .unit_ns = 1 };
    struct kap_line_batch b = { 0 };
    struct kap_error err;
    same("m v=7u,w=0u,x=007u 1", "n", "m|v:int=7|w:int=0|x:int=7|1\n");
    same("m v=9223372036854775807u,w=9223372036854775808u,x=18446744073709551615u 1", "n",
         "m|v:int=9223372036854775807|w:int=9223372036854775807|x:int=9223372036854775807|1\n");
    OK(kap_line_parse(parser, cache, &source, KAP_STR("m v=9223372036854775807u 1"), &opts, &b, &err), &err);
    assert_true(!b.clamped_field);
    OK(kap_line_parse(parser, cache, &source, KAP_STR("m v=1i,w=9223372036854775808u 1"), &opts, &b, &err), &err);
    assert_string_equal(b.clamped_field->s, "w");
    OK(kap_line_parse(parser, cache, &source, KAP_STR("m v=1i 1"), &opts, &b, &err), &err);
    assert_true(!b.clamped_field);
    kap_line_batch_done(&b);
}

/* Words for units, and times that each have their own. */
TEST_WITH(test_precisions, set_up, tear_down)
{
    static const struct {
        const char *texts[6], *name;
    } units[] = {
        { { "", "n", "ns", "nanosecond", "NS" }, "n" },
        { { "u", "us", "\xc2\xb5s", "microseconds", "US" }, "u" },
        { { "ms", "millisecond", "Milliseconds" }, "ms" },
        { { "s", "sec", "second", "seconds", "S" }, "s" },
        { { "m", "min", "minutes" }, "m" },
        { { "h", "hour", "hours" }, "h" },
    };
    for (size_t i = 0; i < KAP_COUNT(units); i++)
        for (size_t k = 0; k < 6 && units[i].texts[k]; k++)
            assert_string_equal(kap_line_precision_name(kap_line_precision(kap_str(units[i].texts[k]))), units[i].name);
    assert_int_equal(kap_line_precision(KAP_STR("zz")), 0);
    same("m v=1i 1700000000\nm v=2i 1700000000000\nm v=3i 1700000000000000\nm v=4i 1700000000000000000\nm v=5i "
         "-1700000000\nm v=6i",
         "auto",
         "m|v:int=1|1700000000000000000\nm|v:int=2|1700000000000000000\nm|v:int=3|1700000000000000000\n"
         "m|v:int=4|1700000000000000000\nm|v:int=5|-1700000000000000000\nm|v:int=6|1234567890\n");
}

/* The `set`-th set has so many fields and two more, of all types. */
static void add_shuffled_line(struct kap_random *r, size_t set, struct kap_buf *body)
{
    static const char *const values[] = { "1.5", "-7i", "\"a, b\"", "true", "23.456789012345678" };
    size_t order[KAP_LINE_FIELDS + 8] = { 0 };
    for (size_t i = 0; i < set + 2; i++) {
        const size_t k = kap_random_below(r, i + 1);
        order[i] = order[k];
        order[k] = i;
    }
    kap_buf_adds(body, "shuffled,host=a");
    for (size_t i = 0; i < set + 2; i++)
        kap_buf_addf(body, "%c%.*s%zu=%s", i ? ',' : ' ', (int)(order[i] % 24), "a_rather_long_field_name", order[i],
                     values[order[i] % KAP_COUNT(values)]);
    kap_buf_adds(body, " 1500000000\n");
}

TEST_WITH(equal_sets_of_fields_share_a_shape, set_up, tear_down)
{
    struct kap_random r;
    kap_random_seed(&r, 5);
    for (size_t set = 0; set < KAP_LINE_FIELDS + 2; set++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 }, got = { 0 }, want = { 0 };
        struct kap_line_batch b = { 0 };
        struct kap_line_options opts = { .unit_ns = 1, .now_ns = 77 };
        for (int i = 0; i < 20; i++)
            add_shuffled_line(&r, set, &body);
        kap_buf_adds(&body, "shuffled,host=a 0=1,0=2 1\nshuffled,host=a a1=2,0=1i");
        assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&body), &opts, &b, NULL), KAP_OK);
        assert_int_equal(b.assigned_ns, 77);
        for (size_t i = 10; set < 15 && i < 20; i++)
            assert_ptr_equal(b.points[i].shape, b.points[10].shape);
        show(&got, &b);
        opts.slow_path_only = true;
        assert_int_equal(kap_line_parse(parser, cache, &source, kap_buf_str(&body), &opts, &b, NULL), KAP_OK);
        show(&want, &b);
        assert_string_equal(got.p, want.p);
        kap_line_batch_done(&b);
    }
}

/* The names differ in one character, at any place, so each must be compared whole with those of the known sets. Some of
 * the characters make a line invalid, or move the end of a name or value. */
TEST(damaged_shuffled_lines_are_parsed_as_by_the_slow_path)
{
    static const char damage[] = "xy0i.-=, \"\\\n\t!#";
    struct kap_random r;
    kap_random_seed(&r, 6);
    for (int length = 0; length < 80; length++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 };
        set_up(NULL);
        for (int i = 0; i < 200; i++) {
            kap_buf_adds(&body, "m ");
            const size_t start = body.n;
            kap_buf_addf(&body, "%s%0*d=123456i%s 1\n", i % 2 ? "a=1.5,b=t," : "", length, 0,
                         i % 2 ? "" : ",b=t,a=1.5");
            if (i >= 6)
                body.p[start + kap_random_below(&r, body.n - start)] = damage[kap_random_below(&r, sizeof damage - 1)];
        }
        KAP_AUTO_FREE char *want = parse(kap_buf_str(&body), "n", CAREFUL);
        for (enum way way = USUAL; way <= PIECES; way++) {
            KAP_AUTO_FREE char *got = parse(kap_buf_str(&body), "n", way);
            assert_string_equal(got, want);
        }
        tear_down(NULL);
    }
}

TEST(long_decimals_are_rounded_as_by_strtod)
{
    struct kap_random r;
    kap_random_seed(&r, 7);
    for (int i = 0; i < 200000; i++) {
        char digits[24], text[48];
        /* Every other number lies at or next to the middle between two doubles. */
        const uint64_t middle = (kap_random_u64(&r) >> 12 | UINT64_C(1) << 52) * 1000 + 499 + kap_random_below(&r, 3);
        const int n = snprintf(digits, sizeof digits, "%" PRIu64, i % 2 ? middle : kap_random_u64(&r) >> (1 + i % 11));
        const int leading = i % 2 ? n - 3 : (int)kap_random_below(&r, (uint64_t)n + 1);
        const char *end = text +
                          snprintf(text, sizeof text, "%s%.*s.%s", i % 3 ? "" : "-", leading, digits, digits + leading);
        struct kap_value got = { 0 };
        assert_ptr_equal(kap_line_parse_number(text, end, &got), end);
        if (got.f != strtod(text, NULL))
            fail_msg("%s is parsed as %.17g", text, got.f);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
