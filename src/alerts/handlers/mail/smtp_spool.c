/* Writes, reads and deletes the files of mails that wait for a retry. smtp_spool.h describes their format: the lines
 * "due", "tried" and "to", an empty line, and the mail. */
#include "alerts/handlers/mail/smtp_spool.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/numbers/uuid.h"
#include "base/system/files.h"
#include "base/text/text.h"

#include <dirent.h>
#include <inttypes.h>
#include <unistd.h>

#define SUFFIX ".mail"

/* The size in bytes of the largest file that is read. */
enum { MAIL_MAX = 64 << 20 };

enum kap_status kap_smtp_spool_put(const char *folder, struct kap_spooled_mail *m, struct kap_arena *arena,
                                   struct kap_error *err)
{
    if (!m->path) {
        kap_uuid id;
        kap_uuid_new(id);
        m->path = kap_arena_printf(arena, "%s/%s" SUFFIX, folder, id);
    }
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    kap_buf_addf(&file, "due %" PRId64 "\ntried %zu\n", m->due_ns, m->tried);
    for (size_t i = 0; i < m->mail.to.n; i++)
        kap_buf_addf(&file, "to %.*s\n", KAP_STR_ARG(m->mail.to.v[i]));
    kap_buf_addc(&file, '\n');
    kap_buf_add(&file, m->mail.text);
    return kap_file_replace(m->path, kap_buf_str(&file), err);
}

void kap_smtp_spool_drop(const struct kap_spooled_mail *m)
{
    if (m->path)
        unlink(m->path);
}

/* --- Reading --- */

/* Sets `ret` to the rest of the line after the prefix `word`. Returns false if the line lacks the prefix, or has
 * nothing after it. */
static bool read_after_prefix(struct kap_str line, const char *word, struct kap_str *ret)
{
    const struct kap_str w = kap_str(word);
    *ret = kap_str_has_prefix(line, w) ? kap_strn(line.p + w.n, line.n - w.n) : KAP_STR("");
    return ret->n > 0;
}

/* Parses the content of a file into `m`, whose strings then point into `text`. Returns false if it is not a valid spool
 * file. */
static bool parse_spool_file(struct kap_str text, struct kap_spooled_mail *m, struct kap_arena *arena)
{
    const char *end, *last = text.p + text.n;
    struct kap_str value;
    int64_t tried = 0;
    size_t lines = 0;
    for (const char *p = text.p; (end = memchr(p, '\n', (size_t)(last - p))) && end > p; p = end + 1)
        lines++;
    m->mail.to.v = KAP_ARENA_ARRAY(arena, struct kap_str, lines + 1);
    for (; lines; lines--) {
        end = memchr(text.p, '\n', text.n);
        const struct kap_str line = kap_strn(text.p, (size_t)(end - text.p));
        text = kap_strn(end + 1, text.n - line.n - 1);
        if (read_after_prefix(line, "to ", &value))
            m->mail.to.v[m->mail.to.n++] = value;
        else if (!(read_after_prefix(line, "due ", &value) && kap_str_to_i64(value, &m->due_ns)) &&
                 !(read_after_prefix(line, "tried ", &value) && kap_str_to_i64(value, &tried) && tried >= 0))
            return false;
    }
    if (m->mail.to.n == 0 || text.n < 2)
        return false;
    m->tried = (size_t)tried;
    m->mail.text = kap_strn(text.p + 1, text.n - 1);
    return true;
}

void kap_smtp_spool_each(const char *folder,
                         void (*fn)(void *ctx, const struct kap_spooled_mail *m, struct kap_arena *a), void *ctx)
{
    DIR *dir = opendir(folder);
    for (const struct dirent *e; dir && (e = readdir(dir));) {
        const size_t n = strlen(e->d_name);
        if (n <= strlen(SUFFIX) || strcmp(e->d_name + n - strlen(SUFFIX), SUFFIX) != 0)
            continue;
        struct kap_arena *arena = kap_arena_new();
        struct kap_spooled_mail m = { .path = kap_arena_printf(arena, "%s/%s", folder, e->d_name) };
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (kap_data_read_file(m.path, MAIL_MAX, &text, NULL) == KAP_OK &&
            parse_spool_file(kap_arena_str(arena, kap_buf_str(&text)), &m, arena))
            fn(ctx, &m, arena);
        else
            kap_arena_free(arena);
    }
    if (dir)
        closedir(dir);
}
