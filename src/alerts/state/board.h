/* The board: a list of all open alerts and of those that ended recently.
 *
 * An alert is the state of one event ID of one alert node, whichever topics its events go to. The threads that process
 * events only append notes to an inbox, whose lock is held for nothing else. A thread of the board, or a reader,
 * applies the notes.
 * Ownership: the board has copies. Threads: all. */
#ifndef KAP_ALERTS_STATE_BOARD_H
#define KAP_ALERTS_STATE_BOARD_H

#include "alerts/state/event.h"
#include "base/clock.h"

enum {
    KAP_BOARD_TOPICS = 8,     /* stored for an alert */
    KAP_BOARD_TOLD = 16,      /* handlers with a stored result, for an alert */
    KAP_BOARD_ENDED = 10000,  /* ended alerts that are kept */
    KAP_BOARD_ENDED_S = 3600, /* how long they are kept */
    KAP_BOARD_MESSAGE = 2000, /* bytes of a message */
    KAP_BOARD_FIELDS = 32,    /* stored for an alert */
};

struct kap_board;

enum kap_told { KAP_TOLD_SENT, KAP_TOLD_RETRYING, KAP_TOLD_GIVEN_UP };

struct kap_board_told { /* result of the first notification at this level */
    const struct kap_sym *topic, *handler;
    enum kap_told result;
    int64_t time_ns; /* wall clock */
    bool by_others;  /* reported by another member */
};

struct kap_board_alert {
    struct kap_str task, node, id;
    enum kap_level level, previous, worst; /* previous: the one before; worst: the highest since it left OK */
    int64_t time_ns;                       /* of the latest event's data; so are the next three */
    int64_t open_ns, level_ns, ended_ns;   /* when it left OK, reached this level, and ended (0: it is open) */
    int64_t changed_ns;                    /* wall clock: when the level changed */
    const struct kap_tags *tags;
    struct kap_str name, message;
    struct kap_field *fields;
    size_t nfields;
    const struct kap_sym *topics[KAP_BOARD_TOPICS]; /* the main one first */
    size_t ntopics;
    struct kap_board_told *told;
    size_t ntold;
    struct kap_str by, note; /* who had acknowledged it when it ended */
    int64_t by_ns;
    uint64_t *memo; /* two numbers for the code that lists alerts; reset to 0 when data change that silences match */
};

/* Who has acknowledged an alert. Strings are copied. */
struct kap_board_taken {
    struct kap_str by, note;
    int64_t since_ns;
};

struct kap_board_options {
    const struct kap_clock *clock;
    void *ctx; /* of the functions, each of which may be NULL and must not call the board */
    /* When an alert ends: who had acknowledged it. False: nobody. Strings are in the arena. */
    bool (*taken)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_arena *arena,
                  struct kap_board_taken *ret);
    /* A level changed. `silenced`: no handler is notified. `stored`: the state was stored before the start, or is from
     * another member. */
    void (*changed)(void *ctx, const struct kap_board_alert *a, bool silenced, bool stored);
    void (*told)(void *ctx, const struct kap_board_alert *a, const struct kap_board_told *t);
    /* An alert that ended too long before the start to be listed. */
    void (*past)(void *ctx, const struct kap_event *ev);
    /* All notes were applied. Called only on the board's thread and without locks, so it may wait. Returns the
     * milliseconds until the next call; 0: after the next note. */
    int64_t (*settled)(void *ctx);
};

struct kap_board *kap_board_new(const struct kap_board_options *opts);
void kap_board_free(struct kap_board *b); /* NULL is fine */

/* The event is the new state of its ID in its topic. `before`: the previous level there. `stored`: see changed(). */
void kap_board_event(struct kap_board *b, struct kap_event *ev, enum kap_level before, bool silenced, bool stored);
/* Another member reports the change of an alert. It counts only while no topic here has the alert. */
void kap_board_event_of_others(struct kap_board *b, struct kap_event *ev);
void kap_board_told(struct kap_board *b, struct kap_event *ev, struct kap_str handler, enum kap_told result);
void kap_board_told_by_others(struct kap_board *b, struct kap_event *ev, struct kap_str handler, enum kap_told result,
                              int64_t time_ns);
void kap_board_topic_gone(struct kap_board *b, struct kap_str topic);
/* While the bundle is open, notes of this thread may be passed on in batches, the last one when the bundle is
 * closed. */
void kap_board_bundle(struct kap_board *b, bool open);

/* Calls fn for each alert, in no order, with the board locked. Alerts are valid until kap_board_unlock(). Earlier notes
 * are applied first. The control loop takes this lock, so its holder must not wait for the loop. */
void kap_board_lock(struct kap_board *b);
void kap_board_each(struct kap_board *b, void (*fn)(void *ctx, const struct kap_board_alert *a), void *ctx);
/* Finds an alert by any of its topics; NULL: there is none. */
const struct kap_board_alert *kap_board_find(struct kap_board *b, struct kap_str topic, struct kap_str id);
/* At the start: the stored change that brought an alert to its present level. The latest event of some alerts does not
 * contain the time of that change. Returns the number of alerts that still lack it. */
size_t kap_board_recall(struct kap_board *b, const struct kap_board_alert *change);
void kap_board_unlock(struct kap_board *b);

/* "main:TASK:alert2", the topic of an alert node's own handlers. */
bool kap_topic_is_anonymous(struct kap_str topic);

#endif
