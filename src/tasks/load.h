/* The load directory: definitions that are kept as files. Each kind in the registry says which folders it has, and what
 * their files mean (config/definitions/files.h).
 *
 * Files are taken by name within a folder. A task that is loaded is enabled. What was
 * loaded earlier by this member and has no file any more is deleted; what was never loaded is left alone. Two
 * things are better than in the reference: a file that says what is defined already changes nothing, so that
 * a running task keeps its state; and a bad file costs a log line and nothing else: the others are loaded,
 * and whatever it defined earlier stays.
 *
 * Ownership: everything is borrowed for the call. Threads: any that may wait for the definitions store. */
#ifndef KAP_TASKS_LOAD_H
#define KAP_TASKS_LOAD_H

#include "config/definitions/definitions.h"

#define KAP_LOAD_FILE_BYTES (4 * 1024 * 1024)

struct kap_load_options {
    struct kap_definitions *definitions;
    const char *dir;
    const char *manifest_path; /* file that holds what was loaded, for deletions; written anew each time */
    bool keeps_disabled;       /* a disabled task that equals its file is not enabled */
};

struct kap_load_counts {
    size_t loaded, unchanged, removed, failed; /* failed: files, each is in the log */
};

/* Fails only when the directory or the memory cannot be used at all; then nothing was deleted. A directory
 * that does not exist is no failure: nothing is loaded, nothing deleted. */
enum kap_status kap_load(const struct kap_load_options *options, struct kap_load_counts *ret, struct kap_error *err);

#endif
