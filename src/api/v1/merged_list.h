/* Lists that are distributed over the members: each of them can answer for all. The others are asked for their
 * first entries, which are merged in order with those of this one. Threads: those of routes that may wait. A
 * request of another member is answered with this member's part only. */
#ifndef KAP_API_V1_MERGED_LIST_H
#define KAP_API_V1_MERGED_LIST_H

#include "api/v1/resource.h"

#include <jansson.h>

struct kap_merged_list {
    const char *list_key; /* name of the list in the answer */
    const char *time_key; /* member of its entries: the newest comes first */
    /* Entries that several members have: the fields that identify an entry, NULL at the end; NULL: each member has
     * its own entries. */
    const char *const *identity_keys;
    size_t offset, limit;
    bool may_be_unknown; /* the request is about one object: a member that answers 404 has no entries for it */
};

struct kap_page_limits {
    size_t default_limit, max_limit, max_offset;
};
#define KAP_HISTORY_PAGE ((struct kap_page_limits){ 50, KAP_PAGE_ROWS, 100000 })

/* Reads the parameters offset and limit. False: answered. */
bool kap_merged_list_read_page(struct kap_request *rq, struct kap_page_limits limits, struct kap_merged_list *g);

/* The member that a client asks also answers for the members that cannot be asked, from its copies of their deliveries. */
void kap_merged_list_cover_absent(const struct kap_api *api, struct kap_request *rq, struct kap_history_query *q);

/* `answer` has the first offset + limit entries of this member, and "total", how many it has. It becomes the page that was asked for, with a
 * "missing" for members that did not answer. */
void kap_merged_list_merge_page(const struct kap_api *api, struct kap_request *rq, const struct kap_merged_list *g,
                                json_t *response);
/* Appends the whole `list` of each other member to that of `answer`, which gets "missing" too. */
void kap_merged_list_append_all(const struct kap_api *api, struct kap_request *rq, const char *list, json_t *response);
/* Replies with it. */
void kap_reply_tree(struct kap_request *rq, const json_t *response);

#endif
