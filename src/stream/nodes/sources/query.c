/* Implements query.h: the properties of the TICKscript node query(), their validation, and the construction of the
 * InfluxQL statement. The queries themselves are run by inputs/batch. */
#include "stream/nodes/sources/query.h"

#include "base/memory/mem.h"
#include "base/time/cron.h"
#include "stream/nodes/nodes.h"

static bool is_valid_fill(struct kap_str s)
{
    return kap_str_is(s, "null") || kap_str_is(s, "none") || kap_str_is(s, "previous") || kap_str_is(s, "linear");
}

enum kap_status kap_query_check_schedule(int64_t every_ns, struct kap_str cron_text, struct kap_error *err)
{
    if (every_ns != 0 && cron_text.n)
        return kap_fail(err, KAP_EINVAL, "must not set both 'every' and 'cron' properties");
    if (cron_text.n) {
        struct kap_cron *cron;
        KAP_TRY(kap_cron_parse(cron_text, &cron, err));
        kap_cron_free(cron);
        return KAP_OK;
    }
    if (every_ns == 0)
        return kap_fail(err, KAP_EINVAL, "must define one of 'every' or 'cron'");
    if (every_ns < 0)
        return kap_fail(err, KAP_EINVAL, "'every' duration must must non-negative");
    return KAP_OK;
}

/* Applies groupBy(), alignGroup() and fill() to the parsed statement, and checks the schedule. */
static enum kap_status apply_properties(const struct kap_query *q, struct kap_influxql *influxql, struct kap_error *err)
{
    if (q->ntimes > 1)
        return kap_fail(err, KAP_EINVAL, "groupBy cannot have more than one time dimension");
    if (q->group_by.invalid_type)
        return kap_fail(err, KAP_EINVAL, "invalid dimension type:%s, must be string or time.Duration",
                        q->group_by.invalid_type);
    KAP_TRY(kap_influxql_set_group_by(influxql, q->dims, q->ndims, err));
    KAP_TRY(kap_influxql_check_interval(influxql, true, err));
    if (q->align_group)
        kap_influxql_align_group(influxql);
    if (q->fill.type == KAP_STRING && !is_valid_fill(q->fill.s))
        return kap_fail(err, KAP_EINVAL, "unexpected fill option %.*s", KAP_STR_ARG(q->fill.s));
    if (q->fill.type != KAP_MISSING)
        KAP_TRY(kap_influxql_set_fill(influxql, q->fill, err));
    return kap_query_check_schedule(q->every_ns, q->cron, err);
}

enum kap_status kap_query_parse(const struct kap_query *q, struct kap_influxql **ret, struct kap_error *err)
{
    struct kap_influxql *influxql;
    KAP_TRY(kap_influxql_parse(q->text, &influxql, err));
    const enum kap_status st = apply_properties(q, influxql, err);
    if (st == KAP_OK)
        *ret = influxql;
    else
        kap_influxql_free(influxql);
    return st;
}

/* Returns whether the source's database and retention policy are among `dbrps`. */
static bool is_allowed_source(const struct kap_influxql_source *s, const struct kap_dbrp *dbrps, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_eq(dbrps[i].db, s->db) && kap_str_eq(dbrps[i].rp, s->rp))
            return true;
    return false;
}

enum kap_status kap_query_check_dbrps(const struct kap_influxql *q, const struct kap_dbrp *dbrps, size_t n,
                                      struct kap_error *err)
{
    size_t nsources;
    const struct kap_influxql_source *sources = kap_influxql_sources(q, &nsources);
    for (size_t i = 0; i < nsources; i++)
        if (!is_allowed_source(&sources[i], dbrps, n))
            return kap_fail(err, KAP_EINVAL, "batch query is not allowed to request data from \"%.*s\".\"%.*s\"",
                            KAP_STR_ARG(sources[i].db), KAP_STR_ARG(sources[i].rp));
    return KAP_OK;
}

/* Checks that each measurement of the statement names its database, and that the task may read it. */
static enum kap_status check_sources(const struct kap_influxql *q, const struct kap_graph *g, struct kap_error *err)
{
    size_t n;
    const struct kap_influxql_source *sources = kap_influxql_sources(q, &n);
    for (size_t i = 0; i < n; i++)
        if (sources[i].db.n == 0)
            return kap_fail(err, KAP_EINVAL,
                            "a measurement needs its database and retention policy: \"DB\".\"RP\".\"MEASUREMENT\"");
    /* The check is skipped while the task's databases are not known yet. */
    return g->ndbrps ? kap_query_check_dbrps(q, g->dbrps, g->ndbrps, err) : KAP_OK;
}

/* Finds mistakes that the definition of a task accepts, but that make the query fail. They become warnings. */
static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    struct kap_influxql *influxql;
    KAP_TRY(kap_query_parse(node->config, &influxql, err));
    enum kap_status st = check_sources(influxql, node->graph, err);
    if (st == KAP_OK)
        st = kap_influxql_check_interval(influxql, false, err);
    kap_influxql_free(influxql);
    return st;
}

enum kap_status kap_query_precheck_state(const struct kap_graph_node *node, bool across_batches, struct kap_error *err)
{
    const struct kap_graph_node *above = node;
    while (above->nparents == 1 && above->edge == KAP_EDGE_BATCH && above->type != &kap_node_query)
        above = above->parents[0];
    const struct kap_query *q = above->config;
    if (across_batches || above->type != &kap_node_query || q->every_ns == 0 || q->period_ns > q->every_ns)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "its state is reset by each query; .acrossBatches() keeps it");
}

/* Only validates the query, so that a task with an invalid one fails to start. */
static enum kap_status open_query(struct kap_node *n, void *state, struct kap_error *err)
{
    struct kap_influxql *influxql;
    KAP_TRY(kap_query_parse(kap_node_config(n), &influxql, err));
    kap_influxql_free(influxql);
    return KAP_OK;
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, "query", err));
    if (nargs != 1)
        return kap_fail(err, KAP_EINVAL, "query expects one InfluxQL text");
    ((struct kap_query *)config)->text = kap_arena_str(arena, args[0].value.s);
    return KAP_OK;
}

/* Returns the arguments with each list replaced by its elements, and updates `*nargs`. The result is in the arena. */
static const struct kap_arg *flatten_lists(struct kap_arena *arena, const struct kap_arg *args, size_t *nargs)
{
    size_t n = 0;
    for (size_t i = 0; i < *nargs; i++)
        n += args[i].kind == KAP_ARG_LIST ? args[i].nlist : 1;
    struct kap_arg *all = KAP_ARENA_ARRAY(arena, struct kap_arg, n + 1);
    n = 0;
    for (size_t i = 0; i < *nargs; i++) {
        const bool is_list = args[i].kind == KAP_ARG_LIST;
        for (size_t k = 0; k < (is_list ? args[i].nlist : 1); k++)
            all[n++] = is_list ? args[i].list[k] : args[i];
    }
    *nargs = n;
    return all;
}

/* Handles groupBy(). All dimensions go to `dims` for the statement; those other than time also go to `group_by`. */
static enum kap_status set_group_by(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                    struct kap_error *err)
{
    struct kap_query *q = config;
    args = flatten_lists(arena, args, &nargs);
    struct kap_arg *tags = KAP_ARENA_ARRAY(arena, struct kap_arg, nargs + 1);
    size_t ntags = 0;
    q->ntimes = q->ndims = 0;
    q->dims = KAP_ARENA_ARRAY(arena, struct kap_influxql_dim, nargs);
    for (size_t i = 0; i < nargs; i++) {
        struct kap_influxql_dim *d = &q->dims[q->ndims++];
        const bool is_duration = args[i].kind == KAP_ARG_VALUE && args[i].value.type == KAP_DURATION;
        if (args[i].kind == KAP_ARG_TIME || is_duration) {
            q->ntimes++;
            *d = (struct kap_influxql_dim){ KAP_INFLUXQL_TIME, KAP_STR(""), args[i].value.i, args[i].offset_ns };
            continue;
        }
        tags[ntags++] = args[i];
        if (args[i].kind == KAP_ARG_STAR)
            *d = (struct kap_influxql_dim){ .kind = KAP_INFLUXQL_STAR };
        else if (args[i].kind == KAP_ARG_VALUE && args[i].value.type == KAP_STRING)
            *d = (struct kap_influxql_dim){ KAP_INFLUXQL_TAG, kap_arena_str(arena, args[i].value.s), 0, 0 };
    }
    return kap_group_by_set(&q->group_by, arena, tags, ntags, err);
}

/* Returns whether the node has this dimension already. Any time dimension of groupBy() replaces that of the text. */
static bool has_dim(const struct kap_query *q, const struct kap_influxql_dim *d)
{
    for (size_t i = 0; i < q->ndims; i++)
        if (q->dims[i].kind == d->kind && kap_str_eq(q->dims[i].tag, d->tag))
            return true;
    return false;
}

/* Adds a dimension of the text to those of groupBy(). */
static void add_text_dim(struct kap_query *q, struct kap_arena *arena, struct kap_influxql_dim d)
{
    struct kap_influxql_dim *dims = KAP_ARENA_ARRAY(arena, struct kap_influxql_dim, q->ndims + 1);
    for (size_t i = 0; i < q->ndims; i++)
        dims[i] = q->dims[i];
    d.tag = kap_arena_str(arena, d.tag);
    dims[q->ndims++] = d;
    q->dims = dims;
    q->ntimes += d.kind == KAP_INFLUXQL_TIME;
    q->align_group |= d.follows_now;
    q->group_by.nargs += d.kind != KAP_INFLUXQL_TIME;
    /* Only InfluxDB knows which tags a regular expression selects, as with *. */
    q->group_by.has_star |= d.kind == KAP_INFLUXQL_STAR || d.kind == KAP_INFLUXQL_REGEX;
    if (d.kind != KAP_INFLUXQL_TAG)
        return;
    struct kap_str *names = KAP_ARENA_ARRAY(arena, struct kap_str, q->group_by.names.n + 1);
    for (size_t i = 0; i < q->group_by.names.n; i++)
        names[i] = q->group_by.names.v[i];
    names[q->group_by.names.n++] = d.tag;
    q->group_by.names.v = names;
}

/* Completes the configuration from the text of the query. A text that does not parse is left to precheck_config() and
 * open_query(), because a task with it can be defined. */
static enum kap_status complete_config(const struct kap_graph_node *node, struct kap_error *err)
{
    struct kap_query *q = node->config;
    struct kap_influxql *influxql;
    struct kap_influxql_dim d;
    if (kap_influxql_parse(q->text, &influxql, NULL) != KAP_OK)
        return KAP_OK;
    for (size_t i = 0; kap_influxql_get_text_dim(influxql, i, &d); i++)
        if (!has_dim(q, &d))
            add_text_dim(q, node->graph->arena, d);
    kap_query_choose_rounding(node, influxql);
    kap_influxql_free(influxql);
    return KAP_OK;
}

static enum kap_status set_fill(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct kap_query *q = config;
    if (nargs != 1 || args[0].kind != KAP_ARG_VALUE)
        return kap_fail(err, KAP_EINVAL, "fill expects 'null', 'none', 'previous', 'linear' or a number");
    q->fill = args[0].value;
    if (q->fill.type == KAP_STRING)
        q->fill.s = kap_arena_str(arena, q->fill.s);
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(
        DURATION, struct kap_query, period_ns, "period", NULL,
        "The time range of a query: from now - offset - period to now - offset. Required. With cron, and "
        "tz() in the query, whole days are calendar days, which may have 23 or 25 hours. The schedule stays in "
        "the zone of the server. If a task alerts on a count or sum by time(), the range is moved back to whole "
        "buckets. It keeps the running one if alerts directly below have only upper limits."),
    KAP_PROP_AT(DURATION, struct kap_query, every_ns, "every", NULL,
                "The time between queries. Exclusive with cron; one of the two is needed. If InfluxDB is slow or "
                "unavailable, or the server was down, missed queries are made later: the latest ten, or those of the "
                "latest minute. All others "
                "are counted as errors."),
    KAP_PROP_AT(
        FLAG, struct kap_query, align, "align", NULL,
        "Queries at multiples of every, so that the time range ends there. Otherwise a hash of the task's ID "
        "spreads the queries of tasks, so the first one comes up to five minutes early, or a third of every late."),
    KAP_PROP_AT(FLAG, struct kap_query, align_group, "alignGroup", NULL,
                "Aligns the buckets of GROUP BY time() with the start of the time range, instead of with multiples of "
                "their length."),
    KAP_PROP_AT(STRING, struct kap_query, cron, "cron", NULL,
                "The times of queries in cron's format, in local time. Exclusive with every. */5 * * * * is every five "
                "minutes. A sixth field is the year; with seven fields the first one is the second. "
                "Missed queries are made later, as with every. When the clocks change, intervals continue, and a fixed "
                "time of day is due once: a skipped 02:30 at 03:30."),
    KAP_PROP_AT(DURATION, struct kap_query, offset_ns, "offset", NULL,
                "How far before now the time range ends, so that late data can arrive. 0s by default."),
    { .kind = KAP_PROP_CALL,
      .name = "groupBy",
      .signature = "(dimensions ...string, * or time(..))",
      .set = set_group_by,
      .doc =
          "The tags to group by, * for all of them, and time(10m) or 10m for the length of the buckets. They are added "
          "to the GROUP BY of the query, and replace its time(). Each group is a batch." },
    { .kind = KAP_PROP_FLAG,
      .name = "groupByMeasurement",
      .offset = offsetof(struct kap_query, group_by.by_name),
      .doc =
          "Makes the measurement a part of the group, so that series of several measurements are in separate groups." },
    { .kind = KAP_PROP_CALL,
      .name = "fill",
      .signature = "(value string or number)",
      .set = set_fill,
      .doc = "The value of buckets without data: null, none, previous, linear or a number. null by default, as in "
             "InfluxDB." },
    KAP_ABSENT_PROP(struct kap_query),
    KAP_PROP_AT(STRING, struct kap_query, cluster, "cluster", NULL,
                "The name of an [[influxdb]] section of the configuration; by default the default section."),
    { 0 },
};

const char *const kap_query_counters[] = {
    [KAP_QUERY_BATCHES] = "batches_queried", [KAP_QUERY_POINTS] = "points_queried", NULL
};

/* Returns the time between two queries, or INT64_MAX for a cron schedule, whose intervals vary. */
static int64_t get_interval_ns(const struct kap_graph_node *node)
{
    const struct kap_query *q = node->config;
    return q->cron.n ? INT64_MAX : q->every_ns;
}

/* Returns how much older than its batch a point may be. */
static int64_t get_span_ns(const struct kap_graph_node *node)
{
    const struct kap_query *q = node->config;
    int64_t span_ns;
    return __builtin_add_overflow(q->period_ns, kap_query_get_rounding_ns(q), &span_ns) ? INT64_MAX : span_ns;
}

static struct kap_query_range get_range(const struct kap_graph_node *node)
{
    const struct kap_query *q = node->config;
    return (struct kap_query_range){ get_span_ns(node), q->offset_ns, .has_point_times = q->ntimes == 0 };
}

static enum kap_selection select_tags(const struct kap_graph_node *node, const struct kap_tags *tags)
{
    struct kap_influxql *influxql;
    if (kap_query_parse(node->config, &influxql, NULL) != KAP_OK)
        return KAP_MAYBE_SELECTED;
    const bool is_excluded = kap_influxql_excludes_tags(influxql, tags);
    kap_influxql_free(influxql);
    return is_excluded ? KAP_EXCLUDED : KAP_MAYBE_SELECTED;
}

static const struct kap_node_run run = {
    .select_tags = select_tags,
    .query_range = get_range,
    .open = open_query,
    .interval_ns = get_interval_ns,
    .span_ns = get_span_ns,
    .variant = kap_absent_variant,
    .load = kap_absent_skip_state,
    .counters = kap_query_counters,
};

const struct kap_node_type kap_node_query = {
    .name = "query",
    .kind = "query",
    .doc = "Queries InfluxDB on a schedule; each series of the response is a batch.",
    .signature = "(query string)",
    .below = KAP_BELOW_SOURCE,
    .wants = KAP_EDGE_BATCH,
    .provides = KAP_EDGE_BATCH,
    .config_size = sizeof(struct kap_query),
    .args = parse_args,
    .props = props,
    .check = complete_config,
    .precheck = precheck_config,
    .run = &run,
};
