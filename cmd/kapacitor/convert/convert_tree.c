/* The base of `kapacitor convert`, which translates the configuration of Prometheus Alertmanager. convert.h declares
 * the exported functions.
 *
 * convert_read_file() reads alertmanager.yml into a tree of nodes, one for each YAML value. The node_take functions
 * return the value of a key and mark its node as used; nodes that stay unused are reported at the end. The other
 * functions find the files that the configuration names, collect the output files in memory, and record the first error
 * and the "remarks" for the report. A remark is a note, or a "loss": a setting that could not be converted. */
#include "convert/convert.h"

#include "base/encoding/base64.h"
#include "base/encoding/gzip.h"
#include "base/encoding/yaml.h"
#include "base/time/duration.h"
#include "base/time/prom_duration.h"
#include "client/program.h"
#include "config/definitions/definitions.h"

#include <glob.h>
#include <limits.h>
#include <unistd.h>

/* The longest name from which an ID is made. IDs become part of file names, which have at most 255 bytes. */
enum { MAX_ID_BYTES = 120 };
/* The largest size of a compressed file in a Secret after unpacking. */
enum { MAX_UNPACKED_BYTES = 16 << 20 };

/* --- Errors and remarks --- */

void convert_report_error(struct conversion *cv, const struct node *at, const char *fmt, ...)
{
    va_list args;
    if (cv->error.status != KAP_OK)
        return;
    va_start(args, fmt);
    (void)kap_vfail(&cv->error, KAP_EINVAL, fmt, args);
    va_end(args);
    if (at && *at->original_key)
        (void)kap_wrap(&cv->error, "%s", at->original_key);
    (void)kap_wrap(&cv->error, "%s:%zu", cv->path, at ? at->line : 1);
}

__attribute__((format(printf, 4, 0))) static void add_remark(struct conversion *cv, const struct node *at, bool is_loss,
                                                             const char *fmt, va_list args)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (cv->is_dry_run)
        return;
    kap_buf_addf(&text, "%s%s", at->original_key, *at->original_key ? ": " : "");
    kap_buf_vaddf(&text, fmt, args);
    cv->remarks = KAP_ARENA_GROW(cv->arena, cv->remarks, cv->nremarks);
    cv->remarks[cv->nremarks++] = (struct remark){ at->line, is_loss, kap_arena_strdup(cv->arena, text.p) };
}

void convert_note(struct conversion *cv, const struct node *at, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    add_remark(cv, at, false, fmt, args);
    va_end(args);
}

void convert_report_loss(struct conversion *cv, const struct node *at, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    add_remark(cv, at, true, fmt, args);
    va_end(args);
}

/* --- Nodes --- */

struct node *node_find(const struct node *map, const char *key)
{
    struct node *n = map && map->kind == NODE_MAP ? map->first : NULL;
    while (n && strcmp(n->key, key) != 0)
        n = n->next;
    return n;
}

struct node *node_use(struct conversion *cv, struct node *n, enum node_kind kind)
{
    static const char *const names[] = { "empty", "a single value", "a list", "a mapping of keys to values" };
    if (!n)
        return NULL;
    n->is_used = true;
    if (n->kind != kind && n->kind != NODE_NULL)
        convert_report_error(cv, n, "expected %s, found %s", names[kind], names[n->kind]);
    return n->kind == kind ? n : NULL;
}

struct node *node_take(struct conversion *cv, struct node *map, const char *key, enum node_kind kind)
{
    return node_use(cv, node_find(map, key), kind);
}

struct node *node_take_first(struct conversion *cv, struct node *map, const char *key, enum node_kind kind)
{
    const struct node *n = node_take(cv, map, key, kind);
    return n ? n->first : NULL;
}

const char *node_take_text(struct conversion *cv, struct node *map, const char *key)
{
    const struct node *n = node_take(cv, map, key, NODE_TEXT);
    return n ? n->text : "";
}

bool node_take_bool(struct conversion *cv, struct node *map, const char *key, bool otherwise)
{
    static const char *const words[] = { "false", "true", "no", "yes", "off", "on", "n", "y" };
    const struct node *n = node_take(cv, map, key, NODE_TEXT);
    for (size_t i = 0; n && i < KAP_COUNT(words); i++)
        if (kap_str_is_nocase(kap_str(n->text), words[i]))
            return i % 2 == 1;
    if (n)
        convert_report_error(cv, n, "must be true or false, not \"%s\"", n->text);
    return otherwise;
}

/* Returns the duration under `key`, or `otherwise_ns` if it is missing or invalid. Both the syntax of Prometheus and
 * that of Go are accepted, because Alertmanager's timeouts have the latter. */
int64_t node_take_duration(struct conversion *cv, struct node *map, const char *key, int64_t otherwise_ns)
{
    const struct node *n = node_take(cv, map, key, NODE_TEXT);
    int64_t ns;
    if (!n)
        return otherwise_ns;
    if ((kap_duration_parse_prometheus(kap_str(n->text), &ns, NULL) == KAP_OK ||
         kap_duration_parse_go(kap_str(n->text), &ns, NULL) == KAP_OK) &&
        ns >= 0)
        return ns;
    convert_report_error(cv, n, "\"%s\" is no duration, such as 30s or 1h30m", n->text);
    return otherwise_ns;
}

json_t *convert_duration_to_json(int64_t ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_duration_format_influx(&text, ns);
    return json_string(text.p);
}

void node_use_all(struct node *n)
{
    if (!n)
        return;
    n->is_used = true;
    for (struct node *child = n->first; child; child = child->next)
        node_use_all(child);
}

/* Returns a deep copy of the node, in which nothing is marked as used. */
static struct node *copy_node(struct conversion *cv, const struct node *from)
{
    struct node *n = KAP_ARENA_NEW(cv->arena, struct node), **end = &n->first;
    *n = (struct node){ from->kind, from->key, from->original_key, from->text, from->line };
    for (const struct node *child = from->first; child; child = child->next, end = &(*end)->next)
        *end = copy_node(cv, child);
    return n;
}

void node_add_copy(struct conversion *cv, struct node *map, const char *key, const struct node *from)
{
    struct node *n = copy_node(cv, from);
    node_use_all(node_find(map, key));
    n->key = key;
    n->next = map->first;
    map->first = n;
}

/* --- Reading the configuration --- */

/* Builds the nodes for the parsed YAML value `v`. `lines` has the line numbers of the values. Each use of a YAML anchor
 * gets its own nodes, because one service may take a key that another one does not support. */
static struct node *make_node(struct conversion *cv, const struct kap_map *lines, json_t *v, const char *key,
                              size_t line)
{
    struct node *n = KAP_ARENA_NEW(cv->arena, struct node), **end = &n->first;
    n->kind = json_is_object(v) ? NODE_MAP : json_is_array(v) ? NODE_LIST : json_is_string(v) ? NODE_TEXT : NODE_NULL;
    n->key = n->original_key = kap_arena_strdup(cv->arena, key);
    n->text = kap_arena_str(cv->arena, kap_json_text(v)).p;
    n->line = line;
    n->position = cv->nnodes++;
    if (strlen(n->text) != json_string_length(v))
        convert_report_error(cv, n, "it has a null character");
    for (void *it = json_object_iter(v); it; it = json_object_iter_next(v, it), end = &(*end)->next) {
        const char *name = json_object_iter_key(it);
        *end = make_node(cv, lines, json_object_iter_value(it), name, kap_yaml_find_line(lines, v, name));
    }
    for (size_t i = 0; i < json_array_size(v); i++, end = &(*end)->next) {
        const size_t own = kap_yaml_find_line(lines, json_array_get(v, i), NULL);
        *end = make_node(cv, lines, json_array_get(v, i), key, own ? own : line);
    }
    return n;
}

/* Parses YAML text and returns its first document, whose siblings are the other documents. Returns NULL if there is
 * none or the text is invalid. */
static struct node *read_documents(struct conversion *cv, struct kap_str text)
{
    struct kap_map *lines;
    struct kap_error err;
    json_t *documents;
    if (kap_yaml_read_located(text, &documents, &lines, &err) != KAP_OK) {
        (void)kap_yaml_name_file(&err, cv->path);
        cv->error = err;
        return NULL;
    }
    const struct node *all = make_node(cv, lines, documents, "", 1);
    json_decref(documents);
    kap_map_free(lines);
    return all->first;
}

/* Decodes the base64 text of each file in a Kubernetes Secret. The Prometheus operator also compresses the
 * configuration. */
static void decode_secret(struct conversion *cv, const struct node *data)
{
    for (struct node *file = data->first; file; file = file->next) {
        KAP_AUTO_BUF struct kap_buf text = { 0 }, unpacked = { 0 };
        const bool is_packed = kap_str_has_extension(kap_str(file->key), ".gz");
        if (!kap_base64_decode(&text, kap_str_trim(kap_str(file->text))))
            convert_report_error(cv, file, "the data of a Secret must be in base64");
        else if (is_packed && !kap_gunzip(kap_buf_str(&text), MAX_UNPACKED_BYTES, &unpacked))
            convert_report_error(cv, file, "it is no gzip file, or has more than %d MiB", MAX_UNPACKED_BYTES >> 20);
        file->text = kap_arena_str(cv->arena, kap_buf_str(is_packed ? &unpacked : &text)).p;
    }
}

/* Parses a configuration that is the text of a node, and returns its first document or NULL. Empty lines are put in
 * front of it, so that its line numbers continue from the line of its key in the outer file. They must not make the
 * text too large. */
static struct node *read_text_node(struct conversion *cv, const struct node *file)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str own = kap_str(file->text + kap_utf8_bom_length(kap_str(file->text)));
    while (text.n < file->line && text.n + own.n < (size_t)KAP_YAML_BYTES)
        kap_buf_addc(&text, '\n');
    kap_buf_add(&text, own);
    return cv->error.status == KAP_OK ? read_documents(cv, kap_buf_str(&text)) : NULL;
}

static const char *get_kind(const struct node *document)
{
    const struct node *kind = node_find(document, "kind");
    return kind ? kind->text : "";
}

/* Parses the configuration inside a Kubernetes Secret or ConfigMap. Returns its first document, or NULL if there is
 * none. */
static struct node *read_embedded(struct conversion *cv, const struct node *document)
{
    static const char *const names[] = { "alertmanager.yaml", "alertmanager.yml", "alertmanager.yaml.gz",
                                         "config.yml" };
    struct node *data = node_find(document, node_find(document, "stringData") ? "stringData" : "data");
    const struct node *file = NULL;
    for (size_t i = 0; !file && i < KAP_COUNT(names); i++)
        file = node_find(data, names[i]);
    if (!file || !data)
        return NULL;
    if (strcmp(get_kind(document), "Secret") == 0 && strcmp(data->key, "data") == 0)
        decode_secret(cv, data);
    cv->embedded_files = data;
    return read_text_node(cv, file);
}

/* How to get the complete configuration of a site on Kubernetes. */
#define GENERATED_SECRET \
    "convert the Secret that the operator generates: kubectl get secret alertmanager-NAME-generated -o yaml"

/* Returns the configuration in the Helm values of Alertmanager itself, or NULL if they have none. */
static struct node *read_chart_values(struct conversion *cv, struct node *values)
{
    struct node *config = node_find(values, "stringConfig");
    if (!config || !*config->text)
        config = node_find(values, node_find(values, "config") ? "config" : "alertmanager.yml");
    if (config && node_take_bool(cv, values, "tplConfig", false))
        convert_report_error(cv, config, "Helm has to expand it first; " GENERATED_SECRET);
    if (config && config->kind == NODE_TEXT)
        config = read_text_node(cv, config);
    if (!node_find(config, "route"))
        return NULL;
    cv->embedded_files = node_find(values, node_find(values, "templateFiles") ? "templateFiles" : "templates");
    cv->is_from_helm = true;
    node_use_all(node_find(config, "enabled"));
    convert_note(cv, config,
                 "the defaults of the chart, such as its inhibit_rules, are not in these values; to have "
                 "them, " GENERATED_SECRET);
    return config;
}

/* Searches Helm values for the configuration. They may be nested in those of a parent chart, or in a resource such as
 * a HelmRelease. Returns NULL if there is none. */
static struct node *find_helm_config(struct conversion *cv, struct node *values)
{
    const bool is_own = kap_str_has_prefix(kap_str(values->key), KAP_STR("alertmanager")) ||
                        node_find(node_find(values, "config"), "receivers");
    struct node *config = is_own ? read_chart_values(cv, values) : NULL;
    for (struct node *child = values->first; child && !config; child = child->next)
        config = find_helm_config(cv, child);
    return config;
}

/* Returns the configuration that a document is or has as Helm values, or NULL. */
static struct node *find_config(struct conversion *cv, struct node *document)
{
    /* The chart of Alertmanager has a key "route" of its own, for the Gateway API. */
    if (node_find(document, "route") && !node_find(node_find(document, "config"), "route"))
        return document;
    return find_helm_config(cv, document);
}

/* Sets `cv->root` to the first configuration, which may be inside a Kubernetes resource, and reports the documents that
 * are left out. */
static void choose_document(struct conversion *cv, struct node *first)
{
    for (struct node *document = first; document; document = document->next) {
        const struct node *items = *get_kind(document) ? node_find(document, "items") : NULL;
        struct node *config = cv->root ? NULL : find_config(cv, document);
        if (config)
            cv->root = config;
        else if (cv->root && (cv->embedded_files || cv->is_from_helm) && *get_kind(document))
            convert_note(cv, document, "this resource is not read");
        else if (cv->root || !*get_kind(document))
            convert_report_loss(cv, document, "this document is left out: a configuration is one document");
        else
            choose_document(cv, items ? items->first : read_embedded(cv, document));
    }
}

/* Explains each AlertmanagerConfig among the documents. It is an error if there is no configuration beside it. */
static void report_partial_configs(struct conversion *cv, const struct node *first)
{
    static const char message[] =
        "an AlertmanagerConfig is only a part of a configuration, and lacks its secrets; " GENERATED_SECRET;
    for (const struct node *document = first; document; document = document->next) {
        const struct node *items = node_find(document, "items");
        if (items)
            report_partial_configs(cv, items->first);
        if (!kap_str_has_suffix(kap_str(get_kind(document)), KAP_STR("AlertmanagerConfig")))
            continue;
        if (cv->root)
            convert_note(cv, document, "%s", message);
        else
            convert_report_error(cv, document, "%s", message);
    }
}

void convert_read_file(struct conversion *cv)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (kap_program_read_file(cv->path, &text, &cv->error) != KAP_OK)
        return;
    struct node *first = read_documents(cv, kap_buf_str(&text));
    choose_document(cv, first);
    report_partial_configs(cv, first);
    if (!cv->root && node_find(first, "alertmanager"))
        convert_report_error(cv, first, "these Helm values have no alertmanager.config.route; " GENERATED_SECRET);
    if (!cv->root && (node_find(first, "groups") || node_find(node_find(first, "spec"), "groups")))
        convert_report_error(cv, first, "it has rules, and no key \"route\"; copy rule files to DIR/rules as they are");
    if (!node_use(cv, cv->root, NODE_MAP))
        convert_report_error(cv, first, "it has no key \"route\", so it is not an Alertmanager configuration");
}

/* --- Files that the configuration names --- */

/* Appends the files that match a glob to `paths`. A relative pattern starts at the configuration's folder. */
static void add_matches(const struct conversion *cv, const char *pattern, json_t *paths)
{
    const char *slash = strrchr(cv->path, '/');
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    glob_t found;
    for (const char *c = cv->path; *pattern != '/' && slash && c <= slash; c++)
        kap_buf_addf(&whole, "%s%c", strchr("*?[\\", *c) ? "\\" : "", *c);
    kap_buf_adds(&whole, pattern);
    if (glob(whole.p, GLOB_MARK, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (!kap_str_has_suffix(kap_str(found.gl_pathv[i]), KAP_STR("/")))
            json_array_append_new(paths, json_string_nocheck(found.gl_pathv[i]));
    globfree(&found);
}

json_t *convert_find_files(struct conversion *cv, const struct node *path)
{
    json_t *paths = json_array();
    add_matches(cv, path->text, paths);
    for (const char *rest = path->text;
         !json_array_size(paths) && (rest = strpbrk(rest, "/\\")) && strcmp(++rest, "*") != 0;) {
        add_matches(cv, rest, paths);
        if (json_array_size(paths))
            convert_note(cv, path, "%s is not there, so %s beside this file is read", path->text, rest);
    }
    return paths;
}

/* Records the file from which a secret was read. Symbolic links stay in its path, because Kubernetes points them at a
 * new file when the secret changes. */
static void note_secret_file(struct conversion *cv, struct kap_str secret, const char *path)
{
    char folder[PATH_MAX];
    const bool is_relative = *path != '/' && getcwd(folder, sizeof folder);
    json_object_setn_new(cv->secret_files, secret.p, secret.n,
                         is_relative ? json_sprintf("%s/%s", folder, path) : json_string(path));
}

/* Returns the trimmed content of the file that the node names, or NULL after reporting a loss. */
static const char *read_named_file(struct conversion *cv, const struct node *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    json_t *found = convert_find_files(cv, path);
    const char *first = json_string_value(json_array_get(found, 0));
    enum kap_status st = first ? kap_program_read_file(first, &text, &err)
                               : kap_fail(&err, KAP_ENOTFOUND, "there is no file %s", path->text);
    const struct kap_str value = kap_str_trim(kap_buf_str(&text));
    if (st == KAP_OK && value.n == 0)
        st = kap_fail(&err, KAP_EINVAL, "%s is empty", first);
    if (st == KAP_OK && first)
        note_secret_file(cv, value, first);
    json_decref(found);
    if (st == KAP_OK)
        return kap_arena_str(cv->arena, value).p;
    convert_report_loss(cv, path, "%s; put it beside this file, and convert again", err.msg);
    return NULL;
}

/* Returns a stand-in for the secret in the file that the node names, which passes for a URL too. It notes the path for
 * the reference that replaces it, although the file may be missing on this machine. */
static const char *make_stand_in(struct conversion *cv, const struct node *path)
{
    json_auto_t *found = convert_find_files(cv, path);
    const char *first = json_string_value(json_array_get(found, 0));
    const char *text = kap_arena_printf(cv->arena, "https://secret.invalid/%016llx",
                                        (unsigned long long)kap_str_hash(kap_str(path->text)));
    if (first)
        note_secret_file(cv, kap_str(text), first);
    else
        json_object_set_new(cv->secret_files, text, json_string(path->text));
    return text;
}

const char *node_take_secret(struct conversion *cv, struct node *map, const char *key)
{
    const char *text = node_take_text(cv, map, key);
    const struct node *path = node_take(cv, map, kap_arena_printf(cv->arena, "%s_file", key), NODE_TEXT);
    if (!path || !*path->text)
        return text;
    if (*text)
        convert_report_error(cv, path, "only one of it and %s can be set", key);
    return cv->is_in_memory ? make_stand_in(cv, path) : read_named_file(cv, path);
}

/* --- Output files --- */

const char *convert_clean_name(struct conversion *cv, const char *name, bool is_element)
{
    KAP_AUTO_BUF struct kap_buf stem = { 0 };
    const struct kap_str cut = kap_utf8_cut(kap_str(name), MAX_ID_BYTES);
    for (size_t at = 0, n; at < cut.n; at += n) {
        uint32_t rune = 0;
        n = kap_utf8_decode(cut.p + at, cut.n - at, &rune);
        n = KAP_MAX(n, 1);
        const struct kap_str one = kap_strn(cut.p + at, n);
        const bool fits = rune == '.' ? at && !is_element : n == 1 || !is_element;
        kap_buf_add(&stem, fits && kap_id_valid(one) ? one : KAP_STR("_"));
    }
    return kap_arena_str(cv->arena, kap_buf_str(&stem)).p;
}

const char *convert_make_id(struct conversion *cv, const char *folder, const char *name)
{
    const bool is_element = strchr(folder, '@') != NULL;
    const char *stem = convert_clean_name(cv, name, is_element), *id = stem;
    const char *key = kap_arena_printf(cv->arena, "%s%s", folder, stem);
    long long number = KAP_MAX(json_integer_value(json_object_get(cv->id_numbers, key)), 1);
    while (json_object_get(cv->files, kap_arena_printf(cv->arena, "%s%s.yaml", folder, id)))
        id = kap_arena_printf(cv->arena, "%s%c%lld", stem, is_element ? '-' : '.', ++number);
    json_object_set_new(cv->id_numbers, key, json_integer(number));
    return id;
}

void convert_add_file(struct conversion *cv, const char *folder, const char *id, json_t *tree)
{
    json_object_set_new(cv->files, kap_arena_printf(cv->arena, "%s%s.yaml", folder, id), tree);
}
