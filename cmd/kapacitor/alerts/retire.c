/* Implements retire.h with requests to POST /alerts/retire. */
#include "alerts/retire.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* The most names that the server accepts in one request. */
enum { REQUEST_NAMES_MAX = 100 };

/* Returns the object for a text such as "host=a,path=/mnt", in which "\," is a comma within a value. Returns NULL if a
 * tag is incomplete or repeated. */
static json_t *parse_tags(const char *text)
{
    json_auto_t *tags = json_object();
    do {
        KAP_AUTO_BUF struct kap_buf buffer = { 0 };
        const size_t length = strcspn(text, "=,");
        const struct kap_str key = kap_str_trim(kap_strn(text, length));
        if (text[length] != '=' || key.n == 0 || json_object_getn(tags, key.p, key.n))
            return NULL;
        for (text += length + 1; *text && *text != ','; text++) {
            text += text[0] == '\\' && text[1] == ',';
            kap_buf_addc(&buffer, *text);
        }
        const struct kap_str value = kap_str_trim(kap_buf_str(&buffer));
        if (value.n == 0 || json_object_setn_new(tags, key.p, key.n, kap_json_tree_str(value)) != 0)
            return NULL;
    } while (*text++ == ',');
    return json_incref(tags);
}

/* Returns whether all objects in the array have this key. */
static bool is_key_in_all(const json_t *objects, const char *key)
{
    for (size_t i = 0; i < json_array_size(objects); i++)
        if (!json_object_get(json_array_get(objects, i), key))
            return false;
    return true;
}

/* Returns whether all arguments share the name of a tag. Otherwise they were probably meant as one filter, such as
 * "host=a path=/mnt", and retiring each by itself would end far more alerts than intended. */
static bool have_common_tag(const json_t *hosts, const json_t *tags)
{
    json_t *first = json_array_get(tags, 0);
    if (json_array_size(hosts) || !first)
        return is_key_in_all(tags, "host");
    for (void *it = json_object_iter(first); it; it = json_object_iter_next(first, it))
        if (is_key_in_all(tags, json_object_iter_key(it)))
            return true;
    return false;
}

/* Posts the elements of `list` as the member `key`, in as many requests as needed, and adds the responses to `all`. */
static enum kap_status post_in_parts(struct kap_client *c, const char *key, const json_t *list,
                                     struct kap_retire_flags flags, json_t *all, struct kap_error *err)
{
    for (size_t first = 0; first < json_array_size(list); first += REQUEST_NAMES_MAX) {
        json_t *part = json_array();
        for (size_t i = first; i < KAP_MIN(json_array_size(list), first + REQUEST_NAMES_MAX); i++)
            json_array_append(part, json_array_get(list, i));
        json_auto_t *body = json_pack("{s:o, s:s*, s:s*, s:o*}", key, part, "by", flags.by, "for", flags.duration,
                                      "dry-run", flags.is_dry_run ? json_true() : NULL);
        json_auto_t *response = NULL;
        KAP_TRY(kap_client_call_json(c, "POST", "/alerts/retire", body, &response, err));
        json_array_extend(json_object_get(all, "unknown"), json_object_get(response, "unknown"));
        json_array_extend(json_object_get(all, "retired"), json_object_get(response, "retired"));
    }
    return KAP_OK;
}

/* Returns whether an entry of the response stems from a pattern. */
static bool is_matched(const json_t *retired)
{
    return json_is_true(json_object_get(retired, "matched"));
}

/* Appends a line that says what one retirement affects, if anything. A match of a pattern that has neither series nor
 * alerts was retired before, and is being brought back. */
static void describe_retirement(const json_t *retired, bool is_dry_run, struct kap_buf *out)
{
    const json_t *tasks = json_object_get(retired, "tasks");
    const long long groups = json_integer_value(json_object_get(retired, "groups"));
    const long long alerts = json_integer_value(json_object_get(retired, "alerts"));
    if (groups + alerts == 0 && is_matched(retired))
        kap_buf_addf(out, "%s %s watched again when it writes\n", kap_json_get_cstr(retired, "name"),
                     is_dry_run ? "would be" : "is");
    if (groups + alerts == 0)
        return;
    kap_buf_addf(out, "%s %s: %lld open %s, %lld series", is_dry_run ? "Would retire" : "Retired",
                 kap_json_get_cstr(retired, "name"), alerts, alerts == 1 ? "alert" : "alerts", groups);
    for (size_t i = 0; i < json_array_size(tasks); i++)
        kap_buf_addf(out, "%s%.*s", i ? ", " : " in ", KAP_STR_ARG(kap_json_text(json_array_get(tasks, i))));
    kap_buf_addc(out, '\n');
}

/* Appends a line about a name that no group has. `retired` is its entry in the response. */
static void warn_of_unknown(struct kap_str name, const json_t *retired, bool is_dry_run, struct kap_buf *out)
{
    if (name.n && (memchr(name.p, '*', name.n) || memchr(name.p, '?', name.n))) {
        kap_buf_addf(out,
                     "No task on this member has a group that matches %.*s. This ends no alert, and a pattern does not "
                     "cover hosts that appear later.\n",
                     KAP_STR_ARG(name));
        return;
    }
    if (name.n && memchr(name.p, '=', name.n))
        kap_buf_addf(out,
                     "No task on this member has a group with %.*s. Give exact values of tags that a rule groups by.",
                     KAP_STR_ARG(name));
    else
        kap_buf_addf(out,
                     "No task on this member has a group whose tag host is \"%.*s\". Is the name right? Give exact "
                     "host names, separated by spaces.",
                     KAP_STR_ARG(name));
    if (!is_dry_run)
        kap_buf_adds(out, " It is retired all the same.");
    if (json_integer_value(json_object_get(retired, "alerts")) == 0)
        kap_buf_adds(out, " This ends no alert: if the name is misspelt, its host is still watched.");
    kap_buf_addc(out, '\n');
}

int kap_alerts_retire(struct kap_client *c, char **names, size_t n, struct kap_retire_flags flags)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_auto_t *hosts = json_array();
    json_auto_t *tags = json_array();
    json_auto_t *all = json_pack("{s:[], s:[]}", "unknown", "retired");
    struct kap_error err;
    for (size_t i = 0; i < n; i++) {
        if (flags.wants_no_data && strpbrk(names[i], "*?"))
            return kap_command_usage_error("'alert retire' has no -no-data: a pattern also retires hosts that have "
                                           "data. -dry-run shows them");
        if (!strchr(names[i], '=')) {
            json_array_append_new(hosts, kap_json_tree_str(kap_str(names[i])));
        } else if (json_array_append_new(tags, parse_tags(names[i])) != 0) {
            kap_buf_addf(&out,
                         "Cannot read \"%s\": write TAG=VALUE, separate different tags by commas, and write a comma in "
                         "a value as \\,",
                         names[i]);
            return kap_command_usage_error(out.p);
        }
    }
    if (!have_common_tag(hosts, tags))
        return kap_command_usage_error(
            "Each argument would be retired by itself. Join the tags of one thing by commas, "
            "as in host=a,path=/mnt, or use one command for each kind of thing.");
    const json_t *retired = json_object_get(all, "retired"), *unknown = json_object_get(all, "unknown");
    if (post_in_parts(c, "hosts", hosts, flags, all, &err) != KAP_OK ||
        post_in_parts(c, "tags", tags, flags, all, &err) != KAP_OK) {
        if (json_array_size(retired) && !flags.is_dry_run)
            (void)kap_wrap(&err, "only %zu of %zu were retired", json_array_size(retired), n);
        return kap_program_report_error(&err);
    }
    if (kap_command_json)
        return kap_command_print_json(json_incref(all));
    for (size_t i = 0; i < json_array_size(retired); i++)
        describe_retirement(json_array_get(retired, i), flags.is_dry_run, &out);
    for (size_t i = 0, k = 0; i < json_array_size(retired); i++) /* Both lists have the order of the request. */
        if (json_integer_value(json_object_get(json_array_get(retired, i), "groups")) == 0 &&
            !is_matched(json_array_get(retired, i)))
            warn_of_unknown(kap_json_text(json_array_get(unknown, k++)), json_array_get(retired, i), flags.is_dry_run,
                            &out);
    return out.n ? kap_command_print(&out) : 0;
}
