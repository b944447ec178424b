/* The command `kapacitor convert`, which translates an alertmanager.yml of Prometheus Alertmanager into a directory for
 * `kapacitor apply`. It reads and writes local files, and needs no server.
 *
 * This file runs the steps that convert.h declares, writes the resulting files, and prints the report. The YAML is read
 * into a tree of nodes. To "take" a key is to read its node and mark it as used, and keys that stay unused are
 * reported. The report's "remarks" are notes and "losses", which are settings that could not be converted. */
#include "convert/convert.h"

#include "alerts/state/events/event.h"
#include "base/encoding/yaml.h"
#include "base/system/files.h"
#include "cluster/alerts/alerts.h"
#include "commands.h"
#include "config/definitions/references.h"
#include "convert/convert_in_memory.h"
#include "definitions/file_errors.h"
#include "definitions/secrets.h"

#include <dirent.h>
#include <errno.h>
#include <unistd.h>

/* The first line of each output file, by which a later conversion recognizes the files that it may replace. */
#define HEADING "# Written by kapacitor convert."
/* The beginning of the second line of a handler's file, which ends with its `route_key`. */
#define ROUTE_LINE "# The next conversion recognizes the route by this key: "

/* The folders of the output directory. */
static const char *const folders[] = { "handlers", "inhibitions", "config" };

/* The general differences from Alertmanager, which every report lists. */
static const char differences[] =
    "Differences from Alertmanager:\n"
    "  - Default titles are Alertmanager's, but the default texts below them are Kapacitor's.\n"
    "  - Pagers get recoveries during a silence or an inhibition, other handlers after it.\n"
    "  - The default receiver also gets the problems of the server, such as a store that is down.\n"
    "  - Incidents get new keys: close those that Alertmanager has opened by hand.\n"
    "  - match reads an annotation if no label has that name.\n"
    "  - A posted label topic selects that topic, if it has handlers.\n"
    "  - alert_relabel_configs of prometheus.yml do not apply to rule files.\n";

static struct {
    bool force;
} options;

/* --- Converting --- */

/* Adds each item of the top-level list with the key `list` to `into`, under its name. A missing or repeated name is an
 * error. */
static void index_by_name(struct conversion *cv, const char *list, struct kap_map *into)
{
    for (struct node *n = node_take_first(cv, cv->root, list, NODE_LIST); n; n = n->next) {
        const char *name = node_take_text(cv, node_use(cv, n, NODE_MAP), "name");
        if (!*name)
            convert_report_error(cv, n, "the name is missing; a name like null needs quotes");
        else if (kap_map_put(into, kap_str(name), n))
            convert_report_error(cv, n, "the name \"%s\" is used twice", name);
    }
}

/* Validates all receivers and time intervals without converting them. Alertmanager too validates those that no route
 * uses. */
static void validate_named_items(struct conversion *cv)
{
    const struct route_info no_route = { "", "" };
    void *n;
    cv->is_dry_run = true;
    for (size_t i = 0; kap_map_next(cv->receivers, &i, NULL, &n);)
        convert_receiver(cv, n, &no_route);
    for (size_t i = 0; kap_map_next(cv->intervals, &i, NULL, &n);)
        convert_check_interval(cv, n);
    cv->is_dry_run = false;
}

/* Returns the first text below the node that names the alert which always fires to show that Prometheus works, or
 * NULL. */
static const struct node *find_watchdog(const struct node *n)
{
    const struct node *found = strstr(n->text, "Watchdog") || strstr(n->text, "DeadMansSwitch") ? n : NULL;
    for (const struct node *child = n->first; child && !found; child = child->next)
        found = find_watchdog(child);
    return found;
}

/* Only a user may declare a heartbeat, so the report merely proposes one. */
static void propose_heartbeat(struct conversion *cv)
{
    const struct node *route = node_find(cv->root, "route"), *watchdog = route ? find_watchdog(route) : NULL;
    if (watchdog)
        convert_note(cv, watchdog,
                     "to be paged when Prometheus stops, add heartbeats/prometheus.yaml with "
                     "{interval: 5m, topic: kapacitor, match: alertname=%s}",
                     strstr(watchdog->text, "Watchdog") ? "Watchdog" : "DeadMansSwitch");
}

/* Runs the whole conversion in memory. The output files and the remarks are then in `cv`. */
static enum kap_status convert_file(struct conversion *cv)
{
    struct kap_str name;
    void *receiver;
    convert_read_file(cv);
    KAP_TRY(cv->error.status);
    cv->global = node_take(cv, cv->root, "global", NODE_MAP);
    index_by_name(cv, "receivers", cv->receivers);
    index_by_name(cv, "mute_time_intervals", cv->intervals);
    index_by_name(cv, "time_intervals", cv->intervals);
    convert_read_templates(cv);
    validate_named_items(cv);
    convert_routes(cv);
    convert_name_handlers(cv);
    convert_accounts(cv);
    convert_refer_to_secrets(cv);
    convert_inhibitions(cv);
    convert_global(cv);
    propose_heartbeat(cv);
    for (size_t i = 0; kap_map_next(cv->receivers, &i, &name, &receiver);)
        if (((struct node *)receiver)->is_unreached)
            convert_note(cv, receiver, "no route sends alerts to %.*s, so it is left out", KAP_STR_ARG(name));
    convert_report_unused(cv);
    return cv->error.status;
}

/* --- Writing the files --- */

/* Parses the text of an earlier file. Errors are ignored, as the file is only compared and then replaced. */
static struct earlier_file *parse_earlier_file(struct conversion *cv, const char *path, struct kap_str text)
{
    struct earlier_file *file = KAP_ARENA_NEW(cv->arena, struct earlier_file);
    const char *line = strstr(text.p, "\n" ROUTE_LINE), *key = line ? line + strlen("\n" ROUTE_LINE) : NULL;
    struct kap_error ignored;
    json_t *tree = NULL;
    if (key)
        file->route_key = kap_arena_str(cv->arena, kap_strn(key, strcspn(key, " \r\n"))).p;
    if (kap_yaml_read(text, NULL, &tree, &ignored) != KAP_OK)
        return file;
    (void)kap_references_resolve(tree, path, &ignored);
    file->tree = tree;
    return file;
}

/* Adds the files that an earlier conversion wrote to the folder `name` to `cv->earlier`. They must be replaced or
 * removed, because a leftover handler would send alerts twice. */
static void read_earlier_files(struct conversion *cv, const char *dir, const char *name)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, name);
    DIR *d = opendir(folder);
    if (!d)
        return;
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, e->d_name);
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_error ignored;
        if (kap_str_has_extension(kap_str(path), ".yaml") && kap_program_read_file(path, &text, &ignored) == KAP_OK &&
            kap_str_has_prefix(kap_buf_str(&text), KAP_STR(HEADING)))
            (void)kap_map_put(cv->earlier, kap_str(path + strlen(dir) + 1),
                              parse_earlier_file(cv, path, kap_buf_str(&text)));
    }
    closedir(d);
}

/* Fails if an output file would overwrite a file that `convert` did not write, or if there are earlier files and
 * -force is not given. */
static enum kap_status check_paths(struct conversion *cv, const char *dir, struct kap_error *err)
{
    for (void *it = json_object_iter(cv->files); it; it = json_object_iter_next(cv->files, it)) {
        const char *path = kap_arena_printf(cv->arena, "%s/%s", dir, json_object_iter_key(it));
        if (access(path, F_OK) == 0 && !kap_map_get(cv->earlier, kap_str(json_object_iter_key(it))))
            return kap_fail(err, KAP_EEXIST, "%s exists, and convert has not written it: move it away", path);
    }
    if (kap_map_len(cv->earlier) && !options.force)
        return kap_fail(err, KAP_EEXIST, "%s has files of an earlier conversion: -force replaces them", dir);
    return KAP_OK;
}

/* Writes the output files and their secrets below `dir`, and removes the remaining files of an earlier conversion. */
static enum kap_status write_files(struct conversion *cv, const char *dir, struct kap_error *err)
{
    struct kap_str name;
    KAP_TRY(check_paths(cv, dir, err));
    for (size_t i = 0; i < KAP_COUNT(folders); i++)
        KAP_TRY(kap_make_folder(kap_arena_printf(cv->arena, "%s/%s", dir, folders[i]), 0700, err));
    KAP_TRY(secrets_move_out(dir, cv->files, err));
    for (void *it = json_object_iter(cv->files); it; it = json_object_iter_next(cv->files, it)) {
        const char *path = kap_arena_printf(cv->arena, "%s/%s", dir, json_object_iter_key(it));
        const struct planned_handler *h = kap_map_get(cv->handlers_by_path, kap_str(json_object_iter_key(it)));
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_buf_adds(&text, HEADING "\n");
        if (h)
            kap_buf_addf(&text, ROUTE_LINE "%s\n", h->route_key);
        KAP_TRY(kap_yaml_write(json_object_iter_value(it), &text, err));
        KAP_TRY(kap_file_replace(path, kap_buf_str(&text), err));
    }
    for (size_t i = 0; kap_map_next(cv->earlier, &i, &name, NULL);) {
        const char *path = kap_arena_printf(cv->arena, "%s/%.*s", dir, KAP_STR_ARG(name));
        if (!json_object_getn(cv->files, name.p, name.n) && remove(path) != 0)
            return kap_fail(err, KAP_EIO, "cannot remove %s: %s", path, strerror(errno));
    }
    return KAP_OK;
}

/* --- Reporting --- */

static int compare_remarks(const void *a, const void *b)
{
    const struct remark *x = a, *y = b;
    return x->line != y->line ? (x->line > y->line) - (x->line < y->line) : strcmp(x->text, y->text);
}

/* Sorts the remarks by their lines, and removes duplicates. These arise because a receiver is converted once for each
 * of its routes. */
static void sort_remarks(struct conversion *cv)
{
    size_t n = 0;
    if (cv->nremarks)
        qsort(cv->remarks, cv->nremarks, sizeof *cv->remarks, compare_remarks);
    for (size_t i = 0; i < cv->nremarks; i++)
        if (n == 0 || compare_remarks(&cv->remarks[n - 1], &cv->remarks[i]) != 0)
            cv->remarks[n++] = cv->remarks[i];
    cv->nremarks = n;
}

/* Prints the remarks, and returns the exit code, which is KAP_EXIT_FAILED if there are losses. */
static int print_report(struct conversion *cv, const char *dir)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    size_t losses = 0;
    sort_remarks(cv);
    for (size_t i = 0; i < cv->nremarks; i++) {
        const struct remark *r = &cv->remarks[i];
        losses += r->is_loss;
        kap_buf_addf(&out, "%s %s:%zu %s\n", r->is_loss ? "!" : "note:", cv->path, r->line, r->text);
    }
    kap_buf_addf(&out, "%s%zu files written to %s, %zu %s\n", differences, json_object_size(cv->files), dir, losses,
                 losses == 1 ? "loss" : "losses");
    const int code = kap_command_print(&out);
    return losses ? KAP_EXIT_FAILED : code;
}

static struct conversion make_conversion(const char *path, struct kap_arena *arena)
{
    return (struct conversion){ path,
                                arena,
                                .receivers = kap_map_new(),
                                .intervals = kap_map_new(),
                                .defines = json_object(),
                                .files = json_object(),
                                .earlier = kap_map_new(),
                                .handlers_by_path = kap_map_new(),
                                .secret_files = json_object(),
                                .id_numbers = json_object() };
}

static void release_conversion(struct conversion *cv)
{
    void *file;
    for (size_t i = 0; i < cv->nhandlers; i++) {
        json_decref(cv->handlers[i].tree);
        json_decref(cv->handlers[i].section);
    }
    for (size_t i = 0; kap_map_next(cv->earlier, &i, NULL, &file);)
        json_decref(((struct earlier_file *)file)->tree);
    json_decref(cv->id_numbers);
    json_decref(cv->secret_files);
    json_decref(cv->files);
    json_decref(cv->defines);
    kap_map_free(cv->handlers_by_path);
    kap_map_free(cv->earlier);
    kap_map_free(cv->intervals);
    kap_map_free(cv->receivers);
}

bool convert_has_written_to(const char *dir)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct conversion cv = make_conversion("", arena);
    read_earlier_files(&cv, dir, "handlers");
    const bool has_files = kap_map_len(cv.earlier) > 0;
    release_conversion(&cv);
    return has_files;
}

/* Returns a conversion whose earlier files are the server's handlers in the array `present`. */
static struct conversion make_conversion_in_memory(const char *path, const json_t *present, struct kap_arena *arena)
{
    struct conversion cv = make_conversion(path, arena);
    cv.is_in_memory = true;
    for (size_t i = 0; i < json_array_size(present); i++) {
        json_t *handler = json_array_get(present, i);
        const char *topic = kap_json_get_cstr(handler, "topic");
        const struct kap_str name = kap_str(
            kap_arena_printf(arena, "handlers/%s.yaml", kap_json_get_cstr(handler, "id")));
        if ((strcmp(topic, KAP_POSTED_TOPIC) != 0 && strcmp(topic, KAP_TASK_ALERTS_TOPIC) != 0) ||
            kap_map_get(cv.earlier, name))
            continue;
        struct earlier_file *file = KAP_ARENA_NEW(arena, struct earlier_file);
        file->tree = json_incref(handler);
        (void)kap_map_put(cv.earlier, name, file);
    }
    return cv;
}

/* Returns whether the route has handlers, and the server has none of them. */
static bool is_new_route(const struct conversion *cv, const struct converted_route *route)
{
    for (size_t i = route->first; i < route->end; i++)
        if (cv->handlers[i].former)
            return false;
    return route->end > route->first;
}

/* Converts the file of a finished conversion again, without its new routes. Returns the files, or NULL if no route is
 * new. */
static json_t *convert_without_new_routes(const struct conversion *whole, const json_t *present)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    bool *is_new = KAP_ARENA_ARRAY(arena, bool, whole->nnodes), has_new = false;
    for (size_t i = 0; i < whole->nconverted_routes; i++) {
        const struct converted_route *route = &whole->converted_routes[i];
        is_new[route->node->position] = is_new_route(whole, route);
        has_new |= is_new[route->node->position];
    }
    if (!has_new)
        return NULL;
    struct conversion cv = make_conversion_in_memory(whole->path, present, arena);
    cv.is_omitted = is_new;
    cv.nomitted = whole->nnodes;
    json_t *files = convert_file(&cv) == KAP_OK ? json_incref(cv.files) : NULL;
    release_conversion(&cv);
    return files;
}

enum kap_status convert_in_memory(const char *path, const json_t *present, json_t **ret_files,
                                  json_t **ret_without_new_routes, json_t *losses, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct conversion cv = make_conversion_in_memory(path, present, arena);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    (void)kap_program_read_file(path, &text, err); /* The conversion reports a failure. */
    const enum kap_status st = convert_file(&cv);
    sort_remarks(&cv);
    for (size_t i = 0; st == KAP_OK && i < cv.nremarks; i++)
        if (cv.remarks[i].is_loss && !file_errors_is_accepted(kap_buf_str(&text), cv.remarks[i].line))
            json_array_append_new(losses, json_pack("{s:s, s:s}", "place",
                                                    kap_arena_printf(arena, "%s:%zu", path, cv.remarks[i].line),
                                                    "message", cv.remarks[i].text));
    if (st == KAP_OK)
        *ret_files = json_incref(cv.files);
    else
        *err = cv.error;
    if (st == KAP_OK && ret_without_new_routes)
        *ret_without_new_routes = convert_without_new_routes(&cv, present);
    release_conversion(&cv);
    return st;
}

static int run_convert(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n != 2 || !*args[1])
        return kap_command_usage_error("Must provide a file and a directory.");
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct conversion cv = make_conversion(args[0], arena);
    int code = KAP_EXIT_USAGE;
    for (size_t i = 0; i < KAP_COUNT(folders); i++)
        read_earlier_files(&cv, args[1], folders[i]);
    if (convert_file(&cv) == KAP_OK && write_files(&cv, args[1], &cv.error) == KAP_OK)
        code = print_report(&cv, args[1]);
    else
        (void)kap_program_report_error(&cv.error);
    release_conversion(&cv);
    return code;
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_BOOL, "force", &options.force, "Replace or remove the files that an earlier conversion has written." },
    { 0 },
};

const struct kap_command kap_convert_commands[] = {
    { "convert", flags, run_convert },
    { 0 },
};
