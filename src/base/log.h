/* Log lines in logfmt, as users' tools parse them:
 *   ts=2018-01-02T15:04:05.678Z lvl=info msg="opened service" service=http addr=:9092
 * One logger for the process; the daemon sets level and output. Threads: all. Modules below engine do not log: they
 * return errors. */
#ifndef KAP_BASE_LOG_H
#define KAP_BASE_LOG_H

#include "base/error.h"
#include "base/str.h"

enum kap_log_level { KAP_LOG_DEBUG, KAP_LOG_INFO, KAP_LOG_WARN, KAP_LOG_ERROR, KAP_LOG_OFF };

struct kap_kv {
    const char *key;
    enum { KAP_KV_END, KAP_KV_STR, KAP_KV_INT, KAP_KV_FLOAT, KAP_KV_DURATION, KAP_KV_BOOL } kind;
    struct kap_str s;
    int64_t i;
    double f;
};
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

/* kap_log(KAP_LOG_INFO, "http", "opened service", kap_kv_s("addr", addr)); */
/* The empty entry in front lets a line have no fields. */
#define kap_log(level, service, msg, ...) \
    kap_log_write((level), (service), (msg), &(const struct kap_kv[]){ { 0 }, ##__VA_ARGS__, { 0 } }[1])
void kap_log_write(enum kap_log_level level, const char *service, const char *msg, const struct kap_kv *kvs);

/* For what may come with every point, packet or event: of each kind KAP_LOG_BURST lines in a second are written, and the next
 * one after that second says how many were not, `not_logged`. A kind is a place in the code: */
#define kap_log_often(level, service, msg, ...) \
    do { \
        static struct kap_log_limit limit_; \
        kap_log_limited(&limit_, (level), (service), (msg), ##__VA_ARGS__); \
    } while (0)
/* or all that shares a limit, which is zeroed at first: */
#define kap_log_limited(limit, level, service, msg, ...) \
    kap_log_write_limited((limit), (level), (service), (msg), \
                          &(const struct kap_kv[]){ { 0 }, ##__VA_ARGS__, { 0 } }[1])
enum { KAP_LOG_BURST = 10 };
struct kap_log_limit {
    _Atomic int64_t since_ns, n;
};
void kap_log_write_limited(struct kap_log_limit *limit, enum kap_log_level level, const char *service, const char *msg,
                           const struct kap_kv *kvs);
/* May a line be written that is yet to be made? *ret_missed: how many of the second before were not. */
bool kap_log_limit_allows(struct kap_log_limit *limit, int64_t now_ns, int64_t *ret_missed);

bool kap_log_enabled(enum kap_log_level level);
void kap_log_set_level(enum kap_log_level level);
enum kap_log_level kap_log_get_level(void);
/* "DEBUG", "info", "Warn".. in any case; "OFF". */
bool kap_log_level_parse(struct kap_str s, enum kap_log_level *ret);
/* Lines are JSON objects instead of logfmt; for subscribers they stay logfmt. */
void kap_log_set_json(bool on);
/* "STDERR", "STDOUT" or a path that is appended to. */
enum kap_status kap_log_open(const char *path, struct kap_error *err);
/* Every line, complete with its fields, also goes to subscribers (log streaming). The callback runs on the
 * logging thread, must not log and must not block. Returns a handle for kap_log_unsubscribe(). */
typedef void (*kap_log_subscriber_fn)(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service,
                                      const char *msg, const struct kap_kv *kvs, struct kap_str line);
int kap_log_subscribe(kap_log_subscriber_fn fn, void *ctx);
void kap_log_unsubscribe(int handle);

/* One more reader of the lines that are written, from INFO on. Unlike a subscriber it causes no additional lines.
 * The callback is called like theirs. NULL: none. */
typedef void (*kap_log_keep_fn)(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service,
                                const char *msg, const struct kap_kv *kvs);
void kap_log_keep(kap_log_keep_fn fn, void *ctx);

#endif
