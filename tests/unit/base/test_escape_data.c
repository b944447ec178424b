/* Data stay text in chats and stay in their place in URLs, whatever a template does with them. */
#include "test.h"

#include "alerts/notify/content/escape_data.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "lang/template/marks.h"

#define GAP KAP_ZERO_WIDTH_SPACE

static const struct kap_markup_escape escapes[] = { { "<", "&lt;" }, { "<!", "&lt;" }, KAP_MARKDOWN_ESCAPES, { 0 } };

/* Renders a template whose data are the value `.a`, a map `.m` with it as key and value, and the time `.t`. */
static struct kap_marked_text render(const char *source, const char *value, struct kap_arena *arena)
{
    const struct kap_tpair entry = { kap_str(value), kap_t_str(kap_str(value)) };
    const struct kap_tpair names[] = { { KAP_STR("a"), entry.v },
                                       { KAP_STR("m"), kap_t_string_map(arena, &entry, 1) },
                                       { KAP_STR("t"), kap_t_time(0) } };
    struct kap_template *t;
    struct kap_marked_text m;
    struct kap_error err;
    OK(kap_template_new("t", kap_str(source), KAP_TEMPLATE_ALERTMANAGER, &t, &err), &err);
    OK(kap_template_render_marked(t, kap_t_map(arena, names, KAP_COUNT(names)), (struct kap_marked_texts){ 0 }, arena,
                                  &m, &err),
       &err);
    kap_template_free(t);
    return m;
}

static void check_text(const char *source, const char *value, const char *want)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    STR_EQ(kap_escape_data_in_text(render(source, value, arena), escapes, arena), want);
}

TEST(markup_of_data_is_text)
{
    check_text("<https://console|open> {{ .a }}", "<https://evil|bank>",
               "<https://console|open> &lt;https://evil|bank>");
    check_text("[open](https://console) {{ .a }}", "[bank](https://evil)",
               "[open](https://console) [bank]" GAP "(https://evil)");
    check_text("@here {{ .a }}", "@here", "@here @" GAP "here");
    check_text("[bank]{{ .a }}", "(https://evil)", "[bank]" GAP "(https://evil)");
    check_text("<{{ .a }}>", "!channel", "&lt;!channel>");
    check_text("{{ .a }}!channel>", "<", "&lt;!channel>");
    check_text("*{{ .a }}*", "*a\\* _b_", "*\\*a\\" GAP "\\* \\_b\\_*");
    check_text("`{{ .a }}`", "*a*`", "`*a*\xcb\x8b`");
    check_text("", "x", "");
}

TEST(data_that_are_no_markup_stay_unchanged)
{
    static const char *const values[] = { "a_b c_d", "ann@example.org", "1 * 2 * 3", "*.log", "https://h/_a_/*b*" };
    for (size_t i = 0; i < KAP_COUNT(values); i++)
        check_text("{{ .a }}", values[i], values[i]);
}

TEST(data_are_followed_through_functions_and_variables)
{
    check_text("{{ printf \"<!here> %.4s\" .a }}", "<!a> b", "<!here> &lt;!a>");
    check_text("{{ reReplaceAll \"(.+):.*\" \"<http://h|$1>\" .a }}", "<!a>", "&lt;!a>");
    check_text("{{ reReplaceAll \"^(.+) b\" \"<h|$1>\" .a }}", "<!a> b", "<h|&lt;!a>>");
    check_text("{{ $x := print \"<!b> \" .a }}{{ $x | toUpper | trimSpace }}", "<!a> ", "<!B> &lt;!A>");
    check_text("{{ print \"<!b>\" .a | urlUnescape }}", "%3C!a>", "&lt;!b>&lt;!a>");
    check_text("{{ range $k, $v := .m }}{{ $k }}{{ index $.m $k }}{{ end }} {{ .m }}", "<", "&lt;&lt; map[&lt;:&lt;]");
    check_text("{{ or .a \"<!here>\" }}", "", "<!here>");
    check_text("{{ safeHtml .a }} {{ .a }}", "<!a>", "<!a> &lt;!a>");
}

TEST(decoded_data_are_text)
{
    check_text("<!b> {{ base64decode .a }}", "PCFhPg==", "<!b> &lt;!a>");
    check_text("{{ .a | base64encode | base64decode }}", "@here", "@" GAP "here");
}

TEST(data_are_followed_through_collections)
{
    check_text("{{ $d := dict \"own\" \"<!b>\" \"x\" .a }}{{ $d.own }} {{ $d.x }} {{ index $d \"x\" }}", "<!a>",
               "<!b> &lt;!a> &lt;!a>");
    check_text("{{ range $k, $v := dict .a \"<!b>\" }}{{ $k }} {{ $v }}{{ end }}", "<!a>", "&lt;!a> <!b>");
    check_text("{{ range list \"<!a>\" .a }}{{ . }}{{ end }}", "<!a>", "<!a>&lt;!a>");
    check_text("{{ list (dict \"x\" .a) }} {{ print (list .a) }}", "<!a>", "[map[x:&lt;!a>]] [&lt;!a>]");
}

TEST(no_chain_of_functions_lets_a_bracket_of_data_through)
{
    static const char *const steps[] = { "trimSpace",
                                         "toLower",
                                         "title",
                                         "printf \"%.9s\"",
                                         "printf \"%q\"",
                                         "print \"!\" .a",
                                         "urlquery",
                                         "urlUnescape",
                                         "reReplaceAll \"[x ]\" \"\"",
                                         "reReplaceAll \"(.)(<)\" \"$2$1\"",
                                         "stringSlice .a | join \"%\"",
                                         "base64encode | base64decode",
                                         "list .a | print",
                                         "dict .a | print",
                                         "print .m" };
    static const char *const pieces[] = { "<", "!", "x", " ", "%3C", "3C", "`", "http://", "\\" };
    struct kap_random random;
    kap_random_seed(&random, 1);
    for (int round = 0; round < 1000; round++) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
        KAP_AUTO_BUF struct kap_buf source = { 0 }, value = { 0 };
        kap_buf_adds(&source, "<!here> {{ .a");
        for (int i = 0; i < 4; i++) {
            kap_buf_addf(&source, " | %s", steps[kap_random_below(&random, KAP_COUNT(steps))]);
            kap_buf_adds(&value, pieces[kap_random_below(&random, KAP_COUNT(pieces))]);
        }
        kap_buf_adds(&source, " }}");
        const char *text = kap_escape_data_in_text(render(source.p, value.p, arena), escapes, arena).p;
        if (strrchr(text, '<') != text)
            fail_msg("%s with %s gives %s", source.p, value.p, text);
    }
}

static void check_url(const char *source, const char *value, const char *want)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    assert_true(kap_is_url_template(kap_str(source)));
    STR_EQ(kap_escape_data_in_url(render(source, value, arena), arena), want);
}

TEST(data_stay_in_their_place_in_a_url)
{
    static const char hook[] = "http://h/hook/{{ .a }}/x";
    check_url(hook, "web1", "http://h/hook/web1/x");
    check_url(hook, "web1.example.com:80", "http://h/hook/web1.example.com:80/x");
    check_url(hook, "../../admin", "http://h/hook/__%2F__%2Fadmin/x");
    check_url(hook, "..", "http://h/hook/__/x");
    check_url(hook, "a?b=c#d", "http://h/hook/a%3Fb=c%23d/x");
    check_url(hook, "%2e%2e", "http://h/hook/%252e%252e/x");
    check_url("http://{{ .a }}/hook", "u@evil/#", "http://u%40evil%2F%23/hook");
    check_url("http://h/x?q={{ .a }}", "1&admin=1", "http://h/x?q=1%26admin=1");
    check_url("http://h/a/{{ .a }}/api/v1", "api/v1", "http://h/a/api%2Fv1/api/v1");
    check_url("http://h/{{ printf \"a/%.4s\" .a }}", "../bc", "http://h/a/__%2Fb");
    check_url("http://h/{{ .t.Format \"2006/01\" }}?q={{ urlquery .a }}", "5%/s", "http://h/1970/01?q=5%25%2Fs");
    assert_false(kap_is_url_template(KAP_STR("{{ .a }}")));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
