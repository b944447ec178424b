/* Changes of alerts' levels, to be compared: from a server that keeps their history, or from a file. A file has a JSON
 * object on each line, as the handler `log` writes them ("id", "level", "time"), also that of a stock Kapacitor. A file that
 * changes_collect() wrote also has the topics, and the tasks of the server. */
#ifndef KAP_CMD_KAPACITOR_LEVEL_CHANGES_H
#define KAP_CMD_KAPACITOR_LEVEL_CHANGES_H

#include "alerts/state/event.h"
#include "client/http.h"
#include "definitions.h"

struct change {
    char *topic, *id, *task; /* topic and task "": unknown */
    enum kap_level level, previous;
    bool has_previous; /* else it is OK */
    int64_t time_ns;   /* of the event's data */
};

struct changes { /* in the order of time */
    struct change *v;
    size_t n, cap;
    int64_t since_ns; /* earlier ones are unknown; 0: all are known */
    int64_t every_ns; /* levels were asked for at this interval, so shorter ones are missing; 0: none is missing */
    struct definitions tasks; /* tasks and templates */
    bool has_topics, has_tasks;
};

/* KAP_ENOTFOUND: the server keeps no history. The tasks are not asked for. */
enum kap_status changes_fetch(struct kap_client *c, int64_t from_ns, int64_t to_ns, struct changes *ret,
                              struct kap_error *err);
enum kap_status changes_read(const char *path, struct changes *ret, struct kap_error *err);
void changes_done(struct changes *c);

/* Asks a server for its alerts every `every_ns` and appends their changes to a file, for `for_ns` (0: without an end). A
 * server that does not answer is asked again. */
enum kap_status changes_collect(struct kap_client *c, const char *path, int64_t every_ns, int64_t for_ns,
                                struct kap_error *err);

#endif
