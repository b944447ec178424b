/* Checks new silences. A silence that matches all events without a tag would silence nearly all alerts. */
#include "alerts/silences/silence.h"
#include "base/mem.h"

static bool fits_nothing(struct kap_str glob)
{
    return kap_glob(glob, KAP_STR("")) == 1;
}

bool kap_silence_is_boundless(const struct kap_silence *s)
{
    bool bound = s->topic.n || s->event.n || s->levels || s->nalerts;
    for (size_t i = 0; i < s->ntags && !bound; i++)
        bound = !fits_nothing(s->tags[i].value);
    for (size_t i = 0; i < s->nmatchers && !bound; i++)
        bound = !s->matchers[i].is_equal || !kap_matcher_fits(&s->matchers[i], KAP_STR(""));
    return !bound;
}

static bool has_matcher(const struct kap_silence *s, const struct kap_matcher *m)
{
    for (size_t i = 0; i < s->nmatchers; i++) {
        const struct kap_matcher *has = &s->matchers[i];
        if (!has->regex && has->is_equal == m->is_equal && kap_str_eq(has->name, m->name) &&
            kap_str_eq(has->value, m->value))
            return true;
    }
    return false;
}

/* host=* is meant to match only alerts with a host, so it gets a matcher that requires the tag. */
static void want_tags(struct kap_silence *s)
{
    struct kap_matcher *all = KAP_ARENA_ARRAY(s->arena, struct kap_matcher, s->nmatchers + s->ntags + 1);
    if (s->nmatchers)
        memcpy(all, s->matchers, s->nmatchers * sizeof *all);
    s->matchers = all;
    for (size_t i = 0; i < s->ntags; i++) {
        const struct kap_matcher has_tag = { .name = kap_tag_label(s->tags[i].key, s->arena), .value = KAP_STR("") };
        if (s->tags[i].value.n && fits_nothing(s->tags[i].value) && !has_matcher(s, &has_tag))
            s->matchers[s->nmatchers++] = has_tag;
    }
}

enum kap_status kap_silence_make(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err)
{
    struct kap_silence s;
    KAP_TRY(kap_silence_read(json, now_ns, &s, err));
    want_tags(&s);
    if (!kap_silence_is_boundless(&s)) {
        *ret = s;
        return KAP_OK;
    }
    kap_silence_done(&s);
    return kap_fail(err, KAP_EINVAL, "silence invalid: at least one matcher must not match the empty string");
}
