/* Shortens a description for the generated lists of the manual, which link to the page that has all of it. */
#ifndef KAP_TESTS_DOCS_SUMMARY_H
#define KAP_TESTS_DOCS_SUMMARY_H

#include "base/memory/mem.h"

#include <string.h>

/* Returns the first sentence of `text`. The caller frees it. */
static inline char *copy_first_sentence(const char *text)
{
    const char *end = strstr(text, ". ");
    return kap_strndup(text, end ? (size_t)(end - text) + 1 : strlen(text));
}

#endif
