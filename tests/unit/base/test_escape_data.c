#include "test.h"

#include "base/escape_data.h"

static const struct kap_markup_escape marks[] = { { "<", "&lt;" }, { "](", "]_" }, { "@here", "@_" }, { 0 } };

static void check_text(const char *text, const char *value, const char *want)
{
    struct kap_arena *arena = kap_arena_new();
    const struct kap_str values[] = { kap_str(value), KAP_STR("other") };
    STR_EQ(kap_escape_data_in_text(kap_str(text), values, 2, marks, arena), want);
    kap_arena_free(arena);
}

TEST(markup_of_data_is_text)
{
    check_text("<https://console|open> web1 is down", "web1", "<https://console|open> web1 is down");
    check_text("<https://console|open> <https://evil|bank> is down", "<https://evil|bank>",
               "<https://console|open> &lt;https://evil|bank> is down");
    check_text("[open](https://console) [bank](https://evil)", "[bank](https://evil)",
               "[open](https://console) [bank]_(https://evil)");
    check_text("@here x@HERE", "x@HERE", "@here x@_HERE");
    check_text("[bank](https://evil)", "[bank]", "[bank]_(https://evil)"); /* the rest is another value */
    check_text("<https://console|open> 5 < 6", "<", "<https://console|open> 5 < 6");
    check_text("", "x", "");
}

static void check_url(const char *pattern, const char *url, const char *value, const char *want)
{
    struct kap_arena *arena = kap_arena_new();
    const struct kap_str v = kap_str(value);
    STR_EQ(kap_escape_data_in_url(kap_str(url), kap_str(pattern), &v, 1, arena), want);
    kap_arena_free(arena);
}

TEST(data_stay_in_their_place_in_a_url)
{
    static const char hook[] = "http://h/hook/{{ index .Tags \"a\" }}/x";
    check_url(hook, "http://h/hook/web1/x", "web1", "http://h/hook/web1/x");
    check_url(hook, "http://h/hook/web1.example.com:80/x", "web1.example.com:80",
              "http://h/hook/web1.example.com:80/x");
    check_url(hook, "http://h/hook/../../admin/x", "../../admin", "http://h/hook/__%2F__%2Fadmin/x");
    check_url(hook, "http://h/hook/../x", "..", "http://h/hook/__/x");
    check_url(hook, "http://h/hook/a?b=c#d/x", "a?b=c#d", "http://h/hook/a%3Fb=c%23d/x");
    check_url(hook, "http://h/hook/%2e%2e/x", "%2e%2e", "http://h/hook/%252e%252e/x");
    check_url("http://{{ .a }}/hook", "http://u@evil/#/hook", "u@evil/#", "http://u%40evil%2F%23/hook");
    check_url("http://h/x?q={{ .a }}", "http://h/x?q=1&admin=1", "1&admin=1", "http://h/x?q=1%26admin=1");
    check_url("{{ .a }}", "https://one.example/a/b", "https://one.example/a/b", "https://one.example/a/b");
    check_url("http://h/a/{{ .a }}/api/v1", "http://h/a/api/v1/api/v1", "api/v1", "http://h/a/api%2Fv1/api/v1");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
