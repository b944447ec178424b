/* Finds the catalog entries that were deleted while this member was away, when the other members have already removed
 * ("collected") their tombstones. Without this, the member would bring deleted definitions back. A tombstone marks a
 * deleted entry. The watermark is the stamp (the timestamp of a change) up to which tombstones were collected
 * (catalog.h). A peer is "partial" if it may lack entries that were not deleted, so only peers that are not partial can
 * prove a deletion. There are two cases:
 * - The member was restored from a snapshot or a backup. It receives a watermark whose tombstone it has never had, and
 *   does not adopt it, so the others ignore its old entries. It discards those that a peer with that watermark lacks,
 *   and then adopts the watermark.
 * - The member was removed and is added again. The entries that it has kept from the cluster get INHERITED_STAMP, and
 *   are discarded in the same way.
 *
 * catalog_impl.h describes the exported functions. They decide whether this member has missed deletions and which
 * entries to discard, and then adopt the watermark. catalog_clear_foreign() clears the mark of the entries that this
 * member had before it was added, once all members have them. kap_catalog_note_loss() of catalog.h makes this member
 * partial. */
#include "protocol/catalog/catalog_impl.h"

/* An iterator over all definitions. It starts as zeros. */
struct walk {
    int kind;
    size_t i;
};

/* Returns the next entry or tombstone, or NULL at the end. It skips members and the gossip keys, which are never
 * collected. */
static struct entry *next_definition(const struct kap_catalog *c, struct walk *w)
{
    for (void *e; w->kind < KAP_CATALOG_KINDS; w->kind++, w->i = 0)
        if (w->kind != KAP_CATALOG_MEMBER && w->kind != KAP_CATALOG_KEYRING &&
            kap_map_next(c->kinds[w->kind], &w->i, NULL, &e))
            return e;
    return NULL;
}

/* A watermark is the stamp of a tombstone that all members have had, or one less than the stamp of another tombstone.
 * So we have missed nothing if we have such a tombstone. If it was replaced here, the result is wrongly true, which
 * only costs a comparison that discards nothing. */
bool catalog_has_missed_deletions(const struct kap_catalog *c, uint64_t watermark)
{
    struct walk w = { 0 };
    if (c->missed_watermark > c->watermark)
        return true;
    for (const struct entry *e; (e = next_definition(c, &w));)
        if (e->e.deleted && e->e.stamp - watermark <= 1)
            return false;
    return true;
}

/* Returns true if we have not adopted this watermark because we have missed deletions. */
static bool is_missed_watermark(const struct kap_catalog *c, uint64_t watermark)
{
    return c->watermark < watermark && watermark <= c->missed_watermark;
}

bool catalog_needs_versions(const struct kap_catalog *c, uint64_t watermark)
{
    struct walk w = { 0 };
    for (const struct entry *e; (e = next_definition(c, &w));)
        if (e->e.stamp == INHERITED_STAMP)
            return true;
    return is_missed_watermark(c, watermark);
}

bool catalog_was_deleted(const struct kap_catalog *c, const struct entry *e, uint64_t watermark)
{
    if (e->e.deleted || e->e.is_foreign || e->e.kind == KAP_CATALOG_MEMBER || e->e.kind == KAP_CATALOG_KEYRING)
        return false;
    return e->e.stamp == INHERITED_STAMP || (is_missed_watermark(c, watermark) && e->e.stamp <= watermark);
}

void catalog_end_return(struct kap_catalog *c, uint64_t watermark)
{
    if (!is_missed_watermark(c, watermark))
        return;
    c->lacks_entries = true;
    catalog_raise_watermark(c, watermark);
}

/* If all peers are partial, no member knows what was deleted, and this one may have the last copy of an entry. */
void catalog_keep_if_all_partial(struct kap_catalog *c)
{
    struct walk w = { 0 };
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && !c->peers[i]->is_partial)
            return;
    for (struct entry *e; (e = next_definition(c, &w));)
        if (e->e.stamp == INHERITED_STAMP)
            catalog_store_version(c, e, FOREIGN_STAMP, c->config.self);
    catalog_end_return(c, c->missed_watermark);
}

/* The entries keep their versions, so these stores are not tracked, and their results are ignored. */
void catalog_clear_foreign(struct kap_catalog *c)
{
    struct walk w = { 0 };
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && c->peers[i]->agreed_seq != c->durable_seq)
            return;
    for (struct entry *e; (e = next_definition(c, &w));) {
        if (e->e.is_foreign) {
            e->e.is_foreign = false;
            c->io.store(c->io.ctx, &e->e, ++c->last_token);
        }
    }
}

void kap_catalog_note_loss(struct kap_catalog *c)
{
    c->lacks_entries = true;
}
