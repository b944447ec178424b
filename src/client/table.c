#include "client/table.h"

#include "base/mem.h"
#include "base/printable.h"
#include "base/text.h"

#include <locale.h>
#include <pthread.h>
#include <wchar.h>

struct kap_text_table {
    struct kap_text_column *columns;
    size_t n;
    int *widths;
    char **cells; /* n for each row */
    size_t ncells, cap;
};

static locale_t unicode;
static pthread_once_t unicode_once = PTHREAD_ONCE_INIT;

static void open_unicode(void)
{
    unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

/* Columns of the terminal: Chinese characters and emojis take two, accents of their own none. */
static int width_of(const char *text)
{
    struct kap_str s = kap_str(text);
    int all = 0;
    uint32_t rune;
    pthread_once(&unicode_once, open_unicode);
    const locale_t before = unicode ? uselocale(unicode) : (locale_t)0;
    for (size_t n; (n = kap_utf8_decode(s.p, s.n, &rune)) > 0; s = kap_strn(s.p + n, s.n - n))
        all += KAP_MAX(wcwidth((wchar_t)rune), 0);
    if (unicode)
        uselocale(before);
    return all;
}

static void grow(struct kap_text_table *t, size_t i, const char *cell)
{
    if (!t->columns[i].fixed && width_of(cell) + 1 > t->widths[i])
        t->widths[i] = width_of(cell) + 1;
}

struct kap_text_table *kap_text_table_new(const struct kap_text_column *columns, size_t n)
{
    struct kap_text_table *t = KAP_NEW(struct kap_text_table);
    t->n = n;
    t->columns = KAP_ARRAY(struct kap_text_column, n);
    t->widths = KAP_ARRAY(int, n);
    for (size_t i = 0; i < n; i++) {
        t->columns[i] = columns[i];
        t->widths[i] = columns[i].width;
        grow(t, i, columns[i].title);
    }
    return t;
}

void kap_text_table_free(struct kap_text_table *t)
{
    for (size_t i = 0; i < t->ncells; i++)
        kap_free(t->cells[i]);
    kap_free(t->cells);
    kap_free(t->widths);
    kap_free(t->columns);
    kap_free(t);
}

void kap_text_table_row(struct kap_text_table *t, const char *const *cells)
{
    KAP_GROW(t->cells, t->cap, t->ncells + t->n);
    for (size_t i = 0; i < t->n; i++) {
        struct kap_buf cell = { 0 };
        kap_add_printable(&cell, kap_str(cells[i]));
        t->cells[t->ncells] = kap_buf_take(&cell);
        grow(t, i, t->cells[t->ncells++]);
    }
}

static void pad(struct kap_buf *out, int n)
{
    for (; n > 0; n--)
        kap_buf_addc(out, ' ');
}

static void print_cell(const struct kap_text_table *t, size_t i, const char *cell, struct kap_buf *out)
{
    const int fill = t->widths[i] - width_of(cell);
    if (t->columns[i].right)
        pad(out, fill);
    kap_buf_adds(out, cell);
    if (!t->columns[i].right && (i + 1 < t->n || t->columns[i].width > 0))
        pad(out, fill);
}

void kap_text_table_print(const struct kap_text_table *t, struct kap_buf *out)
{
    for (size_t i = 0; i < t->n; i++)
        print_cell(t, i, t->columns[i].title, out);
    kap_buf_addc(out, '\n');
    for (size_t row = 0; row < t->ncells; row += t->n) {
        for (size_t i = 0; i < t->n; i++)
            print_cell(t, i, t->cells[row + i], out);
        kap_buf_addc(out, '\n');
    }
}
