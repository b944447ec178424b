/* Reads the alertmanager.yml of a directory as handlers, inhibitions and sections of the configuration, so that it can
 * stay the file that people edit. The converter (convert/convert_in_memory.h) does the work. The program has one
 * thread. */
#ifndef KAP_CMD_KAPACITOR_ALERTMANAGER_FILE_H
#define KAP_CMD_KAPACITOR_ALERTMANAGER_FILE_H

#include "definitions/definitions.h"

#define ALERTMANAGER_FILE "alertmanager.yml"

/* Adds the definitions of the file to `all`, which has the rest of `dir`, and sorts it. Does nothing if there is no
 * such file. An invalid one becomes a broken handler, and settings that are lost become warnings. The handlers keep the
 * IDs that their routes have in the server's definitions `current`, which may be NULL. If the file has routes that
 * these lack, the empty `without_new_routes` gets what it would define without them. That may be NULL too. */
void alertmanager_file_add(struct definitions *all, const char *dir, const struct definitions *current,
                           struct definitions *without_new_routes);
/* Returns whether a definition of `all` comes from that file. */
bool alertmanager_file_has(const struct definitions *all, const struct definition *d);
/* Returns whether one of those definitions is invalid or blocked. */
bool alertmanager_file_has_failed(const struct definitions *all);

#endif
