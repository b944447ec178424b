/* Derives the event ID, level and texts of a Prometheus-style alert from its labels and annotations. labels.h describes
 * the functions. */
#include "alerts/state/events/labels.h"

#include "base/daemon/cell_identity.h"
#include "base/memory/mem.h"

enum kap_level kap_severity_get_level(struct kap_str severity)
{
    static const struct {
        const char *name;
        enum kap_level level;
    } known[] = {
        { "warning", KAP_LEVEL_WARNING },    { "warn", KAP_LEVEL_WARNING }, { "info", KAP_LEVEL_INFO },
        { "informational", KAP_LEVEL_INFO }, { "notice", KAP_LEVEL_INFO },  { "none", KAP_LEVEL_INFO },
    };
    for (size_t i = 0; i < KAP_COUNT(known); i++)
        if (kap_str_is_nocase(severity, known[i].name))
            return known[i].level;
    return KAP_LEVEL_CRITICAL;
}

enum kap_level kap_labels_get_level(const struct kap_tags *tags)
{
    const struct kap_str *severity = kap_tags_get(tags, kap_sym_c("severity"));
    return kap_severity_get_level(severity ? *severity : KAP_STR(""));
}

/* The hash is FNV-1a over the names and values, each followed by the byte 255. */
uint64_t kap_labels_get_fingerprint(const struct kap_tags *all)
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (uint32_t i = 0; i < all->n; i++) {
        const struct kap_str parts[] = { kap_sym_str(all->v[i].key), all->v[i].val };
        for (size_t k = 0; k < KAP_COUNT(parts); k++)
            for (size_t at = 0; at <= parts[k].n; at++)
                hash = (hash ^ (at < parts[k].n ? (unsigned char)parts[k].p[at] : 255)) * UINT64_C(1099511628211);
    }
    return hash;
}

void kap_labels_write_id(struct kap_str name, const struct kap_tags *tags, struct kap_str topic, struct kap_buf *out)
{
    size_t written = 0;
    kap_buf_add(out, name);
    for (uint32_t i = 0; i < tags->n; i++) {
        const struct kap_str key = kap_sym_str(tags->v[i].key);
        if (kap_str_is(key, "topic") && kap_str_eq(tags->v[i].val, topic))
            continue;
        kap_buf_addf(out, "%c%.*s=", written++ ? ',' : '{', KAP_STR_ARG(key));
        kap_buf_addq(out, tags->v[i].val);
    }
    if (written)
        kap_buf_addc(out, '}');
}

struct kap_str kap_labels_find_annotation(const struct kap_event *ev, const char *name)
{
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING && kap_str_is(kap_sym_str(ev->fields[i].key), name))
            return ev->fields[i].v.s;
    return KAP_STR("");
}

void kap_labels_set_texts(struct kap_event *ev)
{
    static const char *const titles[] = { "summary", "message", "title", "description" };
    struct kap_str title = KAP_STR("");
    for (size_t i = 0; i < KAP_COUNT(titles) && title.n == 0; i++)
        title = kap_labels_find_annotation(ev, titles[i]);
    ev->message = title.n ? title : ev->id;
    ev->details = kap_labels_find_annotation(ev, "description");
}

bool kap_labels_are_from_cell(const struct kap_tags *tags, const struct kap_field *fields, size_t nfields)
{
    for (size_t i = 0; i < nfields; i++)
        if (kap_str_is(kap_sym_str(fields[i].key), KAP_CELL_KEY))
            return kap_tags_get(tags, kap_sym_c(KAP_ALERT_ID_LABEL)) != NULL;
    return false;
}

struct kap_str kap_labels_find_ending_user(struct kap_str id, struct kap_str message)
{
    KAP_AUTO_FREE char *prefix = kap_asprintf("%.*s: ended by ", KAP_STR_ARG(id));
    const size_t n = strlen(prefix);
    return kap_str_has_prefix(message, kap_str(prefix)) ? kap_strn(message.p + n, message.n - n) : KAP_STR("");
}
