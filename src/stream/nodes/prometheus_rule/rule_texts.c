/* Implements rule_texts.h: expands the label and annotation templates of an alerting rule, and merges labels as
 * Prometheus does. An *entry* is a label or an annotation of the rule; the labels are numbered first. */
#include "stream/nodes/prometheus_rule/rule_texts.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "stream/nodes/sources/query_prom.h"

struct kap_rule_texts {
    const struct kap_rule_config *cfg;
    /* The PromQL of the query above the node, borrowed from the graph. */
    struct kap_str expression;
    /* The external labels of the [[prometheus]] section; a reference. */
    const struct kap_tags *external_labels;
    /* The URL of the expression's graph. */
    struct kap_buf link;
    /* Length of the external URL, with which `link` begins. */
    size_t url_bytes;
    /* The parsed template of each entry, or NULL if its text is constant. */
    struct kap_template *templates[];
};

static const struct kap_tag *get_entry(const struct kap_rule_config *c, size_t i)
{
    return i < c->labels.n ? &c->labels.v[i] : &c->annotations.v[i - c->labels.n];
}

/* Takes the external labels from the [[prometheus]] section, and builds the link to the graph of `expression`. */
static void read_store(struct kap_rule_texts *t, const struct kap_prometheus_store *store, struct kap_str expression)
{
    const struct kap_strings labels = store->external_labels;
    KAP_AUTO_FREE struct kap_tag *v = KAP_ARRAY(struct kap_tag, labels.n / 2 + 1);
    for (size_t i = 0; i < labels.n; i += 2)
        v[i / 2] = (struct kap_tag){ kap_sym(labels.v[i]), labels.v[i + 1] };
    t->external_labels = kap_tags_new(v, labels.n / 2);
    kap_url_add_public(&t->link, kap_str_trim(store->external_url.n ? store->external_url : store->urls.v[0]));
    while (kap_str_has_suffix(kap_buf_str(&t->link), KAP_STR("/")))
        t->link.n--;
    t->url_bytes = t->link.n;
    kap_buf_adds(&t->link, "/graph?g0.expr=");
    kap_url_escape(&t->link, expression);
    kap_buf_adds(&t->link, "&g0.tab=1");
}

struct kap_rule_texts *kap_rule_texts_new(const struct kap_graph_node *rule)
{
    const struct kap_rule_config *c = rule->config;
    const struct kap_prometheus_store *store = kap_query_prom_find_store(rule->parents[0], NULL);
    const size_t n = c->labels.n + c->annotations.n;
    struct kap_rule_texts *t = kap_calloc(1, sizeof *t + n * sizeof(struct kap_template *));
    struct kap_error err;
    t->cfg = c;
    t->expression = ((const struct kap_query_prom *)rule->parents[0]->config)->text;
    for (size_t i = 0; i < n; i++) {
        const struct kap_str text = get_entry(c, i)->val;
        /* Parsing cannot fail here, as it has succeeded when the task was defined. */
        if (memmem(text.p, text.n, "{{", 2))
            (void)kap_rule_template_new(c->name, text, &t->templates[i], &err);
    }
    if (store)
        read_store(t, store, t->expression);
    else /* `kapacitor test` runs rules without a configuration. */
        t->external_labels = kap_tags_ref(kap_tags_empty);
    return t;
}

void kap_rule_texts_free(struct kap_rule_texts *t)
{
    if (!t)
        return;
    for (size_t i = 0; i < t->cfg->labels.n + t->cfg->annotations.n; i++)
        kap_template_free(t->templates[i]);
    kap_tags_unref(t->external_labels);
    kap_buf_done(&t->link);
    kap_free(t);
}

struct kap_str kap_rule_texts_get_link(const struct kap_rule_texts *t)
{
    return kap_buf_str(&t->link);
}

/* Returns the $labels of the templates: the tags of the series, and __name__ if the series has a metric name. */
static struct kap_tvalue list_series_labels(const struct kap_point *series, struct kap_arena *scratch)
{
    struct kap_tpair *v = KAP_ARENA_ARRAY(scratch, struct kap_tpair, series->tags->n + 1);
    size_t n = 0;
    for (; n < series->tags->n; n++)
        v[n] = (struct kap_tpair){ kap_sym_str(series->tags->v[n].key), kap_t_str(series->tags->v[n].val) };
    if (!kap_str_is(kap_sym_str(series->name), KAP_PROMETHEUS_NAME))
        v[n++] = (struct kap_tpair){ KAP_STR("__name__"), kap_t_str(kap_sym_str(series->name)) };
    return kap_t_string_map(scratch, v, n);
}

/* Returns entry `i` with its template expanded into `scratch`. */
static struct kap_tag expand_entry(const struct kap_rule_texts *t, size_t i, const struct kap_rule_data *data,
                                   struct kap_arena *scratch)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_tag entry = *get_entry(t->cfg, i);
    if (t->templates[i]) {
        /* On failure the error message becomes the text. */
        (void)kap_rule_template_expand(t->templates[i], data, scratch, &text);
        entry.val = kap_arena_str(scratch, kap_buf_str(&text));
    }
    return entry;
}

/* Returns whether the rule has a label of this name. */
static bool sets_label(const struct kap_rule_config *c, const struct kap_sym *key)
{
    for (size_t i = 0; i < c->labels.n; i++)
        if (c->labels.v[i].key == key)
            return true;
    return false;
}

/* Appends a label, unless it is empty or is `alertname`, which the point's measurement carries instead. */
static void add_label(struct kap_rule_entries *to, struct kap_tag label)
{
    if (label.val.n && !kap_str_is(kap_sym_str(label.key), "alertname"))
        to->v[to->n++] = label;
}

const struct kap_tags *kap_rule_texts_expand_labels(const struct kap_rule_texts *t, const struct kap_tags *series,
                                                    const struct kap_rule_data *data, struct kap_arena *scratch)
{
    const size_t most = t->external_labels->n + series->n + t->cfg->labels.n;
    struct kap_rule_entries all = { KAP_ARENA_ARRAY(scratch, struct kap_tag, most + 1), 0 };
    for (uint32_t i = 0; i < t->external_labels->n; i++)
        add_label(&all, t->external_labels->v[i]);
    for (uint32_t i = 0; i < series->n; i++)
        if (!sets_label(t->cfg, series->v[i].key))
            add_label(&all, series->v[i]);
    for (size_t i = 0; i < t->cfg->labels.n; i++)
        add_label(&all, expand_entry(t, i, data, scratch));
    return kap_tags_new(all.v, all.n);
}

struct kap_rule_data kap_rule_texts_make_data(const struct kap_rule_texts *t, const struct kap_point *series,
                                              double value, struct kap_arena *scratch)
{
    return (struct kap_rule_data){ .labels = list_series_labels(series, scratch),
                                   .external_labels = kap_t_tags(scratch, t->external_labels),
                                   .external_url = kap_strn(kap_buf_str(&t->link).p, t->url_bytes),
                                   .value = value,
                                   .time_ns = series->time_ns,
                                   .expression = t->expression,
                                   .for_ns = t->cfg->for_ns,
                                   .group_id = (int64_t)(kap_str_hash(t->cfg->group) >> 1) };
}

void kap_rule_texts_expand_annotations(const struct kap_rule_texts *t, const struct kap_rule_data *data,
                                       struct kap_arena *scratch, struct kap_point *ret)
{
    struct kap_field *fields = KAP_ARENA_ARRAY(scratch, struct kap_field, t->cfg->annotations.n + 1);
    for (size_t i = 0; i < t->cfg->annotations.n; i++) {
        const struct kap_tag annotation = expand_entry(t, t->cfg->labels.n + i, data, scratch);
        fields[i] = (struct kap_field){ annotation.key, kap_value_s(annotation.val) };
    }
    ret->fields = fields;
    ret->nfields = (uint32_t)t->cfg->annotations.n;
}
