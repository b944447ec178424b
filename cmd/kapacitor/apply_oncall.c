/* The part of `apply` and `export` for people and schedules that the server has. */
#include "apply.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/yaml.h"

#include <dirent.h>

/* Schedules name people, so they are removed first. */
static const struct {
    const char *name, *folder;
} kinds[] = { { "schedule", "schedules" }, { "person", "people" } };

/* *ret is NULL for a server without on-call, such as Kapacitor 1.x. */
static enum kap_status fetch_list(struct kap_client *c, json_t **ret, struct kap_error *err)
{
    *ret = NULL;
    const enum kap_status st = kap_client_json(c, "GET", "/oncall", NULL, ret, err);
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

static const char *id_at(const json_t *list, size_t i)
{
    const char *id = json_string_value(json_object_get(json_array_get(list, i), "id"));
    return id ? id : "";
}

static char *path_of(const char *folder, const char *id)
{
    struct kap_buf path = { 0 };
    kap_buf_addf(&path, "/oncall/%s/", folder);
    kap_client_escape(&path, id);
    return kap_buf_take(&path);
}

/* --- what the directory lacks --- */

/* The IDs of a folder's files, as the keys of a map. */
static struct kap_map *ids_in(DIR *folder)
{
    struct kap_map *ids = kap_map_new();
    for (const struct dirent *e; (e = readdir(folder)) != NULL;)
        if (apply_is_definition(e->d_name))
            kap_map_put(ids, kap_strn(e->d_name, (size_t)(strrchr(e->d_name, '.') - e->d_name)), ids);
    return ids;
}

static void remove_missing(struct kap_client *c, size_t kind, const char *id, struct apply_run *r)
{
    KAP_AUTO_FREE char *path = path_of(kinds[kind].folder, id);
    struct kap_error err;
    if (!r->plan && kap_client_call(c, "DELETE", path, NULL, NULL, &err) != KAP_OK)
        apply_failed(r, kinds[kind].name, id, NULL, err.msg);
    else
        apply_report(r, APPLY_REMOVED, kinds[kind].name, id, "");
}

static void apply_missing_of(struct kap_client *c, size_t kind, DIR *folder, bool prune, struct apply_run *r)
{
    struct kap_error err;
    json_t *all;
    if (fetch_list(c, &all, &err) != KAP_OK) {
        apply_failed(r, kinds[kind].name, "*", NULL, err.msg);
        return;
    }
    const json_t *list = json_object_get(all, kinds[kind].folder);
    struct kap_map *wanted = ids_in(folder);
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (kap_map_get(wanted, kap_str(id_at(list, i))))
            continue;
        if (prune)
            remove_missing(c, kind, id_at(list, i), r);
        else
            apply_report(r, APPLY_LEFT, kinds[kind].name, id_at(list, i), "");
    }
    kap_map_free(wanted);
    json_decref(all);
}

void apply_missing_on_call(struct kap_client *c, const char *dir, bool prune, struct apply_run *r)
{
    for (size_t kind = 0; kind < KAP_COUNT(kinds); kind++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, kinds[kind].folder);
        DIR *folder = opendir(path);
        if (!folder)
            continue;
        apply_missing_of(c, kind, folder, prune, r);
        closedir(folder);
    }
}

/* --- export --- */

/* The name of the file is the ID. */
static enum kap_status add_file(struct kap_client *c, size_t kind, const char *id, json_t *files, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = path_of(kinds[kind].folder, id);
    KAP_AUTO_FREE char *name = kap_asprintf("%s/%s.yaml", kinds[kind].folder, id);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *definition = NULL;
    enum kap_status st = kap_client_json(c, "GET", path, NULL, &definition, err);
    json_object_del(definition, "id");
    json_object_del(definition, kinds[kind].name);
    if (st == KAP_OK)
        st = kap_yaml_write(definition, &text, err);
    json_decref(definition);
    if (st != KAP_OK)
        return kap_wrap(err, "%s %s", kinds[kind].name, id);
    json_object_set_new(files, name, json_stringn(text.p, text.n));
    return KAP_OK;
}

enum kap_status export_on_call(struct kap_client *c, json_t *files, struct kap_error *err)
{
    json_t *all;
    enum kap_status st = fetch_list(c, &all, err);
    for (size_t kind = 0; kind < KAP_COUNT(kinds); kind++) {
        const json_t *list = json_object_get(all, kinds[kind].folder);
        for (size_t i = 0; i < json_array_size(list) && st == KAP_OK; i++)
            st = add_file(c, kind, id_at(list, i), files, err);
    }
    json_decref(all);
    return st;
}
