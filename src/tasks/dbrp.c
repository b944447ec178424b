/* Parses the text form of a database and retention policy, such as "telegraf"."autogen" (dbrp.h). */
#include "tasks/dbrp.h"

#include "base/containers/buf.h"

#include <string.h>

/* Appends the quoted name at *p to `out`, and moves *p past the closing quote. A quote inside the name is written as
 * \". Returns false if the closing quote is missing. */
static bool read_quoted(const char **p, struct kap_buf *out)
{
    for ((*p)++; **p && **p != '"'; (*p)++) {
        if (**p == '\\' && (*p)[1] == '"')
            (*p)++;
        kap_buf_addc(out, **p);
    }
    return *(*p)++ == '"';
}

enum kap_status kap_dbrp_parse(const char *s, json_t *list, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf db = { 0 };
    KAP_AUTO_BUF struct kap_buf rp = { 0 };
    const char *p = s;
    bool is_valid = true;
    if (*p == '"') {
        is_valid = read_quoted(&p, &db);
    } else {
        const size_t n = strcspn(p, ".");
        kap_buf_addn(&db, p, n);
        p += n;
    }
    if (!is_valid || *p != '.' || db.n == 0)
        return kap_fail(err, KAP_EINVAL, "invalid dbrp %s: it must be \"database\".\"policy\", quotes are optional", s);
    p++;
    if (*p == '"')
        is_valid = read_quoted(&p, &rp) && *p == '\0';
    else
        kap_buf_adds(&rp, p);
    if (!is_valid)
        return kap_fail(err, KAP_EINVAL, "invalid dbrp %s: the policy's quotes do not match", s);
    json_array_append_new(list, json_pack("{s:s, s:s}", "db", db.p, "rp", rp.n ? rp.p : ""));
    return KAP_OK;
}
