/* What the files of `convert` share.
 *
 * alertmanager.yml becomes a tree of nodes. Taking a node marks it as used, and all other nodes are reported at the end, so no
 * key can be lost silently. The first mistake is kept in the conversion; the getters then return defaults, and nothing is written.
 * Every function that reads a node accepts NULL for it. Ownership: nodes and texts are in the conversion's arena. */
#ifndef KAP_CMD_KAPACITOR_CONVERT_H
#define KAP_CMD_KAPACITOR_CONVERT_H

#include "base/arena.h"
#include "base/json_member.h"
#include "base/map.h"
#include "base/mem.h"

enum node_kind { NODE_NULL, NODE_TEXT, NODE_LIST, NODE_MAP };

struct node {
    enum node_kind kind;
    const char *key;          /* An item of a list has the key of the list. */
    const char *original_key; /* the key as it is written, which differs for a copy of a global setting */
    const char *text;         /* "" unless it is a text */
    size_t line;
    struct node *first, *next; /* its members or items, and its sibling */
    bool is_used;
    bool is_unreached; /* No alert gets here, so only unknown keys below it are reported. */
};

struct remark {
    size_t line;
    bool is_loss;
    const char *text;
};

struct conversion {
    const char *path;
    struct kap_arena *arena;
    struct node *root, *global;
    struct node *embedded_files; /* the files of a Secret or ConfigMap; NULL: the configuration is a file of its own */
    struct kap_map *receivers, *intervals; /* their nodes by name */
    json_t *defines;                       /* the sources of the site's templates by name */
    json_t *files;                         /* the result: trees by their paths */
    struct remark *remarks;
    size_t nremarks;
    bool is_dry_run; /* An unused part is only validated: it yields no files and no remarks. */
    struct kap_error error;
};

/* convert_tree.c */
void convert_read_file(struct conversion *cv);
void convert_report_error(struct conversion *cv, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void convert_note(struct conversion *cv, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void convert_report_loss(struct conversion *cv, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The files of a path or a glob. A path of another machine is also looked for beside the configuration. The caller's array. */
json_t *convert_find_files(struct conversion *cv, const struct node *path);
/* Makes a name an ID for which FOLDER/ID.yaml is free. `folder` ends with its separator. */
const char *convert_make_id(struct conversion *cv, const char *folder, const char *name);
void convert_add_file(struct conversion *cv, const char *folder, const char *id, json_t *tree); /* takes the tree */

struct node *node_find(const struct node *map, const char *key); /* without marking it */
/* These mark the node, and refuse another kind. NULL: it is missing or null. */
struct node *node_use(struct conversion *cv, struct node *n, enum node_kind kind);
struct node *node_take(struct conversion *cv, struct node *map, const char *key, enum node_kind kind);
struct node *node_take_first(struct conversion *cv, struct node *map, const char *key, enum node_kind kind); /* child */
const char *node_take_text(struct conversion *cv, struct node *map, const char *key);                        /* or "" */
bool node_take_bool(struct conversion *cv, struct node *map, const char *key, bool otherwise);
int64_t node_take_duration(struct conversion *cv, struct node *map, const char *key, int64_t otherwise_ns);
/* The text of `key`, or that of the file in `key`_file. NULL: the file is not there, which has been reported. */
const char *node_take_secret(struct conversion *cv, struct node *map, const char *key);
void node_use_all(struct node *n);
/* Gives the map an unused copy of the node, which hides a member with that key. */
void node_add_copy(struct conversion *cv, struct node *map, const char *key, const struct node *from);
json_t *convert_duration_to_json(int64_t ns);

/* convert_unused.c */
void convert_report_unused(struct conversion *cv);

/* convert_routes.c */
void convert_routes(struct conversion *cv);
void convert_inhibitions(struct conversion *cv);

/* convert_hours.c */
void convert_check_interval(struct conversion *cv, struct node *interval);
/* Sets hours and zone of the handler. False: the route is muted at all times. */
bool convert_hours(struct conversion *cv, struct node *route, json_t *handler);

/* convert_receivers.c */
struct route_info {
    const char *match;       /* "": all alerts */
    const char *description; /* these alerts, for people */
    json_t *settings;        /* of its handlers */
};
void convert_receiver(struct conversion *cv, struct node *receiver, const struct route_info *route);
void convert_global(struct conversion *cv); /* after the receivers */

/* convert_texts.c */
void convert_read_templates(struct conversion *cv);
/* The template with the definitions that it calls. NULL: it cannot be used, which has been reported. */
json_t *convert_text(struct conversion *cv, const struct node *at, const char *text, bool is_html);
/* The same for a default template of Alertmanager. NULL also if the site has not overridden any part of it. */
json_t *convert_default_text(struct conversion *cv, const struct node *at, const char *name, bool is_html);
json_t *convert_plain_to_html(struct conversion *cv, const struct node *plain); /* like convert_text() */

#endif
