/* The `log` handler, which appends each event as a line of JSON to a file or named pipe. The path may be a template.
 * The file is opened anew for each delivery. When several events are queued, the dispatcher passes them to
 * send_batch(), which combines them into large writes.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_event(), which may block. Its result is a verdict: sent, retry
 * later, or give up. */
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

/* How long a write waits for space in a full pipe. */
#define SLOW_READER_MS 1000

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str path;
    int64_t mode;
};

static void init_options(void *options)
{
    *(struct options *)options = (struct options){ .path = KAP_STR(""), .mode = 0600 };
}

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return kap_arg_text(&((struct options *)options)->path, arena, args, nargs, 0, "log", err);
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    char mode[] = "-rwxrwxrwx";
    for (int bit = 0; bit < 9; bit++)
        if (!(o->mode >> bit & 1))
            mode[9 - bit] = '-';
    if (!(o->mode & 0200))
        return kap_fail(err, KAP_EINVAL, "invalid file mode %s, must be user writable", mode);
    if (o->path.n == 0 || o->path.p[0] != '/')
        return kap_fail(err, KAP_EINVAL, "log path must be absolute: %.*s is not absolute", KAP_STR_ARG(o->path));
    return kap_event_render_check("path", o->path, err);
}

/* Opens the file for appending, and returns its descriptor. On failure, returns -1 and sets `ret` to whether a retry
 * may help. A pipe without a reader does not block, but fails and is retried. */
static int open_file(const struct options *o, enum kap_verdict *ret, struct kap_error *err)
{
    const int fd = open(o->path.p, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, (mode_t)o->mode);
    if (fd < 0) {
        kap_fail(err, KAP_EIO, "%s: %s", o->path.p, strerror(errno));
        *ret = errno == EACCES || errno == EISDIR || errno == ENOTDIR ? KAP_GIVE_UP : KAP_RETRY;
    }
    return fd;
}

/* Writes `lines` to the file, and sets `written` to the number of bytes written. Normally this is a single write(), so
 * that the lines of several writers do not mix. A pipe with a slow reader may need several. */
static enum kap_verdict append_lines(const struct options *o, int fd, struct kap_str lines, size_t *written,
                                     struct kap_error *err)
{
    struct pollfd writable = { .fd = fd, .events = POLLOUT };
    int error = 0;
    for (*written = 0; *written < lines.n && !error;) {
        const ssize_t n = write(fd, lines.p + *written, lines.n - *written);
        if (n > 0)
            *written += (size_t)n;
        else if (n == 0 || errno != EINTR)
            error = n == 0 ? ENOSPC : errno;
        if (error == EAGAIN && poll(&writable, 1, SLOW_READER_MS) > 0)
            error = 0;
    }
    if (!error)
        return KAP_SENT;
    kap_fail(err, KAP_EIO, "%s: %s", o->path.p, strerror(error));
    return KAP_RETRY;
}

static void add_line(const struct kap_event *ev, struct kap_buf *lines)
{
    struct kap_json j;
    kap_json_init(&j, lines, false);
    kap_event_json(ev, &j);
    kap_buf_addc(lines, '\n');
}

/* A write is complete with LINES_MAX lines or ENOUGH_BYTES. Large writes take half as long per line as small ones. Each
 * thread keeps its buffer for the next batch, unless it has grown beyond KEPT_BYTES. */
enum { LINES_MAX = 128, ENOUGH_BYTES = 160 << 10, KEPT_BYTES = 512 << 10 };

/* The key of each thread's buffer for the lines of one write. */
static pthread_key_t lines_key;

static void free_lines(void *lines)
{
    kap_buf_done(lines);
    kap_free(lines);
}

static void make_key(void)
{
    pthread_key_create(&lines_key, free_lines);
}

/* Returns the calling thread's buffer for lines, and creates it on first use. */
static struct kap_buf *get_thread_buffer(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_key);
    struct kap_buf *lines = pthread_getspecific(lines_key);
    if (lines)
        return lines;
    lines = KAP_NEW(struct kap_buf);
    pthread_setspecific(lines_key, lines);
    return lines;
}

/* Writes as many of the first events as fit into one write, sets their verdicts, and returns their number. After a
 * partial write, the events whose lines are complete count as sent. */
static size_t send_portion(const struct options *o, int fd, struct kap_event *const *evs, size_t n,
                           struct kap_buf *lines, enum kap_verdict *verdicts, struct kap_error *err)
{
    size_t ends[LINES_MAX] = { 0 }, taken = 0, written;
    kap_buf_reset(lines);
    for (; taken < KAP_MIN(n, (size_t)LINES_MAX) && lines->n < ENOUGH_BYTES; taken++) {
        if (taken + 1 < n)
            kap_event_prefetch(evs[taken + 1]);
        add_line(evs[taken], lines);
        ends[taken] = lines->n;
    }
    const enum kap_verdict write_verdict = append_lines(o, fd, kap_buf_str(lines), &written, err);
    for (size_t i = 0; i < taken; i++)
        verdicts[i] = ends[i] > written ? write_verdict : KAP_SENT;
    return taken;
}

/* Copies the options to `ret`, with the path rendered for the event. Rejects a rendered template that contains "/..",
 * so that a tag cannot lead out of the intended folder. */
static enum kap_status render_options(const struct options *o, const struct kap_handler_env *env,
                                      const struct kap_event *ev, struct kap_arena *arena, struct options *ret,
                                      struct kap_error *err)
{
    *ret = *o;
    KAP_TRY(kap_event_render("path", o->path, ev, env, arena, &ret->path, err));
    if (ret->path.p != o->path.p && memmem(ret->path.p, ret->path.n, "/..", 3))
        return kap_fail(err, KAP_EINVAL, "log path %.*s leads out of its folder", KAP_STR_ARG(ret->path));
    return KAP_OK;
}

/* Appends one event, unless another cluster member may have taken over the delivery. */
static enum kap_verdict send_event(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    struct options rendered;
    size_t written;
    if (!kap_may_send(env))
        return KAP_RETRY;
    if (render_options(options, env, ev, arena, &rendered, err) != KAP_OK)
        return KAP_GIVE_UP;
    add_line(ev, &line);
    enum kap_verdict verdict = KAP_RETRY;
    const int fd = open_file(&rendered, &verdict, err);
    if (fd < 0)
        return verdict;
    verdict = append_lines(&rendered, fd, kap_buf_str(&line), &written, err);
    close(fd);
    return verdict;
}

/* Appends `n` events and sets a verdict for each. If the path is a template, the events may go to different files, and
 * are written one by one. */
static void send_batch(const void *options, const struct kap_handler_env *env, struct kap_event *const *evs, size_t n,
                       enum kap_verdict *verdicts, struct kap_error *err)
{
    const struct options *o = options;
    const bool is_template = memmem(o->path.p, o->path.n, "{{", 2) != NULL;
    if (!kap_may_send(env)) /* The caller has preset all verdicts to KAP_RETRY. */
        return;
    for (size_t i = 0; is_template && i < n; i++)
        verdicts[i] = send_event(o, env, evs[i], err);
    if (is_template)
        return;
    enum kap_verdict verdict = KAP_RETRY;
    struct kap_buf *lines = get_thread_buffer();
    const int fd = open_file(o, &verdict, err);
    for (size_t i = 0; fd < 0 && i < n; i++)
        verdicts[i] = verdict;
    for (size_t i = 0; fd >= 0 && i < n;)
        i += send_portion(o, fd, evs + i, n - i, lines, verdicts + i, err);
    if (lines->cap > KEPT_BYTES)
        kap_buf_done(lines);
    if (fd >= 0)
        close(fd);
}

static const struct kap_prop props[] = {
    KAP_TEMPLATE(STRING, path, "filePath", "path", "Absolute path of the file; a template."),
    KAP_PROP_AT(INT, struct options, mode, "mode", "mode", "Mode of the file when it is created, 0600 unless set."),
    { .kind = KAP_PROP_END },
};

const struct kap_handler_type kap_handler_log = {
    .kind = "log",
    .method = "log",
    .doc = "Appends each event as a line of JSON to a file.",
    .signature = "(path string)",
    .options_size = sizeof(struct options),
    .init = init_options,
    .args = read_args,
    .props = props,
    .options_shown = "alert.LogHandlerConfig",
    .inline_error_prefix = "failed to create log alert handler",
    .check = check_options,
    .send = send_event,
    .sends_event = true,
    .send_many = send_batch,
    .uses_host = true,
};
