/* Helpers for API routes: they read JSON request bodies, and write lists whose fields the client can select. Despite
 * the name of the file, not only /recordings and /replays use them, but many other resources too. Call them on the
 * thread that runs the request. */
#ifndef KAP_API_V1_RECORDING_H
#define KAP_API_V1_RECORDING_H

#include "api/v1/resource.h"
#include "tasks/offline/replay/replay.h"

#include <jansson.h>

/* Parses the body of the request as a JSON object, which the caller owns. Responds with 400 and returns NULL if it is
 * not one. */
json_t *kap_body_object(struct kap_request *rq);
/* Returns the string under `key`, borrowed from `root`. The result is empty if the key is missing or is not a
 * string. */
struct kap_str kap_body_str(const json_t *root, const char *key);
/* Reads the RFC 3339 time under `key`. Stores KAP_NO_TIME if it is missing, empty or Go's zero time. Responds with 400
 * and returns false if it is invalid. */
bool kap_body_time(struct kap_request *rq, const json_t *root, const char *key, int64_t *ret_ns);

/* The query parameters of a request for a list. The strings live as long as the request. */
struct kap_list_query {
    /* A glob pattern that selects entries by their ID, or an empty string. */
    struct kap_str pattern;
    /* The number of entries to skip, and the maximum number to return, which is 100 by default. */
    int64_t offset, limit;
    /* The names of the fields to show for each entry. If `nfields` is 0, all are shown. */
    const struct kap_str *fields;
    size_t nfields;
    /* The name of the field that identifies an entry, "id" by default. It and "link" are always shown, after the
     * selected fields. */
    struct kap_str id_field;
};

/* Reads the parameters of a list. Responds with 400 and returns false if one is invalid. */
bool kap_list_query_read(struct kap_request *rq, struct kap_list_query *ret);
/* Writes the key and the value of one field of `entry` into the open JSON object. Returns false if there is no such
 * field. */
typedef bool (*kap_entry_field_fn)(struct kap_json *j, const void *entry, struct kap_str field);
/* Responds with {"KEY": [..]}, which has one object for each of the `n` elements of the array `entries`. `field` writes
 * the fields that `q` selects, or else the `nall` names in `all_fields`. Responds with 400 if a selected field does not
 * exist. */
void kap_reply_list(struct kap_request *rq, const char *key, const struct kap_list_query *q,
                    const struct kap_str *all_fields, size_t nall, const void *entries, size_t entry_size, size_t n,
                    kap_entry_field_fn field);
/* Responds with `status` and one object, for which `field` writes the `n` named fields of `entry`. */
void kap_reply_entry(struct kap_request *rq, int status, const struct kap_str *fields, size_t n, const void *entry,
                     kap_entry_field_fn field);

#endif
