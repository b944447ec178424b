/* Renders Go-style templates with an alert event as their data. Handlers use them in request bodies, URLs and other
 * options. An action is a part of a template in double braces, such as {{ .ID }}.
 *
 * Ownership: results are in the given arena. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_EVENT_TEMPLATE_H
#define KAP_ALERTS_NOTIFY_EVENT_TEMPLATE_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/handler.h"
#include "lang/template/printer.h"

/* Returns the event as the data of a template. It has ID, Name, TaskName, Group, Tags, Fields, Level, Time, Duration,
 * Message, Details, Data (with Series), PreviousLevel, Recoverable, ServerInfo and, if `with_link` is set, Link. As
 * JSON it is what the `post` handler sends. */
struct kap_tvalue kap_event_tvalue(const struct kap_event *ev, const struct kap_handler_env *env, bool with_link,
                                   struct kap_arena *arena);
/* Renders the template `text` for the event. `name` appears in error messages. */
enum kap_status kap_event_render(const char *name, struct kap_str text, const struct kap_event *ev,
                                 const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                 struct kap_error *err);
/* Does the same, but lets `printer` write the values of the actions, unless it is NULL. */
enum kap_status kap_event_render_with(const char *name, struct kap_str text, const struct kap_event *ev,
                                      const struct kap_handler_env *env, const struct kap_template_printer *printer,
                                      struct kap_arena *arena, struct kap_str *ret, struct kap_error *err);
/* Renders a URL, and escapes the event's data so that each value stays within its part of it. A template that does not
 * begin with a scheme is rendered without escapes. */
enum kap_status kap_event_render_url(const char *name, struct kap_str text, const struct kap_event *ev,
                                     const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err);
/* Renders a text for a chat, and disables the markup in the list `escapes` where it comes from the event's data. */
enum kap_status kap_event_render_markup(const char *name, struct kap_str text, const struct kap_event *ev,
                                        const struct kap_handler_env *env, const struct kap_markup_escape *escapes,
                                        struct kap_arena *arena, struct kap_str *ret, struct kap_error *err);
/* Checks that a template parses. */
enum kap_status kap_event_render_check(const char *name, struct kap_str text, struct kap_error *err);

/* Returns whether all actions of the template `text` gave nothing, so that `rendered` is only the text around them. For
 * example, only "#" is left of #{{ index .Tags "team" }} if the event has no such tag. Returns false if the text around
 * them contains a space. */
bool kap_event_render_is_empty(struct kap_str text, struct kap_str rendered);

/* Renders the templates in a handler's options struct, except those that the handler renders itself. Sets `ret` to a
 * copy in the arena, or to `options` if there is no template. An option whose actions all give nothing becomes empty,
 * or is removed from its list, so that the value in the configuration applies. An option that does not parse is sent as
 * written, because a stored definition may be older than the support for templates in options. */
enum kap_status kap_options_render(const struct kap_handler_type *type, const void *options, const struct kap_event *ev,
                                   const struct kap_handler_env *env, struct kap_arena *arena, const void **ret,
                                   struct kap_error *err);
/* Returns whether kap_options_render() finds any template in the options. */
bool kap_options_have_templates(const struct kap_handler_type *type, const void *options);
/* Checks that all templates in the options parse. */
enum kap_status kap_options_check(const struct kap_handler_type *type, const void *options, struct kap_error *err);

#endif
