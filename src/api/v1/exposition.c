#include "api/v1/exposition.h"

#include "api/v1/metric_names.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/text.h"

struct family {               /* a metric */
    char *name, *output_name; /* as it was given: without "kapacitor_"; whole */
    bool is_plain;            /* without labels */
    bool is_counter;
    bool converts_to_seconds; /* given in nanoseconds */
    size_t n, bytes;          /* its samples; of all their labels and values */
    uint32_t first_source;    /* the first one of it; 0: none */
    size_t odd, nodd;         /* more samples */
};

struct sample_value {
    bool is_real;
    union {
        int64_t i;
        double f;
    };
};

/* Statistics come by the thousand with the same figures in the same order. So what is kept of one is a row, its labels and figures;
 * what they are says the column of its last figure, with those before it. Numbers of rows, columns and uses begin with 1.
 *
 * Labels are in two texts, without those that the server has itself. The last two are mostly those of the statistic in front: of the
 * same task. What is before them comes again with other tasks: {kind="alert",node="alert2", */
struct label_text {
    size_t offset;
    uint32_t n;
    uint32_t next; /* the first labels that came after these ones the last time */
};

struct row {
    uint32_t first, last; /* texts */
    uint32_t first_value; /* where they begin */
    uint32_t next;        /* row of the same columns */
};

struct column {
    char *name; /* of the figure; of the statistic, before the first one */
    bool is_real;
    uint32_t family, value_index; /* of the figure in its row */
    uint32_t parent, first_child, next_sibling;
    uint32_t first_row, last_row; /* that end here */
};

struct sample_source { /* rows that end in a column have a sample of a family */
    uint32_t column, next;
    uint32_t value_index : 31, is_real : 1; /* of the figure */
};

/* Labels whose bytes were no UTF-8 may look like others now. All that have U+FFFD stand apart, and equal ones are added up. */
struct odd_sample {
    uint32_t family;
    struct row row;
    struct sample_value v;
};

enum { SERVER_LABELS = 3, LAST_LABELS = 2, PART_BYTES = 65536 };

struct kap_exposition {
    bool renamed;
    struct kap_buf
        server_labels; /* c="d"} : the last labels of all statistics are the same, and the larger part of the text */
    struct kap_buf labels;
    struct label_text *texts; /* [0] is empty */
    struct kap_map *by_text;  /* number of first labels */
    int64_t *values;          /* real ones bit by bit */
    struct row *rows;
    struct column *columns; /* [0] is before all */
    struct sample_source *sources;
    struct family *families;
    uint32_t ntexts, cap_texts, nvalues, cap_values, nrows, cap_rows, ncolumns, cap_columns, nsources, cap_sources,
        nfamilies, cap_families;
    struct odd_sample *odd;
    size_t nodd, cap_odd;
    struct kap_map *by_name; /* number of the family, from 1 */
    /* the present statistic */
    struct row row;
    uint32_t column;
    bool is_odd;
    /* what has been read */
    struct kap_buf part;
    uint32_t family, source, next_row;
    bool has_head; /* the family */
    size_t next_odd;
};

/* --- gathering --- */

struct kap_exposition *kap_exposition_new(bool renamed)
{
    struct kap_exposition *x = KAP_NEW(struct kap_exposition);
    x->renamed = renamed;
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

static bool is_safe_char(char c)
{
    return c >= ' ' && c != '"' && c != '\\' && c != 127;
}

/* With what Prometheus' text wants to be escaped, or cannot take. */
static void add_escaped(struct kap_exposition *x, struct kap_buf *out, const char *value)
{
    static const char replaced[] = "\xef\xbf\xbd";
    KAP_AUTO_BUF struct kap_buf valid = { 0 }; /* one that is not UTF-8 would cost Prometheus the whole answer */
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

/* Whether the text is that of these labels; false also where they have unusual bytes. */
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

/* Appends the text of these labels, which are no text yet. */
static struct kap_str write_labels(struct kap_exposition *x, const char *prefix, const char *const *labels, size_t n)
{
    const size_t at = x->labels.n;
    kap_buf_adds(&x->labels, prefix);
    for (size_t i = 0; i < n; i++)
        add_label(x, &x->labels, labels[2 * i], labels[2 * i + 1]);
    return kap_strn(x->labels.p + at, x->labels.n - at);
}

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

static uint32_t intern_last_labels(struct kap_exposition *x, const char *const *labels, size_t n)
{
    const struct kap_str previous = get_text(x, x->row.last);
    if (text_matches_labels(previous.p, previous.p + previous.n, labels, n))
        return x->row.last;
    return add_text(x, write_labels(x, "", labels, n));
}

/* STATISTIC_NAME; without a statistic it is a plain one. */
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
        .output_name = kap_metric_name(key, plain, is_counter, x->renamed),
        .is_counter = is_counter,
        .is_plain = plain,
        .converts_to_seconds = x->renamed && !plain && kap_str_has_suffix(key, KAP_STR("_ns")),
    };
    kap_map_put(x->by_name, key, (void *)(uintptr_t)(x->nfamilies + 1));
    return x->nfamilies++;
}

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

/* Continues with the next column of this name. */
static void enter_column(struct kap_exposition *x, const char *name, bool real, bool is_counter)
{
    uint32_t i = x->columns[x->column].first_child;
    while (i && (x->columns[i].is_real != real || strcmp(x->columns[i].name, name) != 0))
        i = x->columns[i].next_sibling;
    x->column = i ? i : add_column(x, name, real, is_counter);
}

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

/* Of the value as text. Most are 0, an integer or a real number. */
static size_t measure_value(struct kap_exposition *x, const struct family *f, struct sample_value v)
{
    if (v.i == 0)
        return 1;
    kap_buf_reset(&x->part);
    format_value(&x->part, f, v);
    return x->part.n;
}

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

/* --- the end --- */

static int compare_odd_samples(const void *a, const void *b, void *ctx)
{
    const struct odd_sample *s = a, *t = b;
    if (s->family != t->family)
        return s->family < t->family ? -1 : 1;
    if (s->row.first != t->row.first)
        return s->row.first < t->row.first ? -1 : 1;
    return kap_str_cmp(get_text(ctx, s->row.last), get_text(ctx, t->row.last));
}

/* A metric has one sample for each set of labels. */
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

/* Records for each family where its samples are. */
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

/* The same samples once more under the name that a metric had in an earlier version. */
static void add_former_names(struct kap_exposition *x)
{
    for (uint32_t i = 0, n = x->nfamilies; x->renamed && i < n; i++) {
        char *former = kap_metric_former_name(x->families[i].output_name);
        if (!former)
            continue;
        KAP_GROW(x->families, x->cap_families, x->nfamilies + 1);
        struct family *f = &x->families[x->nfamilies++];
        *f = x->families[i];
        f->name = kap_strdup(f->name);
        f->output_name = former;
    }
}

static int compare_output_names(const void *a, const void *b)
{
    const struct family *f = a, *g = b;
    return strcmp(f->output_name, g->output_name);
}

static void add_head(const struct family *f, struct kap_buf *out)
{
    const char *type = f->is_counter ? "counter" : "gauge";
    kap_buf_addf(out, "# HELP %s %s\n# TYPE %s %s\n", f->output_name, kap_metric_help(f->output_name), f->output_name,
                 type);
}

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
    add_former_names(x);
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

/* --- reading --- */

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

/* The samples of a family that are due, until the part is full. False: there are no more. */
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
