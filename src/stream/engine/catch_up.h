/* What the files share that bring a starting task up to the present input. Private to src/stream/engine. */
#ifndef KAP_STREAM_ENGINE_CATCH_UP_H
#define KAP_STREAM_ENGINE_CATCH_UP_H

#include "stream/engine/core.h"
#include "stream/engine/input_buffer.h"

/* ---- input_buffer.c ---- */

struct kap_measurement {
    struct kap_ingress_db *db;
    const struct kap_sym *name; /* NULL: all */
};

struct kap_input_buffer { /* changes under the engine's order lock */
    struct kap_engine *engine;
    struct kap_input_buffer *next, **link;
    int64_t position_ns;
    bool is_of_reload, has_backpressure;
    const struct kap_worker *running_on; /* of a reload, until its task has stopped */
    int64_t began_ns; /* of a reload: the time of the last entry that the replaced task has had; 0: it had none */
    struct kap_measurement *measurements;
    size_t n;
};

struct kap_kept_entry { /* what the input log lacks of an entry */
    struct kap_entry_time at;
    const struct kap_source *source;
    char *points; /* see base/data/packed.h; NULL: the log lacks only `at` */
    size_t bytes;
};

/* A set of measurements is a map that counts the holds of each. */
void kap_measurements_add(struct kap_map *set, const struct kap_input_buffer *h, int times);
bool kap_measurements_contain(const struct kap_map *set, struct kap_measurement m);

enum { KAP_INPUT_BUFFER_NOW = -1 }; /* in place of a position */
/* A hold that brakes, for the measurements of the task. Another hold must have the entries after that position so far. */
struct kap_input_buffer *kap_input_buffer_for_task(struct kap_engine *e, const struct kap_task *t, int64_t position_ns);
bool kap_input_buffer_has_input(const struct kap_input_buffer *h);
void kap_input_buffer_begin(struct kap_input_buffer *h,
                            const struct kap_worker *w); /* on the worker, when the task has left it */
int64_t
kap_buffered_input_complete_after(const struct kap_task *t,
                                  const struct kap_buffered_input *buffered); /* see kap_node_gets_input_since() */
/* Under the order lock, for each entry of a database that has holds. `is_in_log`: see kap_engine_log.add. */
void kap_buffered_input_add_entry(const struct kap_input *in, bool is_in_log);
/* Copies the first kept entry between two positions. The caller frees ret->points. False: there is none. */
bool kap_buffered_input_find_entry(struct kap_engine *e, int64_t after_ns, int64_t until_ns,
                                   struct kap_kept_entry *ret);
int64_t kap_buffered_input_lost_position(struct kap_engine *e); /* Held entries up to this position may be gone. */

/* ---- past_input.c: the entries of the input log and the kept ones, in one sequence ---- */

struct kap_past_input;
/* `measurements` is borrowed. Points of others may come too. The series of all points stay valid until it is closed. */
struct kap_past_input *kap_past_input_open(struct kap_engine *e, const struct kap_map *measurements, int64_t after_ns);
/* As kap_engine_log.read, and also sets the time of the entry. */
bool kap_past_input_read(struct kap_past_input *in, int64_t until_ns, struct kap_past_entry *ret);
void kap_past_input_close(struct kap_past_input *in); /* NULL is fine */
/* Calls fn with each point of the hold's measurements between two positions. */
void kap_past_input_each_point(const struct kap_input_buffer *h, int64_t after_ns, int64_t until_ns,
                               void (*fn)(void *ctx, const struct kap_point *p), void *ctx);

/* ---- recovery.c ---- */

struct kap_lagging_task { /* a task that catches up; only its worker changes it while a pass feeds it */
    struct kap_lagging_task *next;
    struct kap_task *task;
    struct kap_buffered_input buffered; /* with a hold and references of its own */
    /* It replays the entries after the first position up to the second, and gets those after the third as live ones. */
    int64_t replay_after_ns, replay_until_ns, live_after_ns;
    int64_t started_ns; /* by the engine's clock */
    bool is_replaying, has_gap;
    struct kap_recovery_sink sink; /* zeros: the task runs on afterwards */
    struct kap_branch *keys;       /* copies of its branches, as these go when it fails */
    uint64_t last_point;           /* see kap_feeder.points */
};

/* The recovery has all input of the task after this time, up to its held points. 0: that is not known for any time. */
int64_t kap_recovery_complete_after(const struct kap_task *t, const struct kap_buffered_input *buffered);
void kap_lagging_task_plan_replay(struct kap_lagging_task *b);
/* The rest runs on the worker of the task. */
void kap_lagging_task_begin(struct kap_lagging_task *b);
void kap_lagging_task_report_gap(struct kap_lagging_task *b, const char *cause);
/* Leaves out the point if the task has it. `is_overtaken`: see struct kap_instance. */
void kap_lagging_task_feed_point(struct kap_lagging_task *b, const struct kap_past_entry *entry, size_t i,
                                 bool is_overtaken);
void kap_lagging_task_fire_timers(struct kap_lagging_task *b,
                                  int64_t clock_ns); /* before a held entry of that time; ends the replay */

/* ---- catch_up.c ---- */

/* `t` is open, and its worker is chosen. `sink`: see kap_engine_recover(); NULL: the task runs on. */
void kap_catch_up_begin(struct kap_task *t, const struct kap_buffered_input *buffered,
                        const struct kap_recovery_sink *sink);
void kap_catch_up_retain_input(struct kap_worker *w,
                               struct kap_input *in); /* on the worker, while w->following is set */

/* tasks.c: passes the state of a task that has left its worker to the sink, and frees the task. */
void kap_task_end_recovery(struct kap_task *t, const struct kap_recovery_sink *sink, int64_t position_ns);

#endif
