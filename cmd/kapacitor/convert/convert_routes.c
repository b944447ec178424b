/* The part of `kapacitor convert` that turns Alertmanager's route tree into the match expressions of handlers, and its
 * inhibit_rules into inhibitions. convert.h declares convert_routes() and convert_inhibitions(), which add the output
 * files for these.
 *
 * Handlers are independent of each other, so the tree is flattened. An alert ends at a route if it satisfies the label
 * matchers of the route and of all its ancestors, unless it also matches a child of the route, or at any level an
 * earlier sibling without `continue`. The expression of a route is therefore the required matchers, followed by the
 * negation of each excluded route.
 *
 * A node is a value in alertmanager.yml. To "take" a key is to read its node and mark it as used. A "loss" is a setting
 * that cannot be converted, and is reported to the user; so is each key that stays unused. */
#include "convert/convert.h"

#include "alerts/silences/matcher_list.h"
#include "base/time/duration.h"
#include "convert/convert_patterns.h"

#include <ctype.h>

enum {
    /* The most routes of a configuration. Each is compared with its earlier siblings. */
    ROUTES_MAX = 5000,
    /* A match excludes this many routes by a term each. Further ones share regular expressions, which the server
     * compiles and runs much faster than a long chain of terms. */
    SEPARATE_TERMS = 8,
    /* The size at which such a shared expression is ended. */
    MERGED_BYTES = 1024,
};

/* --- Matchers --- */

/* Takes the matchers under the keys "match", "match_re" and "matchers", each preceded by `prefix`. The caller releases
 * the list with kap_matcher_list_done(). */
static struct kap_matcher_list take_matchers(struct conversion *cv, struct node *map, const char *prefix)
{
    struct kap_matcher_list list = { 0 };
    struct kap_error err;
    for (int is_regex = 0; is_regex < 2; is_regex++) {
        const char *key = kap_arena_printf(cv->arena, "%smatch%s", prefix, is_regex ? "_re" : "");
        for (struct node *n = node_take_first(cv, map, key, NODE_MAP); n; n = n->next) {
            const struct kap_matcher m = { kap_str(n->key), kap_str(n->text), true };
            (void)node_use(cv, n, NODE_TEXT);
            if (kap_matcher_list_add(&list, &m, is_regex, cv->arena, &err) != KAP_OK)
                convert_report_error(cv, n, "%s", err.msg);
        }
    }
    const char *key = kap_arena_printf(cv->arena, "%smatchers", prefix);
    for (struct node *n = node_take_first(cv, map, key, NODE_LIST); n; n = n->next)
        if (node_use(cv, n, NODE_TEXT) && kap_matcher_list_parse(&list, kap_str(n->text), cv->arena, &err) != KAP_OK)
            convert_report_error(cv, n, "%s", err.msg);
    return list;
}

/* Returns a new array with the label names in `list`, which may be NULL. */
static json_t *take_labels(struct conversion *cv, const struct node *list)
{
    json_t *names = json_array();
    for (struct node *n = list ? list->first : NULL; n; n = n->next) {
        if (!node_use(cv, n, NODE_TEXT) || kap_str_trim(kap_str(n->text)).n == 0 || strpbrk(n->text, ",="))
            convert_report_error(cv, n, "\"%s\" is not the name of one label", n->text);
        json_array_append_new(names, json_string(n->text));
    }
    return names;
}

/* Appends the matcher's value as the inside of a TICKscript regular expression. Control characters and slashes are
 * escaped, and in a literal value all punctuation. */
static void write_pattern(struct kap_buf *out, const struct kap_matcher *m)
{
    bool is_escaped = false;
    for (const char *c = m->value.p; *c; c++) {
        const unsigned char byte = (unsigned char)*c;
        if (byte < ' ' || (!m->regex && ispunct(byte)))
            kap_buf_addf(out, "%sx%02x", is_escaped ? "" : "\\", byte);
        else
            kap_buf_addf(out, "%s%c", byte == '/' && !is_escaped ? "\\" : "", *c);
        is_escaped = m->regex && byte == '\\' && !is_escaped;
    }
}

static void write_label(struct kap_buf *out, struct kap_str name)
{
    kap_buf_addc(out, '"');
    for (size_t i = 0; i < name.n; i++)
        kap_buf_addf(out, "%s%c", name.p[i] == '"' ? "\\" : "", name.p[i]);
    kap_buf_addc(out, '"');
}

/* Appends the matcher, or its negation, as a TICKscript comparison such as "team" == 'db'. A value with a backslash, a
 * quote or a line break is written as a regular expression, because TICKscript strings cannot hold every text. */
static void write_comparison(struct kap_buf *out, const struct kap_matcher *m, bool is_negated)
{
    const char sign = m->is_equal != is_negated ? '=' : '!';
    write_label(out, m->name);
    if (!m->regex && !strpbrk(m->value.p, "\\'\r\n")) {
        kap_buf_addf(out, " %c= '%s'", sign, m->value.p);
        return;
    }
    kap_buf_addf(out, " %c~ /^(?:", sign);
    write_pattern(out, m);
    kap_buf_adds(out, ")$/");
}

/* --- Match expressions --- */

/* The matchers of one route, as an item of a linked list. The lists of different routes share their tails. */
struct condition {
    struct kap_matcher_list matchers;
    const struct condition *before;
    /* The affixes of each matcher. */
    const struct affixes **affixes;
};

/* The alerts that reach a position in the route tree: those that match all `required` conditions and no `excluded`
 * one. */
struct route_filter {
    const struct condition *required, *excluded;
};

/* Returns the value that a required equality matcher prescribes for the label, or NULL if there is no such matcher. */
static const struct kap_str *find_fixed_value(const struct condition *required, struct kap_str label)
{
    for (const struct condition *c = required; c; c = c->before)
        for (size_t i = 0; i < c->matchers.n; i++) {
            const struct kap_matcher *m = &c->matchers.v[i];
            if (m->is_equal && !m->regex && kap_str_eq(m->name, label))
                return &m->value;
        }
    return NULL;
}

/* Appends the negation of the matchers in `list` to the expression. Terms that the required matchers already decide are
 * left out, so that the route of one team does not name all other teams. Returns false if the negation excludes every
 * alert. */
static bool write_exclusion(struct kap_buf *out, const struct kap_matcher_list *list, const struct condition *required)
{
    KAP_AUTO_BUF struct kap_buf terms = { 0 };
    size_t n = 0;
    for (size_t i = 0; i < list->n; i++) {
        const struct kap_str *value = find_fixed_value(required, list->v[i].name);
        if (value && !kap_matcher_matches_value(&list->v[i], *value))
            return true;
        if (value)
            continue;
        kap_buf_adds(&terms, n++ ? " OR " : "");
        write_comparison(&terms, &list->v[i], true);
    }
    if (n)
        kap_buf_addf(out, "%s%s%s%s", out->n ? " AND " : "", n > 1 ? "(" : "", terms.p, n > 1 ? ")" : "");
    return n > 0;
}

/* Returns true if no alert can satisfy both the matchers of `other` and all required ones. */
static bool is_ruled_out(const struct condition *other, const struct condition *required)
{
    for (const struct condition *c = required; c; c = c->before)
        for (size_t i = 0; i < c->matchers.n; i++)
            for (size_t k = 0; k < other->matchers.n; k++)
                if (kap_str_eq(c->matchers.v[i].name, other->matchers.v[k].name) &&
                    convert_are_disjoint(c->affixes[i], other->affixes[k]))
                    return true;
    return false;
}

/* Returns whether the condition is one matcher that can be an alternative in a larger regular expression. Names of
 * groups could collide there. */
static bool can_merge(const struct condition *c, const struct condition *required)
{
    const struct kap_matcher *m = c->matchers.v;
    return c->matchers.n == 1 && m->is_equal && !find_fixed_value(required, m->name) && !strchr(m->value.p, '<');
}

/* Appends the term that the label matches none of the alternatives in `pattern`, if there are any, and empties that. */
static void write_merged(struct kap_buf *out, struct kap_str label, struct kap_buf *pattern)
{
    if (pattern->n == 0)
        return;
    kap_buf_adds(out, out->n ? " AND " : "");
    write_label(out, label);
    kap_buf_addf(out, " !~ /^(?:%s)$/", pattern->p);
    kap_buf_done(pattern);
}

/* Adds the matcher to the pattern of its label. `patterns` maps labels to their struct kap_buf. */
static void merge_exclusion(struct conversion *cv, struct kap_buf *out, const struct kap_matcher *m,
                            struct kap_map *patterns)
{
    struct kap_buf *pattern = kap_map_get(patterns, m->name);
    if (!pattern) {
        pattern = KAP_ARENA_NEW(cv->arena, struct kap_buf);
        (void)kap_map_put(patterns, m->name, pattern);
    }
    kap_buf_adds(pattern, pattern->n ? "|(?:" : "(?:");
    write_pattern(pattern, m);
    kap_buf_addc(pattern, ')');
    if (pattern->n >= MERGED_BYTES)
        write_merged(out, m->name, pattern);
}

/* Appends the negations of the excluded conditions. Returns false if they exclude every alert. */
static bool write_exclusions(struct conversion *cv, struct kap_buf *out, struct route_filter filter)
{
    struct kap_map *patterns = kap_map_new();
    struct kap_str label;
    void *pattern;
    KAP_AUTO_FREE const struct kap_matcher **merged = KAP_ARRAY(const struct kap_matcher *, cv->nroutes + 1);
    size_t nterms = 0, nmerged = 0;
    bool is_reached = true;
    for (const struct condition *c = filter.excluded; c && is_reached; c = c->before) {
        if (is_ruled_out(c, filter.required))
            continue;
        if (nterms++ >= SEPARATE_TERMS && can_merge(c, filter.required))
            merged[nmerged++] = c->matchers.v;
        else
            is_reached = write_exclusion(out, &c->matchers, filter.required);
    }
    /* Beginning with the first route gives all later siblings the same expressions, which the server compiles once. */
    while (nmerged)
        merge_exclusion(cv, out, merged[--nmerged], patterns);
    for (size_t i = 0; kap_map_next(patterns, &i, &label, &pattern);)
        write_merged(out, label, pattern);
    kap_map_free(patterns);
    return is_reached;
}

/* Appends the matchers of the list `c`, from the root route downwards, joined by AND. `all` is the whole list. Returns
 * false if the matchers contradict each other. */
static bool write_required(struct kap_buf *out, const struct condition *c, const struct condition *all)
{
    bool is_possible = !c || write_required(out, c->before, all);
    for (size_t i = 0; c && i < c->matchers.n; i++) {
        const struct kap_str *value = find_fixed_value(all, c->matchers.v[i].name);
        is_possible &= !value || kap_matcher_matches_value(&c->matchers.v[i], *value);
        kap_buf_adds(out, out->n ? " AND " : "");
        write_comparison(out, &c->matchers.v[i], false);
    }
    return is_possible;
}

/* Sets the match expression, the description and the key in `*ret` for the alerts that `filter` selects. Returns false
 * if no alert can match. */
static bool build_match(struct conversion *cv, struct route_filter filter, struct route_info *ret)
{
    KAP_AUTO_BUF struct kap_buf match = { 0 };
    bool is_reached = write_required(&match, filter.required, filter.required);
    ret->description = match.n           ? kap_arena_printf(cv->arena, "alerts with %s", match.p)
                       : filter.excluded ? "alerts of no other route"
                                         : "all alerts";
    ret->key = convert_make_route_key(cv, kap_buf_str(&match));
    is_reached = is_reached && write_exclusions(cv, &match, filter);
    ret->match = kap_arena_str(cv->arena, kap_buf_str(&match)).p;
    return is_reached;
}

/* Returns a new list that consists of `matchers` followed by the list `before`. */
static const struct condition *add_condition(struct conversion *cv, const struct condition *before,
                                             struct kap_matcher_list matchers)
{
    struct condition *c = KAP_ARENA_NEW(cv->arena, struct condition);
    *c = (struct condition){ matchers, before, KAP_ARENA_ARRAY(cv->arena, const struct affixes *, matchers.n + 1) };
    for (size_t i = 0; i < matchers.n; i++)
        c->affixes[i] = convert_find_affixes(&matchers.v[i], cv->arena);
    return c;
}

/* --- Routes --- */

/* The settings that a route inherits from its parent unless it sets them itself. */
struct route_settings {
    struct node *receiver;
    const struct node *group_by;
    /* The values of group_wait, group_interval and repeat_interval. */
    int64_t wait_ns, interval_ns, repeat_ns;
};

/* Takes a duration and limits it to what a handler accepts, from one second to ten years. Zero is an error. */
static int64_t take_interval(struct conversion *cv, struct node *route, const char *key, int64_t otherwise_ns)
{
    const int64_t ns = node_take_duration(cv, route, key, otherwise_ns), max_ns = 3650 * (24 * KAP_HOUR);
    if (ns == 0)
        convert_report_error(cv, node_find(route, key), "it cannot be zero");
    if (ns < KAP_S)
        convert_report_loss(cv, node_find(route, key), "it becomes 1s, which is the least");
    return KAP_MIN(KAP_MAX(ns, KAP_S), max_ns);
}

/* Overrides the inherited settings in `s` with those that the route has itself. */
static void take_settings(struct conversion *cv, struct node *route, struct route_settings *s)
{
    const char *name = node_take_text(cv, route, "receiver");
    const struct node *group_by = node_take(cv, route, "group_by", NODE_LIST);
    if (*name)
        s->receiver = kap_map_get(cv->receivers, kap_str(name));
    else if (!s->receiver && cv->is_from_helm) /* This is the default of the chart kube-prometheus-stack. */
        s->receiver = kap_map_get(cv->receivers, KAP_STR("null"));
    if (*name && !s->receiver)
        convert_report_error(cv, node_find(route, "receiver"), "there is no receiver \"%s\"", name);
    if (!s->receiver)
        convert_report_error(cv, route, "the root needs a receiver");
    for (const struct node *n = group_by ? group_by->first : NULL; n; n = n->next)
        if (strcmp(n->text, "...") == 0 && group_by->first->next)
            convert_report_error(cv, n, "'...' cannot stand beside other labels");
    s->group_by = group_by ? group_by : s->group_by;
    s->wait_ns = node_take_duration(cv, route, "group_wait", s->wait_ns);
    s->interval_ns = take_interval(cv, route, "group_interval", s->interval_ns);
    s->repeat_ns = take_interval(cv, route, "repeat_interval", s->repeat_ns);
}

/* Adds the handlers for the alerts that end at this route, or a note if it never sends any. The receiver of the
 * root also gets the problems of the server. */
static void add_handlers(struct conversion *cv, struct node *route, struct route_filter filter,
                         const struct route_settings *s)
{
    struct route_info info = { .settings = json_pack("{s:{s:o, s:o, s:o}, s:o}", "group", "by",
                                                     take_labels(cv, s->group_by), "wait",
                                                     convert_duration_to_json(s->wait_ns), "interval",
                                                     convert_duration_to_json(s->interval_ns), "repeat",
                                                     convert_duration_to_json(s->repeat_ns)) };
    const bool is_active = convert_hours(cv, route, info.settings), is_reached = build_match(cv, filter, &info);
    if (!is_reached) {
        convert_note(cv, route, "no alert ends at this route, so it has no handler");
    } else if (!is_active) {
        convert_note(cv, route, "this route is muted at all times, so its alerts are dropped");
        convert_drop_alerts(cv, s->receiver, &info);
    } else if (cv->error.status == KAP_OK) {
        convert_receiver(cv, s->receiver, &info);
    }
    if (!filter.required && cv->error.status == KAP_OK)
        convert_receiver(cv, s->receiver,
                         &(struct route_info){ "", "the problems of the server", info.settings, info.key, true });
    json_decref(info.settings);
}

static struct kap_matcher_list take_route_matchers(struct conversion *cv, struct node *route)
{
    if (!node_use(cv, route, NODE_MAP))
        convert_report_error(cv, route, "a route cannot be empty");
    return take_matchers(cv, route, "");
}

/* Removes the matchers of the label "time" and reports a loss, because `match` has the event's time by that name.
 * Returns whether they accept an alert without that label. */
static bool remove_time_matchers(struct conversion *cv, const struct node *route, struct kap_matcher_list *list)
{
    bool accepts = true;
    size_t kept = 0;
    for (size_t i = 0; i < list->n; i++) {
        if (!kap_str_is(list->v[i].name, "time")) {
            list->v[kept++] = list->v[i];
            continue;
        }
        accepts &= kap_matcher_matches_value(&list->v[i], KAP_STR(""));
        kap_matcher_done(&list->v[i]);
        convert_report_loss(cv, route,
                            "a label \"time\" cannot select handlers, so alerts are routed as if they lacked it");
    }
    list->n = kept;
    return accepts;
}

/* Converts the route's children recursively, and then the route itself, which gets the alerts that match no child. */
static void convert_route(struct conversion *cv, struct node *route, struct route_filter filter,
                          struct route_settings settings)
{
    const struct condition *earlier = filter.excluded, *all = filter.excluded;
    take_settings(cv, route, &settings);
    for (struct node *child = node_take_first(cv, route, "routes", NODE_LIST); child; child = child->next) {
        if (child->position < cv->nomitted && cv->is_omitted[child->position])
            continue;
        if (++cv->nroutes > ROUTES_MAX) {
            convert_report_error(cv, child, "a configuration can have at most %d routes", ROUTES_MAX);
            break;
        }
        struct kap_matcher_list matchers = take_route_matchers(cv, child);
        if (!remove_time_matchers(cv, child, &matchers)) {
            kap_matcher_list_done(&matchers);
            node_use_all(child);
            continue;
        }
        const size_t first = cv->nhandlers;
        convert_route(cv, child, (struct route_filter){ add_condition(cv, filter.required, matchers), earlier },
                      settings);
        cv->converted_routes = KAP_ARENA_GROW(cv->arena, cv->converted_routes, cv->nconverted_routes);
        cv->converted_routes[cv->nconverted_routes++] = (struct converted_route){ child, first, cv->nhandlers };
        if (!node_take_bool(cv, child, "continue", false))
            earlier = add_condition(cv, earlier, matchers);
        all = add_condition(cv, all, matchers);
    }
    add_handlers(cv, route, (struct route_filter){ filter.required, all }, &settings);
    for (; all != filter.excluded; all = all->before) {
        struct kap_matcher_list of_child = all->matchers;
        kap_matcher_list_done(&of_child);
    }
}

void convert_routes(struct conversion *cv)
{
    struct node *root = node_find(cv->root, "route");
    struct kap_matcher_list matchers = take_route_matchers(cv, root);
    if (matchers.n || node_take_bool(cv, root, "continue", false) ||
        node_take_first(cv, root, "mute_time_intervals", NODE_LIST) ||
        node_take_first(cv, root, "active_time_intervals", NODE_LIST))
        convert_report_error(cv, root, "the root cannot have matchers, time intervals or continue");
    kap_matcher_list_done(&matchers);
    convert_route(cv, root, (struct route_filter){ 0 },
                  (struct route_settings){ NULL, NULL, 30 * KAP_S, 5 * KAP_MINUTE, 4 * KAP_HOUR });
}

/* --- Inhibitions --- */

/* Takes the source or target matchers of an inhibit rule, as `prefix` selects, and returns them as a new JSON array. */
static json_t *take_rule_matchers(struct conversion *cv, struct node *rule, const char *prefix)
{
    struct kap_matcher_list matchers = take_matchers(cv, rule, prefix);
    json_t *texts = kap_matcher_list_to_json(&matchers);
    kap_matcher_list_done(&matchers);
    return texts;
}

/* Returns true if the rule has a key that was not taken. Such a rule is left out: if the key is a misspelt condition,
 * the rule would mute more alerts than intended. */
static bool has_unused_key(const struct node *rule)
{
    for (const struct node *n = rule->first; n; n = n->next)
        if (!n->is_used)
            return true;
    return false;
}

/* Returns the ID of an inhibit rule that has no name: the one that it had in the earlier conversion, or else a number
 * that no earlier rule has. If the numbers shifted, `apply` would remove each rule for a moment, and alerts that it
 * inhibits could be sent. */
static const char *name_inhibition(struct conversion *cv, const json_t *tree, size_t number)
{
    const struct kap_str folder = KAP_STR("inhibitions/");
    struct kap_str path;
    void *file;
    for (size_t i = 0; kap_map_next(cv->earlier, &i, &path, &file);)
        if (kap_str_has_prefix(path, KAP_STR("inhibitions/rule-")) &&
            json_equal(((struct earlier_file *)file)->tree, tree) && !json_object_getn(cv->files, path.p, path.n))
            return kap_arena_str(cv->arena, kap_strn(path.p + folder.n, path.n - folder.n - strlen(".yaml"))).p;
    while (kap_map_get(cv->earlier, kap_str(kap_arena_printf(cv->arena, "%srule-%zu.yaml", folder.p, number))))
        number++;
    return kap_arena_printf(cv->arena, "rule-%zu", number);
}

void convert_inhibitions(struct conversion *cv)
{
    size_t number = 1;
    for (struct node *rule = node_take_first(cv, cv->root, "inhibit_rules", NODE_LIST); rule;
         rule = rule->next, number++) {
        if (!node_use(cv, rule, NODE_MAP))
            continue;
        const char *name = node_take_text(cv, rule, "name");
        json_t *tree = json_pack("{s:o, s:o, s:o}", "source", take_rule_matchers(cv, rule, "source_"), "target",
                                 take_rule_matchers(cv, rule, "target_"), "equal",
                                 take_labels(cv, node_take(cv, rule, "equal", NODE_LIST)));
        if (has_unused_key(rule))
            convert_report_loss(cv, rule, "this rule has an unknown key, so it is left out and inhibits nothing");
        else
            convert_add_file(cv, "inhibitions/",
                             convert_make_id(cv, "inhibitions/", *name ? name : name_inhibition(cv, tree, number)),
                             json_incref(tree));
        json_decref(tree);
    }
}
