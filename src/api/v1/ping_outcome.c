/* Implements ping_outcome.h. */
#include "api/v1/ping_outcome.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"

/* A longer value is cut. */
enum { VALUE_BYTES = 200 };

/* An unknown word is a failure, because it must not keep a heartbeat healthy, and the alert then quotes it. */
static enum kap_ping_outcome read_outcome(struct kap_str word)
{
    static const char *const successes[] = { "ok",         "up",        "complete", "completed", "success",
                                             "successful", "succeeded", "done",     "finished",  "pass",
                                             "passed",     "healthy",   "alive",    "0" };
    static const char *const starts[] = { "run", "running", "start", "started" };
    for (size_t i = 0; i < KAP_COUNT(successes); i++)
        if (kap_str_is_nocase(word, successes[i]))
            return KAP_PING_SUCCEEDED;
    for (size_t i = 0; i < KAP_COUNT(starts); i++)
        if (kap_str_is_nocase(word, starts[i]))
            return KAP_PING_STARTED;
    return KAP_PING_FAILED;
}

/* Updates the ping with one parameter, whose value is decoded. */
static void note_parameter(struct kap_str name, struct kap_str value, struct kap_arena *arena, struct kap_ping *ping)
{
    const struct kap_str word = kap_str_trim(value);
    if ((!kap_str_is_nocase(name, "state") && !kap_str_is_nocase(name, "status")) ||
        read_outcome(word) <= ping->outcome)
        return;
    KAP_AUTO_BUF struct kap_buf report = { 0 };
    kap_buf_addf(&report, "%.*s=", KAP_STR_ARG(name));
    kap_url_escape(&report, word); /* The report has to be valid text on one line. */
    *ping = (struct kap_ping){ read_outcome(word), kap_arena_strdup(arena, report.p) };
}

/* Returns the text before the first `separator`, or all of it, and removes that and the separator from `*text`. */
static struct kap_str take_until(struct kap_str *text, const char *separator)
{
    const char *found = text->n ? memmem(text->p, text->n, separator, strlen(separator)) : NULL;
    const struct kap_str taken = found ? kap_strn(text->p, (size_t)(found - text->p)) : *text;
    *text = found ? kap_strn(found + strlen(separator), text->n - taken.n - strlen(separator)) : KAP_STR("");
    return taken;
}

static struct kap_str cut_value(struct kap_str value)
{
    return kap_strn(value.p, KAP_MIN(value.n, (size_t)VALUE_BYTES));
}

/* Reads a query, or a form in the same encoding. */
static void read_encoded_form(struct kap_str form, struct kap_arena *arena, struct kap_ping *ping)
{
    while (form.n) {
        struct kap_str value = take_until(&form, "&");
        const size_t pair_bytes = value.n;
        const struct kap_str name = take_until(&value, "=");
        if (name.n < pair_bytes)
            note_parameter(name, kap_percent_decode(arena, cut_value(value), KAP_PERCENT_FORM), arena, ping);
    }
}

/* Reads a form of the type multipart/form-data, as `curl -F` sends it. Only the first line of a value counts. */
static void read_multipart_form(struct kap_str form, struct kap_arena *arena, struct kap_ping *ping)
{
    for ((void)take_until(&form, "form-data; name="); form.n; (void)take_until(&form, "form-data; name=")) {
        struct kap_str headers = take_until(&form, "\r\n\r\n");
        const bool is_quoted = kap_str_has_prefix(headers, KAP_STR("\""));
        if (is_quoted)
            (void)take_until(&headers, "\"");
        const struct kap_str name = take_until(&headers, is_quoted ? "\"" : "\r\n");
        note_parameter(name, cut_value(take_until(&form, "\r\n")), arena, ping);
    }
}

struct kap_ping kap_request_read_ping(struct kap_request *rq)
{
    const char *query = strchr(kap_request_target(rq), '?'), *type = kap_request_header(rq, "Content-Type");
    struct kap_ping ping = { KAP_PING_SUCCEEDED, "" };
    if (query)
        read_encoded_form(kap_str(query + 1), kap_request_arena(rq), &ping);
    if (type && strcasestr(type, "application/x-www-form-urlencoded"))
        read_encoded_form(kap_request_body(rq), kap_request_arena(rq), &ping);
    else if (type && strcasestr(type, "multipart/form-data"))
        read_multipart_form(kap_request_body(rq), kap_request_arena(rq), &ping);
    return ping;
}
