/* Implements the table of recent shared calls that responses.h explains. A shared call is a request to an external
 * system that one replica of a task makes for all. Responses are in a hash table and in a list by age. Their data
 * expire sooner and have a limit of their own, so they are in a second such list. */
#include "protocol/replicated_log/responses.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

/* The data of one response, as an item of the list by age. */
struct response_data {
    struct response_data *newer;
    /* The response that has these data. It is NULL if the bytes were freed before the item reached the front of the
     * list. */
    struct response *response;
    int64_t added_at;
    struct kap_buf bytes;
};

struct response *responses_find(const struct responses *all, uint64_t key)
{
    struct response *r;
    size_t at = 0;
    while ((r = kap_table_match(&all->by_key, key, &at)) && r->key != key)
        continue;
    return r;
}

struct response *responses_get(struct responses *all, uint64_t key, int64_t now)
{
    struct response *r = responses_find(all, key);
    if (r)
        return r;
    r = kap_small_alloc(sizeof *r);
    *r = (struct response){ .key = key, .added_at = now };
    kap_table_add(&all->by_key, key, r);
    *(all->oldest ? &all->newest->newer : &all->oldest) = r;
    all->newest = r;
    return r;
}

/* Frees the data of a response, if `r` is not NULL and has some. Their item stays in the list until it is the
 * oldest. */
static void free_bytes(struct responses *all, struct response *r)
{
    struct response_data *data = r ? KAP_STEAL(r->data) : NULL;
    if (!data)
        return;
    all->data_bytes -= data->bytes.cap;
    kap_buf_done(&data->bytes);
    data->response = NULL;
}

static void drop_oldest_data(struct responses *all)
{
    struct response_data *data = all->oldest_data;
    free_bytes(all, data->response);
    all->oldest_data = data->newer;
    kap_free(data);
}

void responses_set_data(struct responses *all, struct response *r, struct kap_buf *data, int64_t now)
{
    free_bytes(all, r);
    if (data->n == 0 || data->failed) {
        kap_buf_done(data);
        return;
    }
    while (all->oldest_data && all->data_bytes + data->cap > KAP_RESPONSES_BYTES)
        drop_oldest_data(all);
    r->data = KAP_NEW(struct response_data);
    *r->data = (struct response_data){ .response = r, .added_at = now, .bytes = *data };
    *(all->oldest_data ? &all->newest_data->newer : &all->oldest_data) = r->data;
    all->newest_data = r->data;
    all->data_bytes += data->cap;
    *data = (struct kap_buf){ 0 };
}

struct kap_str response_data(const struct response *r)
{
    return r->data ? kap_buf_str(&r->data->bytes) : KAP_STR("");
}

void responses_expire(struct responses *all, int64_t now)
{
    while (all->oldest_data && all->oldest_data->added_at <= now - RESPONSE_DATA_NS)
        drop_oldest_data(all);
    while (all->oldest && (all->oldest->added_at <= now - KAP_RESPONSE_NS || all->by_key.n > KAP_RESPONSES_MAX)) {
        struct response *r = all->oldest;
        all->oldest = r->newer;
        free_bytes(all, r);
        kap_table_remove(&all->by_key, r->key, r);
        kap_small_free(r);
    }
}

void responses_done(struct responses *all)
{
    responses_expire(all, INT64_MAX);
    kap_table_done(&all->by_key);
}
