/* The texts that people get for the server's own alerts. */
#include "test.h"
#include "alerts/notify/content/problem_report.h"
#include "base/daemon/problem_texts.h"

/* Returns "HEADLINE|ADVICE|CAUSE" for a posted alert, or "" if it is no problem. `labels` has names and values in turn. */
static const char *describe(struct kap_arena *arena, const char *topic, const char *name, enum kap_level level,
                            const char *const labels[4])
{
    const struct kap_tag tags[] = { { kap_sym_c(labels[0]), kap_str(labels[1]) },
                                    { kap_sym_c(labels[2]), kap_str(labels[3]) } };
    const struct kap_event ev = { .topic = kap_str(topic),
                                  .task = kap_str(name),
                                  .node = KAP_STR(KAP_POSTED_RUN),
                                  .level = level,
                                  .message = KAP_STR("at serverA: it fails: why"),
                                  .tags = kap_tags_new(tags, 2) };
    struct kap_problem_report r;
    const char *text = "";
    if (kap_problem_report_make(&ev, arena, &r))
        text = kap_arena_printf(arena, "%s|%s|%s", r.headline.p, r.advice.p, r.cause.p);
    kap_tags_unref(ev.tags);
    return text;
}

TEST(a_dead_member_is_named_first_and_its_recovery_repeats_no_fault)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const char *const member[] = { "member", "serverC:9091", "severity", "critical" };
    const char *const other_port[] = { "member", "serverC:19091", "severity", "critical" };
    assert_string_equal(describe(arena, "kapacitor", "MemberDown", KAP_LEVEL_CRITICAL, member),
                        "serverC is down|Start the member, or replace it. If it is running, check the network between "
                        "the members.|it fails: why (reported by serverA)");
    assert_string_equal(describe(arena, "kapacitor", "MemberDown", KAP_LEVEL_OK, member), "serverC was down||");
    assert_string_equal(describe(arena, "kapacitor", "MemberDown", KAP_LEVEL_OK, other_port),
                        "serverC:19091 was down||");
    assert_string_equal(describe(arena, "alertmanager", "MemberDown", KAP_LEVEL_OK, member), "");
    assert_string_equal(describe(arena, "kapacitor", "OfALaterRelease", KAP_LEVEL_OK, member), "");
}

TEST(the_labels_name_the_subject_and_stay_text)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const char *const handler[] = { "of", "ops", "handler", "{host}[a/b]" };
    const char *const file[] = { "host", "serverB", "file", "alert.db" };
    const char *const more[] = { "problem", "InputLogShort", "severity", "warning" };
    assert_string_equal(describe(arena, "kapacitor", "HandlerFails", KAP_LEVEL_OK, handler),
                        "The handler ops/{host}[a/b] was failing||");
    assert_string_equal(describe(arena, "kapacitor", "FileDamaged", KAP_LEVEL_OK, file),
                        "The file alert.db on serverB was damaged||");
    assert_string_equal(
        describe(arena, "kapacitor", "MoreProblems", KAP_LEVEL_WARNING, more),
        "Further problems of the kind InputLogShort|Raise \"[input] size\".|it fails: why (reported by serverA)");
}

TEST(each_kind_has_a_title_and_advice_without_markup)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++) {
        const struct kap_problem_type *type = &kap_problem_types[kind];
        const struct kap_str title = kap_problem_make_title(type, KAP_STR("SUBJECT"), KAP_STR("HOST"), false, arena);
        const struct kap_str advice = kap_problem_make_advice(type, arena);
        assert_null(strpbrk(title.p, "{}[]"));
        assert_true(type->scope != KAP_SCOPE_MEMBER || strstr(title.p, "HOST"));
        assert_true(kap_str_has_suffix(advice, KAP_STR(".")));
        assert_null(strstr(advice.p, ".md"));
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
