/* Run-time errors: counted, logged with their position, not too often, and without an effect on other groups. */
#include "stream/nodes/script.h"

struct lines {
    struct kap_buf text;
    int n;
};

static void take_line(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                      const struct kap_kv *kvs, struct kap_str line)
{
    struct lines *l = ctx;
    l->n++;
    for (; kvs->kind != KAP_KV_END; kvs++) {
        kap_buf_addf(&l->text, "%s=", kvs->key);
        if (kvs->kind == KAP_KV_INT)
            kap_buf_addf(&l->text, "%lld ", (long long)kvs->i);
        else
            kap_buf_addf(&l->text, "%.*s ", KAP_STR_ARG(kvs->s));
    }
    kap_buf_addc(&l->text, '\n');
}

static int start_log(struct lines *l)
{
    struct kap_error err;
    assert_int_equal(kap_log_open("/dev/null", &err), KAP_OK);
    kap_log_set_level(KAP_LOG_ERROR);
    return kap_log_subscribe(take_line, l);
}

static void stop_log(struct lines *l, int handle)
{
    kap_log_unsubscribe(handle);
    kap_log_set_level(KAP_LOG_OFF);
    kap_buf_done(&l->text);
}

static int64_t errors_of(struct kap_runner *rig, const char *node)
{
    struct kap_task_stats st;
    int64_t errors = -1;
    kap_runner_stats(rig, &st);
    for (size_t i = 0; i < st.n; i++)
        if (strcmp(st.nodes[i].node->name, node) == 0)
            errors = st.nodes[i].errors;
    kap_task_stats_done(&st);
    return errors;
}

TEST(an_error_is_reported_with_its_place)
{
    struct lines l = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|eval(lambda: \"v\" + 1.0).as('x')");
    const int handle = start_log(&l);
    script_write(rig, "m,g=a,h=q w=1i,s=\"t\" 5\n");
    assert_int_equal(l.n, 1);
    assert_string_equal(l.text.p, "task=test node=eval2 group=g=a point=m,g=a,h=q w=1i,s=\"t\" 5 err=error evaluating "
                                  "expression: invalid math operator + for type missing \n");
    stop_log(&l, handle);
    kap_runner_free(rig);
}

TEST(many_errors_are_counted_but_not_reported)
{
    struct lines l = { 0 };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|eval(lambda: \"v\" + 1.0).as('x')");
    kap_runner_collect(rig, "eval2", &out);
    const int handle = start_log(&l);
    for (int i = 0; i < 25; i++)
        script_write(rig, "m,g=a w=1 5\nm,g=b v=1 5\n");
    assert_int_equal(l.n, 10);
    assert_int_equal(errors_of(rig, "eval2"), 25);
    kap_runner_advance(rig, kap_runner_now(rig) + INT64_C(1000000000));
    kap_buf_reset(&l.text);
    script_write(rig, "m,g=a w=1 6\n");
    assert_int_equal(l.n, 11);
    assert_non_null(strstr(l.text.p, " not_logged=15 \n"));
    stop_log(&l, handle);
    size_t others = 0;
    for (const char *p = out.p; (p = strstr(p, "g=b")); p += 3)
        others++;
    assert_int_equal(others, 2 * 25); /* group and tags of each point */
    kap_runner_free(rig);
}

TEST(quiet_nodes_count_only)
{
    struct lines l = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|where(lambda: \"v\" > 1.0).quiet()");
    const int handle = start_log(&l);
    script_write(rig, "m w=1 5\n");
    assert_int_equal(l.n, 0);
    assert_int_equal(errors_of(rig, "where2"), 1);
    stop_log(&l, handle);
    kap_runner_free(rig);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
