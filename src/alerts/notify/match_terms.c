/* Implements match_terms.h. */
#include "alerts/notify/match_terms.h"

#include "alerts/state/listing/term_reader.h"
#include "base/memory/mem.h"

bool kap_match_is_terms(struct kap_str text)
{
    static const char *const constants[] = { "OK", "INFO", "WARNING", "CRITICAL", "TRUE", "FALSE" };
    const struct kap_str name = kap_term_peek_name(text);
    /* An expression may begin with a constant, as in CRITICAL-1 >= level(). */
    for (size_t i = 0; i < KAP_COUNT(constants); i++) {
        const size_t n = strlen(constants[i]);
        if (kap_str_has_prefix(name, kap_str(constants[i])) && (name.n == n || strchr("-/", name.p[n])))
            return false;
    }
    return name.n > 0;
}

enum kap_status kap_match_parse_terms(struct kap_str text, struct kap_alert_filter **ret, struct kap_error *err)
{
    return kap_alert_filter_new_for_match(text, ret, err);
}

bool kap_match_is_only_terms(struct kap_str text)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_term_reader r = kap_term_reader_make(text, false);
    struct kap_term term;
    /* A mistake in the terms is reported when they are parsed. */
    while (r.rest.n && kap_term_read(&r, arena, &term, NULL) == KAP_OK)
        continue;
    return r.is_only_terms;
}

enum kap_status kap_match_parse_into_matchers(struct kap_matcher_list *list, struct kap_str text,
                                              struct kap_arena *arena, struct kap_error *err)
{
    if (!kap_match_is_only_terms(text))
        return kap_matcher_list_parse(list, text, arena, err);
    struct kap_alert_filter *filter;
    KAP_TRY(kap_match_parse_terms(text, &filter, err));
    json_auto_t *matchers = json_array();
    const enum kap_status status = kap_alert_filter_add_matchers(filter, matchers, err);
    kap_alert_filter_free(filter);
    KAP_TRY(status);
    for (size_t i = 0; i < json_array_size(matchers); i++) {
        list->v = KAP_ARENA_GROW(arena, list->v, list->n);
        KAP_TRY(kap_matcher_read(json_array_get(matchers, i), arena, &list->v[list->n], err));
        list->n++;
    }
    return KAP_OK;
}
