/* The interface between the files of `kapacitor convert`, which translates the configuration of Prometheus Alertmanager
 * (alertmanager.yml) into handler, inhibition and configuration files for `kapacitor apply`. In Alertmanager, a tree of
 * routes selects the receiver of each alert, and a receiver lists the services to notify.
 *
 * The YAML is read into a tree of nodes. To "take" a key is to read its node and mark it as used. All nodes that are
 * still unused at the end are reported, so no setting is lost silently. The report consists of remarks: a "loss" is a
 * setting that could not be converted, and a "note" is only information.
 *
 * Invalid input is an error. Only the first one is kept; the conversion continues with default values, but no file is
 * written. The functions that find or take nodes accept a NULL node, so lookups can be chained. Nodes and strings
 * belong to the conversion's arena, and returned JSON values to the caller. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_CONVERT_H
#define KAP_CMD_KAPACITOR_CONVERT_H

#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"

/* The YAML type of a node. Every scalar except null is NODE_TEXT. */
enum node_kind { NODE_NULL, NODE_TEXT, NODE_LIST, NODE_MAP };

/* A value in alertmanager.yml. */
struct node {
    enum node_kind kind;
    /* The key of the value. An item of a list has the key of the list. */
    const char *key;
    /* The key as it is written in the file, for messages. It differs from `key` in a copy of a global setting. */
    const char *original_key;
    /* The value of a NODE_TEXT, and "" for other kinds. */
    const char *text;
    /* The node's line, and its number in the order of the file. */
    size_t line, position;
    /* The node's first child, and its next sibling. */
    struct node *first, *next;
    /* The converter has handled the node, so it is not reported at the end. */
    bool is_used;
    /* Set in a receiver to which no alert is routed, and in the "global" map. Only unknown keys below such a node are
     * reported, not unsupported ones. */
    bool is_unreached;
};

/* One line of the report: a loss or a note about a line of the file. */
struct remark {
    size_t line;
    bool is_loss;
    const char *text;
};

/* A file that an earlier conversion has written to the output directory. */
struct earlier_file {
    /* Its content, in which references are replaced by their secrets. It is NULL if the file cannot be parsed. */
    json_t *tree;
    /* The `route_key` of a handler, or NULL if the file has none. convert_ids.c then infers it. */
    const char *route_key;
};

/* A handler that is converted, but has no ID and no account yet. It owns its JSON values. */
struct planned_handler {
    json_t *tree;
    /* The configuration section with its account. It is NULL or empty if the handler needs none. */
    json_t *section;
    /* Its service (convert_services.h), or NULL for a `publish` or `oncall` handler. */
    const struct service *service;
    /* Its destination, or else its receiver. */
    const struct node *node;
    /* The name of its receiver, and the name from which its ID is made. */
    const char *receiver, *name;
    /* A hash of the matchers on the path to its route. Changes of other routes do not affect it. */
    const char *route_key;
    /* The handler of the earlier conversion that this one continues, or NULL. */
    const json_t *former;
};

/* A route below the root. The planned handlers from `first` to before `end` are those of it and its children. */
struct converted_route {
    const struct node *node;
    size_t first, end;
};

/* The state of converting one file. */
struct conversion {
    const char *path;
    struct kap_arena *arena;
    /* The top of the configuration, and its "global" map, which may be NULL. */
    struct node *root, *global;
    /* The map of files of the Kubernetes Secret or ConfigMap that contains the configuration, or the template files of
     * Helm values. It is NULL for a plain file. */
    struct node *embedded_files;
    /* The configuration is in Helm values, to which the chart adds its defaults. */
    bool is_from_helm;
    /* The nodes of the receivers and of the time intervals, by name. */
    struct kap_map *receivers, *intervals;
    /* Maps the names of the user's templates to the source text of their definitions. */
    json_t *defines;
    /* The result: maps the relative path of each output file to its content. */
    json_t *files;
    /* Maps the relative paths of the files of an earlier conversion to their struct earlier_file. */
    struct kap_map *earlier;
    /* Maps the relative path of each handler's file to its struct planned_handler, once it has an ID. */
    struct kap_map *handlers_by_path;
    struct planned_handler *handlers;
    size_t nhandlers;
    /* The numbers of nodes and of routes so far. */
    size_t nnodes, nroutes;
    struct converted_route *converted_routes;
    size_t nconverted_routes;
    /* Says for each position of a node whether it is a route that is left out. It has `nomitted` items. */
    const bool *is_omitted;
    size_t nomitted;
    /* Maps each secret that was read from a file to the absolute path of that file. */
    json_t *secret_files;
    /* Maps the path that an ID would have without a number to the highest number that convert_make_id() has given
     * it. */
    json_t *id_numbers;
    struct remark *remarks;
    size_t nremarks;
    /* No files are written (convert_in_memory.h). Secrets are not read, so a stand-in takes the place of each, and
     * `earlier` has the server's handlers. Their options are ignored, because not every user may see them. */
    bool is_in_memory;
    /* The current part is only validated, and yields no files and no remarks. */
    bool is_dry_run;
    /* The first error. Its status is KAP_OK while there is none. */
    struct kap_error error;
};

/* --- Reading nodes and recording results (convert_tree.c) --- */
/* Reads the file at `cv->path` and sets `cv->root`, or records an error. */
void convert_read_file(struct conversion *cv);
/* Records an error about the node `at`, unless there already is one. `at` may be NULL. */
void convert_report_error(struct conversion *cv, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a note about the node `at` to the report, unless `cv->is_dry_run` is set. `at` must not be NULL. */
void convert_note(struct conversion *cv, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a loss at the node `at` to the report, unless `cv->is_dry_run` is set. `at` must not be NULL. */
void convert_report_loss(struct conversion *cv, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns an array with the paths of the files that match the path or glob in the node. A relative path starts at the
 * configuration's folder. If nothing matches, as with a path on another machine, ever shorter endings of the path are
 * tried in that folder, and a match adds a note to the report. */
json_t *convert_find_files(struct conversion *cv, const struct node *path);
/* Returns `name` with '_' for each character that an ID cannot have. The ID of an element of a configuration section
 * (`is_element`) must be ASCII without dots. */
const char *convert_clean_name(struct conversion *cv, const char *name, bool is_element);
/* Turns `name` into a valid ID that no output file in `folder` has yet. `folder` ends with its separator, as
 * "handlers/" and "config/slack@" do. Returns the ID. */
const char *convert_make_id(struct conversion *cv, const char *folder, const char *name);
/* Adds the output file `folder` + `id` + ".yaml" to `cv->files`, and takes ownership of its content `tree`. Nothing is
 * written to disk yet. */
void convert_add_file(struct conversion *cv, const char *folder, const char *id, json_t *tree);

/* Returns the child of `map` with this key, or NULL. Does not mark it as used. */
struct node *node_find(const struct node *map, const char *key);
/* Marks the node as used, and returns it if it has this kind. Returns NULL if it is missing or null. Another kind
 * records an error too. */
struct node *node_use(struct conversion *cv, struct node *n, enum node_kind kind);
/* Finds the child with this key and passes it to node_use(). */
struct node *node_take(struct conversion *cv, struct node *map, const char *key, enum node_kind kind);
/* Takes a list or a map like node_take(), and returns its first child or NULL. */
struct node *node_take_first(struct conversion *cv, struct node *map, const char *key, enum node_kind kind);
/* Takes a scalar and returns its text, or "" if it is missing. */
const char *node_take_text(struct conversion *cv, struct node *map, const char *key);
/* Takes a boolean. Returns `otherwise` if the key is missing or, after recording an error, if its value is invalid. */
bool node_take_bool(struct conversion *cv, struct node *map, const char *key, bool otherwise);
/* Takes a duration and returns it in nanoseconds. Returns `otherwise_ns` if the key is missing or, after recording an
 * error, if its value is invalid or negative. */
int64_t node_take_duration(struct conversion *cv, struct node *map, const char *key, int64_t otherwise_ns);
/* Takes the text of `key`, or reads the file that the key with the suffix "_file" names. Returns "" if neither is set.
 * Returns NULL, after reporting a loss, if the file is missing, unreadable or empty. */
const char *node_take_secret(struct conversion *cv, struct node *map, const char *key);
/* Marks the node and everything below it as used. */
void node_use_all(struct node *n);
/* Adds a deep copy of `from`, marked as unused, to `map` under `key`. The copy hides an existing child with that
 * key. */
void node_add_copy(struct conversion *cv, struct node *map, const char *key, const struct node *from);
/* Returns a JSON string with the duration, such as "5m". */
json_t *convert_duration_to_json(int64_t ns);

/* Reports a loss for each key that was not taken (convert_unused.c). A key that Alertmanager knows is not reported if
 * its value is empty, false or "0s", or if it is below a node with `is_unreached`. */
void convert_report_unused(struct conversion *cv);

/* Converts the route tree into handlers (convert_routes.c). */
void convert_routes(struct conversion *cv);
/* Converts each of the inhibit_rules into an inhibition (convert_routes.c). */
void convert_inhibitions(struct conversion *cv);

/* Validates a named time interval and marks its keys as used (convert_hours.c). */
void convert_check_interval(struct conversion *cv, struct node *interval);
/* Sets "hours" and "zone" of `handler` from the route's time intervals (convert_hours.c). Sets nothing if the route is
 * active at all times, or if it needs more ranges than a handler can have, which is a loss. Returns false if the route
 * is muted at all times. */
bool convert_hours(struct conversion *cv, struct node *route, json_t *handler);

/* What a route passes on to the handlers of its receiver. */
struct route_info {
    const char *match;       /* The match expression that selects the route's alerts, or "" for all alerts. */
    const char *description; /* Describes those alerts in words, for the report. */
    json_t *settings;        /* The fields that each of the handlers gets: grouping, repetition and hours. */
    const char *key;         /* The `route_key` of the handlers. */
    bool is_for_problems;    /* The handlers get the alerts about the server itself, in place of those of a route. */
};

/* Adds a handler for each destination of the receiver, for the alerts of one route (convert_receivers.c). A destination
 * is one item of a list such as slack_configs. One that cannot be converted is reported as a loss. */
void convert_receiver(struct conversion *cv, struct node *receiver, const struct route_info *route);
/* Adds a handler that matches the alerts of the route and sends nothing, so that they do not count as overlooked
 * (convert_receivers.c). */
void convert_drop_alerts(struct conversion *cv, struct node *receiver, const struct route_info *route);
/* Checks the global settings and marks the known ones as used (convert_receivers.c). Call it after all receivers are
 * converted. */
void convert_global(struct conversion *cv);

/* --- Finishing the planned handlers --- */
/* Returns the `route_key` for the expression of the matchers on a route's path (convert_ids.c). */
const char *convert_make_route_key(struct conversion *cv, struct kap_str required);
/* Gives each planned handler its ID, and adds its file (convert_ids.c). */
void convert_name_handlers(struct conversion *cv);
/* Returns whether the handler's account is a workspace, which is one of several named sections (convert_accounts.c). */
bool convert_has_workspace(const struct planned_handler *h);
/* Returns the workspace that a handler of the earlier conversion has used, or NULL (convert_accounts.c). It is
 * borrowed. */
const json_t *convert_find_former_workspace(struct conversion *cv, const json_t *former);
/* Adds the configuration sections of the named handlers, and points each at its account (convert_accounts.c). */
void convert_accounts(struct conversion *cv);
/* Replaces the secrets that came from files by references to these, in all output files (convert_accounts.c). */
void convert_refer_to_secrets(struct conversion *cv);

/* --- Notification templates (convert_texts.c) --- */
/* Reads the user's template files, which the key "templates" lists, into `cv->defines`. */
void convert_read_templates(struct conversion *cv);
/* Returns a JSON string with the template `text`, followed by the definitions of all templates that it calls. Returns
 * NULL, after reporting a loss at `at`, if the template is invalid. With `is_html`, it is validated as an HTML
 * template. */
json_t *convert_text(struct conversion *cv, const struct node *at, const char *text, bool is_html);
/* Works like convert_text() for a call of Alertmanager's default template `name`. Also returns NULL if the user's files
 * override no part of it, so that the handler uses its own default. */
json_t *convert_default_text(struct conversion *cv, const struct node *at, const char *name, bool is_html);
/* Works like convert_text() for the plain-text template in the node, but returns an HTML template: the text is wrapped
 * in <pre>, and '<' and '&' outside of {{ }} actions are escaped. */
json_t *convert_plain_to_html(struct conversion *cv, const struct node *plain);

#endif
