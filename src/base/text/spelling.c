/* Implements spelling.h. */
#include "base/text/spelling.h"

#include <ctype.h>
#include <string.h>

bool kap_is_misspelling(const char *a, const char *b)
{
    size_t i = 0;
    while (a[i] && tolower((unsigned char)a[i]) == tolower((unsigned char)b[i]))
        i++;
    const bool is_last_letter = i > 0 && ispunct((unsigned char)a[i - 1]) && strlen(a + i) == 1;
    if (strlen(a) < 3 || strlen(b) < 3 || is_last_letter || isdigit((unsigned char)a[i]) ||
        isdigit((unsigned char)b[i]))
        return false;
    a += i;
    b += i;
    if (!*a || !*b)
        return strlen(a) + strlen(b) <= 1;
    return strcmp(a + 1, b) == 0 || strcmp(a, b + 1) == 0 || strcmp(a + 1, b + 1) == 0 ||
           (a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0);
}
