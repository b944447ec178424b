/* Implements problem_report.h. It reads the kind and the subject of a problem from the labels that
 * server/monitor/monitor.c has given its alert. */
#include "alerts/notify/content/problem_report.h"

#include "alerts/notify/content/rule_facts.h"
#include "base/daemon/problem_texts.h"

/* Returns the value of a label, which is empty if the event lacks it. */
static struct kap_str get_label(const struct kap_event *ev, struct kap_str name)
{
    for (uint32_t i = 0; i < ev->tags->n; i++)
        if (kap_str_eq(kap_sym_str(ev->tags->v[i].key), name))
            return ev->tags->v[i].val;
    return KAP_STR("");
}

/* Returns the subject as people name it. A member needs its port only if that is not the default. */
static struct kap_str read_subject(const struct kap_problem_type *type, const struct kap_event *ev,
                                   struct kap_arena *arena)
{
    const struct kap_str default_port = KAP_STR(":9091");
    const size_t length = strcspn(type->tag, "/");
    const struct kap_str first = get_label(ev, kap_strn(type->tag, length));
    const struct kap_str second = type->tag[length] ? get_label(ev, kap_str(type->tag + length + 1)) : KAP_STR("");
    if (second.n)
        return kap_str(kap_arena_printf(arena, "%.*s/%.*s", KAP_STR_ARG(first), KAP_STR_ARG(second)));
    if (strcmp(type->tag, "member") == 0 && kap_str_has_suffix(first, default_port))
        return kap_strn(first.p, first.n - default_port.n);
    return first;
}

/* Turns "at HOST: TEXT" into "TEXT (reported by HOST)", so that the reporting member is not taken for the faulty
 * one. */
static struct kap_str describe_cause(struct kap_str message, struct kap_arena *arena)
{
    const struct kap_str prefix = KAP_STR("at ");
    const char *colon = kap_str_has_prefix(message, prefix) ? memmem(message.p, message.n, ": ", 2) : NULL;
    if (!colon)
        return message;
    const size_t offset = (size_t)(colon - message.p);
    const struct kap_str host = kap_strn(message.p + prefix.n, offset - prefix.n);
    const struct kap_str text = kap_strn(colon + 2, message.n - offset - 2);
    return kap_str(kap_arena_printf(arena, "%.*s (reported by %.*s)", KAP_STR_ARG(text), KAP_STR_ARG(host)));
}

/* Returns the kind of the problems that share an overflow alert, or NULL if the event is no such alert. */
static const struct kap_problem_type *find_overflowing_type(const struct kap_event *ev)
{
    const struct kap_str name = *kap_event_get_alertname(ev);
    if (kap_str_is(name, "MoreTasksFail"))
        return &kap_problem_types[KAP_PROBLEM_TASK_FAILS];
    return kap_str_is(name, "MoreProblems") ? kap_problem_find_type(get_label(ev, KAP_STR("problem"))) : NULL;
}

bool kap_problem_report_make(const struct kap_event *ev, struct kap_arena *arena, struct kap_problem_report *ret)
{
    if (!kap_event_has_labels(ev) || !kap_str_is(ev->topic, "kapacitor"))
        return false;
    const struct kap_problem_type *overflowing = find_overflowing_type(ev);
    const struct kap_problem_type *type = overflowing ? overflowing
                                                      : kap_problem_find_type(*kap_event_get_alertname(ev));
    if (!type)
        return false;
    const bool has_ended = ev->level == KAP_LEVEL_OK;
    if (overflowing)
        ret->headline = kap_str(kap_arena_printf(arena, "Further problems of the kind %s", type->name));
    else
        ret->headline = kap_problem_make_title(type, read_subject(type, ev, arena), get_label(ev, KAP_STR("host")),
                                               has_ended, arena);
    ret->advice = has_ended ? KAP_STR("") : kap_problem_make_advice(type, arena);
    ret->cause = has_ended ? KAP_STR("") : describe_cause(ev->message, arena);
    ret->manual = has_ended ? KAP_STR("") : kap_problem_make_manual_path(type, arena);
    return true;
}

struct kap_str kap_problem_report_make_page_title(const struct kap_handler_env *env, const struct kap_event *ev,
                                                  struct kap_arena *arena)
{
    struct kap_problem_report problem;
    struct kap_rule_facts rule = { 0 };
    /* A handler with a group or with texts of its own has already set the message. */
    if (ev->group_data || !env->find_rule_facts || !kap_problem_report_make(ev, arena, &problem))
        return ev->message;
    env->find_rule_facts(env->ctx, ev, arena, &rule);
    if (rule.uses_classic_texts)
        return ev->message;
    if (problem.cause.n == 0)
        return problem.headline;
    return kap_str(kap_arena_printf(arena, "%.*s: %.*s", KAP_STR_ARG(problem.headline), KAP_STR_ARG(problem.cause)));
}
