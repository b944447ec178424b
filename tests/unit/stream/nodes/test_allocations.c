/* No allocation per point once a task has seen its groups and the shape of its points. Counted by the address
 * sanitizer's hooks; without it there is nothing to see here. */
#include "test.h"

#include "base/time/duration.h"

#include "bytes.h"
#include "stream/nodes/script.h"

#ifdef __SANITIZE_ADDRESS__
/* Of the sanitizer's run time: gcc's package has no header for it. */
int __sanitizer_install_malloc_and_free_hooks(void (*malloc_hook)(const volatile void *, size_t),
                                              void (*free_hook)(const volatile void *));

enum { GROUPS = 8, WARM_UP = 20000, COUNTED = 20000 };

static _Thread_local int64_t allocations;

static void on_malloc(const volatile void *p, size_t n)
{
    allocations++;
}

static void on_free(const volatile void *p)
{
}

/* A point for each group and second, with fields of all types. */
static void feed(struct kap_runner *rig, const struct kap_tags *const *tags, int64_t first, int64_t n)
{
    const struct kap_field f[] = {
        { kap_sym_c("value"), kap_value_f(1.25) },
        { kap_sym_c("aux"), kap_value_i(7) },
        { kap_sym_c("on"), kap_value_b(true) },
        { kap_sym_c("text"), kap_value_s(KAP_STR("abc")) },
    };
    struct kap_field fields[KAP_COUNT(f)];
    memcpy(fields, f, sizeof f);
    for (int64_t i = first; i < first + n; i++) {
        fields[0].v.f = (double)(i % 97);
        const struct kap_point p = { .time_ns = i / GROUPS * INT64_C(1000000000),
                                     .db = kap_sym_c("db"),
                                     .rp = kap_sym_c("rp"),
                                     .name = kap_sym_c("cpu"),
                                     .tags = tags[i % GROUPS],
                                     .fields = fields,
                                     .nfields = KAP_COUNT(f) };
        kap_runner_point(rig, "", &p);
    }
}

static int64_t allocations_of(const char *script)
{
    const struct kap_tags *tags[GROUPS];
    for (int i = 0; i < GROUPS; i++) {
        char host[8];
        snprintf(host, sizeof host, "h%d", i);
        tags[i] = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1);
    }
    struct kap_runner *rig = script_rig(script);
    feed(rig, tags, 0, WARM_UP);
    const int64_t before = allocations;
    feed(rig, tags, WARM_UP, COUNTED);
    const int64_t ret = allocations - before;
    kap_runner_free(rig);
    for (int i = 0; i < GROUPS; i++)
        kap_tags_unref(tags[i]);
    return ret;
}

static void assert_none(const char *below)
{
    KAP_AUTO_FREE char *script = kap_asprintf("stream|from().measurement('cpu').groupBy('host')%s", below);
    const int64_t n = allocations_of(script);
    if (n)
        fail_msg("%s: %lld allocations for %d points", script, (long long)n, COUNTED);
}

TEST(nodes_that_pass_points_on_allocate_nothing)
{
    assert_none("|where(lambda: \"value\" > 5.0 AND \"host\" != 'x' AND \"text\" == 'abc')");
    assert_none("|eval(lambda: \"value\" * 1.8 + 32.0, lambda: if(\"aux\" % 2 == 0, \"f\", sqrt(\"f\"))).as('f', "
                "'g').keep('g')");
    assert_none("|eval(lambda: sigma(\"value\"), lambda: count()).as('s', 'n').keep()|where(lambda: \"s\" >= 0.0)");
    assert_none("|eval(lambda: \"text\" + 'def').as('t')|eval(lambda: strLength(\"t\")).as('n')|httpOut('x')");
    assert_none("|derivative('value').unit(1s)|httpOut('last')");
    assert_none("|stateCount(lambda: \"value\" > 50.0)|stateDuration(lambda: \"value\" > 50.0)|sample(3)");
    assert_none("|changeDetect('aux')");
}

TEST(windows_allocate_for_many_points_at_once)
{
    const int64_t n = allocations_of("stream|from().measurement('cpu').groupBy('host')"
                                     "|window().period(1m).every(10s)|mean('value')|eval(lambda: count()).as('n')");
    assert_in_range(n, 0, COUNTED / 20);
}

/* One point of each host. */
static void feed_hosts(struct kap_runner *rig, const struct kap_tags *const *tags, size_t n, double value,
                       int64_t time_ns)
{
    const struct kap_field f = { kap_sym_c("value"), kap_value_f(value) };
    for (size_t i = 0; i < n; i++) {
        const struct kap_point p = { .time_ns = time_ns,
                                     .db = kap_sym_c("db"),
                                     .rp = kap_sym_c("rp"),
                                     .name = kap_sym_c("cpu"),
                                     .tags = tags[i],
                                     .fields = &f,
                                     .nfields = 1 };
        kap_runner_point(rig, "", &p);
    }
}

TEST(a_group_that_was_alerted_and_is_well_again_costs_what_it_did_before)
{
    enum { HOSTS = 5000, BYTES = 20 /* event IDs are kept for a thousand */, GROUP_BYTES = 500 };
    const struct kap_tags *tags[HOSTS];
    for (int i = 0; i < HOSTS; i++) {
        char host[16];
        snprintf(host, sizeof host, "host%d", i);
        tags[i] = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1);
    }
    struct kap_runner *rig = script_rig(
        "stream|from().measurement('cpu').groupBy('host')|alert().topic('t').crit(lambda: \"value\" > 5)");
    const size_t empty = ALLOCATED_BYTES();
    feed_hosts(rig, tags, HOSTS, 1, KAP_S);
    const size_t before = ALLOCATED_BYTES();
    assert_in_range((before - empty) / HOSTS, 0, GROUP_BYTES);
    const int64_t charged = script_bytes(rig);
    feed_hosts(rig, tags, HOSTS, 9, 2 * KAP_S);
    assert_in_range(script_bytes(rig) - charged, (int64_t)HOSTS * 50, INT64_MAX);
    feed_hosts(rig, tags, HOSTS, 1, 3 * KAP_S);
    assert_in_range(script_bytes(rig) - charged, 0, HOSTS * BYTES);
    assert_in_range((ALLOCATED_BYTES() - before) / HOSTS, 0, BYTES);
    kap_runner_free(rig);
    for (int i = 0; i < HOSTS; i++)
        kap_tags_unref(tags[i]);
}

int main(void)
{
    __sanitizer_install_malloc_and_free_hooks(on_malloc, on_free);
    return run_all_tests(NULL, NULL);
}
#else
int main(void)
{
    return 77; /* skipped */
}
#endif
