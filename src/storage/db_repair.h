/* Checks a SQLite database before it is opened, so that a damaged file does not keep the server from starting. A
 * damaged database is reported (storage/damage.h) and replaced by a new file with the rows that are intact. Any thread
 * may call this while the database is not open. */
#ifndef KAP_STORAGE_DB_REPAIR_H
#define KAP_STORAGE_DB_REPAIR_H

#include "storage/db.h"

/* Checks the database at `path`, and repairs it if it is damaged. `consequence` ends the report, and tells the operator
 * what the lost rows mean. A file that is missing, locked or written by a newer release is left for kap_db_open() to
 * handle. Returns KAP_EIO if the new file cannot be written. `ret_repaired` may be NULL. */
enum kap_status kap_db_repair(const char *path, const struct kap_db_schema *schema, const char *consequence,
                              bool *ret_repaired, struct kap_error *err);

#endif
