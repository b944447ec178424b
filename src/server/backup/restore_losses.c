/* Implements restore_losses.h by comparing the entries of two catalogs, one kind at a time. */
#include "server/backup/restore_losses.h"

#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "protocol/catalog/catalog.h"
#include "storage/catalog_db.h"

/* Further lines of one kind are only counted, so that a thousand silences do not hide an override. */
enum { LINES_PER_KIND = 50 };

struct comparison {
    struct kap_arena *arena;
    /* Maps the ID of each definition in the backup to its content, a struct kap_str. */
    struct kap_map *backup;
    struct kap_buf *out;
    size_t nlosses;
};

static void note_backup_row(void *ctx, const struct kap_catalog_row *row)
{
    struct comparison *c = ctx;
    if (row->deleted)
        return;
    struct kap_str *blob = KAP_ARENA_NEW(c->arena, struct kap_str);
    *blob = kap_arena_str(c->arena, row->blob);
    (void)kap_map_put(c->backup, row->id, blob);
}

/* Appends a text such as "the override 7f3a (schedule db, person ann, from ..)". The IDs of overrides and absences are
 * generated, so these members say what has to be entered again. */
static void describe_on_call_row(const struct kap_catalog_row *row, struct kap_buf *out)
{
    static const char *const members[] = { "schedule", "person", "from", "to" };
    KAP_AUTO_BUF struct kap_buf details = { 0 };
    json_auto_t *definition = json_loadb(row->blob.p, row->blob.n, 0, NULL);
    kap_buf_adds(out, "the ");
    for (size_t i = 0; i < row->id.n; i++) /* The ID is "KIND/NAME". */
        kap_buf_addc(out, row->id.p[i] == '/' ? ' ' : row->id.p[i]);
    for (size_t i = 0; i < KAP_COUNT(members); i++)
        if (*kap_json_get_cstr(definition, members[i]))
            kap_buf_addf(&details, "%s%s %s", details.n ? ", " : "", members[i],
                         kap_json_get_cstr(definition, members[i]));
    if (details.n)
        kap_buf_addf(out, " (%s)", details.p);
}

static void compare_present_row(void *ctx, const struct kap_catalog_row *row)
{
    struct comparison *c = ctx;
    const struct kap_str *restored = kap_map_get(c->backup, row->id);
    if (row->deleted || (restored && kap_str_eq(*restored, row->blob)) || ++c->nlosses > LINES_PER_KIND)
        return;
    kap_buf_adds(c->out, restored ? "reverts " : "deletes ");
    if (row->kind == KAP_CATALOG_ON_CALL)
        describe_on_call_row(row, c->out);
    else
        kap_buf_addf(c->out, "the %s %.*s", kap_catalog_kind_name(row->kind), KAP_STR_ARG(row->id));
    kap_buf_addc(c->out, '\n');
}

static void compare_kind(const char *present, const char *backup, enum kap_catalog_kind kind, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct comparison c = { .arena = arena, .backup = kap_map_new(), .out = out };
    struct kap_error ignored;
    if (kap_catalog_db_read_kind(backup, kind, note_backup_row, &c, &ignored) == KAP_OK)
        (void)kap_catalog_db_read_kind(present, kind, compare_present_row, &c, &ignored);
    if (c.nlosses > LINES_PER_KIND)
        kap_buf_addf(out, "deletes or reverts %zu more of that kind\n", c.nlosses - LINES_PER_KIND);
    kap_map_free(c.backup);
}

/* A restore keeps the members and their keys, and restore_access.c reports the users. */
void kap_restore_report_losses(const char *present, const char *backup, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (enum kap_catalog_kind kind = 0; kind < KAP_CATALOG_KINDS; kind++)
        if (kind != KAP_CATALOG_MEMBER && kind != KAP_CATALOG_KEYRING && kind != KAP_CATALOG_USER)
            compare_kind(present, backup, kind, &lines);
    if (lines.n)
        kap_buf_addf(out, "The restore undoes changes of definitions. It\n%s", lines.p);
}
