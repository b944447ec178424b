/* Implements used_labels.h. A name can occur in a matcher, a lambda, a template or a list of labels to group by. So the
 * definitions are not parsed, but split into words. */
#include "api/v1/used_labels.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "config/definitions/definitions.h"

#include <ctype.h>

static bool is_in_word(char c)
{
    return isalnum((unsigned char)c) || c == '_' || (unsigned char)c >= 0x80;
}

/* Removes the next word from the text and returns it, or an empty string at the end. An escape such as \n is no part of
 * a word. */
static struct kap_str take_word(struct kap_str *text)
{
    size_t start = 0;
    while (start < text->n && !is_in_word(text->p[start]))
        start += text->p[start] == '\\' && start + 1 < text->n ? 2 : 1;
    size_t end = start;
    while (end < text->n && is_in_word(text->p[end]))
        end++;
    const struct kap_str word = kap_strn(text->p + start, end - start);
    *text = kap_strn(text->p + end, text->n - end);
    return word;
}

static bool add_words(void *words, struct kap_str id, struct kap_str text)
{
    for (struct kap_str word; (word = take_word(&text)).n;)
        (void)kap_map_put(words, word, words);
    return true;
}

static struct kap_map *read_words(struct kap_definitions *definitions)
{
    static const enum kap_definition_kind kinds[] = { KAP_DEFINITION_HANDLER, KAP_DEFINITION_ON_CALL,
                                                      KAP_DEFINITION_INHIBITION, KAP_DEFINITION_HEARTBEAT };
    struct kap_map *words = kap_map_new();
    struct kap_error err;
    (void)add_words(words, KAP_STR(""), KAP_STR("alertname severity Level topic team summary description"));
    /* If the definitions cannot be read, the alert must page all the same. */
    for (size_t i = 0; definitions && i < KAP_COUNT(kinds); i++)
        (void)kap_definitions_each(definitions, kinds[i], add_words, words, &err);
    return words;
}

bool kap_used_labels_have(struct kap_used_labels *used, struct kap_str name)
{
    if (!used->words)
        used->words = read_words(used->definitions);
    for (struct kap_str word; (word = take_word(&name)).n;)
        if (!kap_map_get(used->words, word))
            return false;
    return true;
}

void kap_used_labels_done(struct kap_used_labels *used)
{
    kap_map_free(KAP_STEAL(used->words));
}
