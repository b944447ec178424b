/* The thread that applies the load directory (tasks/load.h), because defining something waits for the loop: once at
 * the start and once for each SIGHUP; requests that arrive meanwhile are one more run.
 * Ownership: owned by the daemon. */
#ifndef KAP_TASKS_LOADER_H
#define KAP_TASKS_LOADER_H

#include "tasks/load.h"

struct kap_loader;

struct kap_loader_options {
    bool (*may_run)(void *ctx); /* false: the run waits for the next kap_loader_again() */
    void (*run)(void *ctx, bool is_start);
    void *ctx;
};

/* Starts with a first run. */
enum kap_status kap_loader_new(const struct kap_loader_options *options, struct kap_loader **ret,
                               struct kap_error *err);
void kap_loader_again(struct kap_loader *l, bool is_start); /* any thread */
/* Waits for a run to end, which needs the loop while it lasts. NULL is fine. */
void kap_loader_free(struct kap_loader *l);

/* kap_load() with its line in the log. Returns the number of files that failed. */
size_t kap_loader_run(const struct kap_load_options *options);

#endif
