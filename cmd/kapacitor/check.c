/* check: finds errors of a script without a server. */
#include "alerts/handlers/handlers.h"
#include "base/mem.h"
#include "base/yaml.h"
#include "commands.h"
#include "config/config.h"
#include "server/registry.h"
#include "definitions.h"
#include "lang/pipeline/dot.h"
#include "lang/pipeline/json.h"
#include "lang/tick/tick.h"
#include "stream/nodes/cautions.h"

#include <stdio.h>
#include <string.h>

static struct {
    const char *vars;
    const char *pipeline;
    const char *config;
    struct kap_node_defaults defaults; /* of that configuration */
    bool strict, is_template;
} given;

struct checked {
    const char *path;
    struct kap_buf text;
    size_t mistakes;
};

static void report(const struct checked *f, const char *kind, const char *message, const struct kap_tick_hint *hint)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const size_t n = strlen(f->path);
    if (strncmp(message, f->path, n) == 0 && strncmp(message + n, ": ", 2) == 0) /* of a file that cannot be read */
        message += n + 2;
    kap_buf_addf(&b, "%s: %s: %s\n", f->path, kind, message);
    (void)kap_tick_error_excerpt(&b, kap_buf_str(&f->text), message, hint);
    if (hint && hint->text[0])
        kap_buf_addf(&b, "      %s\n", hint->text);
    fputs(b.p, stderr);
}

void kap_command_show_mistake(struct kap_str text, const char *message, bool is_template)
{
    const struct kap_tick_options opt = { .registry = &kap_client_registry,
                                          .type = KAP_TASK_INVALID,
                                          .is_template = is_template };
    struct kap_tick_hint hint = { 0 };
    struct kap_tick_script *script;
    struct kap_graph *graph;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (kap_tick_parse(text, &script, &err) == KAP_OK) {
        if (kap_tick_eval(script, &opt, &graph, NULL, &hint, &err) == KAP_OK)
            kap_graph_unref(graph);
        else if (strstr(message, err.msg) == NULL)
            hint = (struct kap_tick_hint){ 0 };
        kap_tick_script_free(script);
    }
    (void)kap_tick_error_excerpt(&b, text, message, &hint);
    if (hint.text[0])
        kap_buf_addf(&b, "      %s\n", hint.text);
    fputs(kap_buf_str(&b).p, stderr);
}

static void warn(void *ctx, int line, int character, const char *message)
{
    struct checked *f = ctx;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "line %d char %d: %s", line, character, message);
    report(f, given.strict ? "error" : "warning", b.p, NULL);
    f->mistakes += given.strict;
}

/* The script works as it does in Kapacitor, so this is no error with -strict either. */
static void caution(void *ctx, const struct kap_graph_node *node, const char *text)
{
    KAP_AUTO_FREE char *message = kap_asprintf("line %d char %d: %s", node->line, node->character, text);
    report(ctx, "warning", message, NULL);
}

static enum kap_status read_config(struct kap_error *err)
{
    const struct kap_config_args args = { .path = given.config,
                                          .handlers = kap_handler_types,
                                          .sections = kap_daemon_sections };
    struct kap_config *config;
    if (!given.config)
        return KAP_OK;
    KAP_TRY(kap_config_load(&args, &config, err));
    given.defaults = kap_node_defaults_of(config);
    kap_config_free(config);
    return KAP_OK;
}

static enum kap_status read_vars(struct kap_tick_vars *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *tree;
    if (given.vars == NULL)
        return KAP_OK;
    KAP_TRY(kap_program_read(given.vars, &text, err));
    if (kap_yaml_read(kap_buf_str(&text), NULL, &tree, err) != KAP_OK)
        return kap_wrap(err, "%s", given.vars);
    enum kap_status st = kap_tick_vars_from_json(tree, ret, err);
    json_decref(tree);
    if (st != KAP_OK)
        (void)kap_wrap(err, "%s", given.vars);
    return st;
}

static void print_pipeline(const char *path, const struct kap_graph *graph)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    kap_json_init(&j, &b, true);
    if (strcmp(given.pipeline, "json") == 0)
        kap_graph_json(graph, &j);
    else
        kap_graph_dot(graph, kap_strn(name, strcspn(name, ".")), &b);
    puts(kap_buf_str(&b).p);
}

static enum kap_status evaluate(struct checked *f, struct kap_tick_script *script, const struct kap_tick_vars *vars,
                                struct kap_tick_hint *hint, struct kap_error *err)
{
    struct kap_registry registry = kap_client_registry;
    registry.defaults = given.defaults;
    const struct kap_tick_options opt = { .registry = &registry,
                                          .type = KAP_TASK_INVALID,
                                          .vars = vars,
                                          .is_template = given.is_template,
                                          .warn = warn,
                                          .warn_ctx = f };
    struct kap_graph *graph;
    KAP_TRY(kap_tick_eval(script, &opt, &graph, NULL, hint, err));
    kap_graph_cautions(graph, given.config != NULL, caution, f);
    if (given.pipeline)
        print_pipeline(f->path, graph);
    kap_graph_unref(graph);
    return KAP_OK;
}

static void check_file(struct checked *f, const struct kap_tick_vars *vars)
{
    struct kap_tick_script *script;
    struct kap_tick_hint hint = { 0 };
    struct kap_error err;
    enum kap_status st = kap_program_read(f->path, &f->text, &err);
    const bool is_script = !kap_str_has_extension(kap_str(f->path), ".yaml") &&
                           !kap_str_has_extension(kap_str(f->path), ".yml") &&
                           !kap_str_has_extension(kap_str(f->path), ".json");
    if (st == KAP_OK && !is_script) {
        if (definition_check(kap_buf_str(&f->text), &err) == KAP_OK)
            return;
        f->mistakes++;
        fprintf(stderr, "%s: error: %s\n", f->path, err.msg);
        return;
    }
    if (st == KAP_OK)
        st = kap_tick_parse(kap_buf_str(&f->text), &script, &err);
    if (st == KAP_OK) {
        st = evaluate(f, script, vars, &hint, &err);
        kap_tick_script_free(script);
    }
    if (st == KAP_OK)
        return;
    f->mistakes++;
    report(f, "error", err.msg, &hint);
}

static int check(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    size_t used;
    struct kap_error err;
    if (kap_flags_parse(self->flags, args, n, &used, &err) != KAP_OK)
        return kap_command_misused(self, err.msg);
    if (used == n)
        return kap_command_misused(self, "Must provide at least one file.");
    if (given.pipeline && strcmp(given.pipeline, "dot") != 0 && strcmp(given.pipeline, "json") != 0)
        return kap_command_misused(self, "-pipeline is dot or json.");
    struct kap_tick_vars vars = { 0 };
    if (read_config(&err) != KAP_OK || read_vars(&vars, &err) != KAP_OK)
        return kap_program_failed(&err);
    size_t mistakes = 0;
    for (size_t i = used; i < n; i++) {
        struct checked f = { .path = args[i] };
        check_file(&f, &vars);
        mistakes += f.mistakes;
        kap_buf_done(&f.text);
    }
    kap_tick_vars_done(&vars);
    return mistakes > 0;
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "config", &given.config,
      "A kapacitor.conf: warn of options of [task] that the scripts lack there." },
    { KAP_FLAG_STRING, "pipeline", &given.pipeline, "Show the pipeline of each valid file: dot or json." },
    { KAP_FLAG_BOOL, "strict", &given.strict, "Warnings are errors." },
    { KAP_FLAG_BOOL, "template", &given.is_template, "The files are templates: vars need no values." },
    { KAP_FLAG_STRING, "vars", &given.vars, "A YAML or JSON file with the values of vars." },
    { 0 },
};

const struct kap_command kap_check_commands[] = {
    { "check", "Check TICKscripts, handler and task files without a server. The exit code is 1 when there are errors.",
      "[options] FILE..", flags, check, "<files>" },
    { 0 },
};
