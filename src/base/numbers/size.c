/* Implements base/numbers/size.h, the parser of sizes such as "512 MB". The position of the unit's letter in "kmgt"
 * gives the power of 1024, and `| 32` converts a letter to lower case. */
#include "base/numbers/size.h"

#include <strings.h>

bool kap_size_parse(struct kap_str s, uint64_t *ret_bytes)
{
    static const char units[] = "kmgt";
    size_t digits = 0;
    int64_t n;
    s = kap_str_trim(s);
    while (digits < s.n && s.p[digits] >= '0' && s.p[digits] <= '9')
        digits++;
    if (!kap_str_to_i64(kap_strn(s.p, digits), &n) || n < 0)
        return false;
    const struct kap_str unit = kap_str_trim(kap_strn(s.p + digits, s.n - digits));
    unsigned shift = 0;
    if (unit.n && !(unit.n == 1 && (unit.p[0] | 32) == 'b')) {
        const char *found = strchr(units, unit.p[0] | 32);
        if (!found || !*found || unit.n > 3 || strncasecmp(unit.p + 1, unit.n == 3 ? "ib" : "b", unit.n - 1) != 0)
            return false;
        shift = 10 * (unsigned)(found - units + 1);
    }
    *ret_bytes = (uint64_t)n << shift;
    return *ret_bytes >> shift == (uint64_t)n;
}
