/* TICKscript: whatever parses is formatted into text of the same tokens, and evaluates
 * without harm. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "lang/pipeline/dot.h"
#include "lang/pipeline/json.h"
#include "lang/tick/lex.h"
#include "lang/tick/tick.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Parentheses and commas may be needless, and layout is no token. */
static struct kap_tick_token next_token(struct kap_lexer *l)
{
    struct kap_tick_token t;
    do
        t = kap_lexer_next(l);
    while (t.type == KAP_TOKEN_LPAREN || t.type == KAP_TOKEN_RPAREN || t.type == KAP_TOKEN_COMMA);
    return t;
}

static void check_format(const struct kap_tick_script *s, struct kap_str text)
{
    struct kap_error err;
    struct kap_tick_script *again = NULL;
    struct kap_arena *a = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf once = { 0 };
    struct kap_lexer before, after;
    struct kap_tick_token x, y;
    kap_tick_format(s, &once);
    if (kap_tick_parse(kap_buf_str(&once), &again, &err) != KAP_OK) {
        (void)fprintf(stderr, "formatted script does not parse: %s\n%.*s\n", err.msg, KAP_STR_ARG(kap_buf_str(&once)));
        abort();
    }
    kap_lexer_init(&before, text, a);
    kap_lexer_init(&after, kap_buf_str(&once), a);
    do {
        x = next_token(&before);
        y = next_token(&after);
        if (x.type != y.type || x.op != y.op || (x.type == KAP_TOKEN_IDENT && !kap_str_eq(x.text, y.text))) {
            (void)fprintf(stderr, "formatting changes the script\n%.*s\n--- to\n%.*s\n", KAP_STR_ARG(text),
                          KAP_STR_ARG(kap_buf_str(&once)));
            abort();
        }
    } while (x.type != KAP_TOKEN_EOF);
    if (kap_tick_task_type(s) != kap_tick_task_type(again))
        abort();
    kap_tick_script_free(again);
    kap_arena_free(a);
}

static void ignore_warning(void *ctx, int line, int character, const char *message)
{
}

static void evaluate(struct kap_tick_script *s, struct kap_str text)
{
    static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    for (int is_template = 0; is_template < 2; is_template++) {
        const struct kap_tick_options opt = {
            .registry = &registry, .type = KAP_TASK_INVALID, .is_template = is_template, .warn = ignore_warning
        };
        struct kap_graph *g = NULL;
        struct kap_tick_vars vars = { 0 };
        struct kap_tick_hint hint;
        struct kap_error err;
        if (kap_tick_eval(s, &opt, &g, &vars, &hint, &err) == KAP_OK) {
            KAP_AUTO_BUF struct kap_buf b = { 0 };
            struct kap_json j;
            kap_json_init(&j, &b, false);
            kap_tick_vars_json(&j, &vars, true);
            kap_graph_json(g, &j);
            kap_tick_vars_done(&vars);
            kap_graph_unref(g);
        } else {
            KAP_AUTO_BUF struct kap_buf b = { 0 };
            (void)kap_tick_error_excerpt(&b, text, err.msg, &hint);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kap_str text = kap_strn((const char *)data, size);
    struct kap_tick_script *s = NULL;
    struct kap_error err;
    if (kap_tick_parse(text, &s, &err) != KAP_OK) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        (void)kap_tick_error_excerpt(&b, text, err.msg, NULL);
        return 0;
    }
    check_format(s, text);
    evaluate(s, text);
    kap_tick_script_free(s);
    return 0;
}
