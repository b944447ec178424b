/* What comes out below nodes that bring points of one time together does not depend on which of them arrives first: random
 * points, with those of each time in another order in each run. */
#include "stream/nodes/script.h"

#include "stream/runtime/util.h"

enum { TIMES = 60, HOSTS = 4, RUNS = 12 };

static const char *const scripts[] = {
    "a|union(b)|log()",
    "a|union(b).rename('u')|log()",
    "a|union(b, c)|log()",
    "a|join(b).as('x', 'y')|log()",
    "a|join(b, c).as('x', 'y', 'z').fill(0.0)|log()",
    "a|join(b).as('x', 'y').fill('null').tolerance(400u)|log()",
    "d|join(a).as('x', 'y').on('h')|log()",
    "d|join(a).as('x', 'y').on('h').fill(0.0)|log()",
    "all|flatten().on('h', 'i').tolerance(400u)|log()",
};

/* Each measurement has a point of each host at most times, d has two. They are of one time, or `apart`, on both sides of the
 * middle between two multiples of the tolerance. */
static void make_lines(struct kap_random *r, int time, bool apart, char **lines, size_t *n)
{
    *n = 0;
    for (int host = 0; host < HOSTS; host++)
        for (const char *name = "abcdd"; *name; name++) {
            const char *more = *name != 'd' ? "" : name[1] ? ",i=1" : ",i=2";
            const int ns = apart ? *name == 'a' || name[1] == 'd' ? 590000 : 610000 : 0;
            if (kap_random_below(r, 4))
                lines[(*n)++] = kap_asprintf("%c,h=%d%s v=%d %d\n", *name, host, more, (int)kap_random_below(r, 10),
                                             10000000 * time + ns);
        }
}

static void shuffle(struct kap_random *r, char **v, size_t n)
{
    for (size_t i = n; i > 1; i--) {
        const size_t k = (size_t)kap_random_below(r, i);
        char *line = v[i - 1];
        v[i - 1] = v[k];
        v[k] = line;
    }
}

/* "point NAME GROUP {TAGS} {FIELDS} TIME" */
static int by_tags(const void *a, const void *b)
{
    const char *x = strchr(*(char *const *)a, '{'), *y = strchr(*(char *const *)b, '{');
    const size_t nx = strcspn(x, "}"), ny = strcspn(y, "}");
    const int order = memcmp(x, y, KAP_MIN(nx, ny));
    return order ? order : nx < ny ? -1 : nx > ny;
}

/* Points of different tags may change places. */
static char *ordered(struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    char **lines = NULL, *rest = out->p;
    size_t n = 0, cap = 0;
    for (char *line; (line = strtok_r(rest, "\n", &rest));) {
        KAP_GROW(lines, cap, n + 1);
        lines[n++] = line;
    }
    kap_sort_stable((void *)lines, n, sizeof *lines, by_tags);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&b, "%s\n", lines[i]);
    kap_free(lines);
    return kap_buf_take(&b);
}

static char *run(const char *script, uint64_t order)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    KAP_AUTO_FREE char *text = kap_asprintf(
        "var a = stream|from().measurement('a').groupBy('h')\nvar b = stream|from().measurement('b').groupBy('h')\n"
        "var c = stream|from().measurement('c').groupBy('h')\nvar d = stream|from().measurement('d').groupBy('h', "
        "'i')\n"
        "var all = stream|from().measurement('d')\n%s",
        script);
    struct kap_random data, shuffled;
    char *lines[5 * HOSTS], node[32];
    size_t n;
    struct kap_runner *rig = script_rig(text);
    for (int id = 0; id < 20; id++)
        for (const char *const *kind = (const char *const[]){ "union", "join", "flatten", NULL }; *kind; kind++) {
            snprintf(node, sizeof node, "%s%d", *kind, id);
            if (kap_runner_node(rig, node))
                kap_runner_collect(rig, node, &out);
        }
    kap_random_seed(&data, 7);
    kap_random_seed(&shuffled, order);
    for (int time = 1; time <= TIMES; time++) {
        make_lines(&data, time, strstr(script, "tolerance"), lines, &n);
        if (order)
            shuffle(&shuffled, lines, n);
        for (size_t i = 0; i < n; i++) {
            script_write(rig, lines[i]);
            kap_free(lines[i]);
        }
    }
    kap_runner_finish(rig);
    kap_runner_free(rig);
    assert_true(out.n > 1000);
    return ordered(&out);
}

TEST(the_output_does_not_depend_on_what_arrives_first)
{
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        KAP_AUTO_FREE char *want = run(scripts[i], 0);
        for (uint64_t order = 1; order <= RUNS; order++) {
            KAP_AUTO_FREE char *got = run(scripts[i], order);
            if (strcmp(got, want) != 0)
                fail_msg("%s, order %d\n%s\nexpected\n%s", scripts[i], (int)order, got, want);
        }
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
