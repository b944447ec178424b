/* Lists the names of the server's objects, and suggests corrections. names.h describes the functions. */
#include "client/names.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/program.h"

#include <stdio.h>

#define ONLY_IDS "?fields=link&limit=100000"

/* Where the API lists each kind. `list_key` is the array in the response, and `name_key` the name in each of its items,
 * or NULL if the items are the names. */
static const struct source {
    const char *kind, *path, *list_key, *name_key;
} sources[] = {
    { "<tasks>", "/tasks" ONLY_IDS, "tasks", "id" },
    { "<templates>", "/templates" ONLY_IDS, "templates", "id" },
    { "<recordings>", "/recordings" ONLY_IDS, "recordings", "id" },
    { "<replays>", "/replays" ONLY_IDS, "replays", "id" },
    { "<topics>", "/alerts/topics", "topics", "id" },
    { "<handlers>", "/alerts/topics/", "handlers", "id" },
    { "<alerts>", "/alerts/events?limit=1000&state=unacknowledged,acknowledged,silenced", "events", "id" },
    { "<incidents>", "/alerts/incidents?limit=1000", "incidents", "id" },
    { "<silences>", "/alerts/silences", "silences", "id" },
    { "<services>", "/service-tests", "services", "name" },
    { "<users>", "/users?limit=100000", "users", "name" },
    { "<tokens>", "/tokens", "tokens", "name" },
    { "<people>", "/oncall", "people", "id" },
    { "<schedules>", "/oncall", "schedules", "id" },
    { "<absences>", "/oncall", "absences", "id" },
    { "<paged>", "/alerts/topics", "topics", "id" },
    { "<paged>", "/oncall", "schedules", "id" },
    { "<on-call>", "/oncall", "people", "id" },
    { "<on-call>", "/oncall", "schedules", "id" },
    { "<members>", "/cluster", "members", "rpc-address" },
    { "<queues>", "/influxdb/queues", "queues", "cluster" },
    { "<quarantined>", "/crashes", "quarantined", NULL },
};

static void add_names(struct kap_client *c, const struct source *source, const char *topic, json_t *names)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *response = NULL, *item;
    size_t i;
    kap_buf_adds(&path, source->path);
    if (strcmp(source->kind, "<handlers>") == 0) {
        kap_client_escape(&path, topic);
        kap_buf_adds(&path, "/handlers");
    }
    (void)kap_client_call_json(c, "GET", path.p, NULL, &response, NULL);
    json_array_foreach(json_object_get(response, source->list_key), i, item)
    {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        if (strcmp(source->kind, "<alerts>") == 0)
            kap_buf_addf(&name, "%s/", kap_json_get_cstr(item, "topic"));
        kap_buf_add(&name, source->name_key ? kap_json_get_str(item, source->name_key) : kap_json_text(item));
        if (name.n)
            json_object_set_new(names, name.p, json_true());
    }
    json_decref(response);
}

json_t *kap_names_fetch(struct kap_client *c, struct kap_str kind, const char *topic)
{
    json_t *names = json_object();
    for (size_t i = 0; i < KAP_COUNT(sources); i++)
        if (kap_str_has_prefix(kind, kap_str(sources[i].kind)))
            add_names(c, &sources[i], topic, names);
    return names;
}

const char *kap_names_find_closest(json_t *names, const char *name)
{
    const char **keys = KAP_ARRAY(const char *, json_object_size(names) + 1);
    size_t n = 0;
    for (void *it = json_object_iter(names); it; it = json_object_iter_next(names, it))
        keys[n++] = json_object_iter_key(it);
    KAP_AUTO_FREE char *with_labels = kap_asprintf("%s{", name); /* The ID of a Prometheus alert is NAME{LABELS}. */
    size_t i = 0;
    while (i < n && !kap_str_has_prefix(kap_str(keys[i]), kap_str(with_labels)))
        i++;
    const int index = i < n ? (int)i : kap_closest(name, keys, n);
    const char *closest = index >= 0 ? keys[index] : NULL;
    kap_free(keys);
    return closest;
}

struct kap_str kap_names_get_flag_values(const struct kap_flag *flag)
{
    static const char *const values[][2] = {
        { "task", "<tasks>" },       { "template", "<templates>" }, { "recording", "<recordings>" },
        { "replay", "<replays>" },   { "topic", "<topics>?" },      { "user", "<users>" },
        { "tick", "<files>" },       { "vars", "<files>" },         { "file", "<files>" },
        { "config", "<files>" },     { "data", "<files>" },         { "token-file", "<files>" },
        { "secret-env", "<files>" }, { "secret-files", "<files>" }, { "pipeline", "dot|json" },
    };
    if (strcmp(flag->name, "type") == 0)
        return kap_str(strstr(flag->doc, "admin") ? "normal|admin" : "stream|batch");
    for (size_t i = 0; i < KAP_COUNT(values); i++)
        if (strcmp(flag->name, values[i][0]) == 0)
            return kap_str(values[i][1]);
    return KAP_STR("");
}

bool kap_names_suggest(struct kap_client *c, struct kap_str kind, const char *topic, const char *name)
{
    if (!name || strpbrk(name, "*?[") || !kap_str_has_suffix(kind, KAP_STR(">")))
        return false;
    const char *slash = strrchr(name, '/');
    KAP_AUTO_FREE char *named_topic = NULL;
    if (slash && kap_str_is(kind, "<topics>")) { /* TOPIC/ID names a handler. */
        topic = named_topic = kap_asprintf("%.*s", (int)(slash - name), name);
        kind = KAP_STR("<handlers>");
        name = slash + 1;
    }
    if (kap_str_is(kind, "<paged>") && kap_str_has_prefix(kap_str(name), KAP_STR("schedule:"))) {
        kind = KAP_STR("<schedules>");
        name = strchr(name, ':') + 1;
    }
    json_t *names = kap_names_fetch(c, kind, topic);
    const char *meant = json_object_get(names, name) ? NULL : kap_names_find_closest(names, name);
    KAP_AUTO_FREE char *after_topic = kap_asprintf("/%s", name); /* An alert may be named without its topic. */
    const bool has_suggestion = meant && !kap_str_has_suffix(kap_str(meant), kap_str(after_topic));
    if (has_suggestion)
        fprintf(stderr, "Did you mean \"%s\"?\n", meant);
    json_decref(names);
    return has_suggestion;
}

void kap_names_suggest_after_failure(struct kap_client *c, const struct kap_invocation *in)
{
    /* Each word costs a request, so a long list of names is not checked to its end. */
    enum { WORDS_MAX = 10 };
    const enum kap_status status = kap_program_get_reported_status();
    const struct kap_flag *f;
    if (!in->form || (status != KAP_ENOTFOUND && status != KAP_EINVAL))
        return;
    /* The last name is tried first, because the command may have deleted the objects before the wrong name. */
    for (size_t i = KAP_MIN(in->nwords, (size_t)WORDS_MAX); i-- > in->nspelled;)
        if (kap_names_suggest(c, kap_invocation_get_values(in, i), in->words[in->nspelled], in->words[i]))
            return;
    for (size_t i = 0; (f = kap_syntax_get_flag(in->cli, in->form, i)); i++)
        if (f->kind == KAP_FLAG_STRING &&
            kap_names_suggest(c, kap_names_get_flag_values(f), "", *(const char **)f->value))
            return;
}
