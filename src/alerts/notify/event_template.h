/* Events as the data of templates, in bodies, URLs and options of handlers.
 * Ownership: results live in the arena given. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_EVENT_TEMPLATE_H
#define KAP_ALERTS_NOTIFY_EVENT_TEMPLATE_H

#include "alerts/state/event.h"
#include "lang/pipeline/handler.h"
#include "lang/template/template.h"

/* The data of a handler's templates: ID, Name, TaskName, Group, Tags, Fields, Level, Time, Duration, Message, Details,
 * Data (with Series), PreviousLevel, Recoverable, ServerInfo and, if requested, Link. As JSON it is what the post
 * handler sends. */
struct kap_tvalue kap_event_tvalue(const struct kap_event *ev, const struct kap_handler_env *env, bool with_link,
                                   struct kap_arena *arena);
/* Renders a text template; `name` is for error messages. */
enum kap_status kap_event_render(const char *name, struct kap_str text, const struct kap_event *ev,
                                 const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                 struct kap_error *err);
/* Whether the template parses. */
enum kap_status kap_event_render_check(const char *name, struct kap_str text, struct kap_error *err);

/* Whether all actions of the template were empty, so that only the text around them is left: "#" of "#{{ index .Tags
 * "team" }}" without that tag. */
bool kap_event_render_is_empty(struct kap_str text, struct kap_str rendered);

/* A handler's options with their templates rendered, except those that the handler renders itself. *ret may be
 * `options`. An option whose actions are all empty becomes empty, or is removed from its list, so that the
 * configuration's value applies. An option that does not parse is sent as it is written, as definitions may be older
 * than templates in options. */
enum kap_status kap_options_render(const struct kap_handler_type *type, const void *options, const struct kap_event *ev,
                                   const struct kap_handler_env *env, struct kap_arena *arena, const void **ret,
                                   struct kap_error *err);
/* Whether an option is a template, and whether all of them parse. */
bool kap_options_have_templates(const struct kap_handler_type *type, const void *options);
enum kap_status kap_options_check(const struct kap_handler_type *type, const void *options, struct kap_error *err);

#endif
