/* Formats the API's JSON responses about the cluster as the text that `kapacitor-ctl` prints: its members (servers),
 * health, placement of tasks and topics, databases and gossip keys. format.h describes the exported functions. The
 * helpers append to the buffer `out`. */
#include "client/output/format.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "client/output/table.h"

static json_t *get_array(const json_t *v, const char *key)
{
    return json_object_get(v, key);
}

static void add_line(struct kap_buf *out, const char *key, const char *value)
{
    kap_buf_addf(out, "%s: %s\n", key, value);
}

/* Appends the table to `out`, and frees it. */
static void print_and_free_table(struct kap_text_table *t, struct kap_buf *out)
{
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

/* Appends a table of the observers, if there are any. An observer, such as a Serf agent, takes part in the gossip
 * without being a member. */
static void add_observers(const json_t *cluster, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Observer", 40, false, false },
                                                      { "Gossip Address", 15, false, false },
                                                      { "Status", 0, false, false } };
    size_t i;
    json_t *o;
    if (json_array_size(get_array(cluster, "observers")) == 0)
        return;
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(get_array(cluster, "observers"), i, o) kap_text_table_add_row(
        t, (const char *const[]){ kap_json_get_cstr(o, "name"), kap_json_get_cstr(o, "gossip-address"),
                                  kap_json_get_cstr(o, "status") });
    print_and_free_table(t, out);
}

void kap_format_members(const json_t *cluster, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "Member ID", 40, false, false },   { "Gossip Address", 15, false, false },
        { "RPC Address", 15, false, false }, { "API Address", 15, false, false },
        { "Roles", 7, false, false },        { "Status", 0, false, false },
    };
    add_line(out, "State", kap_json_get_cstr(cluster, "state"));
    add_line(out, "Cluster ID", kap_json_get_cstr(cluster, "cluster-id"));
    add_line(out, "Local Member ID", kap_json_get_cstr(cluster, "local-member-id"));
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t i;
    json_t *m;
    json_array_foreach(get_array(cluster, "members"), i, m) kap_text_table_add_row(
        t, (const char *const[]){ kap_json_get_cstr(m, "id"), kap_json_get_cstr(m, "gossip-address"),
                                  kap_json_get_cstr(m, "rpc-address"), kap_json_get_cstr(m, "api-address"),
                                  kap_json_get_cstr(m, "roles"), kap_json_get_cstr(m, "status") });
    print_and_free_table(t, out);
    add_observers(cluster, out);
}

void kap_format_added_member(const json_t *member, struct kap_buf *out)
{
    if (kap_json_get_cstr(member, "fingerprint")[0])
        kap_buf_addf(out, "added %s, the fingerprint of its key is %s\n", kap_json_get_cstr(member, "rpc-address"),
                     kap_json_get_cstr(member, "fingerprint"));
    else
        kap_buf_addf(out, "added %s\n", kap_json_get_cstr(member, "rpc-address"));
}

void kap_format_removed_member(const json_t *member, struct kap_buf *out)
{
    if (!json_object_get(member, "id")) {
        kap_buf_adds(out, "removed for good: a new server had already taken its place in the list\n");
        return;
    }
    kap_buf_addf(out, "removed %s (%s): ", kap_json_get_cstr(member, "rpc-address"), kap_json_get_cstr(member, "id"));
    if (json_is_true(json_object_get(member, "heard")))
        kap_buf_adds(out, "it is now");
    else
        kap_buf_addf(out, "it cannot be reached (%s); when it comes back it becomes", kap_json_get_cstr(member, "why"));
    kap_buf_adds(out, " a cluster of its own, with its tasks kept and disabled\n");
    if (!json_is_true(json_object_get(member, "heard")))
        kap_buf_adds(out, "if it still runs, stop it: until then its tasks may send alerts\n");
}

/* Appends a line with `label` for each text in the array `key`, which is "problems" or "warnings". A text is followed
 * by the name under which the manual lists the problem, taken from "problem-list". */
static void print_problems(const json_t *status, const char *key, const char *label, struct kap_buf *out)
{
    const json_t *texts = get_array(status, key), *named = get_array(status, "problem-list");
    for (size_t i = 0, k = 0; i < json_array_size(texts); i++, k++) {
        const json_t *text = json_array_get(texts, i);
        while (k < json_array_size(named) && !json_equal(text, json_object_get(json_array_get(named, k), "text")))
            k++;
        const char *name = kap_json_get_cstr(json_array_get(named, k), "name");
        KAP_AUTO_FREE char *with_name = kap_asprintf("%s [%s]", kap_json_text(text).p, name);
        add_line(out, label, name[0] ? with_name : kap_json_text(text).p);
    }
}

/* Appends what to do, once for each kind of warning in the status, or for each kind of the more severe problems. */
static void print_advice(const json_t *status, bool is_for_warnings, struct kap_buf *out)
{
    const json_t *problems = get_array(status, "problem-list");
    json_t *printed = json_object();
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        const char *name = kap_json_get_cstr(problem, "name"), *advice = kap_json_get_cstr(problem, "advice");
        const bool is_warning = kap_str_is(kap_json_get_str(problem, "severity"), "warning");
        if (is_warning != is_for_warnings || !advice[0] || json_object_get(printed, name))
            continue;
        KAP_AUTO_FREE char *with_name = kap_asprintf("%s [%s]", advice, name);
        add_line(out, "What to do", with_name);
        json_object_set_new(printed, name, json_true());
    }
    json_decref(printed);
}

void kap_format_hints(const json_t *response, struct kap_buf *out)
{
    const json_t *hint;
    size_t i;
    json_array_foreach(get_array(response, "hints"), i, hint)
    {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_buf_addf(&text, "%s %s", kap_json_get_cstr(hint, "kind"), kap_json_get_cstr(hint, "id"));
        if (kap_json_get_int(hint, "line"))
            kap_buf_addf(&text, ", line %lld", kap_json_get_int(hint, "line"));
        kap_buf_adds(&text, ": ");
        kap_add_printable(&text, kap_json_get_str(hint, "message"));
        add_line(out, "Hint", text.p);
    }
}

void kap_format_cluster_status(const json_t *status, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "Member ID", 40, false, false }, { "RPC Address", 15, false, false },        { "Status", 9, false, false },
        { "RPC", 6, false, false },        { "Definitions behind", 20, false, false }, { "Version", 0, false, false },
    };
    add_line(out, "Health", kap_json_get_cstr(status, "health"));
    add_line(out, "State", kap_json_get_cstr(status, "state"));
    add_line(out, "Cluster ID", kap_json_get_cstr(status, "cluster-id"));
    add_line(out, "Local Member ID", kap_json_get_cstr(status, "local-member-id"));
    kap_buf_addf(out, "Security: RPC %s, gossip %s\n", kap_json_get_cstr(status, "rpc-security"),
                 kap_json_get_cstr(status, "gossip-security"));
    kap_buf_addf(out, "Events pending: %lld\n",
                 (long long)json_integer_value(json_object_get(status, "events-pending")));
    if (json_object_get(status, "refuses-writes"))
        add_line(out, "Refuses writes", kap_json_get_cstr(status, "refuses-writes"));
    if (json_object_get(status, "problems-go-to"))
        add_line(out, "Critical problems go to", kap_json_get_cstr(status, "problems-go-to"));
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t i;
    json_t *v;
    json_array_foreach(get_array(status, "certificates"), i, v) kap_buf_addf(
        out, "Certificate: %s expires at %s\n", kap_json_get_cstr(v, "key"), kap_json_get_cstr(v, "expires"));
    json_array_foreach(get_array(status, "members"), i, v)
    {
        KAP_AUTO_FREE char *behind = kap_asprintf(
            "%lld", (long long)json_integer_value(json_object_get(v, "definitions-behind")));
        kap_text_table_add_row(t,
                               (const char *const[]){ kap_json_get_cstr(v, "id"), kap_json_get_cstr(v, "rpc-address"),
                                                      kap_json_get_cstr(v, "status"),
                                                      json_is_true(json_object_get(v, "linked")) ? "up" : "down",
                                                      behind, kap_json_get_cstr(v, "version") });
    }
    print_and_free_table(t, out);
    print_problems(status, "problems", "Problem", out);
    print_problems(status, "warnings", "Warning", out);
    print_advice(status, false, out);
    print_advice(status, true, out);
}

/* Appends a table with one row for each topic or task in `items`: its name (under `key`), and its members (under
 * `list_key`) in their order. A member is shown by its API address, or by its ID if it has none. `title` and
 * `list_title` are the column titles. */
static void add_assignment_table(const json_t *items, const char *title, const char *key, const char *list_key,
                                 const char *list_title, struct kap_buf *out)
{
    const struct kap_text_column columns[] = { { title, 30, false, false }, { list_title, 0, false, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t i, k;
    json_t *item, *m;
    json_array_foreach((json_t *)(uintptr_t)items, i, item)
    {
        KAP_AUTO_BUF struct kap_buf names = { 0 };
        json_array_foreach(get_array(item, list_key), k, m) kap_buf_addf(
            &names, "%s%s", k ? " " : "",
            kap_json_get_cstr(m, "api-address")[0] ? kap_json_get_cstr(m, "api-address") : kap_json_get_cstr(m, "id"));
        kap_text_table_add_row(t, (const char *const[]){ kap_json_get_cstr(item, key), names.p ? names.p : "" });
    }
    print_and_free_table(t, out);
}

void kap_format_topic_owners(const json_t *response, struct kap_buf *out)
{
    add_assignment_table(get_array(response, "topics"), "Topic", "topic", "owners", "Owners", out);
}

void kap_format_task_placement(const json_t *response, struct kap_buf *out)
{
    add_assignment_table(get_array(response, "tasks"), "Task", "task", "members", "Members", out);
}

void kap_format_databases(const json_t *response, struct kap_buf *out)
{
    size_t i;
    json_t *database;
    json_array_foreach(get_array(response, "databases"), i,
                       database) if (!json_is_false(json_object_get(database, "forward")))
        kap_buf_addf(out, "%s\n", kap_json_get_cstr(database, "name"));
}

void kap_format_equal_points(const json_t *response, struct kap_buf *out)
{
    size_t i;
    json_t *database;
    json_array_foreach(get_array(response, "databases"), i, database)
    {
        const char *rule = kap_json_get_cstr(database, "equal-points");
        if (*rule && strcmp(rule, "auto") != 0)
            kap_buf_addf(out, "%s  %s\n", rule, kap_json_get_cstr(database, "name"));
    }
}

void kap_format_gossip_key(const json_t *response, struct kap_buf *out)
{
    size_t i;
    json_t *key;
    add_line(out, "Gossip security", kap_json_get_cstr(response, "gossip-security"));
    add_line(out, "Rotation", kap_json_get_cstr(response, "stage"));
    json_array_foreach(get_array(response, "keys"), i, key)
        kap_buf_addf(out, "Key: %s%s\n", json_string_value(key), i ? " (only opens)" : "");
    const char *first = json_string_value(json_array_get(get_array(response, "keys"), 0));
    kap_buf_addf(out, "A serf agent meets this cluster with: serf agent -tag cluster=%s%s%s -join %s\n",
                 kap_json_get_cstr(response, "cluster-id"), first ? " -encrypt " : "", first ? first : "",
                 kap_json_get_cstr(response, "gossip-address"));
}
