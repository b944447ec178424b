/* Manages overrides, the changes that users make to the configuration through the API while the server runs. They take
 * precedence over the base configuration, which comes from the file and the environment. Each override is stored as a
 * definition with the ID "SECTION/ELEMENT", so every member has it. An element is one occurrence of a section, such as
 * one [[influxdb]].
 *
 * The daemon owns the only object. Each change creates a new struct kap_config. Earlier ones stay valid until the
 * object is freed, because a delivery may still be reading them, so each change costs a copy of the sections. The
 * functions are thread-safe unless noted. */
#ifndef KAP_CONFIG_DEFINITIONS_OVERRIDES_H
#define KAP_CONFIG_DEFINITIONS_OVERRIDES_H

#include "config/config.h"
#include "config/definitions/definitions.h"
#include "lang/pipeline/host.h"

#include <stdbool.h>

struct kap_overrides;

struct kap_overrides_options {
    /* The initial base configuration, which is borrowed. */
    const struct kap_config *base;
    struct kap_definitions *definitions;
    /* The key skip-config-overrides: stored overrides are ignored, and updates are refused. */
    bool skip;
    /* Called with the new configuration after each change, on the thread that applied it. Must not block. May be
     * NULL. */
    void (*changed)(void *ctx, const struct kap_config *config);
    void *changed_ctx;
};

/* Creates the object, and applies the stored overrides. Any that cannot be applied are logged and skipped. */
enum kap_status kap_overrides_new(const struct kap_overrides_options *options, struct kap_overrides **ret,
                                  struct kap_error *err);
void kap_overrides_free(struct kap_overrides *o); /* Accepts NULL. */
/* Returns the configuration in effect. */
const struct kap_config *kap_overrides_config(const struct kap_overrides *o);

/* Replaces the base configuration after a reload, and applies the overrides to it. Takes ownership of `base`. Modules
 * that have already read a section that is not overridable keep its old values. Must be called on the thread that
 * applies definitions, which is the control loop. */
enum kap_status kap_overrides_rebase(struct kap_overrides *o, struct kap_config *base, struct kap_error *err);

struct json_t;

/* Sets *ret to a new JSON array with the names of the element's options that have an override. */
enum kap_status kap_overrides_list_options(struct kap_overrides *o, struct kap_str section, struct kap_str element,
                                           struct json_t **ret, struct kap_error *err);

/* Validates and stores one update from the API, and blocks until it is in effect. `action` is {"set": {..}, "delete":
 * [..]} for the keys of an element, or {"add": {..}} or {"remove": [..]} for the elements of a section. `has_element`
 * says that the URL path names an element, which may be empty as in "talk/". `right` says whether the user may set
 * paths of files that the server reads. An invalid update returns KAP_EINVAL with the message of Kapacitor 1.5.7. */
enum kap_status kap_overrides_update(struct kap_overrides *o, struct kap_str section, struct kap_str element,
                                     bool has_element, const struct json_t *action, enum kap_host_right right,
                                     struct kap_error *err);

/* The ID and the content of the entry that makes "classic" the site's default for [alert] default-texts. It is stored
 * among the overrides, so all members have it. Unlike an override, it yields to the configuration file, and it also
 * applies if overrides are disabled. The import of Kapacitor's data writes it, and it also implies the next entry. */
#define KAP_CLASSIC_TEXTS_ID "alert/default-texts"
#define KAP_CLASSIC_TEXTS_JSON "{\"options\":{\"default-texts\":\"classic\"}}"

/* The entry that makes "notify" the default of [alert] mentions-in-data in the same way. The ID does not name its
 * purpose, but catalogs have stored it. server/mentions_conversion.h says when it is written. */
#define KAP_NOTIFYING_MENTIONS_ID "smtp/default-texts"
#define KAP_NOTIFYING_MENTIONS_JSON "{\"options\":{}}"

/* Returns "report" or "classic", by [alert] default-texts or else by these entries. Thread-safe. */
struct kap_str kap_overrides_get_default_texts(const struct kap_overrides *o);
/* Returns the value of [alert] mentions-in-data in the same way. Thread-safe. */
struct kap_str kap_overrides_get_mentions_in_data(const struct kap_overrides *o);

#endif
