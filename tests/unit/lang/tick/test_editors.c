/* What editors get: the values of a script, the place of a mistake, the words of the language. */
#include "test.h"

#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"

static void check_values(const char *text, const char *want)
{
    struct kap_tick_script *script;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_tick_value *v;
    OK(kap_tick_parse(kap_str(text), &script, &err), &err);
    const size_t n = kap_tick_find_values(script, arena, &v);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&got, "%d:%d %s %.*s = %.*s (%.*s)\n", v[i].line, v[i].character,
                     v[i].level ? v[i].level : kap_type_name(v[i].type), KAP_STR_ARG(v[i].name), KAP_STR_ARG(v[i].text),
                     KAP_STR_ARG(v[i].label));
    kap_tick_script_free(script);
    assert_string_equal(kap_buf_str(&got).p, want);
}

TEST(values_are_vars_and_limits)
{
    check_values(
        "// The owner is ann\n\n// Warn above\n// (percent)\nvar warn = 80.0\nvar least = -5m\nvar name = 'x'\n"
        "var sum = 1 + 2",
        "5:12 float warn = 80.0 (Warn above (percent))\n6:13 duration least = -5m ()\n");
    check_values("var x = stream|from()|alert().warn(lambda: \"a\" > 5 AND (\"b\" * 2 < -3.5 OR !(1s == \"c\")))"
                 ".critReset(lambda: \"d\" > x).message('7')",
                 "1:50 warn  = 5 (\"a\" > 5)\n1:67 warn  = -3.5 (\"b\" * 2 < -3.5)\n1:77 warn  = 1s (1s == \"c\")\n");
}

static void check_mistake(const char *text, const char *want)
{
    const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    const struct kap_tick_options opt = { .registry = &registry, .type = KAP_TASK_INVALID };
    struct kap_tick_hint hint = { 0 };
    struct kap_tick_script *script;
    struct kap_tick_mistake m;
    struct kap_graph *graph;
    struct kap_error err;
    char got[200];
    if (kap_tick_parse(kap_str(text), &script, &err) == KAP_OK) {
        assert_int_not_equal(kap_tick_eval(script, &opt, &graph, NULL, &hint, &err), KAP_OK);
        kap_tick_script_free(script);
    }
    kap_tick_find_mistake(kap_str(text), err.msg, &hint, &m);
    (void)snprintf(got, sizeof got, "%d:%d+%zu %s", m.line, m.character, m.length, m.correction);
    assert_string_equal(got, want);
}

TEST(mistakes_have_a_place_and_a_correction)
{
    check_mistake("stream|from().where(lambda: \"a\" = 1)", "1:33+1 ==");
    check_mistake("stream|from().where(lambda: \"a\" <> 1)", "1:33+2 !=");
    check_mistake("stream|from().where(lambda: \"a\" == 1 && TRUE)", "1:38+2 AND");
    check_mistake("stream\n    |frm()", "2:5+4 |from");
    check_mistake("stream|from()|alert()\n    .mesage('x')", "2:5+7 .message");
    check_mistake("stream|from()|window().perod(1m)", "1:23+6 .period");
    check_mistake("stream|from(", "1:13+1 ");
}

TEST(each_word_has_a_sentence)
{
    const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    kap_json_init(&j, &text, false);
    kap_tick_write_vocabulary(&registry, &j);
    json_t *words = json_loadb(text.p, text.n, 0, NULL), *list, *word;
    const char *kind;
    size_t i, n = 0;
    json_object_foreach(words, kind, list)
    {
        json_array_foreach(list, i, word)
        {
            n++;
            if (!json_string_length(json_object_get(word, "about")))
                fail_msg("%s %s has no sentence", kind, json_string_value(json_object_get(word, "name")));
        }
    }
    assert_true(n > 100);
    json_decref(words);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
