/* Parses line protocol that arrives in parts into one batch of points. kap_line_begin_chunks(), kap_line_add_chunk()
 * and kap_line_end_chunks(), which base/data/line.h declares, take a body in chunks that may be cut anywhere.
 * kap_line_read_message() of base/data/line_message.h takes a separate message, whose last line ends with it.
 *
 * Complete lines are parsed in place. A line that spans chunks is first joined in a buffer. The series cache is locked
 * only while a chunk is parsed. */
#include "base/data/line_private.h"

#include "base/memory/mem.h"
#include "base/data/line_message.h"

enum { REST_KEPT_BYTES = 64 << 10 }; /* A larger buffer for incomplete lines is freed after the body. */

/* The parser's state between the chunks of a body. */
struct kap_line_chunks {
    struct kap_line_options opts;
    /* Collects the errors until the body ends. */
    struct kap_error err;
    /* Unparsed text of earlier chunks. It begins with an incomplete line. */
    struct kap_buf rest;
    /* Length that `rest` must reach before it is parsed again. It is 0 unless a newline within quotes has failed to end
     * the line. */
    size_t retry_bytes;
};

void kap_line_chunks_free(struct kap_line_chunks *ps)
{
    if (!ps)
        return;
    kap_buf_done(&ps->rest);
    kap_free(ps);
}

void kap_line_begin_chunks(struct kap_line_parser *lp, struct kap_series_cache *cache, const struct kap_source *source,
                           const struct kap_line_options *opts, struct kap_line_batch *out)
{
    if (!lp->chunks)
        lp->chunks = KAP_NEW(struct kap_line_chunks);
    struct kap_line_chunks *ps = lp->chunks;
    ps->opts = *opts;
    kap_buf_reset(&ps->rest);
    ps->retry_bytes = 0;
    kap_line_begin(lp, cache, source, &ps->opts, out);
    kap_series_unlock(cache);
    lp->failures.err = &ps->err;
}

/* Returns the part of `text` from `p` on. */
static struct kap_str text_from(struct kap_str text, const char *p)
{
    return kap_strn(p, (size_t)(text.p + text.n - p));
}

/* Parses the complete lines of `text`, and returns the remainder, which is a line that may continue. */
static struct kap_str read_lines(struct kap_line_parser *lp, struct kap_str text)
{
    const char *newline = memrchr(text.p, '\n', text.n);
    if (!newline)
        return text;
    return text_from(text, kap_line_read(lp, kap_strn(text.p, (size_t)(newline + 1 - text.p)), true));
}

/* Stores unparsed text for the next chunk. If the text contains a newline, it must double in length before the next
 * attempt. Otherwise a long quoted string would be scanned again with every chunk. */
static void save_rest(struct kap_line_chunks *ps, struct kap_str left)
{
    ps->retry_bytes = left.n && memchr(left.p, '\n', left.n) ? 2 * left.n : 0;
    ps->rest.n = 0; /* `left` may point into `rest`, which then is large enough and does not move. */
    if (left.n)
        memmove(kap_buf_reserve(&ps->rest, left.n), left.p, left.n);
    ps->rest.n = left.n;
}

/* Completes the buffered line with the start of this chunk, and parses it. Returns the text after the chunk's first
 * newline. If the line still continues, the whole chunk is buffered and the result is empty. */
static struct kap_str complete_split_line(struct kap_line_parser *lp, struct kap_str text)
{
    struct kap_line_chunks *ps = lp->chunks;
    const char *newline = memchr(text.p, '\n', text.n);
    const struct kap_str remainder = newline ? text_from(text, newline + 1) : kap_strn(text.p + text.n, 0);
    kap_buf_addn(&ps->rest, text.p, text.n - remainder.n);
    if (newline && ps->rest.n >= ps->retry_bytes) {
        const struct kap_str left = read_lines(lp, kap_buf_str(&ps->rest));
        if (left.n == 0) {
            kap_buf_reset(&ps->rest);
            return remainder;
        }
        save_rest(ps, left);
    }
    kap_buf_add(&ps->rest, remainder);
    return kap_strn(text.p + text.n, 0);
}

void kap_line_add_chunk(struct kap_line_parser *lp, struct kap_str text)
{
    struct kap_line_chunks *ps = lp->chunks;
    kap_series_lock(lp->cache);
    if (ps->rest.n > 0)
        text = complete_split_line(lp, text);
    if (text.n > 0)
        save_rest(ps, read_lines(lp, text));
    kap_series_unlock(lp->cache);
}

size_t kap_line_count_buffered_bytes(const struct kap_line_parser *lp)
{
    return lp->chunks ? lp->chunks->rest.n : 0;
}

void kap_line_read_message(struct kap_line_parser *lp, struct kap_str text, int64_t time_ns)
{
    lp->default_ns = time_ns;
    kap_series_lock(lp->cache);
    (void)kap_line_read(lp, text, false);
    kap_series_unlock(lp->cache);
    lp->out->assigned_ns = 0;
}

enum kap_status kap_line_end_chunks(struct kap_line_parser *lp, struct kap_error *err)
{
    struct kap_line_chunks *ps = lp->chunks;
    kap_series_lock(lp->cache);
    (void)kap_line_read(lp, kap_buf_str(&ps->rest), false);
    const enum kap_status st = kap_line_finish(lp); /* This completes the message in `ps->err`. */
    if (st != KAP_OK && err)
        *err = ps->err;
    if (ps->rest.cap > REST_KEPT_BYTES)
        kap_buf_done(&ps->rest);
    return st;
}
