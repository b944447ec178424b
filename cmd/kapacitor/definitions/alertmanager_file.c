/* Implements alertmanager_file.h. */
#include "definitions/alertmanager_file.h"

#include "base/memory/mem.h"
#include "convert/convert_in_memory.h"

#include <unistd.h>

/* Returns a new array with the server's handlers that no other file of the directory defines. */
static json_t *list_present_handlers(const struct definitions *all, const struct definitions *current)
{
    json_t *list = json_array();
    for (size_t i = 0; current && i < current->n; i++)
        if (current->v[i].kind == DEFINITION_HANDLER && !definitions_find(all, DEFINITION_HANDLER, current->v[i].id))
            json_array_append(list, current->v[i].body);
    return list;
}

/* Adds what the converter has made for the file FOLDER/ID.yaml. */
static void add_converted_file(struct definitions *all, const char *name, json_t *content)
{
    const char *begin = strchr(name, '/') + 1;
    KAP_AUTO_FREE char *id = kap_strndup(begin, (size_t)(strrchr(begin, '.') - begin));
    if (kap_str_has_prefix(kap_str(name), KAP_STR("config/"))) {
        json_object_set(all->alertmanager.sections, id, content);
        return;
    }
    const bool is_handler = kap_str_has_prefix(kap_str(name), KAP_STR("handlers/"));
    KAP_AUTO_FREE char *text = json_dumps(content, JSON_COMPACT);
    definitions_add_generated(all, is_handler ? DEFINITION_HANDLER : DEFINITION_INHIBITION, id, all->alertmanager.path,
                              kap_str(text ? text : ""));
}

static void add_converted_files(struct definitions *all, const char *path, json_t *files)
{
    all->alertmanager.path = kap_strdup(path);
    all->alertmanager.sections = json_object();
    for (void *it = json_object_iter(files); it; it = json_object_iter_next(files, it))
        add_converted_file(all, json_object_iter_key(it), json_object_iter_value(it));
}

/* Adds a handler with an error, which stands for the file. A message "PATH:LINE: CAUSE" is split into its place and its
 * cause. */
static void add_broken_file(struct definitions *all, const char *path, const char *message)
{
    const char *end = kap_str_has_prefix(kap_str(message), kap_str(path)) ? strstr(message + strlen(path), ": ") : NULL;
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = (struct definition){ DEFINITION_HANDLER, kap_strdup(ALERTMANAGER_FILE),
                                            end ? kap_strndup(message, (size_t)(end - message)) : kap_strdup(path),
                                            .error = kap_strdup(end ? end + 2 : message) };
}

void alertmanager_file_add(struct definitions *all, const char *dir, const struct definitions *current,
                           struct definitions *without_new_routes)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" ALERTMANAGER_FILE, dir);
    struct kap_error err;
    if (access(path, F_OK) != 0)
        return;
    if (!all->rules.warnings)
        all->rules.warnings = json_array();
    if (convert_has_written_to(dir)) { /* Each alert would be sent twice. */
        json_array_append_new(all->rules.warnings,
                              json_pack("{s:s, s:s, s:b}", "place", path, "message",
                                        "it is not read while the directory has files that convert has written",
                                        "harmless", true));
        return;
    }
    json_auto_t *present = list_present_handlers(all, current), *files = NULL, *fewer_files = NULL;
    if (convert_in_memory(path, present, &files, without_new_routes ? &fewer_files : NULL, all->rules.warnings, &err) ==
        KAP_OK)
        add_converted_files(all, path, files);
    else
        add_broken_file(all, path, err.msg);
    definitions_sort(all);
    definitions_refuse_duplicates(all);
    if (without_new_routes && fewer_files) {
        add_converted_files(without_new_routes, path, fewer_files);
        definitions_sort(without_new_routes);
    }
}

bool alertmanager_file_has(const struct definitions *all, const struct definition *d)
{
    return all->alertmanager.path && d->path && strcmp(d->path, all->alertmanager.path) == 0;
}

bool alertmanager_file_has_failed(const struct definitions *all)
{
    for (size_t i = 0; i < all->n; i++)
        if ((all->v[i].error || all->v[i].is_blocked) && alertmanager_file_has(all, &all->v[i]))
            return true;
    return false;
}
