/* The disk of a simulated member. disk.c defines the functions of storage/alert_db.h in place of the library's, so the
 * real alert service stores its outbox and its rows here. A change is durable at once. */
#ifndef KAP_TESTS_SIM_RECEIVERS_DISK_H
#define KAP_TESTS_SIM_RECEIVERS_DISK_H

#include "storage/alert_db.h"

struct kap_alert_db *disk_new(void);
void disk_free(struct kap_alert_db *disk);
/* Makes the next kap_alert_db_open() return this disk. */
void disk_mount(struct kap_alert_db *disk);
/* Ignores all changes until the disk is mounted again, because its process has been killed. */
void disk_unmount(struct kap_alert_db *disk);

#endif
