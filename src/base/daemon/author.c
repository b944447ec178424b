/* Writes and reads authors of the form "USER (for NAME)" (base/daemon/author.h). */
#include "base/daemon/author.h"

#define BEFORE_CLAIMED " (for "

struct kap_str kap_author_find_claimed(struct kap_str author)
{
    author = kap_str_trim(author);
    if (!kap_str_has_suffix(author, KAP_STR(")")))
        return author;
    const char *mark = memmem(author.p, author.n, BEFORE_CLAIMED, strlen(BEFORE_CLAIMED));
    if (!mark)
        return author;
    const char *name = mark + strlen(BEFORE_CLAIMED);
    return kap_strn(name, (size_t)(author.p + author.n - 1 - name));
}

void kap_author_format(struct kap_buf *out, struct kap_str user, struct kap_str claimed)
{
    claimed = kap_author_find_claimed(claimed);
    kap_buf_add(out, user);
    if (claimed.n && !kap_str_eq(claimed, user))
        kap_buf_addf(out, BEFORE_CLAIMED "%.*s)", KAP_STR_ARG(claimed));
}
