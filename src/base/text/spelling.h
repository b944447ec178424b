/* Recognizes typing errors in names. Thread-safe. */
#ifndef KAP_BASE_SPELLING_H
#define KAP_BASE_SPELLING_H

#include <stdbool.h>

/* Returns true if the names differ only in case, by one character, or by two swapped ones. Names that are very short,
 * or that differ in a number or in a last letter after a dash (db1 and db2, team-a and team-b), are different on
 * purpose. */
bool kap_is_misspelling(const char *a, const char *b);

#endif
