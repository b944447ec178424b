/* Implements text tables with aligned columns, which table.h describes. The cells are stored and the column widths
 * updated as rows are added, so that printing can pad each cell. */
#include "client/output/table.h"

#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "base/text/text.h"

#include <locale.h>
#include <pthread.h>
#include <wchar.h>

struct kap_text_table {
    struct kap_text_column *columns;
    /* Number of columns. */
    size_t n;
    /* Current width of each column, in terminal columns. */
    int *widths;
    /* Copies of all cells, row by row, with `n` for each row. */
    char **cells;
    /* Used and allocated length of `cells`. */
    size_t ncells, cap;
};

/* A UTF-8 locale for wcwidth(), opened on first use. It is 0 if the system has none. */
static locale_t utf8_locale;
static pthread_once_t utf8_locale_once = PTHREAD_ONCE_INIT;

static void open_utf8_locale(void)
{
    utf8_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

/* Returns the width of a text in terminal columns. Chinese characters and emojis take two, and combining accents
 * none. */
static int measure_width(const char *text)
{
    struct kap_str s = kap_str(text);
    int width = 0;
    uint32_t rune;
    pthread_once(&utf8_locale_once, open_utf8_locale);
    const locale_t before = utf8_locale ? uselocale(utf8_locale) : (locale_t)0;
    for (size_t n; (n = kap_utf8_decode(s.p, s.n, &rune)) > 0; s = kap_strn(s.p + n, s.n - n))
        width += KAP_MAX(wcwidth((wchar_t)rune), 0);
    if (utf8_locale)
        uselocale(before);
    return width;
}

/* Widens column `i` to fit the cell and one space, unless the column is fixed. */
static void widen_column(struct kap_text_table *t, size_t i, const char *cell)
{
    if (!t->columns[i].is_fixed && measure_width(cell) + 1 > t->widths[i])
        t->widths[i] = measure_width(cell) + 1;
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
        widen_column(t, i, columns[i].title);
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

void kap_text_table_add_row(struct kap_text_table *t, const char *const *cells)
{
    KAP_GROW(t->cells, t->cap, t->ncells + t->n);
    for (size_t i = 0; i < t->n; i++) {
        struct kap_buf cell = { 0 };
        kap_add_printable(&cell, kap_str(cells[i]));
        t->cells[t->ncells] = kap_buf_take(&cell);
        widen_column(t, i, t->cells[t->ncells++]);
    }
}

static void add_spaces(struct kap_buf *out, int n)
{
    for (; n > 0; n--)
        kap_buf_addc(out, ' ');
}

static void print_cell(const struct kap_text_table *t, size_t i, const char *cell, struct kap_buf *out)
{
    const int padding = t->widths[i] - measure_width(cell);
    if (t->columns[i].is_right_aligned)
        add_spaces(out, padding);
    kap_buf_adds(out, cell);
    if (!t->columns[i].is_right_aligned && (i + 1 < t->n || t->columns[i].width > 0))
        add_spaces(out, padding);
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
