/* The commands `kapacitor enable`, `disable`, `reload` and `delete`. `enable` starts tasks, `disable` stops them, and
 * `reload` restarts them with their current definition. `delete` removes tasks, templates, recordings, replays, topics
 * or topic handlers. In a cluster the commands take effect on all members. Their arguments are IDs or glob patterns.
 * Each command lists the matching objects on the server, and then sends one request for each.
 *
 * The file also implements two helpers of commands.h. kap_command_list() fetches all pages of a list.
 * kap_command_finish_reload() disables and enables a task on Kapacitor 1.x, which ignores a request to reload and is
 * recognized by having no versions of tasks. */
#include "base/memory/mem.h"
#include "client/names.h"
#include "commands.h"
#include "base/encoding/json_member.h"

#include <stdio.h>

/* The number of objects that one request lists. */
#define PAGE_LIMIT 100
/* The most objects that are listed for one pattern. */
#define MAX_OBJECTS 1000000

/* Appends one page of the list at `path` to `all`, and sets `*ret_n` to the number of objects in the page. */
static enum kap_status fetch_page(struct kap_client *c, const char *path, const char *list_key, const char *pattern,
                                  size_t offset, const char *query, json_t *all, size_t *ret_n, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    json_t *response = NULL;
    kap_buf_addf(&url, "%s?pattern=", path);
    kap_client_escape(&url, pattern);
    kap_buf_addf(&url, "&offset=%zu&limit=%d%s", offset, PAGE_LIMIT, query);
    KAP_TRY(kap_client_call_json(c, "GET", url.p, NULL, &response, err));
    json_t *page = json_object_get(response, list_key);
    *ret_n = json_array_size(page);
    json_array_extend(all, page);
    json_decref(response);
    return KAP_OK;
}

enum kap_status kap_command_list(struct kap_client *c, const char *path, const char *list_key, char **patterns,
                                 size_t n, const char *query, json_t **ret, struct kap_error *err)
{
    static char no_pattern[] = "";
    static char *everything[] = { no_pattern };
    json_t *all = json_array();
    if (n == 0) {
        patterns = everything;
        n = 1;
    }
    for (size_t i = 0; i < n; i++) {
        size_t got = PAGE_LIMIT;
        for (size_t offset = 0; got == PAGE_LIMIT && offset < MAX_OBJECTS; offset += PAGE_LIMIT) {
            const enum kap_status st = fetch_page(c, path, list_key, patterns[i], offset, query, all, &got, err);
            if (st != KAP_OK) {
                json_decref(all);
                return st;
            }
        }
    }
    *ret = all;
    return KAP_OK;
}

/* Deletes each object in `all` from the collection at the API path `list`. `doing` is the prefix for an error. The
 * paths are built from the IDs, because servers differ in how they escape the objects' links. */
static enum kap_status delete_each(struct kap_client *c, const char *list, const json_t *all, const char *doing,
                                   struct kap_error *err)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        const char *id = json_string_value(json_object_get(json_array_get(all, i), "id"));
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        if (!id || !id[0])
            continue;
        kap_buf_addf(&path, "%s/", list);
        kap_client_escape(&path, id);
        if (kap_client_call_json(c, "DELETE", path.p, NULL, NULL, err) != KAP_OK)
            return kap_wrap(err, "%s %s", doing, id);
    }
    return KAP_OK;
}

/* Warns of the pages that stop if each object in `all` gets the same change, whose reference is taken over. `topic` is
 * that of handlers, and is empty for tasks. */
static void warn_of_lost_pages(struct kap_client *c, const json_t *all, const char *topic, json_t *change)
{
    json_t *changes = json_object();
    for (size_t i = 0; i < json_array_size(all); i++) {
        KAP_AUTO_FREE char *key = kap_asprintf("%s%s%s", topic, *topic ? "/" : "",
                                               kap_json_get_cstr(json_array_get(all, i), "id"));
        json_object_set(changes, key, change);
    }
    json_decref(change);
    kap_command_warn_of_lost_pages(c, *topic ? "handlers" : "tasks", changes);
}

/* Fails, and suggests a similar ID, if `name` is a plain ID and no such task exists. A pattern is allowed to match
 * nothing. */
static enum kap_status require_task(struct kap_client *c, char *name, struct kap_error *err)
{
    json_t *found;
    if (strpbrk(name, "*?["))
        return KAP_OK;
    KAP_TRY(kap_command_list(c, "/tasks", "tasks", &name, 1, "&fields=link", &found, err));
    const size_t nfound = json_array_size(found);
    json_decref(found);
    if (nfound > 0)
        return KAP_OK;
    found = kap_names_fetch(c, KAP_STR("<tasks>"), "");
    const char *meant = kap_names_find_closest(found, name);
    (void)kap_fail(err, KAP_ENOTFOUND, "there is no task \"%s\"%s%s%s", name, meant ? ", did you mean \"" : "",
                   meant ? meant : "", meant ? "\"?" : "");
    json_decref(found);
    return KAP_ENOTFOUND;
}

static enum kap_status set_status(struct kap_client *c, const char *path, const char *status, bool reload,
                                  struct kap_error *err)
{
    json_t *body = json_pack("{s:s}", "status", status);
    if (reload)
        json_object_set_new(body, "reload", json_true());
    const enum kap_status st = kap_client_call_json(c, "PATCH", path, body, NULL, err);
    json_decref(body);
    return st;
}

enum kap_status kap_command_finish_reload(struct kap_client *c, const char *path, struct kap_error *err)
{
    KAP_AUTO_FREE char *versions = kap_asprintf("%s/versions", path);
    if (kap_client_call_json(c, "GET", versions, NULL, NULL, err) != KAP_ENOTFOUND)
        return KAP_OK;
    KAP_TRY(set_status(c, path, "disabled", true, err));
    return set_status(c, path, "enabled", false, err);
}

/* Enables, disables or reloads one task, as the command's name in `verb` selects. */
static enum kap_status change_task(struct kap_client *c, const char *verb, const char *id, struct kap_error *err)
{
    const bool disables = strcmp(verb, "disable") == 0, reloads = strcmp(verb, "reload") == 0;
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/tasks/");
    kap_client_escape(&path, id);
    if (set_status(c, path.p, disables ? "disabled" : "enabled", reloads, err) != KAP_OK ||
        (reloads && kap_command_finish_reload(c, path.p, err) != KAP_OK))
        return kap_wrap(err, "%s task %s", disables ? "disabling" : "enabling", id);
    return KAP_OK;
}

/* Warns if a task that was running until now has a deadman. */
static void warn_of_forgotten_hosts(const json_t *task)
{
    if (kap_str_is(kap_json_get_str(task, "status"), "enabled") &&
        strstr(kap_json_get_cstr(task, "script"), "|deadman("))
        fprintf(stderr,
                "warning: the deadman of %s forgets its hosts, and may not report one that stops before you enable it "
                "again. For maintenance, use 'kapacitor silence' instead\n",
                kap_json_get_cstr(task, "id"));
}

/* Runs `enable`, `disable` or `reload`. Nothing is changed if a task that is named by its ID does not exist. */
static int change_tasks(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    enum kap_status st = KAP_OK;
    json_t *all = NULL;
    const bool disables = strcmp(self->name, "disable") == 0;
    if (n == 0)
        return kap_command_usage_error("Must pass at least one task ID");
    for (size_t i = 0; i < n && st == KAP_OK; i++)
        st = require_task(c, args[i], &err);
    if (st == KAP_OK)
        st = kap_command_list(c, "/tasks", "tasks", args, n, disables ? "&fields=status&fields=script" : "&fields=link",
                              &all, &err);
    if (disables)
        warn_of_lost_pages(c, all, "", json_pack("{s:s}", "status", "disabled"));
    for (size_t i = 0; i < json_array_size(all) && st == KAP_OK; i++) {
        const char *id = json_string_value(json_object_get(json_array_get(all, i), "id"));
        if (id && id[0])
            st = change_task(c, self->name, id, &err);
        if (st == KAP_OK && disables)
            warn_of_forgotten_hosts(json_array_get(all, i));
    }
    json_decref(all);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

/* --- The command `delete` --- */

/* Warns if the pattern matched nothing. As in Kapacitor 1.5.7 this is not an error, so that scripts can delete what may
 * not exist. `topic` is that of a handler. */
static void warn_if_none(struct kap_client *c, const json_t *found, const char *what, const char *topic,
                         const char *pattern)
{
    if (json_array_size(found) > 0)
        return;
    KAP_AUTO_FREE char *kind = kap_asprintf("<%ss>", what);
    fprintf(stderr, "warning: there is no %s \"%s\"\n", what, pattern);
    (void)kap_names_suggest(c, kap_str(kind), topic, pattern);
}

/* Deletes the objects that match the patterns from a paged list. `list_key` and `query` are as for kap_command_list(),
 * and `what` names the kind in messages. */
static enum kap_status delete_paged(struct kap_client *c, const char *path, const char *list_key, char **patterns,
                                    size_t n, const char *query, const char *what, struct kap_error *err)
{
    KAP_AUTO_FREE char *doing = kap_asprintf("deleting %s", what);
    for (size_t i = 0; i < n; i++) {
        json_t *all;
        KAP_TRY(kap_command_list(c, path, list_key, &patterns[i], 1, query, &all, err));
        warn_if_none(c, all, what, "", patterns[i]);
        if (strcmp(list_key, "tasks") == 0)
            warn_of_lost_pages(c, all, "", json_null());
        const enum kap_status st = delete_each(c, path, all, doing, err);
        json_decref(all);
        KAP_TRY(st);
    }
    return KAP_OK;
}

/* Works like delete_paged() for topics and their handlers, which the API lists without pages. */
static enum kap_status delete_unpaged(struct kap_client *c, const char *path, const char *list_key, char **patterns,
                                      size_t n, const char *what, const char *topic, struct kap_error *err)
{
    KAP_AUTO_FREE char *doing = kap_asprintf("deleting %s", what);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf url = { 0 };
        json_t *response = NULL;
        kap_buf_addf(&url, "%s?pattern=", path);
        kap_client_escape(&url, patterns[i]);
        KAP_TRY(kap_client_call_json(c, "GET", url.p, NULL, &response, err));
        warn_if_none(c, json_object_get(response, list_key), what, topic, patterns[i]);
        if (*topic)
            warn_of_lost_pages(c, json_object_get(response, list_key), topic, json_null());
        const enum kap_status st = delete_each(c, path, json_object_get(response, list_key), doing, err);
        json_decref(response);
        KAP_TRY(st);
    }
    return KAP_OK;
}

/* The arguments are a topic and patterns, or one name in the form TOPIC/ID. */
static int delete_handlers(struct kap_client *c, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    struct kap_error err;
    char *slash = n == 1 ? strrchr(args[0], '/') : NULL, *id = slash ? slash + 1 : NULL;
    if (n == 1 && !(id && *id))
        return kap_command_usage_error("Must pass a topic and at least one ID");
    KAP_AUTO_FREE char *topic = slash ? kap_strndup(args[0], (size_t)(slash - args[0])) : kap_strdup(args[0]);
    kap_buf_adds(&path, "/alerts/topics/");
    kap_client_escape(&path, topic);
    kap_buf_adds(&path, "/handlers");
    const enum kap_status st = delete_unpaged(c, path.p, "handlers", id ? &id : args + 1, id ? 1 : n - 1, "handler",
                                              topic, &err);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

static int delete_objects(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    enum kap_status st;
    if (n < 2)
        return kap_command_usage_error("Must pass at least one ID");
    const char *kind = args[0];
    if (strcmp(kind, "tasks") == 0)
        st = delete_paged(c, "/tasks", "tasks", args + 1, n - 1, "&fields=link", "task", &err);
    else if (strcmp(kind, "templates") == 0)
        st = delete_paged(c, "/templates", "templates", args + 1, n - 1, "&fields=link", "template", &err);
    else if (strcmp(kind, "recordings") == 0)
        st = delete_paged(c, "/recordings", "recordings", args + 1, n - 1, "&fields=link", "recording", &err);
    else if (strcmp(kind, "replays") == 0)
        st = delete_paged(c, "/replays", "replays", args + 1, n - 1, "&fields=link", "replay", &err);
    else if (strcmp(kind, "topics") == 0)
        st = delete_unpaged(c, "/alerts/topics", "topics", args + 1, n - 1, "topic", "", &err);
    else if (strcmp(kind, "topic-handlers") == 0)
        return delete_handlers(c, args + 1, n - 1);
    else
        st = kap_fail(&err, KAP_EINVAL,
                      "cannot delete '%s' did you mean 'tasks', 'templates', 'recordings', 'replays', 'topics' or "
                      "'topic-handlers'?",
                      kind);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

const struct kap_command kap_task_commands[] = {
    { "enable", NULL, change_tasks },
    { "disable", NULL, change_tasks },
    { "reload", NULL, change_tasks },
    { "delete", NULL, delete_objects },
    { 0 },
};
