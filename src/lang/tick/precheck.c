/* Finds mistakes in a TICKscript that would only show when the task is enabled or data arrive: type errors in lambdas,
 * invalid alert templates, and settings that a node will refuse. Kapacitor 1.5.7 accepts such scripts, so the mistakes
 * are warnings, unless the caller of kap_tick_eval() has asked for strict mode.
 *
 * eval.h declares the entry points. kap_precheck_lambda() checks the types and functions of a lambda.
 * kap_precheck_call() checks the alert templates and the result types of the lambdas in one method call.
 * kap_precheck_nodes() runs the precheck() function of each node's type. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/lambda/lambda.h"
#include "lang/template/template.h"
#include "lang/tick/eval.h"

/* Passes the mistake `found` to the warning callback. In strict mode it also fails the evaluation. */
static enum kap_status report_mistake_at(struct eval *x, int line, int character, const struct kap_error *found)
{
    if (x->opt->warn)
        x->opt->warn(x->opt->warn_ctx, line, character, found->msg);
    if (!x->opt->strict)
        return KAP_OK;
    x->hint->line = line;
    x->hint->character = character;
    return kap_fail(x->err, found->status, "line %d char %d: %s", line, character, found->msg);
}

static enum kap_status report_mistake(struct eval *x, const struct kap_expr *at, const struct kap_error *found)
{
    return report_mistake_at(x, at->line, at->character, found);
}

/* The context of on_lambda_error(). */
struct lambda_findings {
    struct eval *x;
    /* Number of errors reported. */
    size_t n;
    /* An error status once strict mode has failed the evaluation. */
    enum kap_status st;
};

/* Reports one error that kap_lambda_types() has found. */
static void on_lambda_error(void *ctx, const struct kap_expr *at, const char *message, const char *hint)
{
    struct lambda_findings *f = ctx;
    struct kap_error err;
    if (f->st != KAP_OK) /* Strict mode stops at the first error. */
        return;
    f->n++;
    (void)kap_fail(&err, KAP_EINVAL, "%s%s%s", message, hint ? ", " : "", hint ? hint : "");
    f->st = report_mistake(f->x, at, &err);
}

enum kap_status kap_precheck_lambda(struct eval *x, const struct kap_expr *e, const struct kap_expr *at)
{
    struct lambda_findings findings = { .x = x };
    struct kap_lambda *l = NULL;
    struct kap_error err;
    if (!x->opt->warn && !x->opt->strict)
        return KAP_OK;
    (void)kap_lambda_types(e, NULL, on_lambda_error, &findings);
    if (findings.n > 0)
        return findings.st;
    const enum kap_status st = kap_lambda_new(e, NULL, &l, &err);
    kap_lambda_free(l);
    return st == KAP_OK ? KAP_OK : report_mistake(x, at, &err);
}

/* Ignores an error of kap_lambda_types(), because kap_precheck_lambda() reports those. */
static void ignore_lambda_error(void *ctx, const struct kap_expr *at, const char *message, const char *hint)
{
}

/* Checks that each lambda argument can have the result type that the method needs. That is int for replicas(), anything
 * for eval() and user-defined functions, and boolean for all other methods. */
static enum kap_status check_result_types(struct eval *x, const struct kap_bind_call *call)
{
    if ((!x->opt->warn && !x->opt->strict) || call->op == KAP_OP_AT ||
        (call->op == KAP_OP_PIPE && kap_bind_name_is(call->name, "eval")))
        return KAP_OK;
    const bool is_number = call->op == KAP_OP_DOT && kap_bind_name_is(call->name, "replicas");
    const unsigned wanted = 1u << (is_number ? KAP_INT : KAP_BOOL);
    for (size_t i = 0; i < call->nargs; i++) {
        const struct kap_arg *a = &call->args[i];
        const unsigned types = a->kind == KAP_ARG_LAMBDA ? kap_lambda_types(a->lambda, NULL, ignore_lambda_error, NULL)
                                                         : ~0u;
        if (types & wanted)
            continue;
        struct kap_error err;
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_lambda_types_text(&text, types);
        (void)kap_fail(&err, KAP_EINVAL, "the expression is %s, %s", text.p,
                       is_number ? "a number of replicas must be int" : "a condition must be boolean");
        KAP_TRY(report_mistake(x, a->at ? a->at : a->lambda, &err));
    }
    return KAP_OK;
}

/* Checks the text template that a call of id(), message() or details() gives to an alert node. A variable of a task
 * template that has no value yet counts as "". */
static enum kap_status check_template(struct eval *x, const struct kap_bind_call *call,
                                      const struct kap_bind_target *on)
{
    static const struct {
        const char *property;
        unsigned flags;
    } templates[] = { { "id", KAP_TEMPLATE_TEXT },
                      { "message", KAP_TEMPLATE_TEXT },
                      { "details", KAP_TEMPLATE_HTML | KAP_TEMPLATE_JSON } };
    struct kap_error err;
    if ((!x->opt->warn && !x->opt->strict) || call->op != KAP_OP_DOT || on->handler >= 0 ||
        strcmp(on->node->type->name, "alert") != 0 || call->nargs != 1 || call->args[0].kind != KAP_ARG_VALUE ||
        call->args[0].value.type != KAP_STRING)
        return KAP_OK;
    for (size_t i = 0; i < KAP_COUNT(templates); i++) {
        if (kap_str_is(call->name, templates[i].property) &&
            kap_template_check(templates[i].property, call->args[0].value.s, templates[i].flags, &err) != KAP_OK)
            return report_mistake(x, call->args[0].at, &err);
    }
    return KAP_OK;
}

enum kap_status kap_precheck_call(struct eval *x, const struct kap_bind_call *call, const struct kap_bind_target *on)
{
    KAP_TRY(check_template(x, call, on));
    return check_result_types(x, call);
}

enum kap_status kap_precheck_nodes(struct eval *x)
{
    struct kap_error found;
    if ((!x->opt->warn && !x->opt->strict) || x->opt->is_template)
        return KAP_OK;
    for (size_t i = 0; i < x->graph->n; i++) {
        const struct kap_graph_node *node = x->graph->nodes[i];
        if (node->type->precheck && node->type->precheck(node, &found) != KAP_OK)
            KAP_TRY(report_mistake_at(x, node->line, node->character, &found));
    }
    return KAP_OK;
}
