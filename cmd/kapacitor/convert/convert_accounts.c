/* The part of `kapacitor convert` that gives each handler its account, which is the address and login of its service.
 * convert.h declares the exported functions.
 *
 * Slack and Discord have a named section of the configuration, a "workspace", for each account. Other services have one
 * section, which gets the account that comes first in alertmanager.yml. If there are several, each handler also has its
 * own in its options. */
#include "convert/convert_services.h"

#include "alerts/state/events/event.h"
#include "config/definitions/references.h"

static json_t *get_options(const struct planned_handler *h)
{
    return json_object_get(h->tree, "options");
}

static const char *get_kind(const struct planned_handler *h)
{
    return kap_json_get_cstr(h->tree, "kind");
}

/* --- Workspaces --- */

bool convert_has_workspace(const struct planned_handler *h)
{
    return h->service && h->service->has_workspaces;
}

static const char *get_workspace_name(const json_t *handler)
{
    return kap_json_get_cstr(json_object_get(handler, "options"), "workspace");
}

static const char *make_workspace_path(struct conversion *cv, const json_t *handler)
{
    return kap_arena_printf(cv->arena, "config/%s@%s.yaml", kap_json_get_cstr(handler, "kind"),
                            get_workspace_name(handler));
}

const json_t *convert_find_former_workspace(struct conversion *cv, const json_t *former)
{
    const struct earlier_file *file = kap_map_get(cv->earlier, kap_str(make_workspace_path(cv, former)));
    return file ? file->tree : NULL;
}

/* The server sends all open alerts again if a handler's workspace gets another name. So the names are given out in
 * rounds: to the handlers whose account is unchanged, to those whose account has changed, and to the rest. */
enum round { UNCHANGED, CHANGED, REST };

/* Returns whether the handler may keep the name of its workspace in this round. */
static bool may_keep_workspace(struct conversion *cv, const struct planned_handler *h, enum round round)
{
    const json_t *former = h->former ? convert_find_former_workspace(cv, h->former) : NULL;
    if (!former || (round == UNCHANGED && !json_equal(former, h->section)))
        return false;
    const json_t *present = json_object_get(cv->files, make_workspace_path(cv, h->former));
    return !present || json_equal(present, h->section);
}

/* Adds the handler's workspace if it is its turn. `names` maps accounts to their workspaces, so that equal ones share
 * a workspace. In memory only those of one receiver do, because no earlier files keep the names from shifting. */
static void add_workspace(struct conversion *cv, const struct planned_handler *h, enum round round, json_t *names)
{
    json_object_set_new(h->section, "default", json_false());
    if (round != REST && !may_keep_workspace(cv, h, round))
        return;
    KAP_AUTO_FREE char *content = json_dumps(h->section, JSON_SORT_KEYS);
    const char *folder = kap_arena_printf(cv->arena, "config/%s@", get_kind(h));
    const char *account = kap_arena_printf(cv->arena, "%s%s%s", folder, content, cv->is_in_memory ? h->receiver : "");
    const char *name = round == REST ? kap_json_get_cstr(names, account) : get_workspace_name(h->former);
    /* The name "default" is avoided, because handlers that name no workspace would use that one. */
    if (!*name)
        name = convert_make_id(cv, folder, strcmp(h->receiver, "default") == 0 ? KAP_POSTED_TOPIC : h->receiver);
    convert_add_file(cv, folder, name, json_incref(h->section));
    json_object_set_new(get_options(h), "workspace", json_string(name));
    json_object_set_new(names, account, json_string(name));
}

/* --- Services with one section --- */

/* The keys of sections that an option of the handler can replace. `otherwise` is the value of a missing key. */
static const struct account_key {
    const char *kind, *key, *option, *otherwise;
} account_keys[] = {
    { "telegram", "token", "bot-token" },
    { "telegram", "url", "api-url", "https://api.telegram.org/bot" },
    { "opsgenie2", "api-key", "api-key" },
    { "opsgenie2", "url", "api-url", "https://api.opsgenie.com/v2/alerts" },
    { "victorops", "api-key", "api-key" },
    { "victorops", "url", "api-url", "https://alert.victorops.com/integrations/generic/20131114/alert" },
    { "pushover", "token", "app-token" },
    { "smtp", "from", "from" },
    { "smtp", "username", "username" },
    { "smtp", "password", "password" },
};

/* Returns a new object whose keys are those in which the two sections differ. */
static json_t *find_differences(json_t *a, json_t *b)
{
    json_t *both = json_copy(a), *value;
    const char *key;
    void *next;
    json_object_update(both, b);
    json_object_foreach_safe(both, next, key, value)
    {
        if (json_equal(json_object_get(a, key), json_object_get(b, key)))
            json_object_del(both, key);
    }
    return both;
}

/* Writes the handler's account into its options, and reports what no option can express. A login is never moved to
 * another mail server. */
static void set_own_account(struct conversion *cv, const struct planned_handler *h, json_t *shared)
{
    KAP_AUTO_BUF struct kap_buf lost = { 0 };
    json_t *differences = find_differences(shared, h->section);
    for (size_t i = 0; i < KAP_COUNT(account_keys) && !json_object_get(differences, "host"); i++) {
        const struct account_key *k = &account_keys[i];
        const char *value = json_string_value(json_object_get(h->section, k->key));
        if (!value && json_object_get(differences, k->key))
            value = k->otherwise;
        if (!value || strcmp(k->kind, get_kind(h)) != 0)
            continue;
        if (!json_object_get(get_options(h), k->option)) /* A mail's sender may be a template there already. */
            json_object_set_new(get_options(h), k->option, json_string(value));
        json_object_del(differences, k->key);
    }
    for (void *it = json_object_iter(differences); it; it = json_object_iter_next(differences, it))
        kap_buf_addf(&lost, "%s%s", lost.n ? ", " : "", json_object_iter_key(it));
    json_decref(differences);
    if (lost.n)
        convert_report_loss(
            cv, h->node,
            "all handlers of this service share one server; its messages go by config/%s.yaml, which differs in %s",
            get_kind(h), lost.p);
}

/* Adds the section for all handlers of the same kind as `first`, unless it exists. */
static void add_section(struct conversion *cv, const struct planned_handler *first)
{
    const struct planned_handler *const end = cv->handlers + cv->nhandlers;
    const char *kind = get_kind(first), *needed = first->service->required_section_option;
    bool has_several = false;
    if (json_object_get(cv->files, kap_arena_printf(cv->arena, "config/%s.yaml", kind)))
        return;
    for (const struct planned_handler *h = cv->handlers; h < end; h++) {
        if (strcmp(get_kind(h), kind) != 0)
            continue;
        has_several |= !json_equal(h->section, first->section);
        if (h->node->position < first->node->position)
            first = h;
    }
    for (const struct planned_handler *h = cv->handlers; h < end && has_several; h++)
        if (strcmp(get_kind(h), kind) == 0)
            set_own_account(cv, h, first->section);
    if (needed)
        json_object_set(first->section, needed, json_object_get(get_options(first), needed));
    convert_add_file(cv, "config/", kind, json_incref(first->section));
}

void convert_accounts(struct conversion *cv)
{
    json_t *names = json_object();
    for (int round = UNCHANGED; round <= REST; round++)
        for (size_t i = 0; i < cv->nhandlers; i++)
            if (convert_has_workspace(&cv->handlers[i]) && !*get_workspace_name(cv->handlers[i].tree))
                add_workspace(cv, &cv->handlers[i], (enum round)round, names);
    json_decref(names);
    for (size_t i = 0; i < cv->nhandlers; i++) {
        const struct planned_handler *h = &cv->handlers[i];
        if (h->service && !h->service->has_workspaces && json_object_size(h->section))
            add_section(cv, h);
    }
}

/* --- Secrets in files --- */

/* Replaces each value of the object that was read from a file. The key is checked too, because another value, such as
 * a user's name, may happen to equal a secret. That cannot happen with a stand-in. */
static void insert_references(const struct conversion *cv, json_t *object)
{
    static const char *const endings[] = { "url", "key", "token", "password", "chat-id" };
    for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it)) {
        json_t *path = json_object_get(cv->secret_files, kap_json_text(json_object_iter_value(it)).p);
        for (size_t i = 0; path && i < KAP_COUNT(endings); i++)
            if (cv->is_in_memory || kap_str_has_suffix(kap_str(json_object_iter_key(it)), kap_str(endings[i])))
                json_object_iter_set_new(object, it, json_pack("{s:O}", KAP_REFERENCE_FILE, path));
    }
}

void convert_refer_to_secrets(struct conversion *cv)
{
    for (void *it = json_object_iter(cv->files); it; it = json_object_iter_next(cv->files, it)) {
        insert_references(cv, json_object_iter_value(it));
        insert_references(cv, json_object_get(json_object_iter_value(it), "options"));
    }
}
