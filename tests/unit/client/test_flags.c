#include "test.h"

#include "base/memory/mem.h"
#include "client/command_line/flags.h"

static bool flag;
static const char *name;
static const struct kap_flag flags[] = {
    { KAP_FLAG_BOOL, "json", &flag, "" },
    { KAP_FLAG_STRING, "name", &name, "" },
    { 0 },
};

/* Words with blanks between them, and what is left of them. */
static void check(const char *words, const char *left, bool want_flag, const char *want_name)
{
    KAP_AUTO_FREE char *text = kap_strdup(words);
    char *args[16], *save = NULL;
    size_t n = 0;
    struct kap_error err;
    for (char *w = strtok_r(text, " ", &save); w; w = strtok_r(NULL, " ", &save))
        args[n++] = w;
    flag = false;
    name = NULL;
    OK(kap_flags_take(flags, args, &n, &err), &err);
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&got, "%s%s", i ? " " : "", args[i]);
    assert_string_equal(got.n ? got.p : "", left);
    assert_int_equal(flag, want_flag);
    assert_string_equal(name ? name : "", want_name);
}

TEST(flags_stand_anywhere)
{
    check("", "", false, "");
    check("a b", "a b", false, "");
    check("-json a b", "a b", true, "");
    check("a -json b", "a b", true, "");
    check("a b -json -name x", "a b", true, "x");
    check("-name=x a --json c", "a c", true, "x");
    check("a -- -json b", "a -json b", false, "");
    check("-json -- -name", "-name", true, "");
    check("a - b", "a - b", false, "");
}

TEST(unknown_ones_and_missing_values_are_named)
{
    char a[] = "a", unknown[] = "-x", known[] = "-name";
    struct kap_error err;
    size_t n = 2;
    FAILS(kap_flags_take(flags, (char *[]){ a, unknown }, &n, &err), &err, "flag provided but not defined: -x");
    FAILS(kap_flags_take(flags, (char *[]){ a, known }, &n, &err), &err, "flag needs an argument: -name");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
