/* Stored files in quarantine. The entry NAME of the data directory is moved to quarantine/NAME/, with the files that belong
 * to it (NAME-wal, NAME-redo0), so the server starts as if they did not exist. Call these before any file is opened. */
#ifndef KAP_SERVER_CRASH_FILES_H
#define KAP_SERVER_CRASH_FILES_H

/* Does nothing if NAME is in quarantine already: the entry of that name is then a new one. */
void kap_quarantine_file(const char *data_dir, const char *name);
/* Asks the next start to put NAME back. */
void kap_quarantine_release_file(const char *data_dir, const char *name);
/* Puts back what was released. What the server has made in its place is kept in quarantine/NAME.replaced-TIME/. */
void kap_quarantine_restore_files(const char *data_dir);

#endif
