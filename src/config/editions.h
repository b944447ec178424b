/* An edition is a named set of defaults, which a configuration selects with the top-level key `edition`. It lets a
 * release recommend new behaviour without changing any existing site. A key that the file or the environment sets
 * overrides the edition, and a configuration without an edition has the defaults of the sections themselves.
 *
 * A released edition never changes. New behaviour gets a key, and a value in the column of the next edition. */
#ifndef KAP_CONFIG_EDITIONS_H
#define KAP_CONFIG_EDITIONS_H

#include "config/config.h"

enum kap_edition { KAP_EDITION_0_6, KAP_EDITIONS };

/* The values of the key `edition`. */
extern const char *const kap_edition_names[KAP_EDITIONS];

/* A key whose default depends on the edition. */
struct kap_edition_default {
    const char *section, *key;
    /* The default in each edition, written as in TOML. */
    const char *values[KAP_EDITIONS];
};

/* The table of these keys, which ends with a zeroed row. */
extern const struct kap_edition_default kap_edition_defaults[];

/* Gives the edition's value to each key of the table that has not been set. Fails if the edition is unknown. It is a
 * step of kap_config_load(). */
enum kap_status kap_config_apply_edition(struct kap_config *c, struct kap_error *err);
/* Appends the keys to which a loaded configuration gives another value than its edition does, as in
 * "[task] fill = false, [alert] single-messages = 0". Appends nothing if it has no edition. */
void kap_config_list_edition_overrides(const struct kap_config *c, struct kap_buf *out);
/* Returns whether the lack of data ends alerts although no key asks for that. This is so with [task] follow-hosts and
 * no edition, because end-vanished-alerts is then true by default. */
bool kap_config_ends_alerts_unasked(const struct kap_config *c);

#endif
