/* Implements selectors.h. Each piece of the expression is replaced by a record, which is empty unless the piece is a
 * selector. */
#include "api/v1/plan/selectors.h"

#include "lang/lambda/regex.h"

#define NAME "[a-zA-Z_:][\\w:]*"
#define STRING "\"(?:[^\"\\\\]|\\\\.)*\"|'(?:[^'\\\\]|\\\\.)*'|`[^`]*`"
#define COMMENT "#[^\\n]*"
#define MATCHERS "\\{(?:" STRING "|" COMMENT "|[^}])*\\}"
#define LABELS "\\s*\\([^)]*\\)"
#define KEYWORD "(?i:and|or|unless|atan2|bool|offset|group_left|group_right|inf|nan)\\b"
/* The pieces that are no selectors: strings, comments, ranges, numbers, lists of labels, functions and keywords. */
#define OTHER_PIECE \
    STRING "|" COMMENT "|\\[[^\\]]*\\]|[0-9.][\\w.]*|(?i:by|without|on|ignoring|group_left|group_right)" LABELS \
           "|" NAME "\\s+(?i:by|without)" LABELS "|" NAME "\\s*\\(|" KEYWORD
/* This control character ends a record, because matchers may have line breaks. */
#define END "\x1e"

json_t *kap_promql_find_selectors(struct kap_str expression, bool with_matchers)
{
    KAP_AUTO_BUF struct kap_buf records = { 0 };
    struct kap_regex *piece = NULL;
    json_t *all = json_object();
    if (kap_regex_new(KAP_STR("(?s)" OTHER_PIECE "|(" NAME ")\\s*(" MATCHERS ")?|(" MATCHERS ")|."), &piece, NULL) ==
        KAP_OK)
        (void)kap_regex_replace(piece, expression, with_matchers ? KAP_STR("${1}${2}${3}" END) : KAP_STR("${1}" END),
                                &records, NULL);
    kap_regex_unref(piece);
    for (const char *at = kap_buf_str(&records).p, *end; (end = strchr(at, *END)); at = end + 1)
        if (end > at)
            json_object_setn_new(all, at, (size_t)(end - at), json_true());
    return all;
}
