/* The last step of `kapacitor convert`, which translates the configuration of Prometheus Alertmanager. The earlier
 * steps mark each node (a value in alertmanager.yml) that they have converted as used. convert_report_unused(), which
 * convert.h declares, reports the remaining keys to the user as "losses". A key that Alertmanager knows is reported
 * with the consequence of losing it, and any other key as unknown. */
#include "convert/convert.h"

/* The keys of Alertmanager 0.34 for which some or all handlers have no equivalent, with the consequence. Each key has a
 * space on both sides, so that strstr() finds whole keys. */
static const struct {
    const char *keys, *consequence;
} unsupported_keys[] = {
    { " proxy_url no_proxy proxy_from_environment proxy_connect_header ",
      "handlers have no proxy of their own; requests follow the server's https_proxy, http_proxy and no_proxy" },
    { " oauth2 basic_auth authorization bearer_token bearer_token_file http_headers files password_ref username_ref "
      "credentials_ref ",
      "requests lack these credentials or headers, and may be refused" },
    { " ca ca_file ca_ref server_name insecure_skip_verify ",
      "the certificate is verified with the system's authorities and the name in the address, and may be refused" },
    { " cert cert_file cert_ref key key_file key_ref ",
      "no client certificate is sent, so the connection may be refused" },
    { " min_version max_version ", "the versions of TLS are those that the system allows" },
    { " hello ", "the server greets with its own host name" },
    { " auth_identity auth_secret auth_secret_file ",
      "the login has only the user name and the password, and may be refused" },
    { " severity priority message_type ", "the urgency follows from the alerts' label severity" },
    { " timeout ", "the default time limit applies" },
    { " payload ", "the endpoint gets the usual body of a webhook" },
    { " labels ", "templates do not get these labels" },
    { " link_names ", "@names stay text; mention people as in <!channel> or <@U123>" },
    { " update_message update_alerts threading ", "each notification stands alone" },
    { " tracing event_recorder ", "nothing is exported" },
    { " actions attachments author_icon author_link author_name callback_id class client client_url color component "
      "confirm content "
      "custom_fields details entity entity_display_name fallback fields footer footer_icon group html icon_emoji "
      "image_url images links "
      "message_text monitoring_tool monospace mrkdwn_in name note pretext props source summary tags text thumb_url "
      "title_link ttl value ",
      "messages are sent without it" },
};

/* Returns the consequence of losing the key, or NULL if the key is unknown. */
static const char *find_consequence(const char *key)
{
    KAP_AUTO_FREE char *word = kap_asprintf(" %s ", key);
    for (size_t i = 0; i < KAP_COUNT(unsupported_keys); i++)
        if (strstr(unsupported_keys[i].keys, word))
            return unsupported_keys[i].consequence;
    return NULL;
}

/* Returns true if the value is empty, false or "0s", so that nothing is lost without it. */
static bool is_unset(const struct node *n)
{
    return !n->first && (!*n->text || kap_str_is_nocase(kap_str(n->text), "false") || strcmp(n->text, "0s") == 0);
}

/* Reports the unused keys below `parent`. If `is_unreached` is set, no alert is routed there, and only unknown keys are
 * reported. `in_service` says that `parent` is within the settings of a notification service, in a receiver or in
 * "global". The known keys are valid only there, except for three general ones, which are valid only elsewhere. */
static void report_children(struct conversion *cv, const struct node *parent, bool is_unreached, bool in_service)
{
    for (const struct node *n = parent->first; n; n = n->next) {
        if (n->is_used) {
            report_children(cv, n, is_unreached || n->is_unreached, in_service || strstr(n->key, "_config"));
            continue;
        }
        const bool is_general = strcmp(n->key, "labels") == 0 || strcmp(n->key, "tracing") == 0 ||
                                strcmp(n->key, "event_recorder") == 0;
        const char *consequence = in_service != is_general ? find_consequence(n->key) : NULL;
        if (!consequence)
            convert_report_loss(cv, n, "unknown key at this place; it has no effect");
        else if (!is_unreached && !is_unset(n))
            convert_report_loss(cv, n, "%s", consequence);
    }
}

void convert_report_unused(struct conversion *cv)
{
    report_children(cv, cv->root, false, false);
}
