/* Declarations shared by the files that implement `kapacitor test` (task_test.h). A YAML test file names a TICKscript
 * and has cases. A case has input data and expectations. An expectation is the text that one kind of output, such as
 * the alerts, should have. Running a case yields outputs in the same text form, which are compared with the
 * expectations. All of it runs on the caller's thread. */
#ifndef KAP_TASKS_OFFLINE_TEST_INTERNAL_H
#define KAP_TASKS_OFFLINE_TEST_INTERNAL_H

#include "base/memory/arena.h"
#include "lang/pipeline/graph.h"
#include "tasks/offline/test/task_test.h"

#include <jansson.h>

/* --- The parsed test file (spec.c) --- */

/* The kinds of output for which a case can have expectations. */
enum kap_task_test_kind {
    /* Alert events. */
    KAP_TASK_TEST_ALERTS,
    /* Points that a node emits. The key is the node's name. */
    KAP_TASK_TEST_POINTS,
    /* The latest result of an httpOut node. The key is its endpoint. */
    KAP_TASK_TEST_HTTP_OUT,
    /* Writes to InfluxDB. */
    KAP_TASK_TEST_WRITES,
    /* HTTP requests of nodes. */
    KAP_TASK_TEST_HTTP,
    /* Errors that nodes log. */
    KAP_TASK_TEST_ERRORS,
    /* The number of kinds. */
    KAP_TASK_TEST_KINDS,
};

/* Returns the name that the kind has under `expect` in a test file. */
const char *kap_task_test_kind_name(enum kap_task_test_kind kind);
/* Returns true if the kind has a separate output for each node or endpoint. */
bool kap_task_test_kind_has_keys(enum kap_task_test_kind kind);

struct kap_task_test_expectation {
    enum kap_task_test_kind kind;
    struct kap_str key, text; /* The node or endpoint ("" for a kind without keys), and the expected text. */
};

/* Flags for what the output of an alert shows besides its time, level, ID and message. A case lists them under
 * `alerts-with`. */
enum kap_task_test_with {
    KAP_TASK_TEST_DETAILS = 1,
    KAP_TASK_TEST_DURATION = 2,
    KAP_TASK_TEST_NODE = 4,
    KAP_TASK_TEST_TOPIC = 8,
    KAP_TASK_TEST_PREVIOUS = 16,
    KAP_TASK_TEST_DATA = 32,
};

/* One case of a test file. Its strings belong to the arena or the tree of the file's struct kap_task_test_spec. */
struct kap_task_test_case {
    struct kap_str name;
    /* The case sets `start`. Otherwise `start_ns` is a default. */
    bool has_start;
    /* The start of the clock, how far it advances after the data, and the unit of numeric times in the data. */
    int64_t start_ns, advance_ns, unit_ns;
    /* The input as text, in the format that data.c describes. */
    struct kap_str data;
    /* Path of a recording that is the input instead, or NULL. */
    const char *recording;
    /* Database and retention policy of the points in `data`. */
    const char *db, *rp;
    /* Flags of enum kap_task_test_with. */
    unsigned alerts_with;
    /* Maps URLs to the response bodies that HTTP requests of nodes get, or is NULL. */
    const json_t *answers;
    struct kap_task_test_expectation *expect;
    size_t nexpect;
};

/* A parsed test file with its compiled script. */
struct kap_task_test_spec {
    struct kap_arena *arena;
    /* The file's YAML, converted to JSON values. */
    json_t *tree;
    /* The text of the file. */
    struct kap_buf text;
    struct kap_graph *graph;
    struct kap_task_test_case *cases;
    size_t ncases;
};

/* Reads the test file at `path` and compiles its script. If the script has an error, the offending line is appended to
 * `out`. After success, release *ret with kap_task_test_spec_done(). */
enum kap_status kap_task_test_spec_read(const char *path, const struct kap_registry *registry,
                                        struct kap_task_test_spec *ret, struct kap_buf *out, struct kap_error *err);
void kap_task_test_spec_done(struct kap_task_test_spec *s);

/* --- Running a case (run.c) --- */

/* What a run has produced for one kind and key. */
struct kap_task_test_output {
    enum kap_task_test_kind kind;
    struct kap_str key;
    struct kap_buf text; /* The output as lines of text. */
};
struct kap_task_test_outputs {
    struct kap_task_test_output *v;
    size_t n;
    struct kap_arena *arena;
};
/* Runs a case once. The first outputs in *ret correspond to the expectations, in their order. They are followed by
 * outputs for which the case has no expectation. Release *ret with kap_task_test_outputs_done(), even after a
 * failure. */
enum kap_status kap_task_test_run(const struct kap_task_test_case *c, struct kap_graph *graph,
                                  struct kap_task_test_outputs *ret, struct kap_error *err);
void kap_task_test_outputs_done(struct kap_task_test_outputs *o);

/* --- Feeding the data of a case (data.c) --- */

struct kap_runner;
/* Sets *ret_ns to the time at which the clock starts. That is the case's `start`, or else the start of its recording,
 * or else the time in the first line of its data. Only that line is considered: if it has no absolute time, the default
 * applies. */
enum kap_status kap_task_test_find_start(const struct kap_task_test_case *c, int64_t *ret_ns, struct kap_error *err);
/* Passes the data or the recording of a case to `runner`, which runs `graph`, and then advances the clock by
 * `advance_ns`. Relative times count from `start_ns`. */
enum kap_status kap_task_test_feed(const struct kap_task_test_case *c, const struct kap_graph *graph,
                                   struct kap_runner *runner, int64_t start_ns, struct kap_error *err);

/* --- Comparing and updating expectations (diff.c, update.c) --- */

/* Returns true if the texts are equal, ignoring white space at the ends of lines and empty lines at the end. */
bool kap_task_test_is_same(struct kap_str want, struct kap_str got);
/* Appends a diff with some context to `out`. Expected lines that are missing get "-", and unexpected lines get "+". */
void kap_task_test_diff(struct kap_str want, struct kap_str got, bool color, struct kap_buf *out);

struct kap_task_test_edit { /* A new text for one expectation. */
    size_t case_index;      /* Index of the case in the file. */
    enum kap_task_test_kind kind;
    struct kap_str key, text;
};
/* Appends the text of the test file `file` to `out`, with the `n` edits applied. Everything else, including comments,
 * is preserved. */
enum kap_status kap_task_test_update(struct kap_str file, const struct kap_task_test_edit *edits, size_t n,
                                     struct kap_buf *out, struct kap_error *err);
/* Appends `text` as a YAML block scalar, or as '' if it is empty. `column` is the indentation of the key whose value it
 * is. */
void kap_task_test_write_block(struct kap_str text, size_t column, struct kap_buf *out);

#endif
