/* Implements identity.h, which decides the origin, rule, subject and name of an alert. */
#include "alerts/state/events/identity.h"

#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* The longest part of a message, and the longest list of label values, that a name has. */
enum { MESSAGE_BYTES = 130, VALUES_BYTES = 60 };

static struct kap_str get_tag(const struct kap_tags *tags, struct kap_str name)
{
    for (uint32_t i = 0; tags && i < tags->n; i++)
        if (kap_str_eq(kap_sym_str(tags->v[i].key), name))
            return tags->v[i].val;
    return KAP_STR("");
}

static bool contains_text(struct kap_str text, struct kap_str part)
{
    return part.n == 0 || (text.n && memmem(text.p, text.n, part.p, part.n));
}

/* --- Origin --- */

static const char *const origin_names[] = {
    [KAP_FROM_TASK] = "task",
    [KAP_FROM_RULE_FILE] = "rule-file",
    [KAP_FROM_PROMETHEUS] = "prometheus",
    [KAP_FROM_OPSGENIE] = KAP_ORIGIN_OPSGENIE,
    [KAP_FROM_HEARTBEAT] = KAP_ORIGIN_HEARTBEAT,
    [KAP_FROM_PERSON] = KAP_ORIGIN_PERSON,
};

const char *kap_origin_get_name(enum kap_origin origin)
{
    return origin_names[origin];
}

/* Returns the open-ended origin with this name, or KAP_FROM_PROMETHEUS if there is none. */
static enum kap_origin find_posted_origin(struct kap_str name)
{
    for (enum kap_origin origin = KAP_FROM_OPSGENIE; origin <= KAP_FROM_PERSON; origin++)
        if (kap_str_is(name, origin_names[origin]))
            return origin;
    return KAP_FROM_PROMETHEUS;
}

/* Returns the origin of a posted alert from its ID, which begins with the origin and a colon if it is open-ended. The
 * ID of any other posted alert begins with its `alertname`, which may look the same. */
static enum kap_origin read_origin_from_id(struct kap_str id, struct kap_str alertname)
{
    const char *colon = id.n ? memchr(id.p, ':', id.n) : NULL;
    if (!colon || kap_str_has_prefix(alertname, kap_strn(id.p, (size_t)(colon - id.p) + 1)))
        return KAP_FROM_PROMETHEUS;
    return find_posted_origin(kap_strn(id.p, (size_t)(colon - id.p)));
}

enum kap_origin kap_identity_get_origin(const struct kap_event *ev)
{
    if (!kap_event_is_posted(ev))
        return ev->from_labels ? KAP_FROM_RULE_FILE : KAP_FROM_TASK;
    /* The history and the events of groups do not record the run of an alert. */
    return ev->run.n ? find_posted_origin(ev->run) : read_origin_from_id(ev->id, ev->task);
}

/* --- Rule --- */

bool kap_identity_is_named_after_route(const struct kap_event *ev)
{
    const enum kap_origin origin = kap_identity_get_origin(ev);
    return origin == KAP_FROM_OPSGENIE ? kap_str_is(ev->task, KAP_OPSGENIE_ALERTNAME)
                                       : kap_origin_is_open_ended(origin);
}

struct kap_str kap_identity_get_rule(const struct kap_event *ev)
{
    return kap_identity_is_named_after_route(ev) ? KAP_STR("") : *kap_event_get_alertname(ev);
}

bool kap_events_have_same_rule(const struct kap_event *a, const struct kap_event *b)
{
    if (kap_identity_is_named_after_route(a) || kap_identity_is_named_after_route(b))
        return kap_str_eq(a->id, b->id);
    return kap_str_eq(a->task, b->task) && kap_str_eq(a->node, b->node) &&
           kap_str_eq(*kap_event_get_alertname(a), *kap_event_get_alertname(b));
}

uint64_t kap_identity_make_fingerprint(struct kap_str id, const struct kap_tags *labels)
{
    /* The labels of a heartbeat include its name, and those of a script's alert its ID. */
    const enum kap_origin origin = read_origin_from_id(id, get_tag(labels, KAP_STR("alertname")));
    const bool may_share_labels = (origin == KAP_FROM_OPSGENIE || origin == KAP_FROM_PERSON) &&
                                  !kap_str_eq(get_tag(labels, KAP_STR("id")), id);
    return kap_labels_get_fingerprint(labels) ^ (may_share_labels ? kap_str_hash(id) : 0);
}

/* --- Subject --- */

#define TEXT(literal) \
    { \
        literal, sizeof(literal) - 1 \
    }

/* The objects of Kubernetes, with the most specific first. An exporter reports on many of them, so they come before
 * `instance`, which is the exporter's address. */
#define KUBERNETES_TAGS \
    TEXT("persistentvolumeclaim"), TEXT("persistentvolume"), TEXT("job_name"), TEXT("cronjob"), TEXT("statefulset"), \
        TEXT("daemonset"), TEXT("deployment"), TEXT("horizontalpodautoscaler"), TEXT("resourcequota"), \
        TEXT("exported_pod"), TEXT("pod"), TEXT("node")

static const struct kap_str kubernetes_tags[] = { KUBERNETES_TAGS };
/* In Telegraf's SNMP data, `agent_host` is the device, and `host` is the machine that polls it. */
static struct kap_str default_tags[] = { TEXT("agent_host"), TEXT("host"),     TEXT("host.name"), TEXT("hostname"),
                                         KUBERNETES_TAGS,    TEXT("instance"), TEXT("entity") };
static struct kap_strings configured_tags;

void kap_identity_set_subject_tags(struct kap_strings tags)
{
    configured_tags = tags;
}

struct kap_strings kap_identity_get_subject_tags(void)
{
    return configured_tags.n ? configured_tags : (struct kap_strings){ default_tags, KAP_COUNT(default_tags) };
}

/* Returns the namespace of the object that an alert's tags describe. Prometheus renames that label if the exporter has
 * a namespace of its own. */
static struct kap_str get_namespace(const struct kap_tags *tags)
{
    const struct kap_str exported = get_tag(tags, KAP_STR("exported_namespace"));
    return exported.n ? exported : get_tag(tags, KAP_STR("namespace"));
}

/* Returns whether a tag of the list means something else in this alert. If a metric has no pod of its own, Prometheus
 * gives it the exporter's. Outside Kubernetes, `deployment` usually names a whole site. */
static bool is_misleading(const struct kap_tags *tags, struct kap_str name, struct kap_str value)
{
    if (kap_str_is(name, "deployment"))
        return configured_tags.n == 0 && get_namespace(tags).n == 0;
    if (!kap_str_is(name, "pod"))
        return false;
    const struct kap_str job = get_tag(tags, KAP_STR("job"));
    return contains_text(value, KAP_STR("kube-state-metrics")) ||
           (contains_text(job, KAP_STR("exporter")) && contains_text(value, job));
}

static struct kap_subject make_subject(const struct kap_tags *tags, struct kap_str name, struct kap_str value)
{
    struct kap_subject subject = { .tag = kap_sym(name), .value = value, .space = KAP_STR("") };
    for (size_t i = 0; i < KAP_COUNT(kubernetes_tags); i++)
        subject.is_kubernetes_object |= kap_str_eq(name, kubernetes_tags[i]);
    if (subject.is_kubernetes_object && !kap_str_is(name, "node"))
        subject.space = get_namespace(tags);
    return subject;
}

/* Returns whether the label says how an alert is routed, and not what it is about. */
static bool is_routing_label(const struct kap_tag *label)
{
    return kap_str_is(kap_sym_str(label->key), "severity") || kap_str_is(kap_sym_str(label->key), "topic");
}

struct kap_subject kap_identity_find_subject(const struct kap_event *ev)
{
    const struct kap_strings names = kap_identity_get_subject_tags();
    for (size_t i = 0; i < names.n; i++) {
        const struct kap_str value = get_tag(ev->tags, names.v[i]);
        if (value.n && !is_misleading(ev->tags, names.v[i], value))
            return make_subject(ev->tags, names.v[i], value);
    }
    /* The server's alerts about itself have no further label but their subject, such as `member` or `task`. */
    const bool is_own = kap_str_is(ev->topic, "kapacitor") && kap_identity_get_origin(ev) == KAP_FROM_PROMETHEUS;
    for (uint32_t i = 0; is_own && ev->tags && i < ev->tags->n; i++)
        if (!is_routing_label(&ev->tags->v[i]))
            return make_subject(ev->tags, kap_sym_str(ev->tags->v[i].key), ev->tags->v[i].val);
    return (struct kap_subject){ .tag = kap_sym_empty, .value = KAP_STR(""), .space = KAP_STR("") };
}

/* Returns the tag that names the most specific thing that can be retired, or NULL. The `host` of a polled URL or a
 * container is the machine that watches it, so the subject alone would select all the things that this watches. */
static const char *find_device_tag(const struct kap_tags *tags)
{
    static const char *const names[] = { "agent_host",     "source", "server",   "url",
                                         "container_name", "pod",    "instance", "host" };
    for (size_t i = 0; i < KAP_COUNT(names); i++)
        if (get_tag(tags, kap_str(names[i])).n)
            return names[i];
    return NULL;
}

/* --- Name --- */

static void write_shortened(struct kap_str text, size_t max_bytes, struct kap_buf *out)
{
    const struct kap_str kept = kap_utf8_cut(text, max_bytes);
    kap_buf_add(out, kept);
    kap_buf_adds(out, kept.n < text.n ? "..." : "");
}

/* Appends a name such as "The disk is full (web1)". The annotation is preferred because the message of a closed alert
 * has only the reason for its end. */
static void write_open_ended_name(const struct kap_event *ev, struct kap_buf *out)
{
    const struct kap_str summary = kap_labels_find_annotation(ev, "summary");
    const struct kap_str text = kap_str_trim(summary.n ? summary : ev->message);
    const struct kap_str subject = kap_identity_find_subject(ev).value;
    size_t n = 0;
    while (n < text.n && text.p[n] != '\n' && text.p[n] != '\r')
        n++;
    const struct kap_str line = n ? kap_strn(text.p, n) : ev->id;
    write_shortened(line, MESSAGE_BYTES, out);
    if (!contains_text(kap_utf8_cut(line, MESSAGE_BYTES), subject))
        kap_buf_addf(out, " (%.*s)", KAP_STR_ARG(subject));
}

/* Appends a name such as "DiskFull on web1", or "QueueFull (prod, orders)" with the label values of an alert that has
 * no subject. */
static void write_labelled_name(const struct kap_event *ev, struct kap_buf *out)
{
    const struct kap_str subject = kap_identity_find_subject(ev).value;
    KAP_AUTO_BUF struct kap_buf values = { 0 };
    kap_buf_add(out, kap_identity_get_rule(ev));
    if (subject.n) {
        kap_buf_addf(out, " on %.*s", KAP_STR_ARG(subject));
        return;
    }
    for (uint32_t i = 0; ev->tags && i < ev->tags->n && values.n <= VALUES_BYTES; i++)
        if (!is_routing_label(&ev->tags->v[i]))
            kap_buf_addf(&values, "%s%.*s", values.n ? ", " : "", KAP_STR_ARG(ev->tags->v[i].val));
    if (values.n == 0)
        return;
    kap_buf_adds(out, " (");
    write_shortened(kap_buf_str(&values), VALUES_BYTES, out);
    kap_buf_addc(out, ')');
}

void kap_identity_write_name(const struct kap_event *ev, struct kap_buf *out)
{
    if (kap_origin_is_open_ended(kap_identity_get_origin(ev)))
        write_open_ended_name(ev, out);
    else if (kap_event_has_labels(ev) && kap_identity_get_rule(ev).n)
        write_labelled_name(ev, out);
    else
        kap_buf_add(out, ev->id);
}

/* --- The API --- */

void kap_identity_write_json(const struct kap_event *ev, struct kap_json *j)
{
    const struct kap_str rule = kap_identity_get_rule(ev);
    const struct kap_subject subject = kap_identity_find_subject(ev);
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_identity_write_name(ev, &name);
    kap_json_member_object(j, "identity");
    kap_json_member_cstr(j, "origin", kap_origin_get_name(kap_identity_get_origin(ev)));
    if (rule.n)
        kap_json_member_str(j, "rule", rule);
    if (subject.tag->n) {
        kap_json_member_object(j, "subject");
        kap_json_member_str(j, "tag", kap_sym_str(subject.tag));
        kap_json_member_str(j, "value", subject.value);
        kap_json_object_end(j);
    }
    const char *device_tag = find_device_tag(ev->tags);
    if (device_tag && !kap_str_is(kap_sym_str(subject.tag), device_tag))
        kap_json_member_cstr(j, "device-tag", device_tag);
    kap_json_member_str(j, "name", kap_buf_str(&name));
    kap_json_object_end(j);
}
