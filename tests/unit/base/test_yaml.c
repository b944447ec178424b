/* YAML and JSON. */
#include "test.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/text/text.h"
#include "base/encoding/yaml.h"

static char *read(const char *yaml, kap_yaml_is_text_fn is_text)
{
    json_t *tree;
    struct kap_error err;
    if (kap_yaml_read(kap_str(yaml), is_text, &tree, &err) != KAP_OK)
        fail_msg("%s: %s", yaml, err.msg);
    char *text = json_dumps(tree, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(tree);
    return text;
}

static void becomes(const char *yaml, const char *json)
{
    KAP_AUTO_FREE char *text = read(yaml, NULL);
    assert_string_equal(text, json);
}

TEST(yaml_becomes_json)
{
    becomes("a: 1\nb: [x, 'y', \"z\"]\n", "{\"a\":1,\"b\":[\"x\",\"y\",\"z\"]}");
    becomes("{\"a\": {\"b\": null}, \"c\": true}", "{\"a\":{\"b\":null},\"c\":true}");
    becomes("--- # the first document\na: 1\n---\nb: 2\n", "{\"a\":1}");
    becomes("\xef\xbb\xbf"
            "a: 1\r\nb: 2\r\n",
            "{\"a\":1,\"b\":2}");
}

/* As gopkg.in/yaml.v2 reads them, which the reference's client does. */
TEST(plain_scalars_have_the_types_of_yaml_1_1)
{
    becomes("[0644, 0o17, 0x1F, 0b101, 1_000, +7, -010, 08, 0]", "[420,15,31,5,1000,7,-8,8.0,0]");
    becomes("[1.5, .5, 1e3, 18446744073709551615]", "[1.5,0.5,1000.0,1.8446744073709552e19]");
    becomes("[yes, On, y, true, no, OFF, n, False, ~, null]",
            "[true,true,true,true,false,false,false,false,null,null]");
    becomes("[1h, 2017-01-02, -, ., 0x, -x, .inf, 'no', \"1\", !!str 1, truE]",
            "[\"1h\",\"2017-01-02\",\"-\",\".\",\"0x\",\"-x\",\".inf\",\"no\",\"1\",\"1\",\"truE\"]");
    becomes("{010: a, n: b}", "{\"010\":\"a\",\"n\":\"b\"}");
}

/* Every program that writes JSON writes such texts. */
TEST(json_is_read_as_json)
{
    KAP_AUTO_FREE char *text = read(
        "{\"fire\": \"\\ud83d\\udd25\", \"nul\": \"a\\u0000b\", \"url\": \"a\\/b\",\t\"none\": null}", NULL);
    assert_string_equal(text, "{\"fire\":\"🔥\",\"none\":null,\"nul\":\"a\\u0000b\",\"url\":\"a/b\"}");
    becomes("{\"a\": 9007199254740993, \"b\": 18446744073709551616, \"c\": \"18446744073709551616\", \"d\": [-1e3]}",
            "{\"a\":9007199254740993,\"b\":1.8446744073709552e19,\"c\":\"18446744073709551616\",\"d\":[-1000.0]}");
    becomes("[1, 2, ]", "[1,2]"); /* as YAML has it */
}

static bool is_id(const char *key)
{
    return strcmp(key, "id") == 0;
}

TEST(some_members_are_texts_whatever_they_look_like)
{
    KAP_AUTO_FREE char *text = read("{id: 007, n: 007, in: {id: [no, 1.0]}}", is_id);
    assert_string_equal(text, "{\"id\":\"007\",\"in\":{\"id\":[\"no\",\"1.0\"]},\"n\":7}");
    KAP_AUTO_FREE char *json = read("{\"id\": 7, \"n\": 7, \"in\": {\"id\": [false, \"x\", null]}}", is_id);
    assert_string_equal(json, "{\"id\":\"7\",\"in\":{\"id\":[\"false\",\"x\",null]},\"n\":7}");
    KAP_AUTO_FREE char *null = read("a: {id: ~}\nb: {id: null}\nc: {id: }\nd: {id: 'null'}\n", is_id);
    assert_string_equal(null, "{\"a\":{\"id\":null},\"b\":{\"id\":null},\"c\":{\"id\":\"\"},\"d\":{\"id\":\"null\"}}");
}

TEST(aliases_and_merges_are_followed)
{
    becomes("a: &x {k: [1, 2]}\nb: *x\n", "{\"a\":{\"k\":[1,2]},\"b\":{\"k\":[1,2]}}");
    becomes("a: &x 1\nb: &x 2\nc: *x\n", "{\"a\":1,\"b\":2,\"c\":2}");
    becomes("base: &b {u: 1, v: 2}\nc: {v: 3, <<: *b}\nd: {<<: [{w: 1}, {w: 2, z: 3}], v: 4}\n",
            "{\"base\":{\"u\":1,\"v\":2},\"c\":{\"u\":1,\"v\":3},\"d\":{\"v\":4,\"w\":1,\"z\":3}}");
    becomes("{'<<': {a: 1}}", "{\"<<\":{\"a\":1}}");
}

static void fails(const char *yaml, enum kap_status status, const char *message)
{
    json_t *tree;
    struct kap_error err;
    assert_int_equal(kap_yaml_read(kap_str(yaml), NULL, &tree, &err), status);
    assert_string_equal(err.msg, message);
}

TEST(bad_yaml_is_refused_with_its_place)
{
    fails("a: [1", KAP_EINVAL, "yaml: line 2 column 1: did not find expected ',' or ']'");
    fails("a: 1\nb: *x\n", KAP_EINVAL, "yaml: line 2 column 4: there is no such anchor before it");
    fails("a: &x [*x]\n", KAP_EINVAL, "yaml: line 1 column 8: there is no such anchor before it");
    fails("", KAP_ENOTFOUND, "yaml: no document: the text is empty");
    fails("a: 1\n\"b\\0\": 2\n", KAP_EINVAL, "yaml: line 2 column 1: a key cannot hold a null character");
    fails("? [a]\n: 1\n", KAP_EINVAL, "yaml: line 1 column 3: a key must be a plain text");
    fails(
        "ä:\n\tb: 1\n", KAP_EINVAL,
        "yaml: line 2 column 1: found character that cannot start any token: a tab, but YAML is indented with spaces");
    fails("a: `b`\n", KAP_EINVAL, "yaml: line 1 column 4: found character that cannot start any token: '`'");
    fails("{<<: 1}", KAP_EINVAL, "yaml: line 1 column 6: only maps can be merged");
    fails("{<<: [{}, 1]}", KAP_EINVAL, "yaml: line 1 column 6: only maps can be merged");
    fails("a: 1\nb:\xc2\xa0"
          "2\n",
          KAP_EINVAL,
          "yaml: line 3 column 1: could not find expected ':' (the line has \xc2\xa0, U+00A0, a non-breaking space)");
    fails("{\n// x\n\"a\": 1}", KAP_EINVAL, "yaml: line 2 column 1: a remark with // or /*: YAML has #, JSON has none");
    fails("/* x */\n{a}", KAP_EINVAL, "yaml: line 1 column 1: a remark with // or /*: YAML has #, JSON has none");
    fails("a: 1\nb: \x01\n", KAP_EINVAL, "yaml: line 2: control characters are not allowed: 0x01");
    fails("{\"a\":\n \"b\", \"c\": “d”}", KAP_EINVAL,
          "json: line 2 column 12: invalid token near '“' (the line has “, U+201C, a typographic quotation mark)");
}

TEST(rows_that_look_empty_are)
{
    becomes("a: 1\n\t\nb:\n \t \n  c: |\n    x\n\t\n    y\n", "{\"a\":1,\"b\":{\"c\":\"x\\n\\ny\\n\"}}");
    becomes("//server/share: 1\n", "{\"//server/share\":1}");
}

TEST(files_that_were_put_together_have_one_mark)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, "\xef\xbb\xbf"
                        "a\r\n\xef\xbb\xbf"
                        "b \xef\xbb\xbf\r\n\x1a");
    OK(kap_text_decode(&text, &err), &err);
    STR_EQ(kap_buf_str(&text), "a\nb \xef\xbb\xbf\n");
}

TEST(a_small_text_does_not_become_a_large_tree)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (int i = 0; i < 100; i++)
        kap_buf_addc(&text, '[');
    fails(kap_buf_str(&text).p, KAP_ELIMIT, "yaml: line 1: nested more than 32 deep");
    kap_buf_reset(&text);
    kap_buf_adds(&text, "a0: &a0 [xxxxxxxxxx, xxxxxxxxxx]\n");
    for (int i = 1; i < 30; i++)
        kap_buf_addf(&text, "a%d: &a%d [*a%d, *a%d]\n", i, i, i - 1, i - 1);
    fails(kap_buf_str(&text).p, KAP_ELIMIT, "yaml: line 17: aliases stand for more than 400000 values");
}

/* Asserts that `head` with `n` copies of `item` is refused. */
static void check_limit(const char *head, const char *item, int n, const char *message)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    json_t *tree;
    kap_buf_adds(&text, head);
    for (int i = 0; i < n; i++)
        kap_buf_adds(&text, item);
    assert_int_equal(kap_yaml_read(kap_buf_str(&text), NULL, &tree, &err), KAP_ELIMIT);
    assert_non_null(strstr(err.msg, message));
}

TEST(all_values_and_the_bytes_of_aliases_are_limited)
{
    KAP_AUTO_FREE char *value = kap_asprintf("- &a x%0100000d\n", 0),
                       *key = kap_asprintf("- &a {? x%0100000d : 1}\n", 0);
    check_limit(value, "- *a\n", 400, "aliases expand the file to more than 32 MiB");
    check_limit(key, "- <<: *a\n", 400, "aliases expand the file to more than 32 MiB");
    check_limit("", "-\n", KAP_YAML_VALUES, "the file has more than 1000000 values");
    check_limit("[", "1,", KAP_YAML_VALUES, "json: the file has more than 1000000 values");
}

TEST(json_comes_back_from_yaml)
{
    static const char *const trees[] = {
        "{\"a\":1,\"b\":[1.0,2.5,-3e300,true,false,null],\"c\":{},\"d\":[]}",
        "{\"script\":\"stream\\n    "
        "|from()\\n\\n\\t.x('y')\\n\",\"n\":\"no\",\"y\":\"1.5\",\"empty\":\"\",\"null\":\"~\"}",
        "{\"odd\":\" leading\\nand trailing \\n\\n\",\"quote\":\"it's \\\"so\\\"\",\"colon: key\":\"- "
        "x\",\"u\":\"größe \\u2028\"}",
        "{\"crlf\":\"a\\r\\nb\",\"tab\":\"\\tx\",\"nofinal\":\"a\\nb\",\"123\":\"x\",\"true\":1,\"on\":\"off\",\"y\":["
        "\"0644\"]}",
    };
    for (size_t i = 0; i < KAP_COUNT(trees); i++) {
        struct kap_error err;
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        json_t *tree = json_loads(trees[i], 0, NULL), *back = NULL;
        assert_non_null(tree);
        OK(kap_yaml_write(tree, &text, &err), &err);
        OK(kap_yaml_read(kap_buf_str(&text), NULL, &back, &err), &err);
        if (!json_equal(tree, back))
            fail_msg("%s\n%s", trees[i], text.p);
        json_decref(tree);
        json_decref(back);
    }
}

static json_t *random_text(struct kap_random *r)
{
    static const char *const pieces[] = { "a",
                                          "Z",
                                          "0",
                                          "-",
                                          " ",
                                          "  ",
                                          "\n",
                                          "\r",
                                          "\r\n",
                                          "\t",
                                          ": ",
                                          " #",
                                          "'",
                                          "\"",
                                          "\\",
                                          "{{",
                                          "|",
                                          "~",
                                          "null",
                                          "\x01",
                                          "é",
                                          "🔥",
                                          "\x7f",
                                          "&x",
                                          "*x",
                                          "%",
                                          "\xc2\x85",
                                          "\xe2\x80\xa8",
                                          "\xef\xbb\xbf",
                                          "---",
                                          "? ",
                                          "- ",
                                          "!",
                                          ",",
                                          "]",
                                          "}",
                                          "\xc2\xa0",
                                          "“",
                                          "1e3",
                                          "yes" };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (size_t n = kap_random_below(r, 6); n > 0; n--)
        kap_buf_adds(&b, pieces[kap_random_below(r, KAP_COUNT(pieces))]);
    return json_string(kap_buf_str(&b).p);
}

static json_t *random_tree(struct kap_random *r, int depth)
{
    const size_t kind = kap_random_below(r, depth > 0 ? 8 : 6), n = kap_random_below(r, 4);
    json_t *v = kind == 6 ? json_array() : json_object();
    if (kind < 6) {
        json_decref(v);
        return kind == 0   ? json_integer((json_int_t)kap_random_u64(r))
               : kind == 1 ? json_null()
               : kind == 2 ? json_boolean(n & 1)
                           : random_text(r);
    }
    for (size_t i = 0; i < n; i++) {
        json_t *key = random_text(r);
        if (kind == 6)
            json_array_append_new(v, random_tree(r, depth - 1));
        else
            json_object_set_new(v, json_string_value(key), random_tree(r, depth - 1));
        json_decref(key);
    }
    return v;
}

/* What is exported can be applied: a file that was written reads the same, whatever its texts hold. */
TEST(files_that_are_written_read_the_same)
{
    struct kap_random r;
    kap_random_seed(&r, 27);
    for (int round = 0; round < 20000; round++) {
        struct kap_error err;
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        json_t *tree = json_object(), *back = NULL;
        json_object_set_new(tree, "options", random_tree(&r, 3));
        OK(kap_yaml_write(tree, &text, &err), &err);
        OK(kap_text_decode(&text, &err), &err);
        OK(kap_yaml_read(kap_buf_str(&text), NULL, &back, &err), &err);
        if (!json_equal(tree, back)) {
            KAP_AUTO_FREE char *want = json_dumps(tree, JSON_ENSURE_ASCII), *got = json_dumps(back, JSON_ENSURE_ASCII);
            fail_msg("%s\n%s\n%s", want, got, text.p);
        }
        json_decref(tree);
        json_decref(back);
    }
}

TEST(located_documents_have_the_lines_of_merged_and_own_keys)
{
    json_t *all;
    struct kap_map *lines;
    struct kap_error err;
    OK(kap_yaml_read_located(
           KAP_STR(
               "\xef\xbb\xbf---\r\n---\r\na: &a\r\n  x: 010\r\n  y: no\r\nb:\r\n  <<: *a\r\n  y:\r\n---\r\n- z\r\n"),
           &all, &lines, &err),
       &err);
    const json_t *b = json_object_get(json_array_get(all, 0), "b");
    assert_int_equal(json_array_size(all), 2);
    assert_string_equal(json_string_value(json_object_get(b, "x")), "010");
    assert_true(json_is_null(json_object_get(b, "y")));
    assert_int_equal(kap_yaml_find_line(lines, b, "x"), 4);
    assert_int_equal(kap_yaml_find_line(lines, b, "y"), 8);
    assert_int_equal(kap_yaml_find_line(lines, json_array_get(json_array_get(all, 1), 0), NULL), 10);
    json_decref(all);
    kap_map_free(lines);
    assert_int_equal(kap_yaml_read_located(KAP_STR("a: 1\n---\nb: 1\nb: 2\n"), &all, &lines, &err), KAP_EINVAL);
    assert_int_equal(kap_yaml_name_file(&err, "f.yml"), KAP_EINVAL);
    assert_string_equal(err.msg, "f.yml:4: the key \"b\" is repeated");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
