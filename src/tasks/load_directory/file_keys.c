/* Finds the unknown keys of a task file, and what the stored task would lose through them (file_keys.h). */
#include "tasks/load_directory/file_keys.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "lang/tick/tick.h"
#include "tasks/load_directory/compare.h"

/* The API ignores the letter case of keys, as Kapacitor does. */
static bool is_known_key(const char *key)
{
    KAP_AUTO_FREE char *word = kap_asprintf(" %s ", key);
    return !strchr(key, ' ') && strcasestr(" " KAP_TASK_KEYS " ", word);
}

/* Returns whether the script of a task has dbrp statements. */
static bool has_dbrp_statement(const json_t *task)
{
    struct kap_tick_script *script;
    const struct kap_dbrp *dbrps;
    if (kap_tick_parse(kap_json_get_str(task, "script"), &script, NULL) != KAP_OK)
        return false;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    kap_tick_script_free(script);
    return n > 0;
}

static bool omits_field(const json_t *file, const json_t *stored, const char *key)
{
    return kap_field_is_empty(json_object_get(file, key)) && !kap_field_is_empty(json_object_get(stored, key));
}

/* Returns the name of a part of `stored` that `file` omits entirely, or NULL if there is none. */
static const char *find_omitted_part(const json_t *file, const json_t *stored)
{
    if (omits_field(file, stored, "vars"))
        return "vars";
    if (omits_field(file, stored, "template-id"))
        return "template";
    if (omits_field(file, stored, "dbrps") && !has_dbrp_statement(file) && !has_dbrp_statement(stored))
        return "databases";
    return NULL;
}

enum kap_status kap_task_file_drop_unknown_keys(json_t *file, const json_t *stored, struct kap_buf *warning,
                                                struct kap_error *err)
{
    const char *usual_keys[] = { "id", "template-id", "type", "dbrps", "script", "status", "vars" };
    static const char *const compared_keys[] = { "template-id", "dbrps", "script", "vars" };
    size_t nunknown = 0;
    kap_json_name_members(file, compared_keys, KAP_COUNT(compared_keys));
    for (void *it = json_object_iter(file); it;) {
        const char *key = json_object_iter_key(it);
        it = json_object_iter_next(file, it);
        if (is_known_key(key))
            continue;
        const int closest = kap_closest(key, usual_keys, KAP_COUNT(usual_keys));
        kap_buf_adds(warning, nunknown++ ? "; unknown member " : "unknown member ");
        kap_buf_addq(warning, kap_str(key));
        if (closest >= 0)
            kap_buf_addf(warning, ", did you mean \"%s\"?", usual_keys[closest]);
        json_object_del(file, key);
    }
    const char *loss = nunknown ? find_omitted_part(file, stored) : NULL;
    if (loss)
        return kap_fail(err, KAP_EINVAL, "the file would remove the task's %s, and may have a typing error: %s", loss,
                        kap_buf_str(warning).p);
    return KAP_OK;
}
