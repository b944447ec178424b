/* Finds out which parts of an event's ID, message and annotations are data, and which their author wrote
 * (base/text/marked_text.h). A task renders these texts before their destinations are known, and programs get them
 * unchanged, so events carry no marks. Where it matters, the task's templates are rendered again with the event's data.
 *
 * The template may be unknown, because the task has changed or another program has posted the alert. Then each
 * character that occurs in the event's data counts as data everywhere in the text. In an annotation, mentions of
 * everybody and all markup in brackets then count as data too, except for a web link in Slack's form.
 *
 * Ownership: results are copied into the arena. Threads: the threads that send notifications. */
#ifndef KAP_ALERTS_NOTIFY_EVENT_MARKS_H
#define KAP_ALERTS_NOTIFY_EVENT_MARKS_H

#include "alerts/state/events/event.h"
#include "base/text/marked_text.h"
#include "lang/pipeline/handler.h"

/* Returns a table with the marks of the texts of `n` events, and of the URLs that the server adds to them. */
struct kap_marked_texts kap_events_mark_texts(const struct kap_event *const *events, size_t n,
                                              const struct kap_handler_env *env, struct kap_arena *arena);

#endif
