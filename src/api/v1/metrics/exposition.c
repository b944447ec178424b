/* Collects the server's statistics, and writes them grouped by metric in the text format of Prometheus (exposition.h).
 * A statistic is a name, labels and several named values, and each value is a sample of one metric.
 *
 * Thousands of statistics have the same value names in the same order, so the names are stored only once:
 * - A *row* is one collected statistic: its labels and its values.
 * - The *columns* form a tree of names. The children of the root are the names of statistics, and each further level is
 *   the name of the next value. The path to a column describes the layout of a row, and a row is listed in the column
 *   of its last value.
 * - A *family* is one metric. At the end it gets a list of *sample sources*, each of which says that all rows of a
 *   column have a sample of the family at some index.
 *
 * References to rows, columns and sample sources begin with 1, so that 0 means none. References to families begin with
 * 0. */
#include "api/v1/metrics/exposition.h"

#include "api/v1/metrics/metric_names.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/text/text.h"

/* One metric, with the locations of its samples. */
struct family {
    /* `name` is STATISTIC_NAME as it was given, without "kapacitor_". `output_name` is the complete name in the text.
     * Both are owned. */
    char *name, *output_name;
    /* The metric has no labels, and `name` was given complete. */
    bool is_plain;
    bool is_counter;
    /* The values were given in nanoseconds and are written in seconds. */
    bool converts_to_seconds;
    /* `n` counts the samples that are stored in rows. `bytes` is the text length of the labels and values of all
     * samples, without the server's labels. */
    size_t n, bytes;
    /* The first of the family's sample sources, or 0. */
    uint32_t first_source;
    /* The family's range in the exposition's `odd` array: the first index and the count. */
    size_t odd, nodd;
};

/* The value of one sample: `f` if `is_real` is set, and otherwise `i`. */
struct sample_value {
    bool is_real;
    union {
        int64_t i;
        double f;
    };
};

/* A run of formatted labels in the exposition's `labels` buffer.
 *
 * Apart from the server's own labels, those of a row are split into two texts, so that rows can share them. The *last*
 * text has the last two labels, which usually name the same task as in the previous row. The *first* text has the
 * labels before those, and recurs in other tasks. An example is {kind="alert",node="alert2", */
struct label_text {
    /* The offset in `labels`. */
    size_t offset;
    /* The length in bytes. */
    uint32_t n;
    /* For a first text: the first text that followed it last time, which predicts the labels of the next row. */
    uint32_t next;
};

/* One collected statistic. */
struct row {
    uint32_t first, last; /* The row's first and last labels, as indexes into `texts`. */
    uint32_t first_value; /* The index of the row's first value in `values`. */
    uint32_t next;        /* The next row that ends in the same column, or 0. */
};

/* A node in the tree of names. Column 0 is the root. */
struct column {
    /* The name of the value, or of the statistic in a child of the root. Owned. */
    char *name;
    /* The value is a floating-point number. */
    bool is_real;
    /* The family that the value is a sample of, and the index of the value within its row. */
    uint32_t family, value_index;
    /* The links of the tree, as indexes into `columns`. */
    uint32_t parent, first_child, next_sibling;
    /* The list of the rows whose last value is in this column. */
    uint32_t first_row, last_row;
};

/* Says that each row that ends in `column` has a sample of a certain family. */
struct sample_source {
    /* `next` is the next source of the same family, or 0. */
    uint32_t column, next;
    /* The index of the sample within each row, and whether it is a floating-point number. */
    uint32_t value_index : 31, is_real : 1;
};

/* A sample with the replacement character U+FFFD in a label. Bytes that are not UTF-8 are replaced with it, which can
 * make different labels equal. A metric may have only one sample for a set of labels, so these samples are stored apart
 * from the rows, and equal ones are added up. */
struct odd_sample {
    uint32_t family;
    struct row row;
    struct sample_value v;
};

/* The number of trailing labels that identify the server, the number of labels in a row's last text, and the
 * approximate size of a part of the output. */
enum { SERVER_LABELS = 3, LAST_LABELS = 2, PART_BYTES = 65536 };

struct kap_exposition {
    /* The formatted labels of the server, which end the labels of every statistic and are the larger part of the
     * output. kap_exposition_end() replaces their final comma with the closing brace. */
    struct kap_buf server_labels;
    /* The bytes of all label texts. */
    struct kap_buf labels;
    /* The label texts. Entry 0 is the empty text. */
    struct label_text *texts;
    /* Maps the bytes of a first text to its index in `texts`. */
    struct kap_map *by_text;
    /* The values of all rows. A floating-point value is stored as its bit pattern. */
    int64_t *values;
    struct row *rows;
    /* The tree of names. Entry 0 is the root. */
    struct column *columns;
    struct sample_source *sources;
    struct family *families;
    /* The lengths and capacities of the arrays above. */
    uint32_t ntexts, cap_texts, nvalues, cap_values, nrows, cap_rows, ncolumns, cap_columns, nsources, cap_sources,
        nfamilies, cap_families;
    /* The samples with U+FFFD in a label. */
    struct odd_sample *odd;
    size_t nodd, cap_odd;
    /* Maps the `name` of a family to its index plus 1. */
    struct kap_map *by_name;
    /* The statistic that is being collected. */
    struct row row;
    /* The column of its latest value. */
    uint32_t column;
    /* Its labels contain U+FFFD, so its values become odd samples. */
    bool is_odd;
    /* The current part of the output. Before the output begins, this is scratch space for measuring text. */
    struct kap_buf part;
    /* The position of the output: the current family, its current sample source, and the next row of that source. */
    uint32_t family, source, next_row;
    /* The HELP and TYPE lines of the current family have been written. */
    bool has_head;
    /* The next odd sample to write. */
    size_t next_odd;
};

/* --- Collecting statistics --- */

struct kap_exposition *kap_exposition_new(void)
{
    struct kap_exposition *x = KAP_NEW(struct kap_exposition);
    x->by_name = kap_map_new();
    x->by_text = kap_map_new();
    KAP_GROW(x->columns, x->cap_columns, 1);
    x->columns[x->ncolumns++] = (struct column){ 0 };
    KAP_GROW(x->texts, x->cap_texts, 1);
    x->texts[x->ntexts++] = (struct label_text){ 0 };
    kap_buf_adds(&x->labels, "");
    return x;
}

void kap_exposition_free(struct kap_exposition *x)
{
    for (uint32_t i = 0; i < x->nfamilies; i++) {
        kap_free(x->families[i].name);
        kap_free(x->families[i].output_name);
    }
    for (uint32_t i = 0; i < x->ncolumns; i++)
        kap_free(x->columns[i].name);
    kap_free(x->texts);
    kap_free(x->values);
    kap_free(x->rows);
    kap_free(x->columns);
    kap_free(x->sources);
    kap_free(x->families);
    kap_free(x->odd);
    kap_map_free(x->by_name);
    kap_map_free(x->by_text);
    kap_buf_done(&x->labels);
    kap_buf_done(&x->server_labels);
    kap_buf_done(&x->part);
    kap_free(x);
}

/* Returns true if the character can be copied into a label value without escaping or checking. */
static bool is_safe_char(char c)
{
    return c >= ' ' && c != '"' && c != '\\' && c != 127;
}

/* Appends the rest of a label value, with quotes, backslashes and newlines escaped and invalid UTF-8 replaced. Sets
 * `is_odd` if the result contains U+FFFD. */
static void add_escaped(struct kap_exposition *x, struct kap_buf *out, const char *value)
{
    static const char replaced[] = "\xef\xbf\xbd";
    /* One label that is not UTF-8 would make Prometheus reject the whole response. */
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, kap_str(value));
    if (memmem(valid.p, valid.n, replaced, 3))
        x->is_odd = true;
    for (size_t i = 0; i < valid.n; i++) {
        const char c = valid.p[i];
        if (c == '"' || c == '\\' || c == '\n')
            kap_buf_addc(out, '\\');
        kap_buf_addc(out, (char)(c == '\n' ? 'n' : c));
    }
}

/* Appends name="value" and a comma to `out`. */
static void add_label(struct kap_exposition *x, struct kap_buf *out, const char *name, const char *value)
{
    char *const start = kap_buf_reserve(out, strlen(name) + strlen(value) + strlen("=\"\","));
    char *to = stpcpy(stpcpy(start, name), "=\"");
    while (is_safe_char(*value))
        *to++ = *value++;
    out->n += (size_t)(to - start);
    if (*value)
        add_escaped(x, out, value);
    kap_buf_addn(out, "\",", 2);
}

/* Returns true if the bytes from `text` to `end` are the formatted form of these `n` labels. Always returns false for
 * labels with characters that are not safe. */
static bool text_matches_labels(const char *text, const char *end, const char *const *labels, size_t n)
{
    for (size_t i = 0; i < 2 * n; i++) {
        const char *s = labels[i];
        while (*s == *text && is_safe_char(*s))
            s++, text++;
        if (*s || strncmp(text, i % 2 ? "\"," : "=\"", 2) != 0)
            return false;
        text += 2;
    }
    return text == end;
}

/* Appends `prefix` and `n` formatted labels to the `labels` buffer, and returns the new bytes. They have no entry in
 * `texts` yet. */
static struct kap_str write_labels(struct kap_exposition *x, const char *prefix, const char *const *labels, size_t n)
{
    const size_t at = x->labels.n;
    kap_buf_adds(&x->labels, prefix);
    for (size_t i = 0; i < n; i++)
        add_label(x, &x->labels, labels[2 * i], labels[2 * i + 1]);
    return kap_strn(x->labels.p + at, x->labels.n - at);
}

/* Adds an entry to `texts` for the bytes that write_labels() has just appended, and returns its index. */
static uint32_t add_text(struct kap_exposition *x, struct kap_str written)
{
    KAP_GROW(x->texts, x->cap_texts, x->ntexts + 1);
    x->texts[x->ntexts] = (struct label_text){ .offset = x->labels.n - written.n, .n = (uint32_t)written.n };
    return x->ntexts++;
}

static struct kap_str get_text(const struct kap_exposition *x, uint32_t text)
{
    return kap_strn(x->labels.p + x->texts[text].offset, x->texts[text].n);
}

/* Returns the index of the first text with these labels, which is added if it is new. Tries the prediction of the
 * previous row's first text before it formats the labels and looks them up. */
static uint32_t intern_first_labels(struct kap_exposition *x, const char *const *labels, size_t n)
{
    const uint32_t predicted = x->texts[x->row.first].next;
    const struct kap_str predicted_text = get_text(x, predicted);
    if (predicted &&
        text_matches_labels(predicted_text.p + strlen("{"), predicted_text.p + predicted_text.n, labels, n))
        return predicted;
    const struct kap_str written = write_labels(x, "{", labels, n);
    uint32_t number = (uint32_t)(uintptr_t)kap_map_get(x->by_text, written);
    if (number) {
        x->labels.n -= written.n;
    } else {
        number = add_text(x, written);
        kap_map_put(x->by_text, written, (void *)(uintptr_t)number);
    }
    x->texts[x->row.first].next = number;
    return number;
}

/* Returns the index of a last text with these labels: that of the previous row if it is equal, and otherwise a new
 * one. */
static uint32_t intern_last_labels(struct kap_exposition *x, const char *const *labels, size_t n)
{
    const struct kap_str previous = get_text(x, x->row.last);
    if (text_matches_labels(previous.p, previous.p + previous.n, labels, n))
        return x->row.last;
    return add_text(x, write_labels(x, "", labels, n));
}

/* Returns the index of the family STATISTIC_NAME, which is added if it is new. An empty `statistic` makes it a plain
 * metric with the complete name `name`. */
static uint32_t get_or_add_family(struct kap_exposition *x, const char *statistic, const char *name, bool is_counter)
{
    const bool plain = *statistic == '\0';
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    kap_buf_addf(&whole, "%s%s%s", statistic, plain ? "" : "_", name);
    const struct kap_str key = kap_buf_str(&whole);
    const uint32_t known = (uint32_t)(uintptr_t)kap_map_get(x->by_name, key);
    if (known)
        return known - 1;
    KAP_GROW(x->families, x->cap_families, x->nfamilies + 1);
    x->families[x->nfamilies] = (struct family){
        .name = kap_strndup(key.p, key.n),
        .output_name = kap_metric_name(key, plain, is_counter),
        .is_counter = is_counter,
        .is_plain = plain,
        .converts_to_seconds = !plain && kap_str_has_suffix(key, KAP_STR("_ns")),
    };
    kap_map_put(x->by_name, key, (void *)(uintptr_t)(x->nfamilies + 1));
    return x->nfamilies++;
}

/* Adds a child to the current column, and returns its index. A child of the root names a statistic, so it has no
 * family. */
static uint32_t add_column(struct kap_exposition *x, const char *name, bool real, bool is_counter)
{
    const uint32_t parent = x->column;
    struct column c = {
        .name = kap_strdup(name), .is_real = real, .parent = parent, .next_sibling = x->columns[parent].first_child
    };
    if (parent) {
        uint32_t statistic = parent;
        while (x->columns[statistic].parent)
            statistic = x->columns[statistic].parent;
        c.value_index = parent == statistic ? 0 : x->columns[parent].value_index + 1;
        c.family = get_or_add_family(x, x->columns[statistic].name, name, is_counter);
    }
    KAP_GROW(x->columns, x->cap_columns, x->ncolumns + 1);
    x->columns[x->ncolumns] = c;
    x->columns[parent].first_child = x->ncolumns;
    return x->ncolumns++;
}

/* Makes the child with this name and type the current column, and adds it first if there is none. */
static void enter_column(struct kap_exposition *x, const char *name, bool real, bool is_counter)
{
    uint32_t i = x->columns[x->column].first_child;
    while (i && (x->columns[i].is_real != real || strcmp(x->columns[i].name, name) != 0))
        i = x->columns[i].next_sibling;
    x->column = i ? i : add_column(x, name, real, is_counter);
}

/* Stores the current row, unless it has no values, and appends it to the list of the current column. */
static void end_row(struct kap_exposition *x)
{
    struct column *c = &x->columns[x->column];
    if (x->nvalues == x->row.first_value)
        return;
    KAP_GROW(x->rows, x->cap_rows, x->nrows + 1);
    x->rows[x->nrows++] = x->row;
    *(c->last_row ? &x->rows[c->last_row - 1].next : &c->first_row) = x->nrows;
    c->last_row = x->nrows;
}

/* Ends the current row, and begins one with these `n` labels, which exclude those of the server. */
static void begin_row(struct kap_exposition *x, const char *statistic, const char *const *labels, size_t n)
{
    const size_t nlast = KAP_MIN(n, (size_t)LAST_LABELS);
    end_row(x);
    x->is_odd = false;
    x->row.first = intern_first_labels(x, labels, n - nlast);
    x->row.last = intern_last_labels(x, labels + 2 * (n - nlast), nlast);
    x->row.first_value = x->nvalues;
    x->column = 0;
    enter_column(x, statistic, false, false);
}

void kap_exposition_begin(struct kap_exposition *x, const char *statistic, const char *const *labels)
{
    size_t n = 0;
    while (labels[2 * n])
        n++;
    const size_t nrow_labels = n > SERVER_LABELS ? n - SERVER_LABELS : 0;
    const bool has_server_labels = x->server_labels.n > 0;
    for (size_t i = nrow_labels; i < n && !has_server_labels; i++)
        add_label(x, &x->server_labels, labels[2 * i], labels[2 * i + 1]);
    begin_row(x, strncmp(statistic, "kapacitor_", 10) == 0 ? statistic + 10 : statistic, labels, nrow_labels);
}

/* Appends the value of a sample of `f` as text. */
static void format_value(struct kap_buf *out, const struct family *f, struct sample_value v)
{
    if (f->converts_to_seconds)
        kap_number_json(out, (v.is_real ? v.f : (double)v.i) / 1e9);
    else if (v.is_real)
        kap_number_json(out, v.f);
    else
        kap_number_i64(out, v.i);
}

static size_t count_label_bytes(const struct kap_exposition *x, const struct family *f, const struct row *r)
{
    return f->is_plain ? 0 : x->texts[r->first].n + x->texts[r->last].n;
}

/* Returns the length of the value as text. Most values are zero, which is recognized without formatting: an integer and
 * a floating-point zero have the same bits. */
static size_t measure_value(struct kap_exposition *x, const struct family *f, struct sample_value v)
{
    if (v.i == 0)
        return 1;
    kap_buf_reset(&x->part);
    format_value(&x->part, f, v);
    return x->part.n;
}

/* Adds a named value to the current statistic, and counts its length for its family. */
static void collect_value(struct kap_exposition *x, const char *name, bool is_counter, struct sample_value v)
{
    enter_column(x, name, v.is_real, is_counter);
    const uint32_t family = x->columns[x->column].family;
    if (x->is_odd) {
        KAP_GROW(x->odd, x->cap_odd, x->nodd + 1);
        x->odd[x->nodd++] = (struct odd_sample){ family, x->row, v };
        return;
    }
    struct family *f = &x->families[family];
    KAP_GROW(x->values, x->cap_values, x->nvalues + 1);
    x->values[x->nvalues++] = v.i;
    f->n++;
    f->bytes += count_label_bytes(x, f, &x->row) + measure_value(x, f, v);
}

void kap_exposition_add_int(struct kap_exposition *x, const char *name, int64_t v)
{
    collect_value(x, name, false, (struct sample_value){ .i = v });
}

void kap_exposition_add_counter(struct kap_exposition *x, const char *name, int64_t v)
{
    collect_value(x, name, true, (struct sample_value){ .i = v });
}

void kap_exposition_add_real(struct kap_exposition *x, const char *name, double v)
{
    collect_value(x, name, false, (struct sample_value){ .is_real = true, .f = v });
}

void kap_exposition_add_plain(struct kap_exposition *x, const char *metric, double v)
{
    static const char *const no_labels[] = { NULL };
    begin_row(x, "", no_labels, 0);
    collect_value(x, metric, kap_str_has_suffix(kap_str(metric), KAP_STR("_total")),
                  (struct sample_value){ .is_real = true, .f = v });
}

/* --- Preparing the output --- */

static int compare_odd_samples(const void *a, const void *b, void *ctx)
{
    const struct odd_sample *s = a, *t = b;
    if (s->family != t->family)
        return s->family < t->family ? -1 : 1;
    if (s->row.first != t->row.first)
        return s->row.first < t->row.first ? -1 : 1;
    return kap_str_cmp(get_text(ctx, s->row.last), get_text(ctx, t->row.last));
}

/* Sorts the odd samples, adds up those with the same family and labels, and gives each family its range of them. A
 * metric may have only one sample for each set of labels. */
static void add_up_odd(struct kap_exposition *x)
{
    size_t n = 0;
    if (x->nodd)
        qsort_r(x->odd, x->nodd, sizeof *x->odd, compare_odd_samples, x);
    for (size_t i = 0; i < x->nodd; i++) {
        const struct odd_sample *o = &x->odd[i];
        struct odd_sample *sum = n ? &x->odd[n - 1] : NULL;
        if (!sum || compare_odd_samples(sum, o, x) != 0)
            x->odd[n++] = *o;
        else if (sum->v.is_real)
            sum->v.f += o->v.is_real ? o->v.f : (double)o->v.i;
        else
            sum->v.i += o->v.i;
    }
    x->nodd = n;
    for (size_t i = n; i-- > 0;) {
        struct family *f = &x->families[x->odd[i].family];
        f->odd = i;
        f->nodd++;
        f->bytes += count_label_bytes(x, f, &x->odd[i].row) + measure_value(x, f, x->odd[i].v);
    }
}

/* Builds each family's list of sample sources. For each column in which rows end, every value on the path to the root
 * is a source. */
static void find_sample_sources(struct kap_exposition *x)
{
    for (uint32_t last = x->ncolumns - 1; last > 0; last--) {
        for (uint32_t i = last; x->columns[last].first_row && x->columns[i].parent; i = x->columns[i].parent) {
            struct family *f = &x->families[x->columns[i].family];
            KAP_GROW(x->sources, x->cap_sources, x->nsources + 1);
            x->sources[x->nsources++] = (struct sample_source){ last, f->first_source, x->columns[i].value_index,
                                                                x->columns[i].is_real };
            f->first_source = x->nsources;
        }
    }
}

static int compare_output_names(const void *a, const void *b)
{
    const struct family *f = a, *g = b;
    return strcmp(f->output_name, g->output_name);
}

/* Appends the HELP and TYPE lines of a family. */
static void add_head(const struct family *f, struct kap_buf *out)
{
    const char *type = f->is_counter ? "counter" : "gauge";
    kap_buf_addf(out, "# HELP %s %s\n# TYPE %s %s\n", f->output_name, kap_metric_help(f->output_name), f->output_name,
                 type);
}

/* Moves the position of the output to the first sample of the current family. */
static void begin_family(struct kap_exposition *x)
{
    if (x->family == x->nfamilies)
        return;
    const struct family *f = &x->families[x->family];
    x->source = f->first_source;
    x->next_row = f->first_source ? x->columns[x->sources[f->first_source - 1].column].first_row : 0;
    x->next_odd = f->odd;
}

size_t kap_exposition_end(struct kap_exposition *x)
{
    size_t bytes = 0;
    end_row(x);
    add_up_odd(x);
    find_sample_sources(x);
    if (x->server_labels.n)
        x->server_labels.p[x->server_labels.n - 1] = '}';
    qsort(x->families, x->nfamilies, sizeof *x->families, compare_output_names);
    for (uint32_t i = 0; i < x->nfamilies; i++) {
        const struct family *f = &x->families[i];
        kap_buf_reset(&x->part);
        add_head(f, &x->part);
        bytes += x->part.n + f->bytes +
                 (f->n + f->nodd) * (strlen(f->output_name) + (f->is_plain ? 0 : x->server_labels.n) + strlen(" \n"));
    }
    begin_family(x);
    return bytes;
}

/* --- Writing the output --- */

/* Appends the line of one sample to the current part. */
static void add_sample(struct kap_exposition *x, const struct family *f, const struct row *r, struct sample_value v)
{
    const struct kap_str name = kap_str(f->output_name), first = get_text(x, r->first), last = get_text(x, r->last);
    const size_t n = name.n + (f->is_plain ? 0 : first.n + last.n + x->server_labels.n) + strlen(" ");
    char *to = kap_buf_reserve(&x->part, n);
    to = mempcpy(to, name.p, name.n);
    if (!f->is_plain) {
        to = mempcpy(to, first.p, first.n);
        to = mempcpy(to, last.p, last.n);
        to = mempcpy(to, x->server_labels.p, x->server_labels.n);
    }
    *to = ' ';
    x->part.n += n;
    if (v.i == 0) {
        kap_buf_addn(&x->part, "0\n", 2);
        return;
    }
    format_value(&x->part, f, v);
    kap_buf_addc(&x->part, '\n');
}

/* Appends the next samples of a family until the part is full. Returns true if samples remain, and false if the family
 * is complete. */
static bool add_samples(struct kap_exposition *x, const struct family *f)
{
    while (x->source) {
        const struct sample_source *u = &x->sources[x->source - 1];
        const bool real = u->is_real;
        for (; x->next_row && x->part.n < PART_BYTES; x->next_row = x->rows[x->next_row - 1].next) {
            const struct row *r = &x->rows[x->next_row - 1];
            add_sample(x, f, r,
                       (struct sample_value){ .is_real = real, .i = x->values[r->first_value + u->value_index] });
        }
        if (x->next_row)
            return true;
        x->source = u->next;
        x->next_row = x->source ? x->columns[x->sources[x->source - 1].column].first_row : 0;
    }
    for (; x->next_odd < f->odd + f->nodd; x->next_odd++) {
        if (x->part.n >= PART_BYTES)
            return true;
        add_sample(x, f, &x->odd[x->next_odd].row, x->odd[x->next_odd].v);
    }
    return false;
}

struct kap_str kap_exposition_next(struct kap_exposition *x)
{
    kap_buf_reset(&x->part);
    while (x->family < x->nfamilies) {
        const struct family *f = &x->families[x->family];
        if (!x->has_head)
            add_head(f, &x->part);
        x->has_head = add_samples(x, f);
        if (x->has_head)
            break;
        x->family++;
        begin_family(x);
    }
    return kap_buf_str(&x->part);
}
