/* The part of `kapacitor convert` that gives the handlers their IDs: RECEIVER, RECEIVER.2 and so on. convert.h declares
 * the exported functions.
 *
 * The server remembers by ID what a handler has sent, and the ID is a part of the keys of its incidents. If a new route
 * shifted the numbers, all open alerts would be sent again. So each handler is first paired with the one that it
 * continues among the files of the earlier conversion, and keeps that ID. Pairs have an equal "signature", which
 * consists of fewer traits in each round. */
#include "convert/convert.h"

#include <ctype.h>

/* What a signature includes beside the topic, the receiver and the kind. */
enum trait { ROUTE = 1, ADDRESS = 2, SETTINGS = 4, MATCH = 8, TIMING = 16 };

/* A handler of the earlier conversion. */
struct candidate {
    const json_t *tree;
    const char *id, *route_key;
    bool is_taken;
    /* Its match requires more than the inferred route does, so it probably belongs to a removed child of that. */
    bool is_narrower;
    /* The candidate with the same signature that precedes it. */
    struct candidate *next;
};

const char *convert_make_route_key(struct conversion *cv, struct kap_str required)
{
    return kap_arena_printf(cv->arena, "%016llx", (unsigned long long)kap_str_hash(required));
}

/* Returns an ID without its numbers, such as "team" for "team.2". */
static struct kap_str strip_numbers(const char *id)
{
    struct kap_str stem = kap_str(id);
    for (size_t i = stem.n; i > 0 && (id[i - 1] == '.' || isdigit((unsigned char)id[i - 1])); i--)
        if (id[i - 1] == '.')
            stem.n = i - 1;
    return stem;
}

/* --- The earlier handlers --- */

static struct kap_str name_route(struct conversion *cv, const char *id, const char *route_key)
{
    return kap_str(kap_arena_printf(cv->arena, "%.*s %s", KAP_STR_ARG(strip_numbers(id)), route_key));
}

/* Returns whether the terms begin with a comparison by == or =~. The exclusion of a route rarely looks like that. */
static bool begins_with_requirement(const char *terms)
{
    if (kap_str_has_prefix(kap_str(terms), KAP_STR(" AND ")))
        terms += strlen(" AND ");
    const char *label_end = *terms == '"' ? strstr(terms + 1, "\" ") : NULL;
    return label_end && label_end[2] == '=';
}

/* Sets the route of a handler whose file names none. Its match begins with the matchers of its path, so that is the
 * receiver's route with the longest such beginning. `routes` is the set of name_route() of all planned handlers. */
static void infer_route(struct conversion *cv, const struct kap_map *routes, struct candidate *c)
{
    enum { MATCHERS_MAX = 64 };
    const char *match = kap_json_get_cstr(c->tree, "match"), *end = match, *rest = match;
    c->route_key = convert_make_route_key(cv, KAP_STR(""));
    for (int i = 0; i < MATCHERS_MAX && *end; i++) {
        const char *next = strstr(end + 1, " AND ");
        end = next ? next : end + strlen(end);
        const char *key = convert_make_route_key(cv, kap_strn(match, (size_t)(end - match)));
        if (kap_map_get(routes, name_route(cv, c->id, key))) {
            c->route_key = key;
            rest = end;
        }
    }
    c->is_narrower = begins_with_requirement(rest);
}

static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    return x->is_narrower != y->is_narrower ? y->is_narrower - x->is_narrower : strverscmp(x->id, y->id);
}

/* Returns the earlier handlers in the order of their numbers, the narrower ones first. A file that was renamed or given
 * another ID is ignored. */
static struct candidate *list_candidates(struct conversion *cv, size_t *ret_n)
{
    struct candidate *all = KAP_ARENA_ARRAY(cv->arena, struct candidate, kap_map_len(cv->earlier) + 1);
    struct kap_map *routes = kap_map_new();
    struct kap_str path;
    void *value;
    for (size_t i = 0; i < cv->nhandlers; i++)
        (void)kap_map_put(routes, name_route(cv, cv->handlers[i].name, cv->handlers[i].route_key), cv);
    *ret_n = 0;
    for (size_t i = 0; kap_map_next(cv->earlier, &i, &path, &value);) {
        const struct earlier_file *file = value;
        struct candidate c = { file->tree, kap_json_get_cstr(file->tree, "id"), file->route_key };
        if (!kap_str_is(path, kap_arena_printf(cv->arena, "handlers/%s.yaml", c.id)))
            continue;
        if (!c.route_key)
            infer_route(cv, routes, &c);
        all[(*ret_n)++] = c;
    }
    kap_map_free(routes);
    qsort(all, *ret_n, sizeof *all, compare_candidates);
    return all;
}

/* --- Pairing --- */

static void add_members(struct kap_buf *out, const json_t *object, const char *const *keys)
{
    for (; *keys; keys++) {
        const json_t *value = json_object_get(object, *keys);
        KAP_AUTO_FREE char *text = value ? json_dumps(value, JSON_ENCODE_ANY | JSON_SORT_KEYS) : NULL;
        kap_buf_addf(out, "\n%s", text ? text : "");
    }
}

/* Returns the signature of a handler. `workspace` is its section if that has the address, and otherwise NULL. */
static struct kap_str make_signature(struct conversion *cv, const struct candidate *c, const json_t *workspace,
                                     unsigned traits)
{
    static const char *const always[] = { "topic", "kind", NULL };
    static const char *const settings[] = { "match", "group", "hours", NULL };
    static const char *const timing[] = { "group", "hours", "repeat", NULL };
    static const char *const address[] = { "url",        "channel",         "channel-url", "chat-id",
                                           "to",         "routing-key",     "service-key", "user-key",
                                           "teams-list", "recipients-list", NULL };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_add(&text, name_route(cv, c->id, traits & ROUTE ? c->route_key : ""));
    add_members(&text, c->tree, always);
    if (traits & MATCH)
        kap_buf_addf(&text, "\n%s", kap_json_get_cstr(c->tree, "match"));
    if (traits & SETTINGS)
        add_members(&text, c->tree, settings);
    if (traits & TIMING)
        add_members(&text, c->tree, timing);
    if (traits & ADDRESS) {
        add_members(&text, json_object_get(c->tree, "options"), address);
        add_members(&text, workspace, address);
    }
    return kap_arena_str(cv->arena, kap_buf_str(&text));
}

/* Pairs the handlers that have no partner yet and are equal in these traits. Several equal ones are paired from the
 * last: the handler of a removed route is inferred to belong to its parent, whose own handler comes later. */
static void pair_handlers(struct conversion *cv, struct candidate *candidates, size_t n, unsigned traits)
{
    struct kap_map *by_signature = kap_map_new();
    for (struct candidate *c = candidates; c < candidates + n; c++)
        if (!c->is_taken)
            c->next = kap_map_put(by_signature,
                                  make_signature(cv, c, convert_find_former_workspace(cv, c->tree), traits), c);
    for (size_t i = cv->nhandlers; i-- > 0 && kap_map_len(by_signature);) {
        struct planned_handler *h = &cv->handlers[i];
        if (h->former)
            continue;
        const struct kap_str signature = make_signature(cv, &(struct candidate){ h->tree, h->name, h->route_key },
                                                        convert_has_workspace(h) ? h->section : NULL, traits);
        struct candidate *c = kap_map_del(by_signature, signature);
        if (!c)
            continue;
        if (c->next)
            (void)kap_map_put(by_signature, signature, c->next);
        c->is_taken = true;
        h->former = c->tree;
    }
    kap_map_free(by_signature);
}

static void add_handler_file(struct conversion *cv, struct planned_handler *h, const char *id)
{
    json_object_set_new(h->tree, "id", json_string(id));
    if (h->service && strcmp(id, h->receiver) != 0)
        json_object_set_new(h->tree, "receiver", json_string(h->receiver));
    convert_add_file(cv, "handlers/", id, json_incref(h->tree));
    (void)kap_map_put(cv->handlers_by_path, kap_str(kap_arena_printf(cv->arena, "handlers/%s.yaml", id)), h);
}

/* Gives handlers that differ only in their options their IDs in ascending order. The next conversion in memory cannot
 * tell them apart, and pairs them in that order. */
static void sort_ids_of_twins(struct conversion *cv, const char **ids)
{
    struct kap_map *last_by_signature = kap_map_new();
    struct planned_handler **previous = KAP_ARENA_ARRAY(cv->arena, struct planned_handler *, cv->nhandlers + 1);
    for (size_t i = 0; i < cv->nhandlers; i++) {
        struct planned_handler *h = &cv->handlers[i];
        previous[i] = kap_map_put(last_by_signature,
                                  make_signature(cv, &(struct candidate){ h->tree, h->name }, NULL, MATCH), h);
        for (size_t at = i; previous[at] && strverscmp(ids[previous[at] - cv->handlers], ids[at]) > 0;) {
            const size_t before = (size_t)(previous[at] - cv->handlers);
            const char *id = ids[at];
            ids[at] = ids[before];
            ids[before] = id;
            at = before;
        }
    }
    kap_map_free(last_by_signature);
}

/* Adds the file of a handler without its content, so that convert_make_id() does not return the ID. Returns the ID. */
static const char *reserve_id(struct conversion *cv, const char *id)
{
    convert_add_file(cv, "handlers/", id, json_null());
    return id;
}

void convert_name_handlers(struct conversion *cv)
{
    /* The last two rounds are for a destination with a new address, and for a route with edited matchers. */
    static const unsigned rounds[] = { ROUTE | ADDRESS | SETTINGS, ROUTE | ADDRESS, ROUTE, ADDRESS };
    static const unsigned rounds_in_memory[] = { MATCH, ROUTE | TIMING, ROUTE, 0 };
    const char **ids = KAP_ARENA_ARRAY(cv->arena, const char *, cv->nhandlers + 1);
    size_t n;
    struct candidate *candidates = list_candidates(cv, &n);
    for (size_t i = 0; i < (cv->is_in_memory ? KAP_COUNT(rounds_in_memory) : KAP_COUNT(rounds)); i++)
        pair_handlers(cv, candidates, n, cv->is_in_memory ? rounds_in_memory[i] : rounds[i]);
    for (size_t i = 0; i < cv->nhandlers; i++)
        if (cv->handlers[i].former)
            ids[i] = reserve_id(cv, kap_json_get_cstr(cv->handlers[i].former, "id"));
    for (size_t i = 0; i < cv->nhandlers; i++)
        if (!cv->handlers[i].former)
            ids[i] = reserve_id(cv, convert_make_id(cv, "handlers/", cv->handlers[i].name));
    if (cv->is_in_memory)
        sort_ids_of_twins(cv, ids);
    for (size_t i = 0; i < cv->nhandlers; i++)
        add_handler_file(cv, &cv->handlers[i], ids[i]);
}
