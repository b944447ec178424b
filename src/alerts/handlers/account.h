/* Lets a handler use another account of its service than the one in the configuration. Any thread may use it. */
#ifndef KAP_ALERTS_HANDLERS_ACCOUNT_H
#define KAP_ALERTS_HANDLERS_ACCOUNT_H

#include "alerts/handlers/util.h"

/* The key or token of an account, and the URL of the API that accepts it. */
struct kap_account {
    struct kap_str key, url;
};

/* The entries of a property table for the field `account` of `struct options`. `key_option` is the name of the key. */
#define KAP_ACCOUNT_OPTIONS(key_option) \
    KAP_SENSITIVE_OPTION(account.key, NULL, key_option, \
                         "The credential of another account than that of the configuration."), \
        KAP_OPTION(STRING, account.url, NULL, "api-url", \
                   "Replaces `url` of the configuration, but only together with `" key_option "`.")

/* Returns the account that a request uses. The handler's URL counts only with its own key, because the author of a
 * handler could otherwise have the configured key sent to any server. */
static inline struct kap_account kap_account_choose(struct kap_account own, struct kap_str key, struct kap_str url)
{
    return own.key.n ? (struct kap_account){ own.key, kap_or(own.url, url) } : (struct kap_account){ key, url };
}

#endif
