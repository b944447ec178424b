/* Loads the changes of alerts' levels, which `kapacitor server compare` compares between two servers. The program has
 * one thread.
 *
 * The changes come from a server's alert history, or from a file with one JSON object on each line. The `log` handler
 * writes such a file, also in Kapacitor 1.5.7, with "id", "level" and "time". changes_collect() writes one by polling a
 * server that keeps no history; that file also has the topics and the server's tasks. */
#ifndef KAP_CMD_KAPACITOR_LEVEL_CHANGES_H
#define KAP_CMD_KAPACITOR_LEVEL_CHANGES_H

#include "alerts/state/events/event.h"
#include "client/http.h"
#include "definitions/definitions.h"

/* One change of an alert's level. */
struct change {
    /* The alert's topic, event ID and task. The topic and the task are "" if they are unknown. */
    char *topic, *id, *task;
    enum kap_level level, previous;
    /* The input stated the previous level. Otherwise `previous` is OK. */
    bool has_previous;
    /* The time of the data that caused the event. */
    int64_t time_ns;
};

/* The changes of one server or file, in order of time. Release them with changes_done(). */
struct changes {
    struct change *v;
    size_t n, cap;
    /* Changes before this time are unknown. For a file of the `log` handler it is the time of the first event. It is 0
     * if the input gives no such time. */
    int64_t since_ns;
    /* The interval at which the server was polled, so levels that lasted less may be missing. It is 0 if none are
     * missing. */
    int64_t every_ns;
    /* The server's tasks and templates, if `has_tasks` is set. */
    struct definitions tasks;
    /* Whether the changes have their topics, and whether `tasks` is loaded. */
    bool has_topics, has_tasks;
};

/* Fetches the changes between `from_ns` and `to_ns` from the server's history into `*ret`, without the tasks. Returns
 * KAP_ENOTFOUND if the server keeps no history. */
enum kap_status changes_fetch(struct kap_client *c, int64_t from_ns, int64_t to_ns, struct changes *ret,
                              struct kap_error *err);
/* Reads the changes from a file. Events that do not change the level are dropped. */
enum kap_status changes_read(const char *path, struct changes *ret, struct kap_error *err);
void changes_done(struct changes *c);

/* Appends a header line with the server's tasks to the file, then polls the server's alerts every `every_ns` and
 * appends their changes. Runs for `for_ns`, or forever if that is 0. It continues from the levels in an existing file.
 * For a new file, the first poll only sets the starting levels, and writes no changes. If a poll fails, the next one is
 * still made. Fails if the tasks cannot be fetched or the file cannot be written.
 *
 * An Alertmanager has no tasks. Its alerts get the topic, IDs and levels that they have when posted to Kapacitor. Those
 * that are open at the first poll are written too, because their beginning is known. */
enum kap_status changes_collect(struct kap_client *c, bool is_alertmanager, const char *path, int64_t every_ns,
                                int64_t for_ns, struct kap_error *err);

#endif
