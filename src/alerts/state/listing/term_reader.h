/* Splits a text into the terms of a filter (filter.h). This is the only parser of that syntax, for lists, silences,
 * commands and the `match` of definitions. People write terms in many styles, so these texts are equal:
 *
 *     team=db host=db-*        team = 'db' AND host = 'db-*'        {team="db",host="db-*"}
 *
 * Ownership: terms point into the text or the caller's arena. Threads: a reader is used by one thread. */
#ifndef KAP_ALERTS_STATE_TERM_READER_H
#define KAP_ALERTS_STATE_TERM_READER_H

#include "base/error.h"
#include "base/memory/arena.h"

struct kap_term {
    /* The operator is "=", "!=", "=~", "!~" or ">=". It is NULL for a *word*, whose `value` is a text to search for. */
    const char *op;
    struct kap_str name, value;
};

struct kap_term_reader {
    /* The text that has not been read yet. It is empty after the last term. */
    struct kap_str rest;
    /* The text filters a list, so it may have words, no-data, and terms whose value has not been typed yet. */
    bool is_for_list;
    /* The terms so far have something that Alertmanager's matchers lack: a mere space between them, or level>=. */
    bool is_only_terms;
    /* The previous term had an operator. */
    bool follows_condition;
};

struct kap_term_reader kap_term_reader_make(struct kap_str text, bool is_for_list);
/* Reads the next term. The message of a failure says how to correct the text. */
enum kap_status kap_term_read(struct kap_term_reader *r, struct kap_arena *arena, struct kap_term *ret,
                              struct kap_error *err);
/* Returns the name in the text's first term, or an empty text if it does not begin with a name and an operator. */
struct kap_str kap_term_peek_name(struct kap_str text);

#endif
