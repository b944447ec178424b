/* Detects that the previous process ended without a crash report, through SIGKILL (usually for lack of memory) or a
 * power cut, and prevents an endless loop of such kills.
 *
 * At a start, each task loads its checkpoint, a file with its state. It then replays the points that arrived after that
 * from the input log, which has the recent input on the local disk.
 *
 * The file DATA_DIR/running.checkpoint exists while the server runs. It counts the consecutive starts that were killed
 * while they restored large task states. Each new start would repeat whatever exceeded the memory. So after two such
 * kills the server does not replay the input log, and after three it also discards the largest checkpoints.
 *
 * DATA_DIR/recent-kills.checkpoint counts all kills that were less than an hour apart. From the third on, the problem
 * ServerKilled raises an alert.
 *
 * The daemon owns the object, and calls these functions on the main thread. */
#ifndef KAP_SERVER_CRASH_KILLS_H
#define KAP_SERVER_CRASH_KILLS_H

#include <stdbool.h>

/* Everything that the options point to is borrowed until kap_kills_free(). */
struct kap_kills_options {
    /* The data directory, and the directory with the checkpoints of tasks. */
    const char *data_dir, *checkpoints;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    /* The input log, or NULL if there is none. */
    struct kap_input_log *log;
    /* The previous process has left a crash report, so its end does not count as a kill. */
    bool has_crashed;
};

/* Evaluates how the previous process ended, reduces what will be restored if necessary, and begins to watch the
 * restore. Must be called before the tasks start. */
struct kap_kills *kap_kills_new(const struct kap_kills_options *options);
/* Called after the starts of all tasks have been initiated. The restore cannot count as finished before that. */
void kap_kills_note_started(struct kap_kills *k);
void kap_kills_free(struct kap_kills *k); /* Deletes the file, which marks an orderly end, and frees the object. */

#endif
