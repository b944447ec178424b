/* Builds the links in alert notifications: to the alert's page on the web console, and the action links that
 * acknowledge or silence it. link.h describes the functions. */
#include "alerts/notify/content/link.h"

#include "alerts/notify/content/action_link.h"
#include "alerts/notify/content/rule_facts.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/grouping/notified_alerts.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/url.h"

#include <ctype.h>

/* The longest filter in a link. Chats count links towards the length of a message. */
enum { FILTER_BYTES = 100 };

static void add_path_segment(struct kap_buf *out, struct kap_str s)
{
    kap_buf_addc(out, '/');
    kap_url_escape_part(out, s);
}

/* Appends the console's URL without trailing slashes. */
static void add_base(struct kap_buf *out, struct kap_str console_url)
{
    while (console_url.n && console_url.p[console_url.n - 1] == '/')
        console_url.n--;
    kap_buf_add(out, console_url);
}

void kap_alert_link(struct kap_str console_url, struct kap_str topic, struct kap_str id, struct kap_buf *out)
{
    add_base(out, console_url);
    kap_buf_adds(out, "/alerts");
    add_path_segment(out, topic);
    add_path_segment(out, id);
}

bool kap_template_has_link(struct kap_str text)
{
    return text.n && memmem(text.p, text.n, ".Link", 5);
}

enum kap_status kap_console_url_read(struct kap_str item, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err)
{
    struct kap_url url = kap_url_split(item);
    *ret = kap_str(kap_arena_printf(arena, "%s%.*s", url.has_scheme ? "" : "http://", KAP_STR_ARG(item)));
    KAP_TRY(kap_url_parse_http(*ret, &url, err));
    if (memchr(url.rest.p, ' ', url.rest.n) || url.path.n < url.rest.n)
        return kap_fail(err, KAP_EINVAL, "the URL must not contain a space, a query or a fragment");
    return KAP_OK;
}

struct kap_strings kap_console_urls(struct kap_str console_url, struct kap_arena *arena)
{
    struct kap_strings ret = { KAP_ARENA_ARRAY(arena, struct kap_str, KAP_CONSOLES_MAX), 0 };
    while (console_url.n && ret.n < KAP_CONSOLES_MAX) {
        const struct kap_str url = kap_str_item(&console_url);
        if (kap_console_url_read(url, arena, &ret.v[ret.n], NULL) == KAP_OK)
            ret.n++;
    }
    return ret;
}

/* --- The list of a report's alerts --- */

/* Returns whether the text stands for itself in a filter (alerts/state/listing/filter.h), without quotes or escapes. */
static bool is_plain_word(struct kap_str text)
{
    for (size_t i = 0; i < text.n; i++)
        if (!isalnum((unsigned char)text.p[i]) && (!text.p[i] || !strchr("-_.:/", text.p[i])))
            return false;
    return text.n > 0;
}

/* Appends a term if it is plain and fits. Without it, the list only has more alerts. */
static void add_term(struct kap_buf *filter, struct kap_str name, struct kap_str value)
{
    if (is_plain_word(name) && is_plain_word(value) && filter->n + name.n + value.n + 2 <= FILTER_BYTES)
        kap_buf_addf(filter, "%s%.*s=%.*s", filter->n ? " " : "", KAP_STR_ARG(name), KAP_STR_ARG(value));
}

/* Returns whether a term with this tag, or label of a group, matches all alerts of the notification. Some names have
 * another meaning in a filter, and some labels are not tags of the alerts. */
static bool selects_all_alerts(const struct kap_link_env *env, const struct kap_tag *tag)
{
    static const char *const reserved[] = { "alertname", "event", "id", "level", "severity", "task", "topic" };
    if (kap_str_has_prefix(kap_sym_str(tag->key), KAP_STR("kapacitor_")))
        return false;
    for (size_t i = 0; i < KAP_COUNT(reserved); i++)
        if (kap_str_is(kap_sym_str(tag->key), reserved[i]))
            return false;
    for (size_t i = 0; i < env->nevents; i++) {
        const struct kap_str *value = kap_tags_get(env->events[i]->tags, tag->key);
        if (!value || !kap_str_eq(*value, tag->val))
            return false;
    }
    return true;
}

/* Appends a group's label `alertname` as a text to search for, if that finds all its alerts. A term "alertname=" would
 * compare the task, which may have many Prometheus rules. */
static void add_rule_name(struct kap_buf *filter, const struct kap_event *group)
{
    const struct kap_str *name = kap_tags_get(group->tags, kap_sym_c("alertname"));
    if (!name || !is_plain_word(*name) || filter->n + name->n + 1 > FILTER_BYTES)
        return;
    for (size_t i = 0; i < group->nrows; i++) {
        const struct kap_grouped_alert a = kap_group_get_alert(group, i);
        if (!kap_str_eq(a.task, *name) && !kap_str_has_prefix(a.id, *name))
            return;
    }
    kap_buf_addf(filter, " %.*s", KAP_STR_ARG(*name));
}

/* Returns the URL of the link "Open". For a report about several alerts, that is the list at `page`, filtered by their
 * topic and common tags. Sites with the classic texts keep the whole list. */
static struct kap_str make_open_url(const struct kap_handler_env *env, struct kap_str page, struct kap_arena *arena)
{
    const struct kap_link_env *links = &env->links;
    if (!links->is_summary || !env->find_rule_facts || (links->nevents < 2 && !kap_notified_alerts_get_group(env)))
        return page;
    const struct kap_event *first = links->events[0];
    struct kap_rule_facts rule = { 0 };
    env->find_rule_facts(env->ctx, first, arena, &rule);
    if (rule.uses_classic_texts)
        return page;
    KAP_AUTO_BUF struct kap_buf filter = { 0 }, url = { 0 };
    bool has_one_topic = true; /* A message to a contact may have the alerts of several. */
    for (size_t i = 1; i < links->nevents; i++)
        has_one_topic &= kap_str_eq(links->events[i]->topic, first->topic);
    if (has_one_topic)
        add_term(&filter, KAP_STR("topic"), first->topic);
    if (kap_event_is_group(first))
        add_rule_name(&filter, first);
    for (uint32_t i = 0; i < first->tags->n; i++)
        if (selects_all_alerts(links, &first->tags->v[i]))
            add_term(&filter, kap_sym_str(first->tags->v[i].key), first->tags->v[i].val);
    kap_buf_addf(&url, "%.*s?filter=", KAP_STR_ARG(page));
    kap_url_escape_part(&url, kap_buf_str(&filter));
    return kap_arena_str(arena, kap_buf_str(&url));
}

/* --- All links of a notification --- */

/* Fills `ret` with the console URLs, those of running members first, and returns their number. */
static size_t sort_consoles(const struct kap_link_env *env, struct kap_str ret[KAP_CONSOLES_MAX])
{
    size_t n = 0;
    for (unsigned down = 0; down < 2; down++)
        for (size_t i = 0; i < KAP_MIN(env->consoles.n, (size_t)KAP_CONSOLES_MAX); i++)
            if ((env->down_mask >> i & 1) == down)
                ret[n++] = env->consoles.v[i];
    return n;
}

/* Returns the URL of the alert's page on this console. A message about several alerts leads to the list of alerts
 * instead. */
static struct kap_str make_page_url(struct kap_str console, const struct kap_link_env *env, const struct kap_event *ev,
                                    struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    if (env->is_summary) {
        add_base(&url, console);
        kap_buf_addc(&url, '/');
    } else {
        kap_alert_link(console, ev->topic, ev->id, &url);
    }
    return kap_arena_str(arena, kap_buf_str(&url));
}

static struct kap_str make_action_url(struct kap_str console, const char *token, const char *query,
                                      struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    add_base(&url, console);
    kap_buf_addf(&url, KAP_ACTION_LINK_PATH "%s%s", token, query);
    return kap_arena_str(arena, kap_buf_str(&url));
}

struct kap_strings kap_console_make_urls(const struct kap_link_env *env, const char *path, struct kap_arena *arena)
{
    struct kap_strings ret = { KAP_ARENA_ARRAY(arena, struct kap_str, KAP_CONSOLES_MAX), 0 };
    ret.n = sort_consoles(env, ret.v);
    for (size_t i = 0; i < ret.n; i++) {
        KAP_AUTO_BUF struct kap_buf url = { 0 };
        add_base(&url, ret.v[i]);
        kap_buf_adds(&url, path);
        ret.v[i] = kap_arena_str(arena, kap_buf_str(&url));
    }
    return ret;
}

struct kap_links kap_alert_links(const struct kap_handler_env *env, const struct kap_event *ev, struct kap_arena *arena)
{
    const struct kap_link_env *links = &env->links;
    struct kap_links ret = { .page = KAP_STR(""), .single_url = KAP_STR("") };
    struct kap_str consoles[KAP_CONSOLES_MAX];
    char token[KAP_ACTION_LINK_TOKEN_MAX + 1];
    const size_t n = sort_consoles(links, consoles);
    if (n == 0)
        return ret;
    const bool has_actions = links->token && (!links->is_summary || links->nevents) && ev->level != KAP_LEVEL_OK &&
                             links->token(env->ctx, links, ev, token);
    ret.all = KAP_ARENA_ARRAY(arena, struct kap_link, n + 2);
    ret.page = ret.single_url = make_page_url(consoles[0], links, ev, arena);
    ret.all[ret.n++] = (struct kap_link){ KAP_STR("Open"), make_open_url(env, ret.page, arena) };
    if (has_actions) {
        ret.single_url = make_action_url(consoles[0], token, "", arena);
        ret.all[ret.n++] = (struct kap_link){ KAP_STR("Acknowledge"),
                                              make_action_url(consoles[0], token, "?do=take", arena) };
        if (!links->is_summary)
            ret.all[ret.n++] = (struct kap_link){ KAP_STR("Silence 2 h"),
                                                  make_action_url(consoles[0], token, "?do=silence", arena) };
        ret.nactions = ret.n - 1;
    }
    for (size_t i = 1; i < n; i++) {
        const struct kap_str host = kap_url_split(consoles[i]).address;
        ret.all[ret.n++] = (struct kap_link){ kap_str(kap_arena_printf(arena, "at %.*s", KAP_STR_ARG(host))),
                                              has_actions ? make_action_url(consoles[i], token, "", arena)
                                                          : make_page_url(consoles[i], links, ev, arena) };
    }
    return ret;
}
