/* Composes emails and parses lists of recipients, as mail.h describes. A mail is multipart/alternative, with a text
 * part and an HTML part in quoted-printable encoding. Header text that is not plain ASCII is written as "encoded
 * words", =?UTF-8?Q?..?= (RFC 2047). A "mailbox" is "Name <address>" or a bare address. */
#include "alerts/handlers/mail/mail.h"

#include "base/time/gotime.h"
#include "base/text/html.h"
#include "base/memory/mem.h"
#include "lang/pipeline/handler.h"
#include "base/text/text.h"
#include "alerts/handlers/formatting/limits.h"

#include <ctype.h>
#include <strings.h>

/* Limits the encoded text in one encoded word, so that the word with its delimiters stays within 75 characters. */
#define WORD_BYTES 45
#define SUBJECT_CHARS 1000 /* Longer subjects are cut, because servers reject mails with large headers. */

/* --- Headers --- */

/* Returns whether the text is printable ASCII without "=?", which a mail program would take for the start of an encoded
 * word. */
static bool is_plain(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < ' ' || s.p[i] == 127 || (s.p[i] == '=' && i + 1 < s.n && s.p[i + 1] == '?'))
            return false;
    return true;
}

/* Appends text to a header. Text that is not plain ASCII, or too long for one line, is written as encoded words, one on
 * each line. */
static void add_header_text(struct kap_buf *b, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    if (is_plain(text) && text.n < 900) {
        kap_buf_add(b, text);
        return;
    }
    kap_text_add_valid(&valid, text);
    const struct kap_str s = kap_buf_str(&valid);
    size_t space_left = 0;
    for (size_t i = 0; i < s.n;) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        if (space_left < 3 * n) {
            kap_buf_adds(b, i ? "?=\r\n =?UTF-8?Q?" : "=?UTF-8?Q?");
            space_left = WORD_BYTES + 3;
        }
        for (size_t k = 0; k < n; k++)
            kap_buf_addf(b, "=%02X", (unsigned char)s.p[i + k]);
        space_left -= 3 * n;
        i += n;
    }
    kap_buf_adds(b, "?=");
}

/* Returns the trimmed text as one line. Each run of line breaks and tabs, with the spaces after it, becomes one
 * space. */
static struct kap_str join_lines(struct kap_str s, struct kap_arena *arena)
{
    s = kap_str_trim(s);
    char *line = kap_arena_raw(arena, s.n + 1);
    size_t n = 0;
    bool is_after_break = false;
    for (size_t i = 0; i < s.n; i++) {
        const bool is_break = s.p[i] == '\n' || s.p[i] == '\r' || s.p[i] == '\t';
        if (is_break && line[n - 1] == ' ')
            is_after_break = true;
        if (!is_after_break || !(is_break || s.p[i] == ' '))
            line[n++] = is_break ? ' ' : s.p[i];
        is_after_break = is_break || (is_after_break && s.p[i] == ' ');
    }
    return kap_strn(line, n);
}

static void add_header(struct kap_buf *b, const char *name, struct kap_str value)
{
    kap_buf_addf(b, "%s: ", name);
    add_header_text(b, value);
    kap_buf_adds(b, "\r\n");
}

struct kap_str kap_mail_get_address(struct kap_str s)
{
    const char *open = memrchr(s.p, '<', s.n);
    const char *close = open ? memchr(open, '>', (size_t)(s.p + s.n - open)) : NULL;
    return close ? kap_strn(open + 1, (size_t)(close - open - 1)) : kap_str_trim(s);
}

/* Returns the length of the first mailbox in a list. It ends at a comma or semicolon after its address. A comma before
 * the address belongs to the name, as in "Doe, Bob <bob@x>". */
static size_t find_mailbox_end(struct kap_str list)
{
    bool quoted = false, has_address = false;
    for (size_t i = 0; i < list.n; i++) {
        const char c = list.p[i];
        if (c == '"')
            quoted = !quoted;
        else if (quoted)
            i += c == '\\';
        else if (c == '@')
            has_address = true;
        else if (has_address && (c == ',' || c == ';'))
            return i;
    }
    return list.n;
}

void kap_mail_add_list(struct kap_strings *to, struct kap_str list, struct kap_arena *arena)
{
    while (list.n) {
        const size_t end = find_mailbox_end(list), past = end + (end < list.n);
        struct kap_str one = kap_str_trim(kap_strn(list.p, end));
        list = kap_strn(list.p + past, list.n - past);
        while (one.n && strchr(",; ", *one.p)) /* Skip separators that remain where a template inserted an empty tag. */
            one = kap_strn(one.p + 1, one.n - 1);
        const struct kap_str address = kap_mail_get_address(one);
        if (address.n == 0 || *address.p == '@') /* A missing tag in a template leaves "Ann <>" or "@example.org". */
            continue;
        struct kap_str *v = KAP_ARENA_ARRAY(arena, struct kap_str, to->n + 1);
        if (to->n)
            memcpy(v, to->v, to->n * sizeof *v);
        v[to->n++] = one;
        to->v = v;
    }
}

/* Appends the display name of a mailbox. A name that is not plain ASCII is unquoted and written as encoded words. One
 * with special characters is put in quotes (RFC 5322, 3.2.4). */
static void add_name(struct kap_buf *b, struct kap_str name)
{
    const bool quoted = name.n >= 2 && name.p[0] == '"' && name.p[name.n - 1] == '"';
    bool special = false;
    for (size_t i = 0; i < name.n; i++)
        special = special || strchr("()<>[]:;@\\,.\"", name.p[i]);
    if (!is_plain(name)) {
        KAP_AUTO_BUF struct kap_buf bare = { 0 };
        for (size_t i = quoted; i < name.n - quoted; i++) {
            i += quoted && name.p[i] == '\\' && i + 2 < name.n;
            kap_buf_addc(&bare, name.p[i]);
        }
        add_header_text(b, kap_buf_str(&bare));
    } else if (quoted || !special) {
        kap_buf_add(b, name);
    } else {
        kap_buf_addc(b, '"');
        for (size_t i = 0; i < name.n; i++)
            kap_buf_addf(b, "%s%c", strchr("\\\"", name.p[i]) ? "\\" : "", name.p[i]);
        kap_buf_addc(b, '"');
    }
}

/* Appends a mailbox. Only its name may be an encoded word, never its address. */
static void add_mailbox(struct kap_buf *b, struct kap_str s)
{
    const struct kap_str address = kap_mail_get_address(s);
    const struct kap_str name = address.p > s.p ? kap_str_trim(kap_strn(s.p, (size_t)(address.p - s.p) - 1))
                                                : KAP_STR("");
    if (name.n == 0) {
        kap_buf_add(b, address);
        return;
    }
    add_name(b, name);
    kap_buf_addf(b, " <%.*s>", KAP_STR_ARG(address));
}

/* Appends the header `name` with a list of mailboxes, two on each line. */
static void add_mailbox_header(struct kap_buf *b, const char *name, struct kap_strings all)
{
    kap_buf_addf(b, "%s: ", name);
    for (size_t i = 0; i < all.n; i++) {
        kap_buf_adds(b, i == 0 ? "" : i % 2 ? ", " : ",\r\n ");
        add_mailbox(b, all.v[i]);
    }
    kap_buf_adds(b, "\r\n");
}

/* --- Body parts --- */

/* Appends the text in quoted-printable encoding (RFC 2045, 6.7). All kinds of line ends become CR LF. */
static void add_quoted_printable(struct kap_buf *b, struct kap_str s)
{
    size_t column = 0;
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        if (c == '\r' && i + 1 < s.n && s.p[i + 1] == '\n')
            continue;
        if (c == '\n' || c == '\r') {
            kap_buf_adds(b, "\r\n");
            column = 0;
            continue;
        }
        const bool ends_line = i + 1 == s.n || s.p[i + 1] == '\n' || s.p[i + 1] == '\r';
        const bool plain = c > ' ' && c < 127 && c != '=' && !(c == '.' && column == 0);
        const bool blank = (c == ' ' || c == '\t') && !ends_line;
        if (column >= 72) {
            kap_buf_adds(b, "=\r\n");
            column = 0;
        }
        if (plain || blank) {
            kap_buf_addc(b, (char)c);
            column++;
        } else {
            kap_buf_addf(b, "=%02X", c);
            column += 3;
        }
    }
    kap_buf_adds(b, "\r\n");
}

static bool has_prefix_nocase(struct kap_str s, const char *word)
{
    const size_t n = strlen(word);
    return s.n >= n && strncasecmp(s.p, word, n) == 0;
}

/* Skips the HTML tag at the start of `s`, or a whole style or script element, and returns the text after it. Appends a
 * line break for a tag that ends a line or block, and a space for the end of a table cell. */
static struct kap_str skip_tag(struct kap_str s, struct kap_buf *out)
{
    static const char *const breaks[] = { "<br", "</p", "</div", "</tr", "</li", "</h", "</table" };
    const char *hidden = has_prefix_nocase(s, "<style")    ? "</style"
                         : has_prefix_nocase(s, "<script") ? "</script"
                                                           : NULL;
    for (size_t i = 0; i < KAP_COUNT(breaks); i++) {
        if (has_prefix_nocase(s, breaks[i])) {
            kap_buf_addc(out, '\n');
            break;
        }
    }
    if (has_prefix_nocase(s, "</td") || has_prefix_nocase(s, "</th"))
        kap_buf_addc(out, ' ');
    while (hidden && s.n && !has_prefix_nocase(s, hidden))
        s = kap_strn(s.p + 1, s.n - 1);
    const char *end = s.n ? memchr(s.p, '>', s.n) : NULL;
    return end ? kap_strn(end + 1, (size_t)(s.p + s.n - end) - 1) : KAP_STR("");
}

/* Decodes a numeric entity such as "&#252;" or "&#xfc;" at the start of `s`, and appends its character. Returns the
 * entity's length, or 0 if there is none. */
static size_t add_numeric_entity(struct kap_buf *out, struct kap_str s)
{
    uint32_t rune = 0;
    char text[4];
    const bool hex = has_prefix_nocase(s, "&#x");
    size_t i = hex ? 3 : 2;
    for (; has_prefix_nocase(s, "&#") && i < KAP_MIN(s.n, (size_t)10) && isxdigit((unsigned char)s.p[i]); i++)
        rune = hex ? 16 * rune + (uint32_t)(isdigit((unsigned char)s.p[i]) ? s.p[i] - '0' : (s.p[i] | 0x20) - 'a' + 10)
                   : 10 * rune + (uint32_t)(s.p[i] - '0');
    if (rune == 0 || i >= s.n || s.p[i] != ';')
        return 0;
    kap_buf_addn(out, text, kap_utf8_encode(rune, text));
    return i + 1;
}

void kap_mail_html_to_text(struct kap_buf *out, struct kap_str html)
{
    static const struct {
        const char *entity, *text;
    } entities[] = { { "&amp;", "&" },   { "&lt;", "<" },   { "&gt;", ">" },
                     { "&quot;", "\"" }, { "&apos;", "'" }, { "&nbsp;", " " } };
    const char *last = html.n ? memrchr(html.p, '>', html.n) : NULL; /* A '<' after the last '>' cannot begin a tag. */
    while (html.n) {
        const char next = html.n > 1 ? html.p[1] : ' ';
        if (html.p[0] == '<' && html.p < last &&
            (((next | 0x20) >= 'a' && (next | 0x20) <= 'z') || next == '/' || next == '!')) {
            html = skip_tag(html, out);
            continue;
        }
        size_t k = 0;
        const size_t entity_length = add_numeric_entity(out, html);
        if (entity_length) {
            html = kap_strn(html.p + entity_length, html.n - entity_length);
            continue;
        }
        while (k < KAP_COUNT(entities) && !has_prefix_nocase(html, entities[k].entity))
            k++;
        const size_t n = k < KAP_COUNT(entities) ? strlen(entities[k].entity) : 1;
        if (k < KAP_COUNT(entities))
            kap_buf_adds(out, entities[k].text);
        else
            kap_buf_addc(out, html.p[0]);
        html = kap_strn(html.p + n, html.n - n);
    }
}

/* Appends one MIME part. `type` is "plain" or "html". */
static void add_part(struct kap_buf *b, const char *boundary, const char *type, struct kap_str text)
{
    kap_buf_addf(b,
                 "--%s\r\nContent-Type: text/%s; charset=UTF-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n",
                 boundary, type);
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, text);
    add_quoted_printable(b, kap_buf_str(&valid));
}

/* Returns a hash of the event's identity, for the Message-ID. It is the same in every attempt and on every cluster
 * member, so that the recipient sees a mail that was sent twice only once. */
static uint64_t hash_event_identity(const struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str parts[] = { ev->topic, ev->task, ev->node, ev->run, ev->id };
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_add(&b, parts[i]);
        kap_buf_addc(&b, '\0');
    }
    kap_buf_addf(&b, "%lld %d %u", (long long)ev->time_ns, (int)ev->level, ev->nth);
    if (ev->nth == KAP_NTH_ACKNOWLEDGEMENT) /* Each person who takes the alert over is announced. */
        kap_buf_add(&b, ev->message);
    return kap_str_hash(kap_buf_str(&b));
}

/* Returns the HTML with the whole message before it. This is for a message that is too long for the subject. */
static struct kap_str prepend_message(struct kap_str message, struct kap_str html, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, "<pre>");
    kap_html_text(&b, message);
    kap_buf_adds(&b, "</pre>\n");
    kap_buf_add(&b, html);
    return kap_arena_str(arena, kap_buf_str(&b));
}

/* Returns the HTML with the links inserted before its </body> tag, or appended if it has none. */
static struct kap_str insert_links(struct kap_str html, struct kap_str links, struct kap_arena *arena)
{
    if (links.n == 0)
        return html;
    const char *text = kap_arena_str(arena, html).p, *end = strcasestr(text, "</body");
    const size_t n = end ? (size_t)(end - text) : html.n;
    return kap_str(kap_arena_printf(arena, "%.*s%.*s%s", (int)n, text, KAP_STR_ARG(links), text + n));
}

/* Makes the mail a reply to a message ID for each of its threads. No mail has these IDs, so a thread holds together
 * whichever of its mails arrive. */
static void add_references(struct kap_buf *out, const struct kap_mail *m)
{
    if (m->nthreads == 0)
        return;
    kap_buf_addf(
        out, "In-Reply-To: <alert.%016llx@kapacitor>\r\nReferences:", (unsigned long long)m->threads[m->nthreads - 1]);
    for (size_t i = 0; i < m->nthreads; i++)
        kap_buf_addf(out, " <alert.%016llx@kapacitor>\r\n", (unsigned long long)m->threads[i]);
}

void kap_mail_write(struct kap_buf *out, const struct kap_mail *m, const struct kap_event *ev)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf all = { 0 }, date = { 0 }, plain = { 0 };
    for (size_t i = 0; i < m->to.n; i++)
        kap_buf_addf(&all, "%s%.*s", i ? ", " : "", KAP_STR_ARG(m->to.v[i]));
    const unsigned long long id = hash_event_identity(ev), to = kap_str_hash(kap_buf_str(&all));
    const char *boundary = kap_arena_printf(arena, "=_%016llx%016llx", id, to);
    const struct kap_str message = join_lines(ev->message, arena), subject = kap_cut(message, SUBJECT_CHARS, arena);
    struct kap_str html = kap_event_get_details(ev, arena), from = m->from;
    if (subject.p != message.p && m->plain.n == 0)
        html = prepend_message(ev->message, html, arena);
    kap_time_format(&date, m->sent_ns, KAP_STR("Mon, 02 Jan 2006 15:04:05 +0000"));
    add_mailbox_header(out, "From", (struct kap_strings){ &from, 1 });
    add_mailbox_header(out, "To", m->to);
    add_header(out, "Subject", subject);
    add_header(out, "Date", kap_buf_str(&date));
    add_references(out, m);
    kap_buf_addf(out, "Message-ID: <%016llx.%016llx@kapacitor>\r\nMIME-Version: 1.0\r\n", id, to);
    kap_buf_addf(out, "Content-Type: multipart/alternative; boundary=\"%s\"\r\n\r\n", boundary);
    kap_buf_add(&plain, m->plain);
    if (m->plain.n == 0)
        kap_mail_html_to_text(&plain, html);
    kap_buf_add(&plain, m->plain_links);
    add_part(out, boundary, "plain", kap_buf_str(&plain));
    add_part(out, boundary, "html", insert_links(html, m->html_links, arena));
    kap_buf_addf(out, "--%s--\r\n", boundary);
}
