/* Ends of the process that leave no crash report: SIGKILL, as for lack of memory, and power cuts.
 *
 * DATA_DIR/running.checkpoint exists while the server runs. It counts the starts in a row that have ended while large states were
 * being restored. A start would repeat whatever has exceeded the memory, so after two such ends it does not replay the input log,
 * and after three it also discards the largest checkpoints.
 * Ownership: the daemon's; options are borrowed. Threads: the main thread. */
#ifndef KAP_SERVER_CRASH_KILLS_H
#define KAP_SERVER_CRASH_KILLS_H

#include <stdbool.h>

struct kap_kills_options {
    const char *data_dir, *checkpoints;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    struct kap_input_log *log; /* NULL: there is none */
    bool has_crashed;          /* The previous process has left a crash report. */
};

struct kap_kills *kap_kills_new(const struct kap_kills_options *options); /* before the tasks start */
void kap_kills_note_started(struct kap_kills *k);                         /* after that */
void kap_kills_free(struct kap_kills *k);                                 /* at an orderly end */

#endif
