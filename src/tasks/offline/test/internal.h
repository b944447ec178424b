/* What the files of this module share. */
#ifndef KAP_TASKS_OFFLINE_TEST_INTERNAL_H
#define KAP_TASKS_OFFLINE_TEST_INTERNAL_H

#include "base/arena.h"
#include "lang/pipeline/graph.h"
#include "tasks/offline/test/trial.h"

#include <jansson.h>

/* --- what a file says (spec.c); texts live in its arena or in its tree --- */

enum kap_trial_kind {
    KAP_TRIAL_ALERTS,
    KAP_TRIAL_POINTS,   /* by node */
    KAP_TRIAL_HTTP_OUT, /* by endpoint */
    KAP_TRIAL_WRITES,
    KAP_TRIAL_HTTP,
    KAP_TRIAL_ERRORS,
    KAP_TRIAL_KINDS,
};
const char *kap_trial_kind_name(enum kap_trial_kind kind); /* as in `expect` */
bool kap_trial_kind_has_keys(enum kap_trial_kind kind);

struct kap_trial_expectation {
    enum kap_trial_kind kind;
    struct kap_str key, text; /* key "": the kind has none */
};

/* What alerts show besides time, level, ID and message. */
enum kap_trial_with {
    KAP_TRIAL_DETAILS = 1,
    KAP_TRIAL_DURATION = 2,
    KAP_TRIAL_NODE = 4,
    KAP_TRIAL_TOPIC = 8,
    KAP_TRIAL_PREVIOUS = 16,
    KAP_TRIAL_DATA = 32,
};

struct kap_trial_case {
    struct kap_str name;
    bool has_start;
    int64_t start_ns, advance_ns, unit_ns;
    struct kap_str data;   /* lines */
    const char *recording; /* path; NULL: none */
    const char *db, *rp;
    unsigned with;         /* of enum kap_trial_with */
    const json_t *answers; /* URL: body; NULL: none */
    struct kap_trial_expectation *expect;
    size_t nexpect;
};

struct kap_trial_spec {
    struct kap_arena *arena;
    json_t *tree;
    struct kap_buf text; /* the file */
    struct kap_graph *graph;
    struct kap_trial_case *cases;
    size_t ncases;
};

/* `out` gets the line of a script that is wrong. */
enum kap_status kap_trial_spec_read(const char *path, const struct kap_registry *registry, struct kap_trial_spec *ret,
                                    struct kap_buf *out, struct kap_error *err);
void kap_trial_spec_done(struct kap_trial_spec *s);

/* --- what a run makes (run.c) --- */

struct kap_trial_output {
    enum kap_trial_kind kind;
    struct kap_str key;
    struct kap_buf text; /* lines */
};
struct kap_trial_outputs {
    struct kap_trial_output *v;
    size_t n;
    struct kap_arena *arena;
};
/* One for each expectation, then one for each kind (or key) that something came of and that was not expected. */
enum kap_status kap_trial_run(const struct kap_trial_case *c, struct kap_graph *graph, struct kap_trial_outputs *ret,
                              struct kap_error *err);
void kap_trial_outputs_done(struct kap_trial_outputs *o);

/* --- data (data.c) --- */

struct kap_rig;
/* Where the clock starts: `start`, or the first time in the data. */
enum kap_status kap_trial_start(const struct kap_trial_case *c, int64_t *ret_ns, struct kap_error *err);
enum kap_status kap_trial_feed(const struct kap_trial_case *c, const struct kap_graph *graph, struct kap_rig *rig,
                               int64_t start_ns, struct kap_error *err);

/* --- showing (diff.c, update.c) --- */

bool kap_trial_same(struct kap_str want, struct kap_str got); /* but for blanks at the ends of lines */
/* Lines that were wanted with "-", that came with "+", and what is around them. */
void kap_trial_diff(struct kap_str want, struct kap_str got, bool color, struct kap_buf *out);

struct kap_trial_edit { /* the text of one expectation */
    size_t number;      /* of the case, from 0 */
    enum kap_trial_kind kind;
    struct kap_str key, text;
};
/* The file with new texts; the rest stays as it is, remarks too. */
enum kap_status kap_trial_update(struct kap_str file, const struct kap_trial_edit *edits, size_t n, struct kap_buf *out,
                                 struct kap_error *err);
/* One expectation as YAML, below a key in `column`. */
void kap_trial_block(struct kap_str text, size_t column, struct kap_buf *out);

#endif
