/* Checks a database before it is opened. A damaged one is reported (damage.h) and replaced by a new file with the rows
 * that are intact. Threads: all, while nothing has the database open. */
#ifndef KAP_STORAGE_DB_REPAIR_H
#define KAP_STORAGE_DB_REPAIR_H

#include "storage/db.h"

/* `consequence` ends the report. A file that is missing, locked or of a newer version is left to kap_db_open().
 * KAP_EIO: the new file cannot be written. `ret_repaired` may be NULL. */
enum kap_status kap_db_repair(const char *path, const struct kap_db_schema *schema, const char *consequence,
                              bool *ret_repaired, struct kap_error *err);

#endif
