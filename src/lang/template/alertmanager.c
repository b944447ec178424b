/* Implements what the templates of Prometheus' Alertmanager add to Go's: the methods of label sets and alert lists,
 * which alertmanager.h builds, and functions for lists and times. KAP_T_METHOD and KAP_T_FN (functions.h) define
 * functions with the call context `c`, the arguments `a`, the result `ret` and, for methods, the receiver `self`.
 *
 * kap_tmethod_find_alertmanager() (internal.h) returns such a method by its name, or NULL. The functions are exported
 * as the table kap_t_alertmanager_functions (functions.h). */
#include "lang/template/alertmanager.h"

#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "lang/template/functions.h"
#include "lang/template/times.h"

#define STRINGS_TYPE "[]string"
#define LIST_TYPE "[]interface {}"

enum { NAME, VALUE }; /* Indices of the fields in a pair, which is a struct with the name and value of one label. */

/* Go's names of the types that have methods. A value's type is recognised by the address of its name. */
static const char kv_type[] = "template.KV", pairs_type[] = "template.Pairs", alerts_type[] = "template.Alerts";
static const char field_type[] = STRINGS_TYPE;

struct kap_tvalue kap_t_kv(struct kap_arena *a, const struct kap_tpair *v, size_t n)
{
    return kap_t_typed_map(a, kv_type, true, v, n);
}

struct kap_tvalue kap_t_alerts(struct kap_arena *a, const struct kap_tvalue *alerts, size_t n)
{
    return kap_t_list(a, alerts_type, alerts, n);
}

/* --- Methods --- */

static struct kap_tvalue make_pair(struct kap_arena *arena, struct kap_tpair label)
{
    struct kap_tpair *fields = KAP_ARENA_ARRAY(arena, struct kap_tpair, 2);
    fields[NAME] = (struct kap_tpair){ KAP_STR("Name"), kap_t_str(label.key) };
    fields[VALUE] = (struct kap_tpair){ KAP_STR("Value"), label.v };
    struct kap_tstruct *pair = KAP_ARENA_NEW(arena, struct kap_tstruct);
    *pair = (struct kap_tstruct){ .type = "template.Pair", .n = 2, .v = fields };
    return kap_t_struct(pair);
}

/* Returns a map of labels as a list of pairs, with "alertname" first and the others sorted by name. A list of pairs is
 * returned unchanged. */
static struct kap_tvalue sort_pairs(struct kap_arena *arena, struct kap_tvalue labels)
{
    if (labels.kind == KAP_T_LIST)
        return labels;
    KAP_AUTO_FREE struct kap_tvalue *v = KAP_ARRAY(struct kap_tvalue, labels.map->n + 1);
    for (size_t i = 0; i < labels.map->n; i++) {
        const bool is_first = kap_str_is(labels.map->v[i].key, "alertname");
        if (is_first)
            memmove(v + 1, v, i * sizeof *v);
        v[is_first ? 0 : i] = make_pair(arena, labels.map->v[i]);
    }
    return kap_t_list(arena, pairs_type, v, labels.map->n);
}

/* Returns the names (`field` is NAME) or the values (VALUE) of the labels, in the order of sort_pairs(). */
static struct kap_tvalue list_field(struct kap_arena *arena, struct kap_tvalue labels, size_t field)
{
    const struct kap_tlist *pairs = sort_pairs(arena, labels).list;
    KAP_AUTO_FREE struct kap_tvalue *v = KAP_ARRAY(struct kap_tvalue, pairs->n + 1);
    for (size_t i = 0; i < pairs->n; i++)
        v[i] = pairs->v[i].st->v[field].v;
    return kap_t_list(arena, field_type, v, pairs->n);
}

KAP_T_METHOD(list_pairs)
{
    *ret = sort_pairs(c->arena, self);
    return true;
}

KAP_T_METHOD(list_names)
{
    *ret = list_field(c->arena, self, NAME);
    return true;
}

KAP_T_METHOD(list_values)
{
    *ret = list_field(c->arena, self, VALUE);
    return true;
}

/* .Remove NAMES returns the labels whose names are not in the list NAMES. */
KAP_T_METHOD(remove_labels)
{
    if (!kap_t_require_type(c, a[0], STRINGS_TYPE))
        return false;
    KAP_AUTO_FREE struct kap_tpair *kept = KAP_ARRAY(struct kap_tpair, self.map->n + 1);
    size_t count = 0;
    for (size_t i = 0; i < self.map->n; i++) {
        bool is_removed = false;
        for (size_t k = 0; k < a[0].list->n; k++)
            is_removed |= kap_str_eq(a[0].list->v[k].s, self.map->v[i].key);
        if (!is_removed)
            kept[count++] = self.map->v[i];
    }
    *ret = kap_t_kv(c->arena, kept, count);
    return true;
}

static bool join_strings(struct kap_tcall *c, const struct kap_tlist *list, struct kap_str separator,
                         struct kap_tvalue *ret)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    for (size_t i = 0; i < list->n; i++) {
        if (i > 0)
            kap_buf_add(&b, separator);
        kap_buf_add(&b, list->v[i].s);
    }
    return kap_t_return_text(c, &b, ret);
}

/* .Join SEPARATOR concatenates the names or values of labels. */
KAP_T_METHOD(join_field)
{
    return kap_t_require_type(c, a[0], "string") && join_strings(c, self.list, a[0].s, ret);
}

/* .String returns labels in the form "a=1, b=2". */
KAP_T_METHOD(format_labels)
{
    const struct kap_tlist *pairs = sort_pairs(c->arena, self).list;
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    for (size_t i = 0; i < pairs->n; i++)
        kap_buf_addf(&b, "%s%.*s=%.*s", i ? ", " : "", KAP_STR_ARG(pairs->v[i].st->v[NAME].v.s),
                     KAP_STR_ARG(pairs->v[i].st->v[VALUE].v.s));
    return kap_t_return_text(c, &b, ret);
}

static bool has_status(const struct kap_tstruct *alert, const char *status)
{
    for (size_t i = 0; i < alert->n; i++)
        if (kap_str_is(alert->v[i].key, "Status"))
            return kap_str_is(alert->v[i].v.s, status);
    return false;
}

/* Returns the alerts that have this status. The list is not copied if all of them have it, because templates call
 * .Firing inside loops over the alerts. */
static struct kap_tvalue select_alerts(struct kap_arena *arena, struct kap_tvalue alerts, const char *status)
{
    KAP_AUTO_FREE struct kap_tvalue *v = KAP_ARRAY(struct kap_tvalue, alerts.list->n + 1);
    size_t count = 0;
    for (size_t i = 0; i < alerts.list->n; i++)
        if (has_status(alerts.list->v[i].st, status))
            v[count++] = alerts.list->v[i];
    return count == alerts.list->n ? alerts : kap_t_alerts(arena, v, count);
}

KAP_T_METHOD(list_firing)
{
    *ret = select_alerts(c->arena, self, "firing");
    return true;
}

KAP_T_METHOD(list_resolved)
{
    *ret = select_alerts(c->arena, self, "resolved");
    return true;
}

const struct kap_tmethod *kap_tmethod_find_alertmanager(struct kap_tvalue of, struct kap_str name)
{
    static const struct {
        const char *type;
        struct kap_tmethod method;
    } methods[] = {
        { kv_type, { KAP_T_MAP, 0, "SortedPairs", list_pairs } },
        { kv_type, { KAP_T_MAP, 0, "Names", list_names } },
        { kv_type, { KAP_T_MAP, 0, "Values", list_values } },
        { kv_type, { KAP_T_MAP, 1, "Remove", remove_labels } },
        { pairs_type, { KAP_T_LIST, 0, "Names", list_names } },
        { pairs_type, { KAP_T_LIST, 0, "Values", list_values } },
        { kv_type, { KAP_T_MAP, 0, "String", format_labels } },
        { pairs_type, { KAP_T_LIST, 0, "String", format_labels } },
        { field_type, { KAP_T_LIST, 1, "Join", join_field } },
        { alerts_type, { KAP_T_LIST, 0, "Firing", list_firing } },
        { alerts_type, { KAP_T_LIST, 0, "Resolved", list_resolved } },
    };
    const char *type = kap_t_type_name(of);
    for (size_t i = 0; i < KAP_COUNT(methods); i++)
        if (methods[i].type == type && kap_str_is(name, methods[i].method.name))
            return &methods[i].method;
    return NULL;
}

/* --- Functions --- */

/* `join SEPARATOR LIST` concatenates a list of strings. */
static KAP_T_FN(fn_join)
{
    return kap_t_require_type(c, a[1], STRINGS_TYPE) && join_strings(c, a[1].list, a[0].s, ret);
}

/* `stringSlice S..` returns its arguments as a list of strings. */
static KAP_T_FN(fn_string_slice)
{
    *ret = kap_t_list(c->arena, STRINGS_TYPE, a, n);
    return true;
}

/* `date LAYOUT TIME` formats a time with a Go layout. */
static KAP_T_FN(fn_date)
{
    return kap_t_require_type(c, a[1], "time.Time") && kap_tmethod_find(a[1], KAP_STR("Format"))->call(c, a[1], a, ret);
}

/* `tz ZONE TIME` returns the same instant in another time zone. */
static KAP_T_FN(fn_tz)
{
    if (!kap_t_require_type(c, a[1], "time.Time"))
        return false;
    *ret = a[1];
    ret->zone = kap_arena_str(c->arena, a[0].s).p;
    return kap_time_zone_known(a[0].s) || kap_t_fail(c, "unknown time zone %s", ret->zone);
}

static KAP_T_FN(fn_now)
{
    *ret = kap_t_time(kap_clock_wall(&kap_clock_system));
    ret->zone = "Local";
    return true;
}

/* `since TIME` returns the duration from the time until the present. */
static KAP_T_FN(fn_since)
{
    if (!kap_t_require_type(c, a[0], "time.Time"))
        return false;
    *ret = kap_t_duration(kap_t_subtract_times(kap_clock_wall(&kap_clock_system), a[0].i));
    return true;
}

/* `toJson VALUE` returns JSON as an ordinary string, which HTML templates escape like any other. */
static KAP_T_FN(fn_to_json)
{
    const bool ok = kap_fn_json_compact(c, a, n, ret);
    ret->kind = KAP_T_STRING;
    return ok;
}

/* `toDate LAYOUT TEXT` parses a time, and returns the zero time if the text does not fit. */
static KAP_T_FN(fn_to_date)
{
    int64_t time_ns;
    int ahead_s;
    *ret = kap_t_time(KAP_T_ZERO_TIME);
    if (!kap_time_parse_layout(a[0].s, a[1].s, &time_ns, &ahead_s))
        return true;
    *ret = kap_t_time(time_ns);
    ret->zone = ahead_s ? kap_arena_printf(c->arena, "%d", ahead_s) : NULL;
    return true;
}

static KAP_T_FN(fn_must_to_date)
{
    (void)fn_to_date(c, a, n, ret);
    return ret->i != KAP_T_ZERO_TIME ||
           kap_t_fail(c, "cannot parse \"%.*s\" as \"%.*s\"", KAP_STR_ARG(a[1].s), KAP_STR_ARG(a[0].s));
}

/* `base64encode TEXT` and `base64decode TEXT` use the alphabet for URLs, with padding. */
static KAP_T_FN(fn_base64_encode)
{
    struct kap_buf b = { 0 };
    if (a[0].s.n > KAP_T_MAX_OUTPUT)
        return kap_t_fail(c, "the text is too long");
    kap_base64url(&b, a[0].s);
    kap_base64_pad(&b, a[0].s.n);
    return kap_t_return_text(c, &b, ret);
}

static KAP_T_FN(fn_base64_decode)
{
    struct kap_buf b = { 0 };
    struct kap_str text = a[0].s;
    for (int i = 0; i < 2; i++)
        text.n -= kap_str_has_suffix(text, KAP_STR("="));
    if (a[0].s.n % 4 == 0 && kap_base64url_decode(&b, text))
        return kap_t_return_text(c, &b, ret);
    kap_buf_done(&b);
    return kap_t_fail(c, "illegal base64 data");
}

/* `routeLabels NAME` is empty, as for a route of Alertmanager without labels. */
static KAP_T_FN(fn_route_labels)
{
    *ret = kap_t_str(KAP_STR(""));
    return true;
}

/* --- Lists and maps that a template builds --- */

/* A loop could nest these without end, or double their size in each step, and printing them is recursive. */
enum { NESTING_MAX = 16, ITEMS_MAX = 10000, ARENA_MAX_BYTES = 128 << 20 };

/* Adds the items in `v` to `*count`. Returns false if there are too many, or if they are nested too deeply. The lists
 * of alerts and labels count as one item. */
static bool count_items(struct kap_tvalue v, int depth, size_t *count)
{
    const bool is_list = v.kind == KAP_T_LIST && strcmp(kap_t_type_name(v), LIST_TYPE) == 0;
    const size_t n = is_list ? v.list->n : v.kind == KAP_T_MAP && kap_t_type_name(v) != kv_type ? v.map->n : 0;
    *count += n;
    bool fits = depth <= NESTING_MAX && *count <= ITEMS_MAX;
    for (size_t i = 0; i < n && fits; i++)
        fits = count_items(is_list ? v.list->v[i] : v.map->v[i].v, depth + 1, count);
    return fits;
}

static bool check_size(struct kap_tcall *c, struct kap_tvalue v)
{
    size_t count = 0;
    if (kap_arena_bytes(c->arena) > ARENA_MAX_BYTES)
        return kap_t_fail(c, "the template needs more than %d MiB", ARENA_MAX_BYTES >> 20);
    return count_items(v, 0, &count) ||
           kap_t_fail(c, "a value can have at most %d items in %d levels", ITEMS_MAX, NESTING_MAX);
}

/* `list VALUE..` returns its arguments as a list. */
static KAP_T_FN(fn_list)
{
    *ret = kap_t_list(c->arena, LIST_TYPE, a, n);
    return check_size(c, *ret);
}

/* `append LIST VALUE..` returns a longer copy of a result of `list`. */
static KAP_T_FN(fn_append)
{
    if (!kap_t_require_type(c, a[0], LIST_TYPE))
        return false;
    const size_t before = a[0].list->n, total = before + n - 1;
    KAP_AUTO_FREE struct kap_tvalue *items = KAP_ARRAY(struct kap_tvalue, total + 1);
    for (size_t i = 0; i < total; i++)
        items[i] = i < before ? a[0].list->v[i] : a[i - before + 1];
    return fn_list(c, items, total, ret);
}

/* `dict KEY VALUE..` returns a map. */
static KAP_T_FN(fn_dict)
{
    KAP_AUTO_FREE struct kap_tpair *pairs = KAP_ARRAY(struct kap_tpair, n / 2 + 1);
    if (n % 2)
        return kap_t_fail(c, "dict requires an even number of arguments");
    for (size_t i = 0; i < n; i += 2) {
        if (a[i].kind != KAP_T_STRING)
            return kap_t_fail(c, "dict keys must be strings");
        pairs[i / 2] = (struct kap_tpair){ a[i].s, a[i + 1] };
    }
    *ret = kap_t_map(c->arena, pairs, n / 2);
    return check_size(c, *ret);
}

/* The columns are: name, minimum and maximum number of arguments (-1 for any), implementation, required template flag,
 * and number of leading arguments that must be strings. */
const struct kap_tfn kap_t_alertmanager_functions[] = {
    { "append", 1, -1, fn_append, KAP_TEMPLATE_ALERTMANAGER },
    { "base64decode", 1, 1, fn_base64_decode, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "base64encode", 1, 1, fn_base64_encode, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "date", 2, 2, fn_date, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "dict", 0, -1, fn_dict, KAP_TEMPLATE_ALERTMANAGER },
    { "join", 2, 2, fn_join, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "list", 0, -1, fn_list, KAP_TEMPLATE_ALERTMANAGER },
    { "mustToDate", 2, 2, fn_must_to_date, KAP_TEMPLATE_ALERTMANAGER, 2 },
    { "now", 0, 0, fn_now, KAP_TEMPLATE_ALERTMANAGER },
    { "routeLabels", 1, 1, fn_route_labels, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "since", 1, 1, fn_since, KAP_TEMPLATE_ALERTMANAGER },
    { "stringSlice", 0, -1, fn_string_slice, KAP_TEMPLATE_ALERTMANAGER, SIZE_MAX },
    { "toDate", 2, 2, fn_to_date, KAP_TEMPLATE_ALERTMANAGER, 2 },
    { "toJson", 1, 1, fn_to_json, KAP_TEMPLATE_ALERTMANAGER },
    { "tz", 2, 2, fn_tz, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { 0 },
};
