/* Hides credentials inside configuration values that are not secret as a whole: the password and query parameters of a
 * URL, and entries of a table of headers. The API shows KAP_CONFIG_HIDDEN in their place. The functions are declared in
 * config/config.h and config/internal.h. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "config/internal.h"

#include <strings.h>

/* Returns whether the name of a header or URL parameter suggests that its value is a credential. "p" is InfluxDB's
 * password parameter. */
static bool is_credential(struct kap_str name)
{
    static const char *const parts[] = { "auth", "token", "secret", "passw",   "pwd",
                                         "key",  "sig",   "cookie", "session", "credential" };
    KAP_AUTO_FREE char *text = kap_strndup(name.p, name.n);
    bool found = kap_str_is(name, "p");
    for (size_t i = 0; i < KAP_COUNT(parts) && !found; i++)
        found = strcasestr(text, parts[i]) != NULL;
    return found;
}

/* Appends the rest of a URL from its '?' on, with the values of credentials hidden: "?a=b&token=secret" becomes
 * "?a=b&token=xxxxx". */
static void add_redacted_query(struct kap_buf *out, struct kap_str s)
{
    while (s.n && s.p[0] != '#') {
        size_t n = 1, name_end = 1;
        while (n < s.n && s.p[n] != '&' && s.p[n] != '#' && s.p[n] != ' ')
            n++;
        while (name_end < n && s.p[name_end] != '=')
            name_end++;
        const bool hide = name_end + 1 < n && is_credential(kap_strn(s.p + 1, name_end - 1));
        kap_buf_addn(out, s.p, hide ? name_end + 1 : n);
        kap_buf_adds(out, hide ? KAP_CONFIG_HIDDEN : "");
        s = kap_strn(s.p + n, s.n - n);
    }
    kap_buf_add(out, s);
}

void kap_config_redact_url(struct kap_str value, struct kap_buf *out)
{
    const struct kap_url url = kap_url_split_leniently(value);
    if (!url.has_scheme) {
        kap_buf_add(out, value);
        return;
    }
    /* A '?' in the fragment also counts as the start of a query. */
    const char *end = value.p + value.n, *question_mark = memchr(url.rest.p, '?', url.rest.n);
    const char *query = question_mark ? question_mark : end;
    kap_buf_addn(out, value.p, (size_t)((url.has_password ? url.password.p : url.address.p) - value.p));
    kap_buf_adds(out, url.has_password ? KAP_CONFIG_HIDDEN "@" : "");
    kap_buf_addn(out, url.address.p, (size_t)(query - url.address.p));
    add_redacted_query(out, kap_strn(query, (size_t)(end - query)));
}

bool kap_config_is_secret_header(const struct kap_prop *table, struct kap_str name)
{
    return table->option && strcasestr(table->option, "headers") && is_credential(name);
}
