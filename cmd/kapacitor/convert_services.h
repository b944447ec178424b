/* convert: the services of receivers. A *destination* is one item of a list such as slack_configs. */
#ifndef KAP_CMD_KAPACITOR_CONVERT_SERVICES_H
#define KAP_CMD_KAPACITOR_CONVERT_SERVICES_H

#include "convert.h"

enum target { TO_HANDLER, TO_OPTIONS, TO_SECTION, TARGET_COUNT };

struct destination {
    struct conversion *cv;
    struct node *node;
    const char *kind;         /* of the handler, and the name of its section */
    json_t *to[TARGET_COUNT]; /* An empty section is not written. */
    bool is_incomplete;       /* Its address or key is missing, which has been reported. */
};

enum key_flags {
    KEY_TEMPLATE = 1,
    KEY_HTML = 2,
    KEY_FILE = 4, /* KEY_file may stand for it */
    KEY_URL = 8,
    KEY_REQUIRED = 16,
    KEY_BOOL = 32,
    KEY_DURATION = 64,
};

struct key_mapping {
    const char *source_key;
    enum target target;
    const char *target_key;
    unsigned flags;
    const char *default_template; /* NULL: Alertmanager has none */
};

struct service {
    const char *list_key;                        /* its key in a receiver */
    const char *kind;                            /* of the handler */
    const char *prefix;                          /* of its global settings; NULL: it has none */
    const struct key_mapping *keys;              /* ends with an empty one */
    void (*convert_rest)(struct destination *d); /* after the keys; may be NULL */
    const char *required_section_option;         /* an option for which the section must have a default; may be NULL */
    bool omits_resolved;                         /* by default */
    bool has_workspaces;                         /* Otherwise all its handlers share one section. */
};

extern const struct service convert_services[]; /* ends with an empty one */

/* Converts members of `from`, which is the destination's node or a part of it. `into` NULL: the target of each key. */
void convert_keys(struct destination *d, struct node *from, const struct key_mapping *keys, json_t *into);

#endif
