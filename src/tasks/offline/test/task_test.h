/* Implements `kapacitor test`, which runs unit tests for TICKscripts without a server.
 *
 * A test file is YAML. It names a script and has cases, each with input data and the expected output
 * (docs/guides/testing.md). Each case runs twice, on a new offline runner (stream/runtime/offline_runner.h) whose clock
 * follows the data. It passes if both runs give the same output, and that is the expected one. Nothing is sent: alerts,
 * writes and HTTP requests are recorded as text instead.
 *
 * Ownership: arguments are borrowed for the call. Threads: a process can run only one test at a time, because it
 * captures the errors of nodes from the process-wide log. */
#ifndef KAP_TASKS_OFFLINE_TEST_TASK_TEST_H
#define KAP_TASKS_OFFLINE_TEST_TASK_TEST_H

#include "base/containers/buf.h"
#include "base/error.h"

struct kap_registry; /* lang/pipeline/descriptor.h */

/* Maximum size of a test file, and of a script or data file that it names. */
#define KAP_TASK_TEST_FILE_BYTES (64 << 20)

struct kap_task_test_options {
    /* The types of nodes and handlers that scripts may use. */
    const struct kap_registry *registry;
    /* Only cases whose name matches this shell pattern are run. NULL runs all. */
    const char *run;
    /* Rewrite the test file, replacing wrong expectations with the actual output. */
    bool update;
    /* Print the actual output, in the format of the key `expect`. */
    bool show;
    /* Also list the cases that pass. */
    bool verbose;
    /* Use terminal colors in the report. */
    bool color;
};

struct kap_task_test_result {
    size_t passed, failed, updated; /* Numbers of passed and failed cases, and of updated expectations. */
};

/* Runs the cases of the test file at `path`, appends the report to `out`, and adds the counts to *ret. A failed case is
 * not an error. Returns KAP_EINVAL or KAP_EIO if the file, or a file that it names, is invalid or cannot be read; the
 * message says where. */
enum kap_status kap_task_test_run_file(const char *path, const struct kap_task_test_options *options,
                                       struct kap_buf *out, struct kap_task_test_result *ret, struct kap_error *err);

#endif
