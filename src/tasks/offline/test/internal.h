/* What the files of this module share. */
#ifndef KAP_TASKS_OFFLINE_TEST_INTERNAL_H
#define KAP_TASKS_OFFLINE_TEST_INTERNAL_H

#include "base/arena.h"
#include "lang/pipeline/graph.h"
#include "tasks/offline/test/task_test.h"

#include <jansson.h>

/* --- what a file says (spec.c); texts live in its arena or in its tree --- */

enum kap_task_test_kind {
    KAP_TASK_TEST_ALERTS,
    KAP_TASK_TEST_POINTS,   /* by node */
    KAP_TASK_TEST_HTTP_OUT, /* by endpoint */
    KAP_TASK_TEST_WRITES,
    KAP_TASK_TEST_HTTP,
    KAP_TASK_TEST_ERRORS,
    KAP_TASK_TEST_KINDS,
};
const char *kap_task_test_kind_name(enum kap_task_test_kind kind); /* as in `expect` */
bool kap_task_test_kind_has_keys(enum kap_task_test_kind kind);

struct kap_task_test_expectation {
    enum kap_task_test_kind kind;
    struct kap_str key, text; /* key "": the kind has none */
};

/* What alerts show besides time, level, ID and message. */
enum kap_task_test_with {
    KAP_TASK_TEST_DETAILS = 1,
    KAP_TASK_TEST_DURATION = 2,
    KAP_TASK_TEST_NODE = 4,
    KAP_TASK_TEST_TOPIC = 8,
    KAP_TASK_TEST_PREVIOUS = 16,
    KAP_TASK_TEST_DATA = 32,
};

struct kap_task_test_case {
    struct kap_str name;
    bool has_start;
    int64_t start_ns, advance_ns, unit_ns;
    struct kap_str data;   /* lines */
    const char *recording; /* path; NULL: none */
    const char *db, *rp;
    unsigned alerts_with;  /* of enum kap_task_test_with */
    const json_t *answers; /* URL: body; NULL: none */
    struct kap_task_test_expectation *expect;
    size_t nexpect;
};

struct kap_task_test_spec {
    struct kap_arena *arena;
    json_t *tree;
    struct kap_buf text; /* the file */
    struct kap_graph *graph;
    struct kap_task_test_case *cases;
    size_t ncases;
};

/* `out` gets the line of a script that is wrong. */
enum kap_status kap_task_test_spec_read(const char *path, const struct kap_registry *registry,
                                        struct kap_task_test_spec *ret, struct kap_buf *out, struct kap_error *err);
void kap_task_test_spec_done(struct kap_task_test_spec *s);

/* --- what a run makes (run.c) --- */

struct kap_task_test_output {
    enum kap_task_test_kind kind;
    struct kap_str key;
    struct kap_buf text; /* lines */
};
struct kap_task_test_outputs {
    struct kap_task_test_output *v;
    size_t n;
    struct kap_arena *arena;
};
/* One for each expectation, then one for each kind (or key) that something came of and that was not expected. */
enum kap_status kap_task_test_run(const struct kap_task_test_case *c, struct kap_graph *graph,
                                  struct kap_task_test_outputs *ret, struct kap_error *err);
void kap_task_test_outputs_done(struct kap_task_test_outputs *o);

/* --- data (data.c) --- */

struct kap_runner;
/* Where the clock starts: `start`, or the first time in the data. */
enum kap_status kap_task_test_find_start(const struct kap_task_test_case *c, int64_t *ret_ns, struct kap_error *err);
enum kap_status kap_task_test_feed(const struct kap_task_test_case *c, const struct kap_graph *graph,
                                   struct kap_runner *runner, int64_t start_ns, struct kap_error *err);

/* --- showing (diff.c, update.c) --- */

bool kap_task_test_is_same(struct kap_str want, struct kap_str got); /* but for blanks at the ends of lines */
/* Lines that were wanted with "-", that came with "+", and what is around them. */
void kap_task_test_diff(struct kap_str want, struct kap_str got, bool color, struct kap_buf *out);

struct kap_task_test_edit { /* the text of one expectation */
    size_t case_index;      /* of the case, from 0 */
    enum kap_task_test_kind kind;
    struct kap_str key, text;
};
/* The file with new texts; the rest stays as it is, remarks too. */
enum kap_status kap_task_test_update(struct kap_str file, const struct kap_task_test_edit *edits, size_t n,
                                     struct kap_buf *out, struct kap_error *err);
/* One expectation as YAML, below a key in `column`. */
void kap_task_test_write_block(struct kap_str text, size_t column, struct kap_buf *out);

#endif
