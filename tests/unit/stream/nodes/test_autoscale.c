/* The autoscale nodes, with a cluster that is a number. */
#include "stream/nodes/script.h"

static int64_t copies;
static int asked, told;
static bool leads;

static enum kap_status get(void *ctx, const struct kap_scale_target *what, int64_t *ret, struct kap_error *err)
{
    asked++;
    *ret = copies;
    return kap_str_is(what->name, "gone") ? kap_fail(err, KAP_ENOTFOUND, "there is none") : KAP_OK;
}

static enum kap_status set(void *ctx, const struct kap_scale_target *what, int64_t n, struct kap_error *err)
{
    if (n == 13)
        return kap_fail(err, KAP_EIO, "no room");
    told++;
    copies = n;
    return KAP_OK;
}

static bool is_first(void *ctx, struct kap_str task)
{
    return leads;
}

static struct kap_graph *graph(const char *script)
{
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    if (kap_tick_parse(kap_str(script), &s, &err) != KAP_OK ||
        kap_tick_eval(s, &(struct kap_tick_options){ .registry = &script_registry }, &g, NULL, NULL, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_tick_script_free(s);
    return g;
}

static struct kap_runner *rig_of(struct kap_graph *g, struct kap_buf *out)
{
    static struct kap_services services;
    struct kap_runner *rig;
    struct kap_error err;
    services = kap_services_none;
    services.scale_get = get;
    services.scale_set = set;
    services.is_responsible = is_first;
    kap_log_set_level(KAP_LOG_OFF);
    if (kap_runner_new(g, &(struct kap_runner_options){ .services = &services }, &rig, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_runner_collect(rig, g->nodes[g->n - 1]->name, out);
    return rig;
}

static void assert_out(struct kap_buf *out, const char *want)
{
    assert_string_equal(out->n ? out->p : "", want);
    kap_buf_reset(out);
}

static int start(void **state)
{
    copies = 2;
    asked = told = 0;
    leads = true;
    return 0;
}

static const char wanted[] =
    "stream|from().groupBy('g')|swarmAutoscale().serviceNameTag('s').max(9).increaseCooldown(10s)"
    ".decreaseCooldown(5s).replicas(lambda: \"n\")";

TEST_WITH(changes_come_out, start, NULL)
{
    struct kap_buf out = { 0 };
    struct kap_graph *g = graph(wanted);
    struct kap_runner *rig = rig_of(g, &out);
    script_write(rig, "m,g=a,s=web n=2i 1000000000\n");
    assert_out(&out, "");
    script_write(rig, "m,g=a,s=web,x=y n=100i 2000000000\n");
    assert_out(&out, "point m g=a {g=a,s=web} {new=9i,old=2i} 2000000000\n");
    script_write(rig, "m,g=a,s=web n=0i 3000000000\n");
    assert_out(&out, "point m g=a {g=a,s=web} {new=1i,old=9i} 3000000000\n");
    assert_int_equal(asked, 1);
    assert_int_equal(copies, 1);
    kap_runner_free(rig);
    kap_graph_unref(g);
    kap_buf_done(&out);
}

TEST_WITH(what_fails_is_tried_again, start, NULL)
{
    struct kap_buf out = { 0 };
    struct kap_graph *g = graph("stream|from()|ec2Autoscale().groupNameTag('s').replicas(lambda: \"n\")");
    struct kap_runner *rig = rig_of(g, &out);
    script_write(rig, "m n=3i 1\nm,s=gone n=3i 2\nm,s=web n=3.0 3\nm,s=web n=13i 4\n");
    assert_out(&out, "");
    assert_int_equal(script_errors(rig, "ec2_autoscale2"), 4);
    script_write(rig, "m,s=web n=4i 5\n");
    assert_out(&out, "point m nil {s=web} {new=4i,old=2i} 5\n");
    kap_runner_free(rig);
    kap_graph_unref(g);
    kap_buf_done(&out);
}

/* How long ago the last change was is in the snapshot, how many copies there are is asked again. */
TEST_WITH(a_cooldown_outlives_a_restart, start, NULL)
{
    struct kap_buf out = { 0 };
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
    struct kap_error err;
    struct kap_graph *g = graph(wanted);
    struct kap_runner *rig = rig_of(g, &out);
    script_write(rig, "m,g=a,s=web n=5i 1000000000\n");
    kap_runner_save(rig, &snapshot);
    kap_runner_free(rig);
    kap_buf_reset(&out);
    rig = rig_of(g, &out);
    if (kap_runner_load(rig, kap_buf_str(&snapshot), &err) != KAP_OK)
        fail_msg("%s", err.msg);
    script_write(rig, "m,g=a,s=web n=6i 10000000000\n");
    assert_out(&out, "");
    script_write(rig, "m,g=a,s=web n=7i 11000000000\n");
    assert_out(&out, "point m g=a {g=a,s=web} {new=7i,old=5i} 11000000000\n");
    kap_runner_free(rig);
    kap_graph_unref(g);
    kap_buf_done(&out);
}

TEST_WITH(one_member_does_it, start, NULL)
{
    struct kap_buf out = { 0 };
    struct kap_graph *g = graph("stream|from()|k8sAutoscale().resourceName('web').currentField('now')"
                                ".replicas(lambda: \"now\" + \"n\")");
    struct kap_runner *rig = rig_of(g, &out);
    leads = false;
    script_write(rig, "m n=1i 1\n");
    assert_out(&out, "");
    assert_int_equal(asked + told, 0);
    leads = true;
    script_write(rig, "m n=1i 2\n");
    assert_out(&out, "point m nil {kind=deployments,namespace=default,resource=web} {new=3i,old=2i} 2\n");
    leads = false;
    script_write(rig, "m n=1i 3\n");
    copies = 7; /* by the one that does it now */
    leads = true;
    script_write(rig, "m n=1i 4\n");
    assert_out(&out, "point m nil {kind=deployments,namespace=default,resource=web} {new=8i,old=7i} 4\n");
    kap_runner_free(rig);
    kap_graph_unref(g);
    kap_buf_done(&out);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
