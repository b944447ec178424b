/* Refuses requests whose URI or headers do not fit into the buffer of their connection (header_limit.h). */
#include "api/http/header_limit.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"

enum {
    /* The bytes that the library's index takes for each header, cookie and parameter. */
    INDEX_BYTES = 64,
    /* The space that the head of a response needs. */
    RESPONSE_BYTES = 512,
    /* Before each response, the library clears the first half of the buffer. If that ended within a page, the page
     * would have to be read, which costs a page fault (sparse_buffers.h). */
    BUFFER_STEP_BYTES = 2 * 4096,
};

/* Returns how much of the buffer a request and the head of its response may take. */
static size_t compute_usable_bytes(size_t max_bytes)
{
    return max_bytes + max_bytes / 8;
}

size_t kap_header_limit_compute_buffer(size_t max_bytes)
{
    return (compute_usable_bytes(max_bytes) + BUFFER_STEP_BYTES - 1) / BUFFER_STEP_BYTES * BUFFER_STEP_BYTES;
}

static void report_refusal(struct kap_httpd_stats *stats)
{
    stats->client_errors++;
    kap_log_often(KAP_LOG_WARN, "http", "a request was refused, as its URL or headers are too large",
                  kap_kv_s("limit", "[http] max-header-size"));
}

static void refuse_request(struct kap_request *rq, bool is_https, const char *status, const char *error)
{
    KAP_AUTO_FREE char *response = kap_asprintf("HTTP/1.1 %s\r\nContent-Type: application/json; charset=utf-8\r\n"
                                                "Connection: close\r\n\r\n{\n    \"error\": \"%s\"\n}",
                                                status, error);
    rq->is_head_refused = true;
    report_refusal(kap_httpd_stats(rq->server));
    if (rq->connection)
        kap_connection_refuse(rq->connection, is_https ? NULL : response);
}

void kap_header_limit_check_uri(struct kap_request *rq, size_t max_bytes, bool is_https)
{
    const size_t max_length = max_bytes / 2, max_parameters = KAP_MIN(max_length / INDEX_BYTES, (size_t)KAP_QUERY_MAX);
    size_t parameters = 0;
    for (const char *p = strchr(rq->uri, '?'); p; p = strchr(p + 1, '&'))
        parameters++;
    if (parameters > max_parameters || strlen(rq->uri) > max_length)
        refuse_request(rq, is_https, "414 URI Too Long",
                       kap_arena_printf(rq->arena,
                                        "the path with its parameters is too long, the limit is %zu bytes and %zu "
                                        "parameters",
                                        max_length, max_parameters));
}

void kap_header_limit_check_headers(struct kap_request *rq, size_t max_bytes, bool is_https)
{
    const union MHD_ConnectionInfo *head = MHD_get_connection_info(rq->conn, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    const char *cookies = kap_request_header(rq, "Cookie"); /* The library makes a copy of these. */
    const int values = MHD_get_connection_values(rq->conn, MHD_HEADER_KIND | MHD_COOKIE_KIND | MHD_GET_ARGUMENT_KIND,
                                                 NULL, NULL);
    const size_t used = (head ? head->header_size : 0) + (cookies ? strlen(cookies) : 0) + (size_t)values * INDEX_BYTES;
    if (!rq->is_head_refused && used + RESPONSE_BYTES > compute_usable_bytes(max_bytes))
        refuse_request(rq, is_https, "431 Request Header Fields Too Large",
                       "the headers or cookies are too large: raise [http] max-header-size");
}

void kap_header_limit_note_message(struct kap_httpd_stats *stats, const char *message)
{
    if (strstr(message, "response code is 431") || strstr(message, "response code is 414"))
        report_refusal(stats);
}
