/* Asks the server which alerts would stop or start paging after the changes of `kapacitor apply` or of
 * another command, and prints that to standard error. apply.h and commands.h describe the functions. */
#include "base/encoding/json_member.h"
#include "commands.h"
#include "definitions/apply.h"

#include <stdio.h>

/* The most effects of one kind that are printed, and the most alerts for each. */
enum { SHOWN_EFFECTS = 20, SHOWN_ALERTS = 10 };

/* Prints a line. Control characters become spaces, because senders choose the IDs and tags of their alerts. */
static void print_line(struct kap_buf *line)
{
    for (size_t i = 0; i < line->n; i++)
        if ((unsigned char)line->p[i] < ' ' || line->p[i] == 0x7f)
            line->p[i] = ' ';
    fprintf(stderr, "%s\n", line->p);
    line->n = 0;
}

static void print_effects(const json_t *effects, const char *severity)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    for (size_t i = 0; i < json_array_size(effects) && i < SHOWN_EFFECTS; i++) {
        const json_t *effect = json_array_get(effects, i), *alerts = json_object_get(effect, "alerts");
        kap_buf_addf(&line, "%s: %s", severity, kap_json_get_cstr(effect, "message"));
        print_line(&line);
        for (size_t k = 0; k < json_array_size(alerts) && k < SHOWN_ALERTS; k++) {
            const json_t *alert = json_array_get(alerts, k);
            kap_buf_addf(&line, "      %s (%s)", kap_json_get_cstr(alert, "id"), kap_json_get_cstr(alert, "level"));
            print_line(&line);
        }
        if (kap_json_get_int(effect, "count") > SHOWN_ALERTS)
            fprintf(stderr, "      and %lld more\n", kap_json_get_int(effect, "count") - SHOWN_ALERTS);
    }
    if (json_array_size(effects) > SHOWN_EFFECTS)
        fprintf(stderr, "%s: there are %zu more such effects, which apply -json lists\n", severity,
                json_array_size(effects) - SHOWN_EFFECTS);
}

enum kap_status apply_show_page_effects(struct kap_client *c, const json_t *changes, struct apply_run *r,
                                        struct kap_error *err)
{
    json_auto_t *response = NULL;
    KAP_TRY(kap_client_call_json(c, "POST", "/definitions/plan", changes, &response, err));
    const json_t *lost = json_object_get(response, "lost"), *gained = json_object_get(response, "gained"),
                 *unknown = json_object_get(response, "unknown");
    print_effects(lost, "warning");
    print_effects(gained, "note");
    for (size_t i = 0; r->is_plan && i < json_array_size(unknown) && i < SHOWN_EFFECTS; i++)
        fprintf(stderr, "note: the plan cannot know %s\n", kap_json_text(json_array_get(unknown, i)).p);
    if (json_array_size(lost) || json_array_size(gained))
        r->pages = json_incref(response);
    return KAP_OK;
}

void kap_command_warn_of_lost_pages(struct kap_client *c, const char *kinds, json_t *definitions)
{
    json_auto_t *changes = json_pack("{s:o}", kinds, definitions), *response = NULL;
    struct kap_error ignored;
    if (json_object_size(json_object_get(changes, kinds)) &&
        kap_client_call_json(c, "POST", "/definitions/plan", changes, &response, &ignored) == KAP_OK)
        print_effects(json_object_get(response, "lost"), "warning");
}
