/* Readers of what people write. */
#include "readers.h"

#include "alerts/notify/spec.h"
#include "base/text/diff.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/encoding/yaml.h"
#include "alerts/handlers/handlers.h"
#include "inputs/scraping/discovery.h"
#include "lang/lambda/lambda.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/offline_runner.h"
#include "tasks/load_directory/files.h"
#include "lang/template/template.h"
#include "lang/tick/tick.h"

#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

enum kap_status read_text(struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_add(&b, text);
    return kap_text_decode(&b, err);
}

/* What is read is written, too, as `export` does. */
enum kap_status read_tree(struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_t *tree;
    KAP_TRY(kap_yaml_read(text, NULL, &tree, err));
    const enum kap_status st = kap_yaml_write(tree, &out, err);
    json_decref(tree);
    return st;
}

/* ---- scripts ---- */

static void ignore(void *ctx, int line, int character, const char *message)
{
}

/* Opens all nodes, as a task that is enabled does. */
static enum kap_status start(struct kap_graph *graph, struct kap_error *err)
{
    const struct kap_runner_options options = { .now_ns = 0 };
    struct kap_runner *rig;
    KAP_TRY(kap_runner_new(graph, &options, &rig, err));
    kap_runner_free(rig);
    return KAP_OK;
}

enum kap_status read_script(struct kap_str text, struct kap_error *err)
{
    static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    static const struct kap_tick_options options = { .registry = &registry, .type = KAP_TASK_INVALID, .warn = ignore };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_tick_script *script;
    struct kap_tick_vars vars = { 0 };
    struct kap_graph *graph;
    KAP_TRY(kap_tick_parse(text, &script, err));
    enum kap_status st = kap_tick_eval(script, &options, &graph, &vars, NULL, err);
    if (st == KAP_OK) {
        kap_tick_format(script, &out);
        kap_free((void *)kap_graph_sorted(graph));
        kap_tick_vars_done(&vars);
        st = start(graph, err);
        kap_graph_unref(graph);
    }
    kap_tick_script_free(script);
    return st;
}

enum kap_status read_difference(struct kap_str text, struct kap_error *err)
{
    const struct kap_lines all = kap_lines_of(text);
    const struct kap_lines before = { all.v, all.n / 2 }, after = { all.v + all.n / 2, all.n - all.n / 2 };
    struct kap_diff d = kap_diff(&before, &after, 2);
    const bool differ = d.n > 0;
    kap_free(d.v);
    kap_free(all.v);
    return differ ? KAP_OK : kap_fail(err, KAP_EINVAL, "no difference");
}

static void ignore_mistake(void *ctx, const struct kap_expr *at, const char *message, const char *hint)
{
}

enum kap_status read_lambda(struct kap_str text, struct kap_error *err)
{
    const struct kap_field v = { kap_sym_c("v"), kap_value_f(1.5) };
    struct kap_lambda_env env = { .fields = &v, .nfields = 1 };
    struct kap_tick_lambda *parsed;
    struct kap_lambda *l;
    struct kap_value value;
    KAP_TRY(kap_tick_lambda_parse(text, &parsed, err));
    (void)kap_lambda_types(kap_tick_lambda_expr(parsed), NULL, ignore_mistake, NULL);
    enum kap_status st = kap_lambda_new(kap_tick_lambda_expr(parsed), NULL, &l, err);
    if (st == KAP_OK) {
        env.scratch = kap_arena_new();
        st = kap_lambda_eval(l, NULL, &env, &value, err);
        kap_arena_free(env.scratch);
        kap_lambda_free(l);
    }
    kap_tick_lambda_free(parsed);
    return st;
}

enum kap_status read_vars(struct kap_str text, struct kap_error *err)
{
    struct kap_tick_vars vars;
    KAP_TRY(kap_tick_vars_parse(text, &vars, err));
    kap_tick_vars_done(&vars);
    return KAP_OK;
}

/* ---- definitions ---- */

enum kap_status read_handler(struct kap_str text, struct kap_error *err)
{
    struct kap_handler_spec spec;
    json_t *list;
    KAP_TRY(kap_handler_file_read(text, &list, err));
    enum kap_status st = kap_handler_spec_read(json_array_get(list, 0), NULL, &spec, err);
    json_decref(list);
    KAP_TRY(st);
    const struct kap_handler_type *const *type = kap_handler_types;
    while (*type && strcmp((*type)->kind, spec.kind) != 0)
        type++;
    if (*type) {
        struct kap_arena *arena = kap_arena_new();
        void *options = kap_arena_alloc(arena, (*type)->options_size + 1);
        if ((*type)->init)
            (*type)->init(options);
        st = kap_handler_options_read(*type, spec.options, options, arena, err);
        kap_arena_free(arena);
    }
    kap_handler_spec_done(&spec);
    return st;
}

enum kap_status read_task(struct kap_str text, struct kap_error *err)
{
    json_t *tree;
    struct kap_tick_vars vars;
    KAP_TRY(kap_task_file_read(text, &tree, err));
    const enum kap_status st = kap_tick_vars_from_json(json_object_get(tree, "vars"), &vars, err);
    json_decref(tree);
    if (st == KAP_OK)
        kap_tick_vars_done(&vars);
    return st;
}

enum kap_status read_template(struct kap_str text, struct kap_error *err)
{
    const struct kap_tpair fields[] = { { KAP_STR("ID"), kap_t_str(KAP_STR("cpu:<web1>")) },
                                        { KAP_STR("Level"), kap_t_str(KAP_STR("CRITICAL")) } };
    const struct kap_tstruct event = { .type = "event", .n = KAP_COUNT(fields), .v = fields };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_template *t;
    KAP_TRY(kap_template_new("message", text, KAP_TEMPLATE_HTML, &t, err));
    struct kap_arena *arena = kap_arena_new();
    const enum kap_status st = kap_template_render(t, kap_t_struct(&event), arena, &out, err);
    kap_arena_free(arena);
    kap_template_free(t);
    return st;
}

/* ---- configuration ---- */

static int open_text(struct kap_str text, char path[64])
{
    const int fd = memfd_create("text", 0);
    snprintf(path, 64, "/proc/self/fd/%d", fd);
    if (write(fd, text.p, text.n) != (ssize_t)text.n)
        abort();
    return fd;
}

static enum kap_status load(const char *path, struct kap_config **ret, struct kap_error *err)
{
    static const char *const env[] = { NULL };
    static const struct kap_section *const sections[] = { &kap_discoverer_file.section, NULL };
    const struct kap_config_args args = {
        .path = path, .hostname = "h", .env = env, .handlers = kap_handler_types, .sections = sections
    };
    return kap_config_load(&args, ret, err);
}

enum kap_status read_config(struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_config *c;
    char path[64];
    const int fd = open_text(text, path);
    const enum kap_status st = load(path, &c, err);
    close(fd);
    KAP_TRY(st);
    kap_config_print(c, &out);
    kap_config_free(c);
    return KAP_OK;
}

enum kap_status read_targets(struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf conf = { 0 };
    struct kap_found found;
    struct kap_config *c;
    char path[64], conf_path[64];
    const int fd = open_text(text, path);
    kap_buf_addf(&conf, "[[file-discovery]]\nenabled = true\nid = \"a\"\nfiles = [\"%s\"]\n", path);
    const int conf_fd = open_text(kap_buf_str(&conf), conf_path);
    enum kap_status st = load(conf_path, &c, err);
    if (st == KAP_OK) {
        kap_found_init(&found);
        st = kap_discoverer_file.find_targets(kap_config_section(c, "file-discovery"), NULL, &found, err);
        if (st == KAP_OK && found.n == 0)
            st = kap_fail(err, KAP_EINVAL, "no targets");
        kap_found_done(&found);
        kap_config_free(c);
    }
    close(fd);
    close(conf_fd);
    return st;
}
