/* Helpers with which API routes read query parameters and write JSON responses (resource.h). Several error texts
 * imitate those of Go's libraries, so that clients get the same messages as from Kapacitor 1.5.7. */
#include "api/v1/resource.h"

#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

#include <jansson.h>

int kap_api_http_status(enum kap_status st)
{
    switch (st) {
    case KAP_OK: return 200;
    case KAP_EINVAL:
    case KAP_EEXIST:
    case KAP_ELIMIT: return 400;
    case KAP_ENOTFOUND: return 404;
    case KAP_ESTATE: return 409;
    case KAP_EDENIED: return 403;
    default: return 500;
    }
}

void kap_reply_failure(struct kap_request *rq, enum kap_status st, const struct kap_error *err)
{
    kap_reply_error(rq, kap_api_http_status(st), "%s", err->msg);
}

/* Appends Go's error message and returns true if `s` begins like null, true or false, but does not complete the
 * word. */
static bool describe_bad_literal(struct kap_str s, struct kap_buf *out)
{
    static const char *const words[] = { "null", "true", "false" };
    for (size_t w = 0; w < KAP_COUNT(words); w++) {
        const size_t n = strlen(words[w]);
        size_t same = 0;
        while (same < n && same < s.n && s.p[same] == words[w][same])
            same++;
        if (same == 0)
            continue;
        if (same == s.n)
            kap_buf_adds(out, "unexpected EOF");
        else if (same < n)
            kap_buf_addf(out, "invalid character '%c' in literal %s (expecting '%c')", s.p[same], words[w],
                         words[w][same]);
        return same < n;
    }
    return false;
}

/* Returns true if `s` is JSON that is cut off. */
static bool is_truncated(struct kap_str s)
{
    json_error_t why;
    json_t *root = json_loadb(s.p, s.n, JSON_ALLOW_NUL | JSON_DECODE_ANY, &why);
    json_decref(root);
    return root == NULL && json_error_code(&why) == json_error_premature_end_of_input;
}

/* Returns true if parsing `s` fails because a string contains the character U+0000. */
static bool has_nul_character(struct kap_str s)
{
    json_error_t why;
    json_t *root = json_loadb(s.p, s.n, JSON_DECODE_ANY, &why);
    json_decref(root);
    return root == NULL && json_error_code(&why) == json_error_null_character;
}

void kap_json_describe_error(struct kap_str text, struct kap_buf *out)
{
    const struct kap_str s = kap_str_trim(text);
    if (s.n == 0) {
        kap_buf_adds(out, "EOF");
        return;
    }
    if (describe_bad_literal(s, out))
        return;
    if (has_nul_character(s)) {
        kap_buf_adds(out, "a text has a null character (\\u0000)");
        return;
    }
    if (s.p[0] == '\0' || strchr("{[\"-0123456789ntf", s.p[0]) == NULL)
        kap_buf_addf(out, "invalid character '%c' looking for beginning of value", s.p[0]);
    else
        kap_buf_adds(out, is_truncated(s) ? "unexpected EOF" : "the value is malformed or of a wrong kind");
}

void kap_reply_json(struct kap_request *rq, struct kap_json *j)
{
    kap_json_init(j, kap_request_out(rq), true);
}

void kap_reply_indented_tree(struct kap_request *rq, const json_t *tree)
{
    KAP_AUTO_FREE char *text = json_dumps(tree, JSON_INDENT(4));
    kap_buf_adds(kap_request_out(rq), text);
    kap_reply_body(rq, 200, NULL);
}

json_t *kap_api_read_definition(struct kap_str id, struct kap_str stored)
{
    json_t *entry = json_pack("{s:o}", "id", kap_json_tree_str(id));
    json_object_update_new(entry, json_loadb(stored.p, stored.n, 0, NULL));
    return entry;
}

bool kap_api_append_definition(void *list, struct kap_str id, struct kap_str stored)
{
    json_array_append_new(list, kap_api_read_definition(id, stored));
    return true;
}

void kap_json_link(struct kap_json *j, const char *key, const char *rel, const char *href)
{
    kap_json_member_object(j, key);
    kap_json_member_cstr(j, "rel", rel);
    kap_json_member_cstr(j, "href", href);
    kap_json_object_end(j);
}

void kap_json_link_to(struct kap_json *j, const char *key, const char *list, struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    kap_buf_adds(&href, list);
    kap_link_escape(&href, name);
    kap_json_link(j, key, "self", href.p);
}

struct kap_str kap_request_form(struct kap_request *rq, const char *name)
{
    const size_t n = strlen(name);
    struct kap_str rest = kap_request_body(rq);
    while (rest.n) {
        const char *end = memchr(rest.p, '&', rest.n);
        const struct kap_str pair = kap_strn(rest.p, end ? (size_t)(end - rest.p) : rest.n);
        rest = kap_strn(rest.p + pair.n + (end != NULL), rest.n - pair.n - (end != NULL));
        if (pair.n > n && memcmp(pair.p, name, n) == 0 && pair.p[n] == '=')
            return kap_percent_decode(kap_request_arena(rq), kap_strn(pair.p + n + 1, pair.n - n - 1),
                                      KAP_PERCENT_FORM);
    }
    return kap_request_query(rq, name);
}

bool kap_query_int(struct kap_request *rq, const char *name, int64_t *ret)
{
    const struct kap_str v = kap_request_query(rq, name);
    if (v.n == 0 || kap_str_to_i64(v, ret))
        return true;
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    kap_buf_addq(&quoted, v);
    kap_reply_error(rq, 400, "invalid %s parameter %s must be an integer: strconv.ParseInt: parsing %s: invalid syntax",
                    name, quoted.p, quoted.p);
    return false;
}

bool kap_query_count(struct kap_request *rq, const char *name, size_t max, size_t *ret)
{
    int64_t n = (int64_t)*ret;
    if (!kap_query_int(rq, name, &n))
        return false;
    if (n < 0 || (uint64_t)n > max) {
        kap_reply_error(rq, 400, "%s must be from 0 to %zu", name, max);
        return false;
    }
    *ret = (size_t)n;
    return true;
}

bool kap_query_time(struct kap_request *rq, const char *name, int64_t *ret_ns)
{
    const struct kap_str v = kap_request_query(rq, name);
    struct kap_error err;
    if (v.n == 0 || kap_time_parse_rfc3339(v, ret_ns, &err) == KAP_OK)
        return true;
    kap_reply_error(rq, 400, "%s: %s", name, err.msg);
    return false;
}

bool kap_query_page(struct kap_request *rq, size_t max_offset, size_t max_limit, size_t *offset, size_t *limit)
{
    return kap_query_count(rq, "offset", max_offset, offset) && kap_query_count(rq, "limit", max_limit, limit);
}

bool kap_query_range(const struct kap_api *api, struct kap_request *rq, int64_t *from_ns, int64_t *to_ns)
{
    *from_ns = kap_clock_wall(api->clock) - 24 * KAP_HOUR;
    *to_ns = INT64_MAX;
    return kap_query_time(rq, "from", from_ns) && kap_query_time(rq, "to", to_ns);
}

bool kap_query_word(struct kap_request *rq, const char *name, const char *usual, const char *other, bool *ret_other)
{
    const struct kap_str v = kap_request_query(rq, name);
    *ret_other = kap_str_is(v, other);
    if (v.n == 0 || *ret_other || kap_str_is(v, usual))
        return true;
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    kap_buf_addq(&quoted, v);
    kap_reply_error(rq, 400, "invalid %s parameter %s", name, quoted.p);
    return false;
}
