/* What the reference accepts, and what fails when the task is enabled or data arrive. */
#include "base/buf.h"
#include "base/mem.h"
#include "lang/lambda/lambda.h"
#include "lang/template/template.h"
#include "lang/tick/eval.h"

/* A part that cannot work once the task runs, `found`: a warning, or an error in strict mode. */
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

struct lambda_findings {
    struct eval *x;
    size_t n;
    enum kap_status st;
};

static void on_lambda_error(void *ctx, const struct kap_expr *at, const char *message, const char *hint)
{
    struct lambda_findings *f = ctx;
    struct kap_error err;
    if (f->st != KAP_OK) /* strict: the first one counts */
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

static void ignore_lambda_error(void *ctx, const struct kap_expr *at, const char *message, const char *hint)
{
}

/* The expression of `replicas` is a number, all others but those of eval and of UDFs are conditions. */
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

/* The templates of alerts. Those of a template's vars without values are not known yet: they are "". */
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

/* What nodes are sure to refuse when the task is enabled. The vars of a template have no values yet. */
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
