#include "test.h"
#include "base/memory/arena.h"
#include "base/containers/heap.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/containers/name_set.h"
#include "base/numbers/random.h"
#include "base/memory/small_alloc.h"
#include "base/containers/sym.h"
#include "base/containers/table.h"
#include <pthread.h>
#include <stdio.h>

TEST(a_map_agrees_with_a_plain_table)
{
    enum { KEYS = 300 };
    static int values[KEYS];
    bool there[KEYS] = { false };
    struct kap_random r;
    kap_random_seed(&r, 1);
    struct kap_map *m = kap_map_new();
    size_t n = 0;
    for (int i = 0; i < 20000; i++) {
        const uint64_t k = kap_random_below(&r, KEYS);
        char key[16];
        snprintf(key, sizeof key, "key%d", (int)k);
        void *old;
        if (kap_random_below(&r, 2)) {
            old = kap_map_put(m, kap_str(key), &values[k]);
            n += !there[k];
            assert_true((old != NULL) == there[k]);
            there[k] = true;
        } else {
            old = kap_map_del(m, kap_str(key));
            n -= there[k];
            assert_true((old != NULL) == there[k]);
            there[k] = false;
        }
        assert_true(kap_map_len(m) == n);
        assert_ptr_equal(kap_map_get(m, kap_str(key)), there[k] ? &values[k] : NULL);
    }
    size_t i = 0, seen = 0;
    struct kap_str key;
    void *value;
    while (kap_map_next(m, &i, &key, &value))
        seen++;
    assert_true(seen == n);
    kap_map_free(m);
}

TEST(a_map_is_walked_in_order_of_insertion)
{
    struct kap_map *m = kap_map_new();
    int v[4];
    kap_map_put(m, KAP_STR("c"), &v[0]);
    kap_map_put(m, KAP_STR("a"), &v[1]);
    kap_map_put(m, KAP_STR("b"), &v[2]);
    kap_map_del(m, KAP_STR("c"));
    kap_map_put(m, KAP_STR("c"), &v[3]);
    size_t i = 0;
    struct kap_str key;
    char order[4] = "";
    while (kap_map_next(m, &i, &key, NULL))
        strncat(order, key.p, 1);
    assert_string_equal(order, "abc");
    kap_map_free(m);
}

static int by_value(const void *a, const void *b)
{
    return *(const int *)a - *(const int *)b;
}

static size_t positions[2000];
static int heap_values[2000];

static void moved(void *item, size_t index)
{
    positions[(int *)item - heap_values] = index;
}

TEST(a_heap_gives_the_smallest_and_forgets_from_the_middle)
{
    struct kap_random r;
    kap_random_seed(&r, 5);
    struct kap_heap h;
    kap_heap_init(&h, by_value, moved);
    for (int i = 0; i < 2000; i++) {
        heap_values[i] = (int)kap_random_below(&r, 500);
        kap_heap_push(&h, &heap_values[i]);
    }
    for (int i = 0; i < 2000; i += 3)
        assert_ptr_equal(kap_heap_remove(&h, positions[i]), &heap_values[i]);
    int last = -1;
    size_t n = 0;
    for (int *v; (v = kap_heap_pop(&h)) != NULL; n++) {
        assert_true(*v >= last);
        assert_int_not_equal((v - heap_values) % 3, 0);
        last = *v;
    }
    assert_int_equal(n, 2000 - 667);
    kap_heap_done(&h);
}

TEST(an_arena_hands_out_zeroed_aligned_memory)
{
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    for (size_t size = 1; size < 5000; size += 37) {
        unsigned char *p = kap_arena_alloc(a, size);
        assert_int_equal((uintptr_t)p % 16, 0);
        for (size_t i = 0; i < size; i++)
            assert_int_equal(p[i], 0);
        memset(p, 0xff, size);
    }
    kap_arena_alloc(a, 10 << 20);
    kap_arena_reset(a);
    assert_true(kap_arena_bytes(a) <= 1 << 20);
    assert_string_equal(kap_arena_printf(a, "%d %s", 5, "x"), "5 x");
}

static void *intern_many(void *arg)
{
    const struct kap_sym **out = arg;
    for (int i = 0; i < 5000; i++) {
        char text[16];
        snprintf(text, sizeof text, "s%d", i);
        out[i] = kap_sym_c(text);
    }
    return NULL;
}

TEST(symbols_are_one_object_for_all_threads)
{
    static const struct kap_sym *out[4][5000];
    pthread_t threads[4];
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, intern_many, out[i]), 0);
    for (int i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
    for (int i = 1; i < 4; i++)
        assert_memory_equal(out[0], out[i], sizeof out[0]);
    assert_ptr_equal(kap_sym(KAP_STR("")), kap_sym_empty);
    assert_null(kap_sym_find(KAP_STR("never seen")));
}

static bool has_thing(const struct kap_table *t, uint64_t hash, const int *wanted)
{
    const int *thing;
    for (size_t at = 0; (thing = kap_table_match(t, hash, &at));)
        if (thing == wanted)
            return true;
    return false;
}

/* Few hashes: many things look alike. Every second one lies in pages of small things. */
TEST(a_table_finds_what_is_in_it)
{
    enum { THINGS = 300, HASHES = 40 };
    static int others[THINGS];
    int *things[THINGS];
    bool there[THINGS] = { false };
    struct kap_random r;
    kap_random_seed(&r, 1);
    struct kap_table t = { 0 };
    size_t n = 0, seen = 0;
    for (int i = 0; i < THINGS; i++) {
        things[i] = i % 2 ? kap_small_alloc_paged(sizeof(int)) : &others[i];
        *things[i] = i;
    }
    for (int i = 0; i < 20000; i++) {
        const uint64_t k = kap_random_below(&r, THINGS), other = (k + HASHES) % THINGS, hash = k % HASHES;
        assert_true(has_thing(&t, hash, things[k]) == there[k]);
        const bool is_replaced = there[k] && !there[other] && other % HASHES == hash;
        if (is_replaced)
            kap_table_replace(&t, hash, things[k], things[other]);
        else if (there[k])
            kap_table_remove(&t, hash, things[k]);
        else
            kap_table_add(&t, hash, things[k]);
        there[k] = !there[k];
        there[other] |= is_replaced;
        n += is_replaced ? 0 : there[k] ? 1 : (size_t)-1;
        assert_true(t.n == n);
    }
    const int *thing;
    for (size_t i = 0; (thing = kap_table_next(&t, &i)); seen++)
        assert_true(there[*thing]);
    assert_true(seen == n);
    assert_in_range(t.nslots, n, 4 * THINGS);
    for (size_t i = 0; (thing = kap_table_next(&t, &i));)
        kap_table_remove(&t, (uint64_t)*thing % HASHES, thing);
    kap_table_fit(&t);
    assert_true(t.n == 0 && t.nslots <= 8 && !t.others);
    for (int i = 1; i < THINGS; i += 2)
        kap_small_free_paged(things[i]);
    kap_table_done(&t);
}

/* A member sends its alerts in the order of its table. Halfway through, the receiver has all of the first half of the hashes. */
TEST(copying_a_table_in_its_order_needs_few_probes)
{
    enum { ITEMS = 20000 };
    static uint64_t hashes[ITEMS];
    struct kap_table from = { 0 }, to = { 0 };
    for (size_t i = 0; i < ITEMS; i++) {
        hashes[i] = kap_str_hash(kap_strn((const char *)&i, sizeof i));
        kap_table_add(&from, hashes[i], &hashes[i]);
    }
    size_t probes = 0;
    uint64_t *hash;
    for (size_t i = 0; (hash = kap_table_next(&from, &i));) {
        size_t steps = 0;
        kap_table_add(&to, *hash, hash);
        assert_non_null(kap_table_match(&to, *hash, &steps));
        probes += steps;
    }
    assert_in_range(probes, ITEMS, 15 * ITEMS);
    kap_table_done(&from);
    kap_table_done(&to);
}

/* Each object is filled with its own byte: they do not overlap. */
TEST(small_things_lie_close_together_and_give_their_pages_back)
{
    enum { THINGS = 20000, LARGEST = 600 };
    static struct {
        unsigned char *p;
        size_t n;
    } things[THINGS];
    struct kap_random r;
    kap_random_seed(&r, 1);
    const size_t before = kap_small_bytes();
    size_t held = 0;
    for (int i = 0; i < 10 * THINGS; i++) {
        const uint64_t k = kap_random_below(&r, THINGS);
        const unsigned char mark = (unsigned char)(k % 251);
        for (size_t at = 0; at < things[k].n; at++)
            assert_int_equal(things[k].p[at], mark);
        kap_small_free_paged(things[k].p);
        things[k].n = i < 9 * THINGS ? kap_random_below(&r, i % 3 ? 100 : LARGEST) : 0;
        things[k].p = things[k].n ? kap_small_alloc_paged(things[k].n) : NULL;
        assert_int_equal((uintptr_t)things[k].p % 8, 0);
        if (things[k].n)
            memset(things[k].p, mark, things[k].n);
    }
    for (int k = 0; k < THINGS; k++)
        held += things[k].n <= 512 ? things[k].n : 0;
    assert_in_range(kap_small_bytes() - before, held, 4 * held);
    for (int k = 0; k < THINGS; k++)
        kap_small_free_paged(things[k].p);
    assert_in_range(kap_small_bytes(), 0, before + (1 << 20)); /* a page of each size */
}

TEST(names_are_numbered_in_the_order_in_which_they_come)
{
    enum { NAMES = 1000 };
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    struct kap_names names = { 0 };
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < NAMES; i++) {
            char name[16];
            snprintf(name, sizeof name, "name%zu", i);
            assert_int_equal(kap_names_add(&names, a, kap_str(name)), i);
            assert_int_equal(kap_names_add(&names, a, KAP_STR("name0")), 0);
        }
        assert_int_equal(names.n, NAMES);
    }
    STR_EQ(names.v[NAMES - 1], "name999");
}

TEST(of_headers_with_one_name_the_last_counts)
{
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    struct kap_headers headers = { 0 };
    assert_null(kap_headers_lines(&headers, a)[0]);
    kap_headers_set(&headers, a, KAP_STR("x-my-key"), KAP_STR("1"));
    kap_headers_set(&headers, a, KAP_STR("Accept"), KAP_STR("b"));
    kap_headers_set(&headers, a, KAP_STR("X-MY-KEY"), KAP_STR("2"));
    const char **lines = kap_headers_lines(&headers, a);
    assert_string_equal(lines[0], "X-My-Key: 2");
    assert_string_equal(lines[1], "Accept: b");
    assert_null(lines[2]);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
