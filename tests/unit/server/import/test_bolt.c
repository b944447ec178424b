/* The reader of BoltDB files and of Go's gob encoding, on stores that the stock server wrote, whole and damaged. */
#include "test.h"

#include "base/memory/mem.h"
#include "server/import/bolt.h"
#include "server/import/gob.h"

#include <jansson.h>
#include <zlib.h>

static struct kap_buf load(const char *name)
{
    struct kap_buf b = { 0 };
    char block[8192];
    KAP_AUTO_FREE char *path = kap_asprintf("tests/vectors/stock/%s", name);
    gzFile f = gzopen(path, "rbe");
    assert_non_null(f);
    for (int n; (n = gzread(f, block, sizeof block)) > 0;)
        kap_buf_addn(&b, block, (size_t)n);
    gzclose(f);
    return b;
}

struct seen {
    size_t keys, buckets, gobs, bad;
    char last[256];
    bool in_order;
};

static bool look(void *ctx, const struct kap_bolt_item *item)
{
    struct seen *s = ctx;
    char key[256];
    snprintf(key, sizeof key, "%.*s", KAP_STR_ARG(item->key));
    s->in_order = s->in_order && strcmp(s->last, key) < 0;
    memcpy(s->last, key, sizeof key);
    if (item->is_bucket) {
        s->buckets++;
        struct seen below = { .in_order = true };
        (void)kap_bolt_each(&item->bucket, look, &below, NULL);
        s->keys += below.keys;
        s->buckets += below.buckets;
        s->gobs += below.gobs;
        s->in_order = s->in_order && below.in_order;
        return true;
    }
    json_t *v = NULL;
    s->keys++;
    if (kap_gob_read(item->value, &v, NULL) == KAP_OK)
        s->gobs++;
    json_decref(v);
    return true;
}

static struct seen walk(struct kap_str bytes, enum kap_status *ret)
{
    struct seen s = { .in_order = true };
    struct kap_bolt *db;
    *ret = kap_bolt_open_bytes(bytes, &db, NULL);
    if (*ret != KAP_OK)
        return s;
    const struct kap_bolt_bucket root = kap_bolt_root(db);
    *ret = kap_bolt_each(&root, look, &s, NULL);
    kap_bolt_close(db);
    return s;
}

TEST(every_key_of_a_store_is_read_in_order)
{
    enum kap_status st;
    struct kap_buf b = load("kapacitor-1.5.7.db.gz");
    struct seen s = walk(kap_buf_str(&b), &st);
    assert_int_equal(st, KAP_OK);
    assert_true(s.in_order);
    assert_int_equal(s.gobs, 3 + 1 + 1 + 1); /* tasks, template, recording, replay */
    kap_buf_done(&b);
    b = load("kapacitor-1.8.db.gz");
    s = walk(kap_buf_str(&b), &st);
    assert_int_equal(st, KAP_OK);
    assert_true(s.in_order && s.keys > 500); /* several pages */
    assert_int_equal(s.gobs, 3 + 1 + 1 + 1 + 2);
    kap_buf_done(&b);
}

static bool find_key(void *ctx, const struct kap_bolt_item *item)
{
    struct kap_bolt_item *wanted = ctx;
    if (!kap_str_eq(item->key, wanted->key))
        return true;
    wanted->value = item->value;
    return false;
}

TEST(a_gob_becomes_json)
{
    struct kap_buf b = load("kapacitor-1.5.7.db.gz");
    struct kap_bolt *db;
    struct kap_bolt_bucket tasks;
    struct kap_error err;
    struct kap_bolt_item item = { .key = KAP_STR("/tasks/data/from_template") };
    OK(kap_bolt_open_bytes(kap_buf_str(&b), &db, &err), &err);
    const struct kap_bolt_bucket root = kap_bolt_root(db);
    FAILS(kap_bolt_find(&root, KAP_STR("nothing"), &tasks, &err), &err, "there is no bucket \"nothing\"");
    OK(kap_bolt_find(&root, KAP_STR("task_store"), &tasks, &err), &err);
    OK(kap_bolt_each(&tasks, find_key, &item, &err), &err);
    json_t *v;
    OK(kap_gob_read(item.value, &v, &err), &err);
    assert_string_equal(json_string_value(json_object_get(v, "TemplateID")), "limit");
    assert_int_equal(json_integer_value(json_object_get(v, "Status")), 1);
    assert_null(json_object_get(v, "Type")); /* zero: a stream task */
    assert_int_equal(json_integer_value(json_object_get(v, "Created")) / INT64_C(1000000000000000000), 1);
    const json_t *vars = json_object_get(v, "Vars");
    assert_int_equal(json_integer_value(json_object_get(json_object_get(vars, "every"), "DurationValue")),
                     INT64_C(30000000000));
    assert_true(json_real_value(json_object_get(json_object_get(vars, "crit"), "FloatValue")) == 75.5);
    assert_int_equal(json_array_size(json_object_get(json_object_get(vars, "hosts"), "ListValue")), 2);
    json_decref(v);
    /* cut off anywhere: an error, or what came before */
    for (size_t n = 0; n < item.value.n; n++) {
        char *cut = kap_strndup(item.value.p, n);
        assert_int_equal(kap_gob_read(kap_strn(cut, n), &v, &err), KAP_EINVAL);
        kap_free(cut);
    }
    kap_bolt_close(db);
    kap_buf_done(&b);
}

TEST(damage_costs_what_it_hit)
{
    enum kap_status st;
    struct kap_buf b = load("kapacitor-1.8.db.gz");
    const size_t all = walk(kap_buf_str(&b), &st).keys;
    unsigned seed = 1;
    for (int i = 0; i < 300; i++) {
        struct kap_buf c = { 0 };
        kap_buf_add(&c, kap_buf_str(&b));
        for (int k = 0; k < 20; k++)
            c.p[(size_t)rand_r(&seed) % c.n] = (char)rand_r(&seed);
        if (i % 3 == 0)
            c.n = (size_t)rand_r(&seed) % c.n;
        (void)walk(kap_buf_str(&c), &st);
        kap_buf_done(&c);
    }
    /* one page is gone: the others are read, and it is said */
    size_t left = 0;
    for (size_t page = 2; page < b.n / 4096 && left == 0; page++) {
        char saved[16];
        memcpy(saved, b.p + page * 4096, sizeof saved);
        if (saved[8] == 2 && saved[10] > 20) { /* a full leaf */
            memset(b.p + page * 4096, 0, sizeof saved);
            left = walk(kap_buf_str(&b), &st).keys;
            left = left < all ? left : 0;
            memcpy(b.p + page * 4096, saved, sizeof saved);
        }
    }
    assert_true(left > 100);
    kap_buf_done(&b);
}

TEST(other_files_are_none)
{
    struct kap_bolt *db;
    struct kap_error err;
    FAILS(kap_bolt_open_bytes(KAP_STR(""), &db, &err), &err, "is no BoltDB file, or its beginning is damaged");
    FAILS(kap_bolt_open_bytes(KAP_STR("SQLite format 3"), &db, &err), &err,
          "is no BoltDB file, or its beginning is damaged");
    assert_int_equal(kap_bolt_open("/nowhere/kapacitor.db", &db, &err), KAP_ENOTFOUND);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
