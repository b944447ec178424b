/* Private to this folder, which encodes and executes the *commands* of the alert table (table.h). A command is a
 * request from an alert node, a user or another program that only the leader may carry out. It is encoded as its kind,
 * followed by the strings and numbers that its kap_command_*() function appends. A command does nothing if it cannot be
 * read, or if its row has changed since. table_internal.h defines the terms row, source, rule and notification log. */
#ifndef KAP_ALERTS_STATE_COMMANDS_H
#define KAP_ALERTS_STATE_COMMANDS_H

#include "alerts/state/table/encoding.h"
#include "alerts/state/table/table_internal.h"

/* The kind of a command. The numbers are sent between members. */
enum command {
    CONTINUE = 1,
    END_GROUP,
    END,
    ESCALATE,
    POST,
    REPLAYED,
    ARRIVED_LATE,
    DELETE_TOPIC,
    FORGET_TASK,
    TAKE_OVER,
    UNANSWERED,
    SET_THREAD,
    UNEVALUATED,
    NO_DATA = 20,
    CALL_WITHOUT_KEY = 25,
    CLOSE = 30,
    PING,
    WAITED_CLOSE,
    FAILED_PING = 36,
    FIRING_RULE,
    WAITED_POST,
    ANNOTATE = 40,
    FORWARD,
    MAY_HAVE_ARRIVED,
};

struct rows {
    struct kap_active_alert **v;
    size_t n, cap;
};

struct end_filter { /* Selects the sources of a row that are to be ended, and has the reason for the message. */
    uint64_t key;   /* Only sources with this key end. With 0, any key matches. */
    const struct kap_sym *rule; /* Only sources with this rule end. With NULL, any rule matches. */
    int64_t last_ns;            /* Sources with a later event than this do not end. */
    const char *reason;
};

/* Appends the start of a command about a group of an alert node. */
void kap_command_add_group(enum command kind, const struct kap_alert_lookup *who, struct kap_buf *out);
/* Reads what kap_command_add_group() wrote after the kind. The strings point into the command and its rule. */
struct kap_alert_lookup kap_command_read_group(struct kap_reader *r);
/* Reads a topic and an event ID, and returns the active alert of that row, or NULL. */
struct kap_active_alert *kap_command_read_row(struct kap_topics *ts, struct kap_reader *r);
/* Returns the open rows that have a source with this key, except published ones. They are collected first, because
 * changing a row also changes the index. The caller frees the array. */
struct rows kap_command_find_group_rows(struct kap_topics *ts, uint64_t key);
/* Callback for kap_sources_end(). Returns the reason of the struct end_filter at `ctx` if that selects the source, and
 * NULL otherwise. */
const char *kap_command_get_end_reason(void *ctx, const struct kap_alert_source *s);

/* Each *executor* reads the rest of its command from `r`, and adds what the driver has to do to `effects`. The caller
 * holds the lock of the topics. An executor is defined and explained beside the encoder of its command. */
void kap_command_execute_continue(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_take_over(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_no_data(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_end_group(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_end(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_delete_topic(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_forget_task(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_unevaluated(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_escalate(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_miss(struct kap_topics *ts, struct kap_reader *r, enum kap_miss miss,
                              struct kap_effects *effects);
void kap_command_execute_replayed(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_set_thread(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_may_have_arrived(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_arrived_late(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_post(struct kap_topics *ts, struct kap_reader *r, int64_t waited_ns,
                              struct kap_effects *effects);
void kap_command_execute_close(struct kap_topics *ts, struct kap_reader *r, bool has_waited,
                               struct kap_effects *effects);
void kap_command_execute_annotate(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_forward(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_ping(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_failed_ping(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);
void kap_command_execute_firing_rule(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects);

#endif
