/* Reads the YAML and JSON files that define a task, and converts them to the form that the API accepts (files.h). */
#include "tasks/load_directory/files.h"

#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "config/definitions/references.h"
#include "lang/tick/tick.h"
#include "tasks/dbrp.h"

/* Replaces each string in the file's "dbrps", such as "telegraf.autogen", with an object of database and retention
 * policy. */
static enum kap_status convert_dbrps(json_t *tree, struct kap_error *err)
{
    json_t *given = json_object_get(tree, "dbrps"), *dbrps = json_array(), *one;
    enum kap_status st = KAP_OK;
    size_t i;
    json_array_foreach(given, i, one)
    {
        if (!json_is_string(one))
            json_array_append(dbrps, one);
        else if (st == KAP_OK)
            st = kap_dbrp_parse(json_string_value(one), dbrps, err);
    }
    if (given)
        json_object_set(tree, "dbrps", dbrps);
    json_decref(dbrps);
    return st;
}

enum kap_status kap_vars_check(const json_t *vars, struct kap_error *err)
{
    struct kap_tick_vars found = { 0 };
    const enum kap_status st = kap_tick_vars_from_json(vars, &found, err);
    kap_tick_vars_done(&found);
    return st == KAP_EINVAL ? st : KAP_OK;
}

enum kap_status kap_task_file_read(struct kap_str text, json_t **ret, struct kap_error *err)
{
    json_t *tree = NULL;
    KAP_TRY(kap_single_file_read(text, "task", &tree, err));
    enum kap_status st = convert_dbrps(tree, err);
    /* The variables are checked on a copy, so that their references to secrets stay unresolved in the result. */
    json_t *vars = json_deep_copy(json_object_get(tree, "vars"));
    if (st == KAP_OK)
        st = kap_references_resolve(vars, NULL, err);
    if (st == KAP_OK)
        st = kap_vars_check(vars, err);
    json_decref(vars);
    if (st == KAP_OK)
        *ret = tree;
    else
        json_decref(tree);
    return st;
}

char *kap_task_file_shorten_path(const char *path)
{
    const char *name = strrchr(path, '/'), *folder = name ? memrchr(path, '/', (size_t)(name - path)) : NULL;
    const char *begin = folder ? folder + 1 : path, *extension = strrchr(begin, '.');
    return kap_strndup(begin, extension ? (size_t)(extension - begin) + strcspn(extension, ":") : strlen(begin));
}

bool kap_task_file_is_test(const char *path, struct kap_str text)
{
    json_t *tree = NULL;
    struct kap_error ignored; /* The file is then read as a task, which reports the error. */
    if ((!kap_str_has_extension(kap_str(path), ".test.yaml") && !kap_str_has_extension(kap_str(path), ".test.yml")) ||
        kap_yaml_read(text, NULL, &tree, &ignored) != KAP_OK)
        return false;
    const bool is_test = json_object_get(tree, "cases") || json_object_get(tree, "routes");
    json_decref(tree);
    return is_test;
}
