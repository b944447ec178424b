/* Asks the server which alerts would stop or start paging after the changes of `kapacitor apply` or of
 * another command, and prints that to standard error. apply.h and commands.h describe the functions. */
#include "base/encoding/json_member.h"
#include "commands.h"
#include "definitions/apply.h"

#include <stdio.h>

/* The most effects of one kind that are printed, and the most alerts for each. */
enum { SHOWN_EFFECTS = 20, SHOWN_ALERTS = 10 };

/* Moves a line to `out`. Control characters become spaces, because senders choose the IDs and tags of their alerts. */
static void add_line(struct kap_buf *line, struct kap_buf *out)
{
    for (size_t i = 0; i < line->n; i++)
        if ((unsigned char)line->p[i] < ' ' || line->p[i] == 0x7f)
            line->p[i] = ' ';
    kap_buf_addf(out, "%s\n", line->p);
    kap_buf_reset(line);
}

static void format_effects(const json_t *effects, const char *severity, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    for (size_t i = 0; i < json_array_size(effects) && i < SHOWN_EFFECTS; i++) {
        const json_t *effect = json_array_get(effects, i), *alerts = json_object_get(effect, "alerts");
        kap_buf_addf(&line, "%s: %s", severity, kap_json_get_cstr(effect, "message"));
        add_line(&line, out);
        for (size_t k = 0; k < json_array_size(alerts) && k < SHOWN_ALERTS; k++) {
            const json_t *alert = json_array_get(alerts, k);
            kap_buf_addf(&line, "      %s (%s)", kap_json_get_cstr(alert, "id"), kap_json_get_cstr(alert, "level"));
            add_line(&line, out);
        }
        if (kap_json_get_int(effect, "count") > SHOWN_ALERTS)
            kap_buf_addf(out, "      and %lld more\n", kap_json_get_int(effect, "count") - SHOWN_ALERTS);
    }
    if (json_array_size(effects) > SHOWN_EFFECTS)
        kap_buf_addf(out, "%s: there are %zu more such effects, which apply -json lists\n", severity,
                     json_array_size(effects) - SHOWN_EFFECTS);
}

static void format_warnings(const json_t *response, struct kap_buf *out)
{
    const json_t *posted = json_object_get(response, "also-posted");
    format_effects(json_object_get(response, "lost"), "warning", out);
    for (size_t i = 0; i < json_array_size(posted) && i < SHOWN_EFFECTS; i++)
        kap_buf_addf(out, "warning: alerts of the task %s are also posted, so change its rule in Prometheus too\n",
                     kap_json_text(json_array_get(posted, i)).p);
}

void apply_format_page_effects(const json_t *response, struct kap_buf *out)
{
    format_warnings(response, out);
    format_effects(json_object_get(response, "gained"), "note", out);
}

bool apply_loses_pages(const json_t *response)
{
    const json_t *lost = json_object_get(response, "lost");
    for (size_t i = 0; i < json_array_size(lost); i++)
        if (json_is_true(json_object_get(json_array_get(lost, i), "blocks-apply")))
            return true;
    return false;
}

enum kap_status apply_show_page_effects(struct kap_client *c, const json_t *changes, struct apply_run *r,
                                        struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_auto_t *response = NULL;
    KAP_TRY(kap_client_call_json(c, "POST", "/definitions/plan", changes, &response, err));
    const json_t *unknown = json_object_get(response, "unknown");
    apply_format_page_effects(response, &text);
    fputs(kap_buf_str(&text).p, stderr);
    for (size_t i = 0; r->is_plan && i < json_array_size(unknown) && i < SHOWN_EFFECTS; i++)
        fprintf(stderr, "note: the plan cannot know %s\n", kap_json_text(json_array_get(unknown, i)).p);
    if (text.n)
        r->pages = json_incref(response);
    return KAP_OK;
}

void kap_command_warn_of_lost_pages(struct kap_client *c, const char *kinds, json_t *definitions)
{
    json_auto_t *changes = json_pack("{s:o}", kinds, definitions), *response = NULL;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error ignored;
    if (json_object_size(json_object_get(changes, kinds)) &&
        kap_client_call_json(c, "POST", "/definitions/plan", changes, &response, &ignored) == KAP_OK)
        format_warnings(response, &text);
    fputs(kap_buf_str(&text).p, stderr);
}
