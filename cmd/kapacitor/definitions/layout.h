/* Finds the folders and files of a directory of definitions that are not read, although they were probably meant to
 * be. definitions.h describes the right layout. */
#ifndef KAP_CMD_KAPACITOR_LAYOUT_H
#define KAP_CMD_KAPACITOR_LAYOUT_H

#include "base/error.h"

/* Fails if the directory has none of the folders that `apply` reads. */
enum kap_status definitions_check_layout(const char *dir, struct kap_error *err);
/* The kinds of folders and files that are not read. */
enum misnamed_kind {
    MISNAMED_FOLDER,     /* A folder such as "Tasks". */
    MISNAMED_FILE,       /* A file that is clearly meant as a definition, such as "cpu.ticks". */
    MISNAMED_OTHER_FILE, /* A file that may have another purpose, such as "cpu.txt". */
};
typedef void misnamed_fn(void *ctx, enum misnamed_kind kind, const char *path, const char *message);
/* Calls `fn` for each folder and file that is not read, but looks as if it was meant to be, such as "task" instead of
 * "tasks". `fn` gets its path and a warning for the user. */
void definitions_find_misnamed(const char *dir, misnamed_fn *fn, void *ctx);

#endif
