/* The UDF node against real processes and sockets. The other side is this same program, started with the name of a
 * role: the well-behaved one counts the points that it has seen, the others do what UDFs should not. */
#include "stream/nodes/udf.h"

#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/stats.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"
#include "stream/udf/udf.pb-c.h"

#include "test.h"
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* ---- the other side ---- */

static int role_in = STDIN_FILENO, role_out = STDOUT_FILENO;

static bool read_all(void *to, size_t n)
{
    for (char *at = to; n;) {
        const ssize_t got = read(role_in, at, n);
        if (got <= 0)
            return false;
        at += got;
        n -= (size_t)got;
    }
    return true;
}

static Kap__Udf__Request *next_request(void)
{
    size_t n = 0;
    unsigned char c = 0x80;
    for (int shift = 0; c & 0x80; shift += 7) {
        if (!read_all(&c, 1))
            return NULL;
        n |= (size_t)(c & 0x7f) << shift;
    }
    uint8_t *bytes = kap_alloc(n + 1);
    Kap__Udf__Request *r = read_all(bytes, n) ? kap__udf__request__unpack(NULL, n, bytes) : NULL;
    kap_free(bytes);
    return r;
}

static void answer(int kind, void *message)
{
    Kap__Udf__Response r = KAP__UDF__RESPONSE__INIT;
    r.message_case = (Kap__Udf__Response__MessageCase)kind;
    r.info = message; /* a union: all members are pointers */
    size_t n = kap__udf__response__get_packed_size(&r), head = 0;
    uint8_t *bytes = kap_alloc(n + 10);
    for (size_t left = n;; left >>= 7) {
        bytes[head++] = (uint8_t)((left & 0x7f) | (left >= 0x80 ? 0x80 : 0));
        if (left < 0x80)
            break;
    }
    kap__udf__response__pack(&r, bytes + head);
    assert_int_equal(write(role_out, bytes, head + n), head + n);
    kap_free(bytes);
}

static ProtobufCBinaryData bytes_of(const char *s)
{
    return (ProtobufCBinaryData){ strlen(s), (uint8_t *)(uintptr_t)s };
}

static void answer_info(bool batch)
{
    Kap__Udf__Info info = KAP__UDF__INFO__INIT;
    Kap__Udf__Type types[] = { KAP__UDF__TYPE__STRING, KAP__UDF__TYPE__INT };
    Kap__Udf__OptionTypes two = KAP__UDF__OPTION_TYPES__INIT, one = two;
    Kap__Udf__OptionEntry as = KAP__UDF__OPTION_ENTRY__INIT, range = as;
    one.n_types = 1;
    two.n_types = 2;
    one.types = two.types = types;
    as.key = bytes_of("as");
    as.value = &one;
    range.key = bytes_of("range");
    range.value = &two;
    info.wants = info.provides = batch ? KAP__UDF__EDGE__BATCH : KAP__UDF__EDGE__STREAM;
    info.n_options = 2;
    info.options = (Kap__Udf__OptionEntry *[]){ &as, &range };
    answer(KAP_UDF_INFO, &info);
}

struct role {
    const char *name;
    int64_t seen;
    char as[32];
};

static void answer_init(struct role *r, const Kap__Udf__Init *init)
{
    Kap__Udf__Result result = KAP__UDF__RESULT__INIT;
    for (size_t i = 0; i < init->n_options; i++) {
        const ProtobufCBinaryData s = init->options[i]->arguments[0]->string_value;
        snprintf(r->as, sizeof r->as, "%.*s", (int)s.len, (const char *)s.data);
    }
    result.success = strcmp(r->name, "refuse") != 0;
    result.error = bytes_of(result.success ? "" : "must supply field");
    answer(KAP_UDF_INIT, &result);
}

static void answer_point(struct role *r, Kap__Udf__Point *p)
{
    Kap__Udf__Failure failure = KAP__UDF__FAILURE__INIT;
    Kap__Udf__IntEntry n = KAP__UDF__INT_ENTRY__INIT;
    if (strcmp(r->name, "crash") == 0) {
        fprintf(stderr, "oh no\n");
        _exit(3);
    }
    if (strcmp(r->name, "silent") == 0)
        pause();
    if (strcmp(r->name, "error") == 0) {
        failure.error = bytes_of("cannot divide by zero");
        answer(KAP_UDF_ERROR, &failure);
        return;
    }
    n.key = bytes_of(r->as);
    n.value = ++r->seen;
    Kap__Udf__IntEntry **own = p->ints, *ints[] = { &n };
    const size_t nown = p->n_ints;
    p->ints = ints;
    p->n_ints = 1;
    answer(KAP_UDF_POINT, p);
    p->ints = own;
    p->n_ints = nown;
}

static void answer_request(struct role *r, const Kap__Udf__Request *q)
{
    Kap__Udf__Result done = KAP__UDF__RESULT__INIT;
    Kap__Udf__Snapshot snapshot = KAP__UDF__SNAPSHOT__INIT;
    switch ((int)q->message_case) {
    case KAP_UDF_INFO: answer_info(strcmp(r->name, "batch") == 0); break;
    case KAP_UDF_INIT: answer_init(r, q->init); break;
    case KAP_UDF_SNAPSHOT:
        if (strcmp(r->name, "stateless") == 0) {
            Kap__Udf__Failure failure = KAP__UDF__FAILURE__INIT;
            failure.error = bytes_of("not supported");
            answer(KAP_UDF_ERROR, &failure);
            _exit(0);
        }
        snapshot.state = (ProtobufCBinaryData){ sizeof r->seen, (uint8_t *)&r->seen };
        answer(KAP_UDF_SNAPSHOT, &snapshot);
        break;
    case KAP_UDF_RESTORE:
        done.success = strcmp(r->name, "forgetful") != 0 && q->restore->state.len == sizeof r->seen;
        if (done.success)
            memcpy(&r->seen, q->restore->state.data, sizeof r->seen);
        answer(KAP_UDF_RESTORE, &done);
        break;
    case KAP_UDF_POINT: answer_point(r, q->point); break;
    default: answer((int)q->message_case, q->info); break; /* keepalive, begin, end: back as they are */
    }
}

static int play(const char *name)
{
    struct role r = { .name = name, .as = "seen" };
    if (strcmp(name, "noise") == 0)
        return printf("Loading the model, this can take a while...\n") < 0;
    for (Kap__Udf__Request *q; (q = next_request()) != NULL;) {
        answer_request(&r, q);
        kap__udf__request__free_unpacked(q, NULL);
    }
    return 0;
}

/* ---- this side ---- */

static struct kap_str role_args[][2] = {
    { { "udf", 3 }, { "count", 5 } }, { { "udf", 3 }, { "batch", 5 } },     { { "udf", 3 }, { "silent", 6 } },
    { { "udf", 3 }, { "crash", 5 } }, { { "udf", 3 }, { "noise", 5 } },     { { "udf", 3 }, { "refuse", 6 } },
    { { "udf", 3 }, { "error", 5 } }, { { "udf", 3 }, { "forgetful", 9 } }, { { "udf", 3 }, { "stateless", 9 } },
};
enum { ROLES = 9 };

struct fixture {
    struct kap_udf_host *host;
    struct kap_udf_program programs[ROLES + 1];
    struct kap_udf_functions *functions;
    struct kap_registry registry;
};

static int set_up(void **state)
{
    struct fixture *f = KAP_NEW(struct fixture);
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    OK(kap_udf_host_new(NULL, NULL, &f->host, &err), &err);
    for (size_t i = 0; i < ROLES; i++)
        f->programs[i] = (struct kap_udf_program){ .name = role_args[i][1],
                                                   .prog = KAP_STR("/proc/self/exe"),
                                                   .args = role_args[i],
                                                   .nargs = 2,
                                                   .socket = KAP_STR(""),
                                                   .timeout_ns = (i == 2 ? 4000 : 30000) * KAP_MS };
    f->programs[ROLES] = (struct kap_udf_program){ .name = KAP_STR("missing"),
                                                   .prog = KAP_STR("/does/not/exist"),
                                                   .timeout_ns = KAP_S };
    f->functions = kap_udf_functions_new(f->host, f->programs, ROLES + 1, NULL);
    f->registry = (struct kap_registry){ .nodes = kap_node_types, .udf = kap_udf_find_type, .ctx = f->functions };
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    kap_udf_functions_free(f->functions);
    kap_udf_host_free(f->host);
    kap_free(f);
    return 0;
}

static enum kap_status graph_of(const struct fixture *f, const char *script, struct kap_graph **ret,
                                struct kap_tick_hint *hint, struct kap_error *err)
{
    struct kap_tick_script *s;
    KAP_TRY(kap_tick_parse(kap_str(script), &s, err));
    const struct kap_tick_options options = { .registry = &f->registry, .type = KAP_TASK_INVALID };
    const enum kap_status st = kap_tick_eval(s, &options, ret, NULL, hint, err);
    kap_tick_script_free(s);
    return st;
}

static struct kap_runner *rig_of(const struct fixture *f, const char *script)
{
    struct kap_graph *g;
    struct kap_runner *rig;
    struct kap_error err;
    OK(graph_of(f, script, &g, NULL, &err), &err);
    OK(kap_runner_new(g, &(struct kap_runner_options){ 0 }, &rig, &err), &err);
    kap_graph_unref(g);
    return rig;
}

static void write_lines(struct kap_runner *rig, const char *lines)
{
    struct kap_error err;
    OK(kap_runner_write(rig, "db", "rp", lines, &err), &err);
}

TEST(what_comes_of_a_point_comes_before_the_next_one)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = rig_of(*cmocka_state, "stream|from().groupBy('host')@count().as('n')");
    kap_runner_collect(rig, "count2", &out);
    write_lines(rig, "cpu,host=a v=1.5,s=\"x\",b=true 1\n");
    assert_string_equal(out.p, "point cpu host=a {host=a} {b=true,n=1i,s=\"x\",v=1.5} 1\n");
    kap_buf_reset(&out);
    write_lines(rig, "cpu,host=b v=0 2\ncpu,host=a v=3 3\n");
    assert_string_equal(out.p, "point cpu host=b {host=b} {n=2i,v=0} 2\npoint cpu host=a {host=a} {n=3i,v=3} 3\n");
    kap_runner_finish(rig);
    assert_false(kap_runner_has_failed(rig, NULL));
    kap_runner_free(rig);
}

TEST(batches_come_back_whole)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = rig_of(*cmocka_state, "stream|from().groupBy('host')|window().periodCount(2).everyCount(2)"
                                                   "@batch().as('n')");
    kap_runner_collect(rig, "batch3", &out);
    write_lines(rig, "cpu,host=a v=1 1\ncpu,host=a v=2 2\n");
    assert_string_equal(out.p, "begin cpu host=a 2\n  point cpu host=a {host=a} {n=1i,v=1} 1\n"
                               "  point cpu host=a {host=a} {n=2i,v=2} 2\nend\n");
    kap_runner_free(rig);
}

TEST(options_are_checked_when_the_script_is_defined)
{
    struct kap_graph *g;
    struct kap_tick_hint hint;
    struct kap_error err;
    static const struct {
        const char *script, *message, *hint;
    } cases[] = {
        { "stream|from()@count().az('x')", "line 1 char 23: no method or property \"az\" on *pipeline.UDFNode",
          "did you mean .as(..)?" },
        { "stream|from()@count().as(1)", "line 1 char 23: unexpected arg to as, got INT expected STRING", "" },
        { "stream|from()@count().range('x')", "line 1 char 23: unexpected number of args to range, got 1 expected 2",
          "" },
        { "stream|from()@missing()",
          "line 1 char 15: error calling func \"missing\" on obj *pipeline.FromNode: the UDF cannot be used: cannot "
          "start "
          "/does/not/exist: no such file or directory",
          "" },
        { "stream|from()@noise()", NULL, "" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        hint.text[0] = 0;
        assert_int_not_equal(graph_of(*cmocka_state, cases[i].script, &g, &hint, &err), KAP_OK);
        if (cases[i].message)
            assert_string_equal(err.msg, cases[i].message);
        assert_string_equal(hint.text, cases[i].hint);
    }
    assert_non_null(strstr(err.msg, "does it print to standard output?"));
}

static void assert_fails(void **state, const char *script, const char *message)
{
    struct kap_runner *rig = rig_of(*state, script);
    struct kap_error err;
    write_lines(rig, "cpu v=1 1\n");
    assert_true(kap_runner_has_failed(rig, &err));
    assert_string_equal(err.msg, message);
    kap_runner_free(rig);
}

TEST(a_udf_that_fails_ends_its_task_with_the_reason)
{
    assert_fails(cmocka_state, "stream|from()@crash()", "crash2: the process has ended with exit status 3: oh no");
    assert_fails(cmocka_state, "stream|from()@silent()", "silent2: no sign of life for 4000 ms");
    assert_fails(cmocka_state, "stream|from()@error()", "error2: cannot divide by zero");
    assert_fails(cmocka_state, "stream|from()@refuse()",
                 "refuse2: it cannot start with these options: must supply field");
}

TEST(its_state_goes_on_in_a_new_process)
{
    static const char script[] = "stream|from()@count()";
    KAP_AUTO_BUF struct kap_buf out = { 0 }, saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = rig_of(*cmocka_state, script);
    write_lines(rig, "cpu v=1 1\ncpu v=1 2\n");
    kap_runner_save(rig, &saved);
    kap_runner_collect(rig, "count2", &out);
    write_lines(rig, "cpu v=1 3\n"); /* it continues after the snapshot */
    assert_string_equal(out.p, "point cpu nil {} {seen=3i,v=1} 3\n");
    kap_runner_free(rig);

    kap_buf_reset(&out);
    rig = rig_of(*cmocka_state, script);
    OK(kap_runner_load(rig, kap_buf_str(&saved), &err), &err);
    kap_runner_collect(rig, "count2", &out);
    write_lines(rig, "cpu v=1 3\n");
    assert_string_equal(out.p, "point cpu nil {} {seen=3i,v=1} 3\n");
    kap_runner_free(rig);
}

TEST(one_that_does_not_take_its_state_back_begins_anew)
{
    static const char script[] = "stream|from()@forgetful()";
    KAP_AUTO_BUF struct kap_buf out = { 0 }, saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = rig_of(*cmocka_state, script);
    write_lines(rig, "cpu v=1 1\n");
    kap_runner_save(rig, &saved);
    kap_runner_free(rig);
    rig = rig_of(*cmocka_state, script);
    OK(kap_runner_load(rig, kap_buf_str(&saved), &err), &err);
    kap_runner_collect(rig, "forgetful2", &out);
    write_lines(rig, "cpu v=1 2\n");
    assert_string_equal(out.p, "point cpu nil {} {seen=1i,v=1} 2\n");
    kap_runner_free(rig);
}

/* One more point; `want` have come out of the UDF then. */
static void pass_point(struct kap_engine *e, int64_t want)
{
    const struct kap_write w = { .db = KAP_STR("db"), .rp = KAP_STR("rp"), .body = KAP_STR("cpu v=1 1\n") };
    struct kap_error err;
    int64_t got = 0;
    OK(kap_engine_write(e, &w, NULL, &err), &err);
    for (int i = 0; i < 30000 && got < want; i++, usleep(1000)) {
        struct kap_task_stats st;
        struct kap_graph *g;
        OK(kap_engine_task_stats(e, KAP_STR("t"), &st, &g, &err), &err);
        got = st.nodes[st.n - 1].collected;
        kap_task_stats_done(&st);
        kap_graph_unref(g);
    }
    assert_int_equal(got, want);
}

/* The worker is busy until the UDF has answered and ended: it finds both at once. */
static void ask_for_snapshot(struct kap_instance *s, void *ctx)
{
    assert_false(kap_instance_save_ready(s));
    usleep(300000);
}

TEST(one_that_ends_when_it_is_asked_for_its_state_begins_anew)
{
    const struct fixture *f = *cmocka_state;
    struct kap_services services = kap_services_none;
    struct kap_engine *e;
    struct kap_graph *g;
    struct kap_error err;
    services.clock = &kap_clock_system;
    OK(graph_of(f, "stream|from()@stateless()|log()", &g, NULL, &err), &err);
    OK(kap_engine_new(&(struct kap_engine_options){ .workers = 1, .services = &services }, &e, &err), &err);
    const struct kap_dbrp dbrp = { KAP_STR("db"), KAP_STR("rp") };
    const struct kap_task_options opts = {
        .id = KAP_STR("t"), .graph = g, .dbrps = &dbrp, .ndbrps = 1, .run = KAP_STR("1")
    };
    OK(kap_engine_start(e, &opts, &err), &err);
    pass_point(e, 1);
    OK(kap_engine_with_task(e, KAP_STR("t"), ask_for_snapshot, NULL, &err), &err);
    pass_point(e, 2);
    kap_engine_free(e);
    kap_graph_unref(g);
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "udf") == 0)
        return play(argv[2]);
    signal(SIGPIPE, SIG_IGN);
    return run_all_tests(set_up, tear_down);
}
