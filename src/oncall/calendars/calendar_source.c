/* Classifies, validates and redacts the address of an on-call schedule's calendar, which is a URL or a path
 * (calendar_source.h). */
#include "oncall/calendars/calendar_source.h"

#include "base/memory/mem.h"
#include "base/network/url.h"
#include "config/config.h"

/* Returns the text before "://", or an empty string if `calendar` is a path. */
static struct kap_str get_scheme(struct kap_str calendar)
{
    const struct kap_str s = kap_str_trim(calendar);
    return s.n && s.p[0] != '/' ? kap_url_split(s).scheme : KAP_STR("");
}

static bool is_webcal(struct kap_str scheme)
{
    return kap_str_is_nocase(scheme, "webcal") || kap_str_is_nocase(scheme, "webcals");
}

bool oncall_is_url(struct kap_str calendar)
{
    return kap_url_is_http(kap_str_trim(calendar)) || is_webcal(get_scheme(calendar));
}

enum kap_status kap_calendar_source_check(struct kap_str calendar, struct kap_error *err)
{
    struct kap_url url;
    if (oncall_is_url(calendar))
        return kap_url_parse(calendar, &url, err);
    if (get_scheme(calendar).n)
        return kap_fail(err, KAP_EINVAL, "must begin with https://, http:// or webcal://, or be the path of a file");
    return KAP_OK;
}

void kap_calendar_source_url(struct kap_str calendar, struct kap_buf *out)
{
    const struct kap_str s = kap_str_trim(calendar), scheme = get_scheme(calendar);
    kap_buf_add(out, is_webcal(scheme) ? KAP_STR("https") : scheme);
    kap_buf_addn(out, s.p + scheme.n, s.n - scheme.n);
}

void kap_calendar_source_hide(struct kap_str calendar, struct kap_buf *out)
{
    struct kap_url url;
    if (kap_url_parse(calendar, &url, NULL) == KAP_OK)
        kap_buf_addf(out, "%.*s://%.*s/", KAP_STR_ARG(url.scheme),
                     KAP_STR_ARG(kap_url_find_public_address(kap_str_trim(calendar))));
    kap_buf_adds(out, KAP_CONFIG_HIDDEN);
}
