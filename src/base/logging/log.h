/* The server's log. By default, lines are written in logfmt, which users' tools parse:
 *   ts=2018-01-02T15:04:05.678Z lvl=info msg="opened service" service=http addr=:9092
 *
 * There is one logger for the process, whose level and output the daemon sets. A line is dropped if the output does not
 * accept it in time (base/logging/log_output.h). All functions are thread-safe. */
#ifndef KAP_BASE_LOG_H
#define KAP_BASE_LOG_H

#include "base/error.h"
#include "base/text/str.h"

enum kap_log_level { KAP_LOG_DEBUG, KAP_LOG_INFO, KAP_LOG_WARN, KAP_LOG_ERROR, KAP_LOG_OFF };

/* One key=value field of a log line. `kind` says whether the value is in `s`, `f` or `i` (integers, durations and
 * booleans). A zeroed element ends a list of fields. */
struct kap_kv {
    const char *key;
    enum { KAP_KV_END, KAP_KV_STR, KAP_KV_INT, KAP_KV_FLOAT, KAP_KV_DURATION, KAP_KV_BOOL } kind;
    struct kap_str s;
    int64_t i;
    double f;
};

/* These functions make a field from a C string (s), a slice (n), an integer (i), a float (f) or a duration (d). Strings
 * are borrowed. */
static inline struct kap_kv kap_kv_s(const char *key, const char *value)
{
    return (struct kap_kv){ .key = key, .kind = KAP_KV_STR, .s = kap_str(value ? value : "") };
}
static inline struct kap_kv kap_kv_n(const char *key, struct kap_str value)
{
    return (struct kap_kv){ .key = key, .kind = KAP_KV_STR, .s = value };
}
static inline struct kap_kv kap_kv_i(const char *key, int64_t value)
{
    return (struct kap_kv){ .key = key, .kind = KAP_KV_INT, .i = value };
}
static inline struct kap_kv kap_kv_f(const char *key, double value)
{
    return (struct kap_kv){ .key = key, .kind = KAP_KV_FLOAT, .f = value };
}
static inline struct kap_kv kap_kv_d(const char *key, int64_t ns)
{
    return (struct kap_kv){ .key = key, .kind = KAP_KV_DURATION, .i = ns };
}

/* Logs a line with any number of fields. `service` names the part of the server that the line is about. For example:
 *   kap_log(KAP_LOG_INFO, "http", "opened service", kap_kv_s("addr", addr));
 *
 * The dummy first element of the array allows a call without fields. */
#define kap_log(level, service, msg, ...) \
    kap_log_write((level), (service), (msg), &(const struct kap_kv[]){ { 0 }, ##__VA_ARGS__, { 0 } }[1])
/* The function behind kap_log(). `kvs` ends with a zeroed element. */
void kap_log_write(enum kap_log_level level, const char *service, const char *msg, const struct kap_kv *kvs);

/* Like kap_log(), but rate-limited, for messages that may occur with every point, packet or event. Each call site
 * writes at most KAP_LOG_BURST lines per second. The first line after that second reports the number of suppressed
 * lines in the field `not_logged`. */
#define kap_log_often(level, service, msg, ...) \
    do { \
        static struct kap_log_limit limit_; \
        kap_log_limited(&limit_, (level), (service), (msg), ##__VA_ARGS__); \
    } while (0)
/* Like kap_log_often(), but with the caller's struct kap_log_limit, which several call sites can share. */
#define kap_log_limited(limit, level, service, msg, ...) \
    kap_log_write_limited((limit), (level), (service), (msg), \
                          &(const struct kap_kv[]){ { 0 }, ##__VA_ARGS__, { 0 } }[1])
/* Lines per second that a rate limit allows. */
enum { KAP_LOG_BURST = 10 };

/* The state of a rate limit, which must start zeroed. */
struct kap_log_limit {
    /* Start of the current one-second window, and the number of lines attempted in it. */
    _Atomic int64_t since_ns, n;
};

/* The function behind kap_log_limited(). */
void kap_log_write_limited(struct kap_log_limit *limit, enum kap_log_level level, const char *service, const char *msg,
                           const struct kap_kv *kvs);
/* Counts one line against the limit, and returns whether it may be written. This is for callers that want to know
 * before they build the line. *ret_missed gets the number of lines suppressed in the previous window, if this call
 * starts a new one, and 0 otherwise. */
bool kap_log_limit_allows(struct kap_log_limit *limit, int64_t now_ns, int64_t *ret_missed);

/* Returns whether a line of this level would go anywhere. That is true for all levels while there is a subscriber. */
bool kap_log_enabled(enum kap_log_level level);
/* These two functions set and return the lowest level that is written to the output. */
void kap_log_set_level(enum kap_log_level level);
enum kap_log_level kap_log_get_level(void);
/* Parses "debug", "info", "warn", "error" or "off", in any case. Returns false for anything else. */
bool kap_log_level_parse(struct kap_str s, enum kap_log_level *ret);
/* Selects JSON objects in place of logfmt for the output. Subscribers still get logfmt. */
void kap_log_set_json(bool on);
/* Directs the log to "STDERR" (also for ""), "STDOUT" or a file, which is appended to. A missing file is created,
 * together with its folder. */
enum kap_status kap_log_open(const char *path, struct kap_error *err);
/* A subscriber receives every line of every level, with its fields and its logfmt text. Log streaming uses this. The
 * callback runs on the thread that logs, under a lock, and must neither log nor block. */
typedef void (*kap_log_subscriber_fn)(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service,
                                      const char *msg, const struct kap_kv *kvs, struct kap_str line);
/* Adds a subscriber. Returns a handle for kap_log_unsubscribe(), or -1 if there are too many subscribers. */
int kap_log_subscribe(kap_log_subscriber_fn fn, void *ctx);
/* Removes a subscriber, which is not called any more once this returns. A negative handle is ignored. */
void kap_log_unsubscribe(int handle);

/* The keeper is one more callback, with which the server's history stores log lines. It receives the lines from
 * KAP_LOG_INFO up that are produced anyway; unlike a subscriber, it does not enable further levels. It is called under
 * the same rules as a subscriber. */
typedef void (*kap_log_keep_fn)(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service,
                                const char *msg, const struct kap_kv *kvs);
/* Sets the keeper, or removes it if `fn` is NULL. */
void kap_log_keep(kap_log_keep_fn fn, void *ctx);

#endif
