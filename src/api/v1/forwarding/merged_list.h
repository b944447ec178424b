/* Serves lists whose entries are spread over the members of the cluster, such as past deliveries, so that any member
 * can respond for all.
 *
 * A route builds a JSON response with its local entries. This module then fetches the entries of the other members,
 * merges them, and cuts out the requested page. A request that comes from another member gets only the local entries.
 * Merging waits for the other members, so only routes that may block can use it. */
#ifndef KAP_API_V1_MERGED_LIST_H
#define KAP_API_V1_MERGED_LIST_H

#include "api/v1/resource.h"

#include <jansson.h>

/* Describes a list to merge, and the requested page. */
struct kap_merged_list {
    /* The JSON key of the list in the response. */
    const char *list_key;
    /* The JSON key of an entry's time. The newest entry comes first. */
    const char *time_key;
    /* If several members can have the same entry: the JSON keys that identify an entry, ending with NULL. The pointer
     * is NULL if each member has only its own entries. */
    const char *const *identity_keys;
    /* The page: the number of entries to skip, and the maximum number to return. */
    size_t offset, limit;
    /* The request is about one object, so a 404 from a member is no failure: that member has no entries for it. */
    bool may_be_unknown;
};

/* The default and the bounds of the query parameters `limit` and `offset`. */
struct kap_page_limits {
    size_t default_limit, max_limit, max_offset;
};

/* The limits for lists from the alert history. */
#define KAP_HISTORY_PAGE ((struct kap_page_limits){ 50, KAP_PAGE_ROWS, 100000 })

/* Reads the query parameters `offset` and `limit` into `g`. Responds with 400 and returns false if one is invalid. */
bool kap_merged_list_read_page(struct kap_request *rq, struct kap_page_limits limits, struct kap_merged_list *g);

/* Makes the history query `q` also cover the deliveries of unreachable members, from this member's copies of them. A
 * request from another member does not get them, so that they are listed only once. */
void kap_merged_list_cover_absent(const struct kap_api *api, struct kap_request *rq, struct kap_history_query *q);

/* Turns `response` into the requested page of the merged list. On entry it has this member's first `offset` + `limit`
 * entries, and their full number in "total". Afterwards "total" is that of all members, and "missing" lists the members
 * whose entries could not be fetched, if there are any. */
void kap_merged_list_merge_page(const struct kap_api *api, struct kap_request *rq, const struct kap_merged_list *g,
                                json_t *response);
/* Appends the whole list with the key `list` of each other member to that of `response`, without sorting or paging.
 * Also adds "missing" for members whose entries could not be fetched. */
void kap_merged_list_append_all(const struct kap_api *api, struct kap_request *rq, const char *list, json_t *response);
/* Responds with status 200 and the JSON value, which the caller keeps. */
void kap_reply_tree(struct kap_request *rq, const json_t *response);

#endif
