/* The additional checks for a silence that a user is creating (see kap_silence_make() in silence.h). A tag that an
 * event lacks counts as empty, so a condition that accepts the empty string also matches all events without that tag.
 * Such a silence would suppress nearly all alerts by accident. */
#include "alerts/silences/silence.h"
#include "base/daemon/author.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

enum { COMMENT_BYTES = 64 << 10 }; /* The maximum length of a new comment. Stored ones may be longer. */

static bool matches_empty(struct kap_str glob)
{
    return kap_glob(glob, KAP_STR("")) == 1;
}

bool kap_silence_is_too_broad(const struct kap_silence *s)
{
    bool is_restricted = s->topic.n || s->event.n || s->levels || s->nalerts;
    for (size_t i = 0; i < s->ntags && !is_restricted; i++)
        is_restricted = !matches_empty(s->tags[i].value);
    for (size_t i = 0; i < s->nmatchers && !is_restricted; i++)
        is_restricted = !s->matchers[i].is_equal || !kap_matcher_matches_value(&s->matchers[i], KAP_STR(""));
    return !is_restricted;
}

static bool has_matcher(const struct kap_silence *s, const struct kap_matcher *m)
{
    for (size_t i = 0; i < s->nmatchers; i++) {
        const struct kap_matcher *other = &s->matchers[i];
        if (!other->regex && other->is_equal == m->is_equal && kap_str_eq(other->name, m->name) &&
            kap_str_eq(other->value, m->value))
            return true;
    }
    return false;
}

/* Adds the matcher tag!="" for each tag whose glob also matches the empty string. Whoever writes host=* means only the
 * alerts that have a host. */
static void require_tags(struct kap_silence *s)
{
    struct kap_matcher *all = KAP_ARENA_ARRAY(s->arena, struct kap_matcher, s->nmatchers + s->ntags + 1);
    if (s->nmatchers)
        memcpy(all, s->matchers, s->nmatchers * sizeof *all);
    s->matchers = all;
    for (size_t i = 0; i < s->ntags; i++) {
        const struct kap_matcher has_tag = { .name = kap_tag_label(s->tags[i].key, s->arena), .value = KAP_STR("") };
        if (s->tags[i].value.n && matches_empty(s->tags[i].value) && !has_matcher(s, &has_tag))
            s->matchers[s->nmatchers++] = has_tag;
    }
}

enum kap_status kap_silence_make(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err)
{
    struct kap_silence s;
    if (kap_json_get_str(json, "comment").n > COMMENT_BYTES)
        return kap_fail(err, KAP_ELIMIT, "silence: the comment is too long: at most %d bytes", COMMENT_BYTES);
    if (kap_json_get_str(json, "author").n > KAP_AUTHOR_BYTES)
        return kap_fail(err, KAP_ELIMIT, "silence: the author is too long: at most %d bytes", KAP_AUTHOR_BYTES);
    KAP_TRY(kap_silence_read(json, now_ns, &s, err));
    require_tags(&s);
    if (!kap_silence_is_too_broad(&s)) {
        *ret = s;
        return KAP_OK;
    }
    kap_silence_done(&s);
    return kap_fail(err, KAP_EINVAL, "silence invalid: at least one matcher must not match the empty string");
}
