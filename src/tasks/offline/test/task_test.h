/* `kapacitor test`: tasks tried on given data, without a server, on a clock that the data moves.
 *
 * A test file is YAML: a script and cases, each with data and what is expected to come of it (docs/guides/testing.md).
 * Each case runs twice on a rig of its own (stream/runtime/offline_runner.h); what the two make must be the same, and what was
 * expected. Nothing leaves the process: alerts, writes and requests are noted down instead.
 *
 * Ownership: as each function says. Threads: one at a time in the process, as the log is listened to. */
#ifndef KAP_TASKS_OFFLINE_TEST_TASK_TEST_H
#define KAP_TASKS_OFFLINE_TEST_TASK_TEST_H

#include "base/buf.h"
#include "base/error.h"

struct kap_registry; /* lang/pipeline/descriptor.h */

#define KAP_TASK_TEST_FILE_BYTES (64 << 20)

struct kap_task_test_options {
    const struct kap_registry *registry;
    const char *run; /* a shell pattern that names of cases must fit; NULL: all */
    bool update;     /* what came becomes what is expected: the file is written anew */
    bool show;       /* what came is printed, in the form of `expect` */
    bool verbose;    /* cases that are right are named too */
    bool color;
};

struct kap_task_test_result {
    size_t passed, failed, updated; /* cases; expectations */
};

/* Runs the cases of one file and appends what there is to say to `out`. KAP_EINVAL, KAP_EIO: the file, or what it
 * names, cannot be read; the message says where. */
enum kap_status kap_task_test_run_file(const char *path, const struct kap_task_test_options *options,
                                       struct kap_buf *out, struct kap_task_test_result *ret, struct kap_error *err);

#endif
