/* Describes the notification services that `kapacitor convert` supports, such as Slack and mail. convert_services.c
 * defines the tables, and convert_receivers.c applies them. A node is a value in alertmanager.yml (convert.h).
 *
 * A "destination" is one item of a list such as slack_configs in an Alertmanager receiver. It becomes a handler, and
 * its account (the service's address and login) becomes a section of the server's configuration. */
#ifndef KAP_CMD_KAPACITOR_CONVERT_SERVICES_H
#define KAP_CMD_KAPACITOR_CONVERT_SERVICES_H

#include "convert/convert.h"

/* Where a converted value goes: into the handler's top level, into its "options", or into the configuration section. */
enum target { TO_HANDLER, TO_OPTIONS, TO_SECTION, TARGET_COUNT };

/* A destination that is being converted. */
struct destination {
    struct conversion *cv;
    struct node *node;
    /* The kind of the handler, which is also the name of its configuration section. */
    const char *kind;
    /* The JSON object that is being built for each target. An empty section is not written. */
    json_t *to[TARGET_COUNT];
    /* An essential value, such as the address or key, is unusable. That has been reported, and no handler is
     * written. */
    bool is_incomplete;
};

/* How the value of a key is read. Without flags it is a plain text. */
enum key_flags {
    /* The text may be a template. */
    KEY_TEMPLATE = 1,
    /* The template produces HTML. */
    KEY_HTML = 2,
    /* The value may instead be in a file, which the same key with the suffix "_file" names. */
    KEY_FILE = 4,
    /* The text must be an HTTP URL, unless it is a template. */
    KEY_URL = 8,
    /* A missing value is an error. */
    KEY_REQUIRED = 16,
    KEY_BOOL = 32,
    KEY_DURATION = 64,
};

/* Maps one key of Alertmanager to a key of the handler or its section. */
struct key_mapping {
    const char *source_key;
    enum target target;
    const char *target_key;
    unsigned flags;
    /* The name of the template that Alertmanager uses if the key is missing, or NULL if there is none. It is converted
     * only if the user's template files override a part of it. */
    const char *default_template;
};

/* How the destinations of one service are converted. */
struct service {
    /* The key of the service's list in a receiver, such as "slack_configs". */
    const char *list_key;
    /* The kind of the resulting handler. */
    const char *kind;
    /* The prefix of the service's global settings, such as "slack_", or NULL if it has none. */
    const char *prefix;
    /* The keys that map directly, ending with an empty entry. */
    const struct key_mapping *keys;
    /* Converts the remaining keys after those in `keys`. May be NULL. */
    void (*convert_rest)(struct destination *d);
    /* A handler option that the section must also have as a default, or NULL. */
    const char *required_section_option;
    /* Alertmanager's send_resolved is false by default for this service. */
    bool omits_resolved;
    /* The service can have several named sections, called workspaces. Otherwise all its handlers share one section. */
    bool has_workspaces;
};

extern const struct service convert_services[]; /* All supported services, ending with an empty entry. */

/* Converts those keys of the node `from` that the table `keys` lists, and marks them as used. `from` is the
 * destination's node or a map below it; if it is NULL, nothing happens. The values are set in `into`, or in the target
 * of each mapping if `into` is NULL. */
void convert_keys(struct destination *d, struct node *from, const struct key_mapping *keys, json_t *into);

#endif
