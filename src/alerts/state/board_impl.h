/* What the files of the board share: board.c has the inbox and the queries, board_changes.c applies notes,
 * board_table.c stores the alerts. All functions are called with the board's lock held. */
#ifndef KAP_ALERTS_STATE_BOARD_IMPL_H
#define KAP_ALERTS_STATE_BOARD_IMPL_H

#include "alerts/state/board.h"
#include "alerts/state/packed_alert.h"
#include "base/table.h"
#include "base/lock.h"

enum { PACK_AFTER_MS = 1000 }; /* delay before an ended alert is packed, as many open again at once */

enum kind { EVENT, TOLD, GONE };

/* How an event has reached the board. Copies arrive after the original, and may be incomplete. */
enum origin {
    REPORTED,  /* by another member */
    PUBLISHED, /* in the topic of a publish handler */
    RAISED,    /* in a topic of the alert node */
};

struct note {
    enum kind kind;
    enum kap_level before;
    bool silenced, stored, by_others;
    enum kap_told result;
    struct kap_event *ev;       /* a reference; NULL: the topic was deleted */
    const struct kap_sym *name; /* the handler, or the topic */
    int64_t at_ns;
};

struct notes {
    struct note *v;
    size_t n, cap;
};

/* The unpacked form of an alert, while it is open and shortly after its end. */
struct form {
    struct kap_board_alert shown; /* its strings are in `text`, `end` and `key` */
    uint64_t memo[2];
    char *text;
    size_t text_cap, told_cap;
    struct kap_arena
        *end;      /* who had acknowledged it at the end, or the whole alert if it was packed before; may be NULL */
    bool is_vague; /* the time of its level is not known: see kap_board_recall() */
    char key[];    /* task, node and ID, each zero-terminated */
};

struct alert {
    struct form *form;               /* NULL: it is packed */
    struct kap_packed_alert *packed; /* NULL: it is not packed */
    struct alert *next_ended, *prev_ended;
    uint32_t follows; /* the ID of the symbol of the topic whose event it shows; 0: none of its topics */
    uint8_t origin;   /* of that event: enum origin */
    bool is_ended;    /* it is in the list of ended alerts */
};

struct kap_board {
    struct kap_board_options opts;
    kap_mutex inbox_lock; /* the event path waits for it: held only to add a note or to take all notes */
    pthread_cond_t some;
    struct notes inbox;
    size_t wanted; /* number of notes that wakes the thread; 0: it is awake */
    bool ending;
    _Atomic bool is_settled;           /* no note was applied since settled() was called; changed with `lock` held */
    _Atomic bool packs;                /* some alerts are waiting to be packed */
    kap_mutex lock;                    /* all below */
    struct notes taken;                /* notes being applied; the memory is reused for the next inbox */
    struct kap_table alerts, by_topic; /* by task, node and ID; by topic and ID, once for each topic */
    struct alert *ended, *last_ended;  /* the oldest first */
    struct alert *first_form; /* the first unpacked one of these; those before it are packed. NULL: all are packed */
    size_t nended, nvague;
    const struct kap_sym *latest_topic; /* of the latest event, as the next one is often of the same topic */
    struct kap_arena *read;             /* unpacked copies for readers, until the lock is released */
    pthread_t thread;
    bool has_thread;
};

/* board_changes.c; `end`: the end of the notes that are being applied */
void board_take_event(struct kap_board *b, const struct note *n, const struct note *end);
void board_take_told(struct kap_board *b, const struct note *n);
void board_take_gone(struct kap_board *b, const struct kap_sym *topic);

/* board_table.c */
const struct kap_sym *board_topic(struct kap_board *b, const struct kap_event *ev);
/* Finds an alert by any of its topics; NULL: there is none. */
struct alert *board_find(struct kap_board *b, const struct kap_sym *topic, struct kap_str id);
/* board_find_of() finds the alert that an event belongs to; NULL: there is none. board_add() adds it with that hash. */
struct alert *board_find_of(struct kap_board *b, const struct kap_event *ev, uint64_t *hash);
struct alert *board_add(struct kap_board *b, const struct kap_event *ev, uint64_t hash);
/* board_look_at() is for reading, until the lock is released; board_form_of() is for changes. */
const struct kap_board_alert *board_look_at(struct kap_board *b, const struct alert *a);
struct form *board_form_of(struct kap_board *b, struct alert *a);
void board_set_vague(struct kap_board *b, struct form *f, bool is_vague);
void board_add_topic(struct kap_board *b, struct alert *a, const struct kap_event *ev);
/* Removing the last topic removes the alert. */
void board_remove_topic(struct kap_board *b, struct alert *a, const struct kap_sym *topic);
/* Add to and remove from the list of ended alerts. */
void board_list(struct kap_board *b, struct alert *a);
void board_unlist(struct kap_board *b, struct alert *a);
void board_tidy(struct kap_board *b, int64_t now_ns); /* removes old alerts and packs ended ones */
void board_free_all(struct kap_board *b);

#endif
