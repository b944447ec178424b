/* Keeps a member that returns with an old catalog from bringing deleted definitions back.
 *
 * A deletion normally spreads as a tombstone. Once all members have a tombstone they remove it, and remember only the
 * watermark, which is the stamp (timestamp) up to which tombstones were removed. A member that returns later can no
 * longer get the tombstone, and has to infer the deletion. For example:
 *
 * 1. A task is defined with the stamp 10, and a backup is taken.
 * 2. The task is deleted with the stamp 20. All members remove the tombstone, and their watermark becomes 20.
 * 3. One member is restored from the backup. It sees the watermark 20, but has never had that tombstone, so it knows
 *    that it has missed deletions. It keeps its old watermark for now, which makes the others ignore its old entries.
 * 4. It asks another member for the list of its entries. The task is older than 20 and not in the list, so it was
 *    deleted, and the restored member discards it.
 * 5. The restored member adopts the watermark 20.
 *
 * A member that was removed and is added again marks the entries from its former membership with INHERITED_STAMP, and
 * checks them as in step 4. Entries that it has created while it was alone are "foreign", and are never discarded.
 *
 * Step 4 needs a list that is complete. A member that is new, has lost entries or is returning itself calls itself
 * "partial", and its list proves nothing.
 *
 * catalog.c and catalog_sync.c call these functions, which catalog_impl.h describes. */
#include "protocol/catalog/catalog_impl.h"

/* An iterator over all definitions. It starts as zeros. */
struct definition_iterator {
    int kind;
    size_t i;
};

/* Returns the next entry or tombstone, or NULL at the end. It skips members and the gossip keys, which are never
 * collected. */
static struct entry *next_definition(const struct kap_catalog *c, struct definition_iterator *iterator)
{
    for (void *e; iterator->kind < KAP_CATALOG_KINDS; iterator->kind++, iterator->i = 0)
        if (iterator->kind != KAP_CATALOG_MEMBER && iterator->kind != KAP_CATALOG_KEYRING &&
            kap_map_next(c->kinds[iterator->kind], &iterator->i, NULL, &e))
            return e;
    return NULL;
}

/* Returns true if `e` is the tombstone from which this watermark was derived. A watermark is the stamp of the last
 * removed tombstone, or is just below that of the first one that had to stay. */
static bool is_tombstone_at_watermark(const struct entry *e, uint64_t watermark)
{
    return e->e.deleted && (e->e.stamp == watermark || e->e.stamp == watermark + 1);
}

/* Step 3. If the entry of that tombstone was defined again, the result is true although nothing was missed. That only
 * costs a comparison, which discards nothing. */
bool catalog_has_missed_deletions(const struct kap_catalog *c, uint64_t watermark)
{
    struct definition_iterator iterator = { 0 };
    if (c->missed_watermark > c->watermark)
        return true;
    for (const struct entry *e; (e = next_definition(c, &iterator));)
        if (is_tombstone_at_watermark(e, watermark))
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
    struct definition_iterator iterator = { 0 };
    for (const struct entry *e; (e = next_definition(c, &iterator));)
        if (e->e.stamp == INHERITED_STAMP)
            return true;
    return is_missed_watermark(c, watermark);
}

/* Step 4. */
bool catalog_was_deleted(const struct kap_catalog *c, const struct entry *e, uint64_t watermark)
{
    if (e->e.deleted || e->e.is_foreign || e->e.kind == KAP_CATALOG_MEMBER || e->e.kind == KAP_CATALOG_KEYRING)
        return false;
    return e->e.stamp == INHERITED_STAMP || (is_missed_watermark(c, watermark) && e->e.stamp <= watermark);
}

/* Step 5. The member stays partial until it also has the entries that were created while it was away. */
void catalog_adopt_missed_watermark(struct kap_catalog *c, uint64_t watermark)
{
    if (!is_missed_watermark(c, watermark))
        return;
    c->lacks_entries = true;
    catalog_raise_watermark(c, watermark);
}

/* If all peers are partial, no member knows what was deleted, and this one may have the last copy of an entry. */
void catalog_keep_if_all_partial(struct kap_catalog *c)
{
    struct definition_iterator iterator = { 0 };
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && !c->peers[i]->is_partial)
            return;
    for (struct entry *e; (e = next_definition(c, &iterator));)
        if (e->e.stamp == INHERITED_STAMP)
            catalog_store_version(c, e, FOREIGN_STAMP, c->config.self);
    catalog_adopt_missed_watermark(c, c->missed_watermark);
}

/* Once all members have a foreign entry, any of them can delete it, so it must no longer be exempt from step 4. Its
 * version does not change, so the result of storing it is not awaited. */
void catalog_clear_foreign(struct kap_catalog *c)
{
    struct definition_iterator iterator = { 0 };
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && c->peers[i]->agreed_seq != c->durable_seq)
            return;
    for (struct entry *e; (e = next_definition(c, &iterator));) {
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
