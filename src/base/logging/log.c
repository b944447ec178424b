/* Implements the server's log (base/logging/log.h), and kap_log_fatal() of base/logging/log_fatal.h, which logs a line
 * from a signal handler during a crash. This file formats lines as logfmt or JSON, and applies rate limits.
 * log_output.c writes the finished lines.
 *
 * Lines also go to two kinds of callbacks. Subscribers, which stream the log to clients, get the lines of all levels.
 * The one keeper, which stores lines in the server's history, gets those from KAP_LOG_INFO up. */
#include "base/logging/log.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json.h"
#include "base/threads/lock.h"
#include "base/logging/log_fatal.h"
#include "base/logging/log_output.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include <math.h>
#include <stdatomic.h>
#include <stdio.h>

#define SUBSCRIBERS_MAX 64
/* A line ends before the first field that would make it longer than this. */
#define LINE_BYTES 65536

static _Atomic int log_level = KAP_LOG_INFO;
/* Protects `subscribers` and `keeper`, and is held while their callbacks run. */
static kap_mutex subscribers_lock = KAP_MUTEX("base/log:subscribers");
static struct {
    kap_log_subscriber_fn fn;
    void *ctx;
} subscribers[SUBSCRIBERS_MAX];
/* Number of used elements of `subscribers`. It is also read without the lock. */
static _Atomic int nsubscribers;

static const char *const level_names[] = { "debug", "info", "warn", "error", "off" };

bool kap_log_enabled(enum kap_log_level level)
{
    return (int)level >= atomic_load_explicit(&log_level, memory_order_relaxed) ||
           atomic_load_explicit(&nsubscribers, memory_order_relaxed) > 0;
}

void kap_log_set_level(enum kap_log_level level)
{
    atomic_store(&log_level, (int)level);
}

enum kap_log_level kap_log_get_level(void)
{
    return (enum kap_log_level)atomic_load(&log_level);
}

bool kap_log_level_parse(struct kap_str s, enum kap_log_level *ret)
{
    for (int i = 0; i <= KAP_LOG_OFF; i++) {
        if (kap_str_is_nocase(s, level_names[i])) {
            *ret = (enum kap_log_level)i;
            return true;
        }
    }
    return false;
}

/* --- Formatting and distributing lines --- */

static _Atomic bool as_json;

void kap_log_set_json(bool on)
{
    atomic_store(&as_json, on);
}

static bool needs_quotes(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++)
        if ((unsigned char)s.p[i] <= ' ' || s.p[i] == '=' || s.p[i] == '"' || (unsigned char)s.p[i] >= 0x7f)
            return true;
    return s.n == 0;
}

/* Appends a logfmt value, in quotes and with escapes if it needs them. */
static void add_text(struct kap_buf *b, struct kap_str s)
{
    if (needs_quotes(s))
        kap_json_escape(b, s, false);
    else
        kap_buf_add(b, s);
}

/* Appends a field in logfmt, as " key=value". */
static void add_kv(struct kap_buf *b, const struct kap_kv *kv)
{
    kap_buf_addc(b, ' ');
    kap_buf_adds(b, kv->key);
    kap_buf_addc(b, '=');
    switch (kv->kind) {
    case KAP_KV_STR: add_text(b, kv->s); break;
    case KAP_KV_INT: kap_number_i64(b, kv->i); break;
    case KAP_KV_FLOAT: kap_number_format(b, kv->f, 'g', -1); break;
    case KAP_KV_DURATION: kap_duration_format_go(b, kv->i); break;
    case KAP_KV_BOOL: kap_buf_adds(b, kv->i ? "true" : "false"); break;
    case KAP_KV_END: break;
    }
}

/* Appends a field as a member of a JSON object, with a leading comma. */
static void add_json_kv(struct kap_buf *b, const struct kap_kv *kv)
{
    kap_buf_addc(b, ',');
    kap_json_escape(b, kap_str(kv->key), false);
    kap_buf_addc(b, ':');
    switch (kv->kind) {
    case KAP_KV_STR: kap_json_escape(b, kv->s, false); break;
    case KAP_KV_INT: kap_number_i64(b, kv->i); break;
    case KAP_KV_FLOAT:
        if (isfinite(kv->f))
            kap_number_format(b, kv->f, 'g', -1);
        else
            kap_buf_adds(b, "null");
        break;
    case KAP_KV_DURATION:
        kap_buf_addc(b, '"');
        kap_duration_format_go(b, kv->i);
        kap_buf_addc(b, '"');
        break;
    case KAP_KV_BOOL: kap_buf_adds(b, kv->i ? "true" : "false"); break;
    case KAP_KV_END: break;
    }
}

/* Appends fields with `add_field` as long as they fit into the line. No field is cut, so that the line can be
 * parsed. */
static void add_fields(struct kap_buf *b, const struct kap_kv *kvs,
                       void (*add_field)(struct kap_buf *b, const struct kap_kv *kv))
{
    for (const struct kap_kv *kv = kvs; kv && kv->kind != KAP_KV_END; kv++) {
        const size_t n = b->n;
        add_field(b, kv);
        if (b->n > LINE_BYTES) {
            b->n = n;
            break;
        }
    }
}

/* Appends a whole line in the form {"ts":"...","lvl":"info","msg":"...","service":"http",...}. */
static void write_json_line(struct kap_buf *b, enum kap_log_level level, int64_t now, const char *service,
                            const char *msg, const struct kap_kv *kvs)
{
    kap_buf_adds(b, "{\"ts\":\"");
    kap_time_format(b, now, KAP_STR("2006-01-02T15:04:05.000Z07:00"));
    kap_buf_addf(b, "\",\"lvl\":\"%s\",\"msg\":", level_names[level]);
    kap_json_escape(b, kap_str(msg), false);
    kap_buf_addf(b, ",\"service\":\"%s\"", service);
    add_fields(b, kvs, add_json_kv);
    kap_buf_adds(b, "}\n");
}

static struct {
    kap_log_keep_fn fn;
    void *ctx;
} keeper; /* Set by kap_log_keep(), under `subscribers_lock`. */

void kap_log_keep(kap_log_keep_fn fn, void *ctx)
{
    kap_lock(&subscribers_lock);
    keeper.fn = fn;
    keeper.ctx = ctx;
    kap_unlock(&subscribers_lock);
}

static void notify_keeper(enum kap_log_level level, int64_t now, const char *service, const char *msg,
                          const struct kap_kv *kvs)
{
    if (level < KAP_LOG_INFO)
        return;
    kap_lock(&subscribers_lock);
    if (keeper.fn)
        keeper.fn(keeper.ctx, level, now, service, msg, kvs);
    kap_unlock(&subscribers_lock);
}

static void notify_subscribers(enum kap_log_level level, int64_t now, const char *service, const char *msg,
                               const struct kap_kv *kvs, struct kap_str line)
{
    if (atomic_load_explicit(&nsubscribers, memory_order_relaxed) == 0)
        return;
    kap_lock(&subscribers_lock);
    for (int i = 0; i < SUBSCRIBERS_MAX; i++)
        if (subscribers[i].fn)
            subscribers[i].fn(subscribers[i].ctx, level, now, service, msg, kvs, line);
    kap_unlock(&subscribers_lock);
}

/* Formats a line, passes it to the keeper and the subscribers, and writes it if its level is high enough. Returns
 * whether the line has reached the output. */
static bool write_entry(enum kap_log_level level, const char *service, const char *msg, const struct kap_kv *kvs)
{
    const int64_t now = kap_clock_wall(&kap_clock_system);
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_buf_adds(&line, "ts=");
    kap_time_format(&line, now, KAP_STR("2006-01-02T15:04:05.000Z07:00"));
    kap_buf_addf(&line, " lvl=%s msg=", level_names[level]);
    add_text(&line, kap_str(msg));
    kap_buf_addf(&line, " service=%s", service);
    add_fields(&line, kvs, add_kv);
    kap_buf_addc(&line, '\n');
    notify_keeper(level, now, service, msg, kvs);
    notify_subscribers(level, now, service, msg, kvs, kap_buf_str(&line));
    if ((int)level < atomic_load_explicit(&log_level, memory_order_relaxed))
        return false;
    if (atomic_load_explicit(&as_json, memory_order_relaxed)) {
        kap_buf_reset(&line);
        write_json_line(&line, level, now, service, msg, kvs);
    }
    return kap_log_output_line(level, kap_buf_str(&line));
}

/* Logs how many lines the output has dropped since the last such report. It is called after a line was written
 * successfully. */
static void report_dropped_lines(void)
{
    static _Atomic int64_t reported;
    int64_t before = reported;
    const int64_t n = kap_log_count_dropped() - before;
    if (n == 0 || !atomic_compare_exchange_strong(&reported, &before, before + n))
        return;
    const struct kap_kv kvs[] = { kap_kv_i("not_logged", n), { 0 } };
    if (!write_entry(KAP_LOG_ERROR, "logging", "lines were dropped: the log could not be written", kvs))
        reported -= n;
}

void kap_log_write(enum kap_log_level level, const char *service, const char *msg, const struct kap_kv *kvs)
{
    if (kap_log_enabled(level) && write_entry(level, service, msg, kvs))
        report_dropped_lines();
}

/* --- Lines that are written during a crash --- */

/* A line of `n` bytes in a fixed buffer, because a signal handler must not allocate. */
struct fatal_line {
    bool is_json;
    size_t n;
    char p[8192];
};

/* Appends a field, truncated to the space that is left. Characters that would need an escape become '?'. */
static void add_fatal_field(struct fatal_line *l, const char *key, const char *value, bool is_quoted)
{
    enum { SYNTAX_BYTES = 64 }; /* Space reserved for the key, the quotes and the end of the line. */
    if (l->n + SYNTAX_BYTES >= sizeof l->p)
        return;
    const char *quote = is_quoted || l->is_json ? "\"" : "";
    const char *separator = l->is_json ? (l->n ? "," : "{") : (l->n ? " " : "");
    l->n += (size_t)snprintf(l->p + l->n, SYNTAX_BYTES, l->is_json ? "%s\"%.20s\":%s" : "%s%.20s=%s", separator, key,
                             quote);
    for (; *value && l->n + SYNTAX_BYTES < sizeof l->p; value++)
        l->p[l->n++] = (unsigned char)*value < ' ' || *value == '"' || *value == '\\' ? '?' : *value;
    if (*quote)
        l->p[l->n++] = '"';
}

void kap_log_fatal(const char *msg, const char *const *fields)
{
    struct fatal_line line = { .is_json = as_json };
    const struct kap_civil t = kap_civil(kap_clock_wall(&kap_clock_system));
    char time[48];
    snprintf(time, sizeof time, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", (int)t.year, t.month, t.day, t.hour, t.minute,
             t.second, t.nsec / 1000000);
    add_fatal_field(&line, "ts", time, false);
    add_fatal_field(&line, "lvl", level_names[KAP_LOG_ERROR], false);
    add_fatal_field(&line, "msg", msg, true);
    add_fatal_field(&line, "service", "run", false);
    for (; fields[0]; fields += 2)
        add_fatal_field(&line, fields[0], fields[1], true);
    if (line.is_json)
        line.p[line.n++] = '}';
    line.p[line.n++] = '\n';
    kap_log_output_fatal(kap_strn(line.p, line.n));
}

/* --- Rate limits and subscribers --- */

bool kap_log_limit_allows(struct kap_log_limit *limit, int64_t now_ns, int64_t *ret_missed)
{
    int64_t since = atomic_load(&limit->since_ns), attempted = 0;
    const bool is_over = now_ns - since >= KAP_S || now_ns < since;
    if (is_over && atomic_compare_exchange_strong(&limit->since_ns, &since, now_ns))
        attempted = atomic_exchange(&limit->n, 0);
    *ret_missed = KAP_MAX(attempted - KAP_LOG_BURST, 0);
    return atomic_fetch_add(&limit->n, 1) < KAP_LOG_BURST;
}

void kap_log_write_limited(struct kap_log_limit *limit, enum kap_log_level level, const char *service, const char *msg,
                           const struct kap_kv *kvs)
{
    int64_t missed;
    if (!kap_log_enabled(level) || !kap_log_limit_allows(limit, kap_clock_mono(&kap_clock_system), &missed))
        return;
    if (!missed) {
        kap_log_write(level, service, msg, kvs);
        return;
    }
    size_t n = 0;
    while (kvs[n].kind != KAP_KV_END)
        n++;
    struct kap_kv *more = KAP_ARRAY(struct kap_kv, n + 2);
    memcpy(more, kvs, n * sizeof *more);
    more[n] = kap_kv_i("not_logged", missed);
    kap_log_write(level, service, msg, more);
    kap_free(more);
}

int kap_log_subscribe(kap_log_subscriber_fn fn, void *ctx)
{
    int handle = -1;
    kap_lock(&subscribers_lock);
    for (int i = 0; i < SUBSCRIBERS_MAX && handle < 0; i++) {
        if (!subscribers[i].fn) {
            subscribers[i].fn = fn;
            subscribers[i].ctx = ctx;
            handle = i;
            atomic_fetch_add(&nsubscribers, 1);
        }
    }
    kap_unlock(&subscribers_lock);
    return handle;
}

void kap_log_unsubscribe(int handle)
{
    if (handle < 0)
        return;
    kap_lock(&subscribers_lock);
    if (subscribers[handle].fn) {
        subscribers[handle].fn = NULL;
        atomic_fetch_sub(&nsubscribers, 1);
    }
    kap_unlock(&subscribers_lock);
}
