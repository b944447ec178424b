/* Loads the load directory, in which operators keep definitions such as tasks, templates and handlers as files. The
 * server does so at its start, on SIGHUP and when the files change. Each kind of definition says which folders it has
 * and how their files are read (config/definitions/files.h).
 *
 * The files of a folder are loaded in the order of their names, and loaded tasks are enabled. A definition that this
 * member has loaded earlier is deleted when its file is gone. Definitions that were never loaded from a file are left
 * alone. Two things differ from Kapacitor 1.5.7:
 * - A file that equals the existing definition changes nothing, so a running task keeps its state.
 * - A bad file is only logged. The other files are loaded, and what the file defined earlier stays.
 *
 * All arguments are borrowed for the call. Any thread that may block on the store of definitions can call this. */
#ifndef KAP_TASKS_LOAD_H
#define KAP_TASKS_LOAD_H

#include "config/definitions/definitions.h"

/* Largest file that is loaded. */
#define KAP_LOAD_FILE_BYTES (4 * 1024 * 1024)

struct kap_load_options {
    struct kap_definitions *definitions;
    const char *dir;
    /* Path of the manifest, a file that lists what was loaded so that the next load can detect removed files. Each load
     * rewrites it. */
    const char *manifest_path;
    /* Do not enable a disabled task that equals its file. */
    bool keeps_disabled;
    /* Nobody has said that the directory is complete: it may be half copied. So an empty file is refused, and a
     * definition without a file is kept, unless Kubernetes has published its folder, which it does all at once. */
    bool is_automatic;
};

struct kap_load_counts {
    /* `removed` and `kept` count the definitions without a file, and the others count files. Each failure is logged. */
    size_t loaded, unchanged, removed, failed, kept;
};

/* Loads all folders, and deletes the definitions whose files are gone. Fails only if a folder or the manifest cannot be
 * read, and then deletes nothing, or if the manifest cannot be written. A missing directory is no failure: nothing is
 * loaded or deleted. */
enum kap_status kap_load(const struct kap_load_options *options, struct kap_load_counts *ret, struct kap_error *err);
/* Returns the stamp of the files that kap_load() would read (base/system/file_stamp.h). */
uint64_t kap_load_stamp_files(const struct kap_load_options *options);

#endif
