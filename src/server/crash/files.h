/* Quarantines stored files on which the server has crashed twice (crashes.h). The entry NAME of the data directory is
 * moved to quarantine/NAME/, together with its side files such as NAME-wal and NAME-redo0. The server then starts as if
 * they did not exist. All functions run on the main thread, and log their failures. */
#ifndef KAP_SERVER_CRASH_FILES_H
#define KAP_SERVER_CRASH_FILES_H

/* Moves NAME into the quarantine. Does nothing if NAME is there already, because the entry in the data directory is
 * then a new one. Must be called before the server opens its files. */
void kap_quarantine_file(const char *data_dir, const char *name);
/* Marks NAME as released, so that the next start puts it back. */
void kap_quarantine_release_file(const char *data_dir, const char *name);
/* Puts all released files back. What the server has created in their place is kept in quarantine/NAME.replaced-TIME/.
 * Must be called before the server opens its files. */
void kap_quarantine_restore_files(const char *data_dir);

#endif
