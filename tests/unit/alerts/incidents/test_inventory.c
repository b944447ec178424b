/* The tags that the series of a host have in common. */
#include "test.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "alerts/incidents/inventory.h"

#include <stdio.h>

/* "host=a,site=ams" */
static const struct kap_tags *tags_of(const char *text)
{
    struct kap_tag v[8];
    size_t n = 0;
    for (const char *p = text; *p; p += strcspn(p, ",") + (p[strcspn(p, ",")] == ','), n++) {
        const size_t key = strcspn(p, "="), all = strcspn(p, ",");
        v[n] = (struct kap_tag){ kap_sym(kap_strn(p, key)), kap_strn(p + key + 1, all - key - 1) };
    }
    return kap_tags_new(v, n);
}

/* Three hosts, each with the series of the list, in which %s stands for the host. */
static void survey(struct kap_inventory *v, const char *const *series, size_t n, int64_t now_ns)
{
    const struct kap_tags *all[32];
    size_t nall = 0;
    kap_inventory_begin(v);
    for (size_t i = 0; i < n; i++)
        for (int h = 0; h < 3; h++) {
            KAP_AUTO_FREE char *text = kap_asprintf("host=h%d,%s", h, series[i]);
            kap_inventory_add(v, all[nall++] = tags_of(text));
        }
    kap_inventory_end(v, now_ns);
    while (nall > 0)
        kap_tags_unref(all[--nall]);
}

static const char *find(const struct kap_inventory *v, const char *host)
{
    static char text[256];
    const struct kap_tags *tags = kap_inventory_find(v, kap_sym_c("host"), kap_str(host));
    text[0] = '\0';
    for (uint32_t i = 0; tags && i < tags->n; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s=%.*s", i ? "," : "", tags->v[i].key->s,
                 KAP_STR_ARG(tags->v[i].val));
    return tags ? text : "unknown";
}

TEST(a_place_is_what_most_series_have_and_none_contradicts)
{
    static const char *const series[] = { "site=ams,cpu=cpu0", "site=ams,cpu=cpu1", "site=ams,device=sda", "url=x" };
    struct kap_inventory *v = kap_inventory_new();
    assert_string_equal(find(v, "h0"), "unknown");
    survey(v, series, KAP_COUNT(series), KAP_S);
    assert_string_equal(find(v, "h0"), "site=ams");
    assert_string_equal(find(v, "h3"), "unknown");
    kap_inventory_free(v);
}

TEST(what_only_one_host_has_is_no_place)
{
    struct kap_inventory *v = kap_inventory_new();
    const struct kap_tags *all[] = { tags_of("host=a,ip=1,site=x"), tags_of("host=b,ip=2,site=x"),
                                     tags_of("host=c,ip=3,site=x"), tags_of("host=d,ip=4,site=y") };
    kap_inventory_begin(v);
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        kap_inventory_add(v, all[i]);
    kap_inventory_end(v, 0);
    assert_string_equal(find(v, "a"), "site=x");
    assert_string_equal(find(v, "d"), "");
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        kap_tags_unref(all[i]);
    kap_inventory_free(v);
}

TEST(silent_hosts_keep_their_place_for_a_week)
{
    static const char *const series[] = { "site=ams" }, *const moved[] = { "site=fra" };
    struct kap_inventory *v = kap_inventory_new();
    survey(v, series, 1, KAP_HOUR);
    survey(v, NULL, 0, 2 * KAP_HOUR);
    assert_string_equal(find(v, "h1"), "site=ams");
    survey(v, moved, 1, 3 * KAP_HOUR);
    assert_string_equal(find(v, "h1"), "site=fra");
    survey(v, NULL, 0, 200 * KAP_HOUR);
    assert_string_equal(find(v, "h1"), "unknown");
    kap_inventory_free(v);
}

TEST(hosts_may_have_another_tag)
{
    struct kap_inventory *v = kap_inventory_new();
    assert_false(kap_inventory_add_tag(v, kap_sym_c("host")));
    assert_true(kap_inventory_add_tag(v, kap_sym_c("switch")));
    assert_false(kap_inventory_add_tag(v, kap_sym_c("switch")));
    const struct kap_tags *tags = tags_of("switch=s1,room=a");
    kap_inventory_begin(v);
    kap_inventory_add(v, tags);
    kap_inventory_end(v, 0);
    assert_non_null(kap_inventory_find(v, kap_sym_c("switch"), KAP_STR("s1")));
    kap_tags_unref(tags);
    kap_inventory_free(v);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
