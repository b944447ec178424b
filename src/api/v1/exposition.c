#include "api/v1/exposition.h"

#include "api/v1/metric_names.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/text.h"

struct family {         /* a metric */
    char *name, *shown; /* as it was given: without "kapacitor_"; whole */
    bool plain;         /* without labels */
    bool is_counter;
    bool in_seconds;  /* given in nanoseconds */
    size_t n, bytes;  /* its samples; of all their labels and values */
    uint32_t uses;    /* the first one of it; 0: none */
    size_t odd, nodd; /* more samples */
};

struct figure {
    bool real;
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
struct text {
    size_t at;
    uint32_t n;
    uint32_t next; /* the first labels that came after these ones the last time */
};

struct row {
    uint32_t first, last; /* texts */
    uint32_t figures;     /* where they begin */
    uint32_t next;        /* row of the same columns */
};

struct column {
    char *name; /* of the figure; of the statistic, before the first one */
    bool real;
    uint32_t family, place; /* of the figure in its row */
    uint32_t before, after, beside;
    uint32_t rows, last_row; /* that end here */
};

struct use { /* rows that end in a column have a sample of a family */
    uint32_t column, next;
    uint32_t place : 31, real : 1; /* of the figure */
};

/* Labels whose bytes were no UTF-8 may look like others now. All that have U+FFFD stand apart, and equal ones are added up. */
struct odd {
    uint32_t family;
    struct row row;
    struct figure v;
};

enum { OWN_LABELS = 3, LAST_LABELS = 2, PART_BYTES = 65536 };

struct kap_exposition {
    bool renamed;
    struct kap_buf own; /* c="d"} : the last labels of all statistics are the same, and the larger part of the text */
    struct kap_buf labels;
    struct text *texts;      /* [0] is empty */
    struct kap_map *by_text; /* number of first labels */
    int64_t *figures;        /* real ones bit by bit */
    struct row *rows;
    struct column *columns; /* [0] is before all */
    struct use *uses;
    struct family *families;
    uint32_t ntexts, cap_texts, nfigures, cap_figures, nrows, cap_rows, ncolumns, cap_columns, nuses, cap_uses,
        nfamilies, cap_families;
    struct odd *odd;
    size_t nodd, cap_odd;
    struct kap_map *by_name; /* number of the family, from 1 */
    /* the present statistic */
    struct row row;
    uint32_t column;
    bool is_odd;
    /* what has been read */
    struct kap_buf part;
    uint32_t family, use, next_row;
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
    x->texts[x->ntexts++] = (struct text){ 0 };
    kap_buf_adds(&x->labels, "");
    return x;
}

void kap_exposition_free(struct kap_exposition *x)
{
    for (uint32_t i = 0; i < x->nfamilies; i++) {
        kap_free(x->families[i].name);
        kap_free(x->families[i].shown);
    }
    for (uint32_t i = 0; i < x->ncolumns; i++)
        kap_free(x->columns[i].name);
    kap_free(x->texts);
    kap_free(x->figures);
    kap_free(x->rows);
    kap_free(x->columns);
    kap_free(x->uses);
    kap_free(x->families);
    kap_free(x->odd);
    kap_map_free(x->by_name);
    kap_map_free(x->by_text);
    kap_buf_done(&x->labels);
    kap_buf_done(&x->own);
    kap_buf_done(&x->part);
    kap_free(x);
}

static bool is_usual(char c)
{
    return c >= ' ' && c != '"' && c != '\\' && c != 127;
}

/* With what Prometheus' text wants to be escaped, or cannot take. */
static void add_unusual(struct kap_exposition *x, struct kap_buf *out, const char *value)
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
    char *const room = kap_buf_reserve(out, strlen(name) + strlen(value) + strlen("=\"\","));
    char *to = stpcpy(stpcpy(room, name), "=\"");
    while (is_usual(*value))
        *to++ = *value++;
    out->n += (size_t)(to - room);
    if (*value)
        add_unusual(x, out, value);
    kap_buf_addn(out, "\",", 2);
}

/* Whether the text is that of these labels; false also where they have unusual bytes. */
static bool is_text_of(const char *text, const char *end, const char *const *labels, size_t n)
{
    for (size_t i = 0; i < 2 * n; i++) {
        const char *s = labels[i];
        while (*s == *text && is_usual(*s))
            s++, text++;
        if (*s || strncmp(text, i % 2 ? "\"," : "=\"", 2) != 0)
            return false;
        text += 2;
    }
    return text == end;
}

/* Appends the text of these labels, which are no text yet. */
static struct kap_str write_labels(struct kap_exposition *x, const char *before, const char *const *labels, size_t n)
{
    const size_t at = x->labels.n;
    kap_buf_adds(&x->labels, before);
    for (size_t i = 0; i < n; i++)
        add_label(x, &x->labels, labels[2 * i], labels[2 * i + 1]);
    return kap_strn(x->labels.p + at, x->labels.n - at);
}

static uint32_t add_text(struct kap_exposition *x, struct kap_str written)
{
    KAP_GROW(x->texts, x->cap_texts, x->ntexts + 1);
    x->texts[x->ntexts] = (struct text){ .at = x->labels.n - written.n, .n = (uint32_t)written.n };
    return x->ntexts++;
}

static struct kap_str text_of(const struct kap_exposition *x, uint32_t text)
{
    return kap_strn(x->labels.p + x->texts[text].at, x->texts[text].n);
}

static uint32_t first_labels(struct kap_exposition *x, const char *const *labels, size_t n)
{
    const uint32_t guess = x->texts[x->row.first].next;
    const struct kap_str like = text_of(x, guess);
    if (guess && is_text_of(like.p + strlen("{"), like.p + like.n, labels, n))
        return guess;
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

static uint32_t last_labels(struct kap_exposition *x, const char *const *labels, size_t n)
{
    const struct kap_str like = text_of(x, x->row.last);
    if (is_text_of(like.p, like.p + like.n, labels, n))
        return x->row.last;
    return add_text(x, write_labels(x, "", labels, n));
}

/* STATISTIC_NAME; without a statistic it is a plain one. */
static uint32_t family_of(struct kap_exposition *x, const char *statistic, const char *name, bool is_counter)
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
        .shown = kap_metric_name(key, plain, is_counter, x->renamed),
        .is_counter = is_counter,
        .plain = plain,
        .in_seconds = x->renamed && !plain && kap_str_has_suffix(key, KAP_STR("_ns")),
    };
    kap_map_put(x->by_name, key, (void *)(uintptr_t)(x->nfamilies + 1));
    return x->nfamilies++;
}

static uint32_t add_column(struct kap_exposition *x, const char *name, bool real, bool is_counter)
{
    const uint32_t before = x->column;
    struct column c = { .name = kap_strdup(name), .real = real, .before = before, .beside = x->columns[before].after };
    if (before) {
        uint32_t statistic = before;
        while (x->columns[statistic].before)
            statistic = x->columns[statistic].before;
        c.place = before == statistic ? 0 : x->columns[before].place + 1;
        c.family = family_of(x, x->columns[statistic].name, name, is_counter);
    }
    KAP_GROW(x->columns, x->cap_columns, x->ncolumns + 1);
    x->columns[x->ncolumns] = c;
    x->columns[before].after = x->ncolumns;
    return x->ncolumns++;
}

/* Continues with the next column of this name. */
static void step(struct kap_exposition *x, const char *name, bool real, bool is_counter)
{
    uint32_t i = x->columns[x->column].after;
    while (i && (x->columns[i].real != real || strcmp(x->columns[i].name, name) != 0))
        i = x->columns[i].beside;
    x->column = i ? i : add_column(x, name, real, is_counter);
}

static void end_row(struct kap_exposition *x)
{
    struct column *c = &x->columns[x->column];
    if (x->nfigures == x->row.figures)
        return;
    KAP_GROW(x->rows, x->cap_rows, x->nrows + 1);
    x->rows[x->nrows++] = x->row;
    *(c->last_row ? &x->rows[c->last_row - 1].next : &c->rows) = x->nrows;
    c->last_row = x->nrows;
}

static void begin_row(struct kap_exposition *x, const char *statistic, const char *const *labels, size_t n)
{
    const size_t nlast = KAP_MIN(n, (size_t)LAST_LABELS);
    end_row(x);
    x->is_odd = false;
    x->row.first = first_labels(x, labels, n - nlast);
    x->row.last = last_labels(x, labels + 2 * (n - nlast), nlast);
    x->row.figures = x->nfigures;
    x->column = 0;
    step(x, statistic, false, false);
}

void kap_exposition_begin(struct kap_exposition *x, const char *statistic, const char *const *labels)
{
    size_t n = 0;
    while (labels[2 * n])
        n++;
    const size_t before_own = n > OWN_LABELS ? n - OWN_LABELS : 0;
    const bool has_own = x->own.n > 0;
    for (size_t i = before_own; i < n && !has_own; i++)
        add_label(x, &x->own, labels[2 * i], labels[2 * i + 1]);
    begin_row(x, strncmp(statistic, "kapacitor_", 10) == 0 ? statistic + 10 : statistic, labels, before_own);
}

static void add_value(struct kap_buf *out, const struct family *f, struct figure v)
{
    if (f->in_seconds)
        kap_number_json(out, (v.real ? v.f : (double)v.i) / 1e9);
    else if (v.real)
        kap_number_json(out, v.f);
    else
        kap_number_i64(out, v.i);
}

static size_t label_bytes(const struct kap_exposition *x, const struct family *f, const struct row *r)
{
    return f->plain ? 0 : x->texts[r->first].n + x->texts[r->last].n;
}

/* Of the value as text. Most are 0, an integer or a real number. */
static size_t length_of(struct kap_exposition *x, const struct family *f, struct figure v)
{
    if (v.i == 0)
        return 1;
    kap_buf_reset(&x->part);
    add_value(&x->part, f, v);
    return x->part.n;
}

static void add_figure(struct kap_exposition *x, const char *name, bool is_counter, struct figure v)
{
    step(x, name, v.real, is_counter);
    const uint32_t family = x->columns[x->column].family;
    if (x->is_odd) {
        KAP_GROW(x->odd, x->cap_odd, x->nodd + 1);
        x->odd[x->nodd++] = (struct odd){ family, x->row, v };
        return;
    }
    struct family *f = &x->families[family];
    KAP_GROW(x->figures, x->cap_figures, x->nfigures + 1);
    x->figures[x->nfigures++] = v.i;
    f->n++;
    f->bytes += label_bytes(x, f, &x->row) + length_of(x, f, v);
}

void kap_exposition_int(struct kap_exposition *x, const char *name, int64_t v)
{
    add_figure(x, name, false, (struct figure){ .i = v });
}

void kap_exposition_counter(struct kap_exposition *x, const char *name, int64_t v)
{
    add_figure(x, name, true, (struct figure){ .i = v });
}

void kap_exposition_real(struct kap_exposition *x, const char *name, double v)
{
    add_figure(x, name, false, (struct figure){ .real = true, .f = v });
}

void kap_exposition_plain(struct kap_exposition *x, const char *metric, double v)
{
    static const char *const no_labels[] = { NULL };
    begin_row(x, "", no_labels, 0);
    add_figure(x, metric, kap_str_has_suffix(kap_str(metric), KAP_STR("_total")),
               (struct figure){ .real = true, .f = v });
}

/* --- the end --- */

static int by_family_and_labels(const void *a, const void *b, void *ctx)
{
    const struct odd *s = a, *t = b;
    if (s->family != t->family)
        return s->family < t->family ? -1 : 1;
    if (s->row.first != t->row.first)
        return s->row.first < t->row.first ? -1 : 1;
    return kap_str_cmp(text_of(ctx, s->row.last), text_of(ctx, t->row.last));
}

/* A metric has one sample for each set of labels. */
static void add_up_odd(struct kap_exposition *x)
{
    size_t n = 0;
    if (x->nodd)
        qsort_r(x->odd, x->nodd, sizeof *x->odd, by_family_and_labels, x);
    for (size_t i = 0; i < x->nodd; i++) {
        const struct odd *o = &x->odd[i];
        struct odd *sum = n ? &x->odd[n - 1] : NULL;
        if (!sum || by_family_and_labels(sum, o, x) != 0)
            x->odd[n++] = *o;
        else if (sum->v.real)
            sum->v.f += o->v.real ? o->v.f : (double)o->v.i;
        else
            sum->v.i += o->v.i;
    }
    x->nodd = n;
    for (size_t i = n; i-- > 0;) {
        struct family *f = &x->families[x->odd[i].family];
        f->odd = i;
        f->nodd++;
        f->bytes += label_bytes(x, f, &x->odd[i].row) + length_of(x, f, x->odd[i].v);
    }
}

/* Records for each family where its samples are. */
static void find_uses(struct kap_exposition *x)
{
    for (uint32_t last = x->ncolumns - 1; last > 0; last--) {
        for (uint32_t i = last; x->columns[last].rows && x->columns[i].before; i = x->columns[i].before) {
            struct family *f = &x->families[x->columns[i].family];
            KAP_GROW(x->uses, x->cap_uses, x->nuses + 1);
            x->uses[x->nuses++] = (struct use){ last, f->uses, x->columns[i].place, x->columns[i].real };
            f->uses = x->nuses;
        }
    }
}

/* The same samples once more under the name that a metric had in an earlier version. */
static void add_former_names(struct kap_exposition *x)
{
    for (uint32_t i = 0, n = x->nfamilies; x->renamed && i < n; i++) {
        char *former = kap_metric_former_name(x->families[i].shown);
        if (!former)
            continue;
        KAP_GROW(x->families, x->cap_families, x->nfamilies + 1);
        struct family *f = &x->families[x->nfamilies++];
        *f = x->families[i];
        f->name = kap_strdup(f->name);
        f->shown = former;
    }
}

static int by_shown_name(const void *a, const void *b)
{
    const struct family *f = a, *g = b;
    return strcmp(f->shown, g->shown);
}

static void add_head(const struct family *f, struct kap_buf *out)
{
    const char *type = f->is_counter ? "counter" : "gauge";
    kap_buf_addf(out, "# HELP %s %s\n# TYPE %s %s\n", f->shown, kap_metric_help(f->shown), f->shown, type);
}

static void begin_family(struct kap_exposition *x)
{
    if (x->family == x->nfamilies)
        return;
    const struct family *f = &x->families[x->family];
    x->use = f->uses;
    x->next_row = f->uses ? x->columns[x->uses[f->uses - 1].column].rows : 0;
    x->next_odd = f->odd;
}

size_t kap_exposition_end(struct kap_exposition *x)
{
    size_t bytes = 0;
    end_row(x);
    add_up_odd(x);
    find_uses(x);
    if (x->own.n)
        x->own.p[x->own.n - 1] = '}';
    add_former_names(x);
    qsort(x->families, x->nfamilies, sizeof *x->families, by_shown_name);
    for (uint32_t i = 0; i < x->nfamilies; i++) {
        const struct family *f = &x->families[i];
        kap_buf_reset(&x->part);
        add_head(f, &x->part);
        bytes += x->part.n + f->bytes +
                 (f->n + f->nodd) * (strlen(f->shown) + (f->plain ? 0 : x->own.n) + strlen(" \n"));
    }
    begin_family(x);
    return bytes;
}

/* --- reading --- */

static void add_sample(struct kap_exposition *x, const struct family *f, const struct row *r, struct figure v)
{
    const struct kap_str shown = kap_str(f->shown), first = text_of(x, r->first), last = text_of(x, r->last);
    const size_t n = shown.n + (f->plain ? 0 : first.n + last.n + x->own.n) + strlen(" ");
    char *to = kap_buf_reserve(&x->part, n);
    to = mempcpy(to, shown.p, shown.n);
    if (!f->plain) {
        to = mempcpy(to, first.p, first.n);
        to = mempcpy(to, last.p, last.n);
        to = mempcpy(to, x->own.p, x->own.n);
    }
    *to = ' ';
    x->part.n += n;
    if (v.i == 0) {
        kap_buf_addn(&x->part, "0\n", 2);
        return;
    }
    add_value(&x->part, f, v);
    kap_buf_addc(&x->part, '\n');
}

/* The samples of a family that are due, until the part is full. False: there are no more. */
static bool add_samples(struct kap_exposition *x, const struct family *f)
{
    while (x->use) {
        const struct use *u = &x->uses[x->use - 1];
        const bool real = u->real;
        for (; x->next_row && x->part.n < PART_BYTES; x->next_row = x->rows[x->next_row - 1].next) {
            const struct row *r = &x->rows[x->next_row - 1];
            add_sample(x, f, r, (struct figure){ .real = real, .i = x->figures[r->figures + u->place] });
        }
        if (x->next_row)
            return true;
        x->use = u->next;
        x->next_row = x->use ? x->columns[x->uses[x->use - 1].column].rows : 0;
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
