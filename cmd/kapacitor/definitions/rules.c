/* Converts between Prometheus rule files and the tasks that are generated from their alerting rules; rules.h explains
 * the module. A "finding" is an error or a warning from the validation of definitions. For an export, the rules are
 * recovered from the tasks' scripts and formatted as a file, which is then parsed again to verify that it generates the
 * same scripts. */
#include "definitions/rules.h"

#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "client/program.h"
#include "definitions/file_errors.h"
#include "definitions/findings.h"
#include "lang/lambda/regex.h"
#include "server/registry.h"

#include <stdio.h>
#include <unistd.h>

/* --- Reading rule files --- */

/* Appends and returns a rule's task without a body. Takes ownership of `location`, which is FILE:LINE or FILE. */
static struct definition *add_task(struct definitions *all, const char *id, char *location)
{
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n] = (struct definition){ .kind = DEFINITION_TASK, .id = kap_strdup(id), .is_rule = true };
    all->v[all->n].path = location;
    return &all->v[all->n++];
}

/* Adds one task with an error, which stands for a broken file. A message "PATH:LINE: CAUSE" is split into location and
 * error. */
static void add_broken_file(struct definitions *all, const char *path, const char *message)
{
    const char *end = kap_str_has_prefix(kap_str(message), kap_str(path)) ? strstr(message + strlen(path), ": ") : NULL;
    char *location = end ? kap_strndup(message, (size_t)(end - message)) : kap_strdup(path);
    add_task(all, path, location)->error = kap_strdup(end ? end + 2 : message);
}

void rules_add_file(struct definitions *all, const char *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_rule_file file;
    struct kap_error err;
    if (kap_program_read_file(path, &text, &err) != KAP_OK ||
        kap_rule_file_read(path, kap_buf_str(&text), &file, &err) != KAP_OK) {
        add_broken_file(all, path, err.msg);
        return;
    }
    for (size_t i = 0; i < file.ntasks; i++) {
        const struct kap_rule_task *t = &file.tasks[i];
        add_task(all, t->id, kap_asprintf("%s:%zu", path, t->line))->body = json_pack("{s:s}", "script", t->script.p);
    }
    if (!all->rules.warnings)
        all->rules.warnings = json_array();
    for (size_t i = 0; i < file.nwarnings; i++) {
        const struct kap_rule_warning *w = &file.warnings[i];
        if (file_errors_is_accepted(kap_buf_str(&text), w->line))
            continue;
        KAP_AUTO_FREE char *location = kap_asprintf("%s:%zu", path, w->line);
        json_array_append_new(all->rules.warnings, json_pack("{s:s, s:s, s:b}", "place", location, "message", w->text,
                                                             "harmless", w->is_harmless));
    }
    kap_rule_file_done(&file);
}

bool rules_recognize_file(const char *path, struct kap_str text)
{
    const struct kap_str pattern = KAP_STR("(?m)^\"?(groups|rule_files)\"?:|kind\"?: *[\"']?PrometheusRule|"
                                           "(^[ \t-]*|[{,] *)\"?expr\"?:");
    struct kap_regex *re = NULL;
    bool matches = kap_str_has_extension(kap_str(path), KAP_RULES_EXTENSION);
    json_t *tree = NULL;
    if (!matches && kap_regex_new(pattern, &re, NULL) == KAP_OK)
        (void)kap_regex_match(re, text, &matches, NULL);
    kap_regex_unref(re);
    struct kap_error ignored; /* Invalid YAML is reported later, when the file is read. */
    /* The file of a task or a handler may have a var or an option that is named "expr". */
    if (matches && kap_yaml_read(text, NULL, &tree, &ignored) == KAP_OK)
        matches = !json_object_get(tree, "vars") && !json_object_get(tree, "script") && !json_object_get(tree, "topic");
    json_decref(tree);
    return matches;
}

bool rules_is_generated_task(const struct definition *d)
{
    return d->kind == DEFINITION_TASK && kap_rule_script_is_generated(kap_json_get_str(d->body, "script"));
}

bool rules_have_error(const struct definitions *all)
{
    for (size_t i = 0; i < all->n; i++)
        if (all->v[i].is_rule && all->v[i].error)
            return true;
    return false;
}

bool rules_are_complete(const struct definitions *all)
{
    return !rules_have_error(all) && all->rules.has_folder && !all->rules.nested_file;
}

void rules_shorten_findings(const struct definitions *all, json_t *findings)
{
    json_t *seen = json_object();
    for (size_t i = 0; i < json_array_size(findings);) {
        json_t *finding = json_array_get(findings, i++);
        const struct definition *d = findings_find_subject(all, finding);
        const char *message = kap_json_get_cstr(finding, "message");
        if (!d || !d->is_rule)
            continue;
        json_object_del(finding, "line");
        json_object_del(finding, "character");
        if (json_object_get(seen, message))
            json_array_remove(findings, --i);
        else if (!finding_is_error(finding))
            json_object_set_new(seen, message, json_true());
    }
    json_decref(seen);
}

/* --- Checking PromQL --- */

/* Returns the query of a generated task as {"expr": .., "store": ..}, which the caller owns. "store" is missing for the
 * default store. Returns NULL if `d` is NULL or not a rule. */
static json_t *copy_query(const struct definition *d)
{
    json_t *rule = d ? kap_rule_script_read(kap_json_get_str(d->body, "script"), &kap_client_registry) : NULL;
    json_t *query = rule ? json_pack("{s:O, s:O*}", "expr", json_object_get(json_object_get(rule, "rule"), "expr"),
                                     "store", json_object_get(rule, "store"))
                         : NULL;
    json_decref(rule);
    return query;
}

json_t *rules_check_expressions(struct kap_client *c, const struct definitions *all, const struct definitions *server,
                                bool checks_series)
{
    json_t *expressions = json_object(), *stores = json_object();
    json_t *proposal = json_pack("{s:o}", "expressions", expressions);
    for (size_t i = 0; i < all->n; i++) {
        const struct definition *d = &all->v[i];
        if (!d->is_rule || d->error)
            continue;
        json_t *query = copy_query(d), *former = copy_query(definitions_find(server, d->kind, d->id));
        if (query && !json_equal(query, former))
            json_object_set(expressions, d->id, json_object_get(query, "expr"));
        if (json_object_get(query, "store"))
            json_object_set(stores, d->id, json_object_get(query, "store"));
        json_decref(query);
        json_decref(former);
    }
    if (json_object_size(stores))
        json_object_set(proposal, "stores", stores);
    json_decref(stores);
    if (checks_series)
        json_object_set_new(proposal, "series", json_true());
    json_t *findings = json_object_size(expressions) ? findings_fetch(c, proposal) : NULL;
    json_decref(proposal);
    return findings;
}

/* --- Exporting --- */

/* Appends the YAML of a rule file, with the rules in their groups. `rules` maps task IDs to the results of
 * kap_rule_script_read(). */
static enum kap_status write_groups(json_t *rules, struct kap_buf *out, struct kap_error *err)
{
    json_t *by_name = json_object(), *groups = json_array(), *file = json_pack("{s:o}", "groups", groups);
    const json_t *one;
    const char *id;
    json_object_foreach(rules, id, one)
    {
        const char *name = kap_json_get_cstr(json_object_get(one, "group"), "name");
        json_t *group = json_object_get(by_name, name);
        if (!group) {
            group = json_copy(json_object_get(one, "group"));
            json_object_set_new(group, "rules", json_array());
            json_object_set(by_name, name, group);
            json_array_append_new(groups, group);
        }
        json_array_append(json_object_get(group, "rules"), json_object_get(one, "rule"));
    }
    const char *store = kap_json_get_cstr(json_object_iter_value(json_object_iter(rules)), "store");
    if (*store)
        kap_buf_addf(out, "# " KAP_RULES_STORE_KEY ": %s\n", store);
    const enum kap_status st = kap_yaml_write(file, out, err);
    json_decref(by_name);
    json_decref(file);
    return st;
}

/* Writes `rules` as a file into `text`, and reads that back. Removes each rule from `rules` that does not yield exactly
 * the server's script, for example because somebody has edited the task. Returns true if none was removed. */
static bool write_and_verify(const char *path, json_t *rules, const struct definitions *server, struct kap_buf *text)
{
    struct kap_rule_file file = { 0 };
    struct kap_error err;
    json_t *equal = json_object();
    kap_buf_reset(text);
    if (write_groups(rules, text, &err) == KAP_OK)
        (void)kap_rule_file_read(path, kap_buf_str(text), &file, &err);
    for (size_t i = 0; i < file.ntasks; i++) {
        const struct definition *d = definitions_find(server, DEFINITION_TASK, file.tasks[i].id);
        if (d && kap_str_eq(kap_json_get_str(d->body, "script"), file.tasks[i].script))
            json_object_set(equal, d->id, json_object_get(rules, d->id));
    }
    const bool kept_all = json_object_size(equal) == json_object_size(rules);
    json_object_clear(rules);
    json_object_update_new(rules, equal);
    kap_rule_file_done(&file);
    return kept_all;
}

/* Adds the rule file at `path` to `files`, with those of `rules` that it reproduces exactly, and sets `is_rule` in
 * their tasks. */
static void collect_file(const char *path, json_t *rules, struct definitions *server, json_t *files)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const json_t *rule;
    const char *id;
    while (!write_and_verify(path, rules, server, &text))
        continue;
    json_object_foreach(rules, id, rule)
    {
        server->v[definitions_find(server, DEFINITION_TASK, id) - server->v].is_rule = true;
    }
    if (json_object_size(rules))
        json_object_set_new_nocheck(files, path, json_stringn(text.p, text.n));
}

/* Recovers the rule of a generated task, and adds it to `by_path` under the path of its original file and its ID. Does
 * nothing if that file exists or its name is not valid. */
static void assign_to_file(const char *dir, const struct definition *d, json_t *by_path)
{
    json_t *rule = kap_rule_script_read(kap_json_get_str(d->body, "script"), &kap_client_registry);
    const char *name = kap_json_get_cstr(rule, "file");
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" KAP_RULES_FOLDER "/%s", dir, name);
    if (kap_rule_file_has_extension(name) && !strchr(name, '/') && access(path, F_OK) != 0) {
        if (!json_object_get(by_path, path))
            json_object_set_new_nocheck(by_path, path, json_object());
        json_object_set(json_object_get(by_path, path), d->id, rule);
    }
    json_decref(rule);
}

/* An existing rule file is never replaced, because the server has neither its recording rules nor its comments. */
void rules_collect_files(const char *dir, struct definitions *server, const struct definitions *present, json_t *files)
{
    json_t *by_path = json_object(), *rules;
    const char *path;
    for (size_t i = 0; i < server->n; i++) {
        KAP_AUTO_BUF struct kap_buf difference = { 0 };
        struct definition *d = &server->v[i];
        const struct definition *file = definitions_find(present, d->kind, d->id);
        d->is_rule = file && file->is_rule;
        if (file && file->is_rule && !definition_is_same(file, d, "      ", &difference))
            fprintf(stderr, "%s: warning: the rule file is kept, but would change the task %s:\n%s", file->path, d->id,
                    kap_buf_str(&difference).p);
        if (!file && rules_is_generated_task(d) && kap_str_is(kap_json_get_str(d->body, "status"), "enabled"))
            assign_to_file(dir, d, by_path);
    }
    json_object_foreach(by_path, path, rules) collect_file(path, rules, server, files);
    json_decref(by_path);
}
