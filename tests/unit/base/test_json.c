#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "test.h"

#include <math.h>

static void write_all(struct kap_json *j)
{
    static const double numbers[] = { 0, -0.0, 1, -2.5, 1e15, 1e18, 1e300, 0.1, NAN };
    kap_json_object(j);
    kap_json_key(j, "texts");
    kap_json_array(j);
    kap_json_str(j, KAP_STR("a \"b\" <c> \n\x7f \xc3\xb6 \xe2\x80\xa8"));
    kap_json_str(j, KAP_STR("not UTF-8: \xff."));
    kap_json_str(j, KAP_STR(""));
    kap_json_cstr(j, NULL);
    kap_json_array_end(j);
    kap_json_key(j, "numbers");
    kap_json_array(j);
    for (size_t i = 0; i < KAP_COUNT(numbers); i++)
        kap_json_f64(j, numbers[i]);
    kap_json_i64(j, INT64_MIN);
    kap_json_u64(j, INT64_MAX);
    kap_json_array_end(j);
    kap_json_key(j, "raw");
    kap_json_raw(j, KAP_STR("{\"a\":[1,"));
    kap_buf_adds(j->out, "2]}"); /* large values are written to the buffer directly */
    kap_json_key(j, "time");
    kap_json_time(j, 1);
    kap_json_key(j, "empty");
    kap_json_object(j);
    kap_json_object_end(j);
    kap_json_key(j, "is");
    kap_json_bool(j, true);
    kap_json_object_end(j);
}

TEST(a_tree_is_what_the_text_says)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json_tree t;
    struct kap_json j;
    kap_json_init(&j, &text, false);
    write_all(&j);
    json_t *read = json_loadb(text.p, text.n, 0, NULL);
    kap_json_tree_init(&j, &t);
    write_all(&j);
    json_t *built = kap_json_tree_done(&j);
    char *a = json_dumps(read, JSON_SORT_KEYS), *b = json_dumps(built, JSON_SORT_KEYS);
    assert_non_null(a);
    assert_string_equal(a, b);
    free(a);
    free(b);
    json_decref(read);
    json_decref(built);
}

TEST(a_tree_of_one_value)
{
    struct kap_json_tree t;
    struct kap_json j;
    kap_json_tree_init(&j, &t);
    kap_json_time(&j, 0);
    json_t *v = kap_json_tree_done(&j);
    assert_string_equal(json_string_value(v), "1970-01-01T00:00:00Z");
    json_decref(v);
    kap_json_tree_init(&j, &t);
    assert_null(kap_json_tree_done(&j));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
