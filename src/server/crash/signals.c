/* The signal handlers that record and log a crash (signals.h). To log the stack of another thread,
 * that thread is sent KAP_SIGNAL_STACK, and logs it in its own handler.
 *
 * The handlers allocate no memory and take no lock, because the thread may have crashed in malloc(). */
#include "server/crash/signals.h"

#include "base/compat/libc.h"
#include "base/logging/log_fatal.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/version.h"
#include "server/crash/list.h"
#include "server/crash/symbols.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <unwind.h>

enum {
    /* Maximum number of frames that are logged of a stack. */
    FRAMES_MAX = 48,
    /* The frames of log_thread(), of the signal handler and of the return from it, which are not logged. */
    HANDLER_FRAMES = 3,
    /* Time for the record of a crash to reach the other members. */
    SEND_MS = 500,
    /* Time for a thread to handle a signal. It is long because the first stack has to load the symbols. */
    RESPONSE_MS = 3000,
    /* SIGALRM ends the process after this time if its report does not finish. */
    REPORT_S = 20,
};

static const int fatal_signals[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT };

/* The actions that `fatal_signals` had before. They are restored after the report. */
static struct sigaction former_actions[KAP_COUNT(fatal_signals)];
static const char *program_version;

/* The file for crash records and the names of this server, valid once `is_set` is true. */
static struct {
    char path[PATH_MAX];
    kap_uuid server_id;
    char hostname[256];
    _Atomic bool is_set;
} record_file;
/* The function of kap_crash_set_record_hook(), or NULL. */
static bool (*_Atomic record_hook)(void *ctx);
static void *_Atomic record_hook_ctx;

/* ID of the first thread that crashed, or 0. Only that thread reports. */
static _Atomic pid_t crashed_thread;
/* ID of the thread that last logged its stack on request. */
static _Atomic pid_t logged_thread;
static char hang_cause[128]; /* Describes the hang if the watchdog ends the process, and is empty otherwise. */

/* ---- text ---- */

/* A string of `n` bytes in a fixed buffer. */
struct text {
    size_t n;
    char p[4096];
};

static void add_text(struct text *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends formatted text, and cuts off what does not fit. */
static void add_text(struct text *t, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    const int n = vsnprintf(t->p + t->n, sizeof t->p - t->n, fmt, ap);
    va_end(ap);
    t->n = KAP_MIN(t->n + (size_t)KAP_MAX(n, 0), sizeof t->p - 1);
}

/* Replaces with '?' each character that is not printable ASCII or would need an escape in a JSON string. */
static void sanitize_for_json(char *s)
{
    for (; *s; s++)
        if (*s < ' ' || *s > '~' || *s == '"' || *s == '\\')
            *s = '?';
}

/* Appends the names of what this thread is working on, the innermost first, each enclosed in `quote`. A name that
 * repeats the previous one is left out. */
static void add_work(struct text *t, const char *quote, const char *separator)
{
    char name[KAP_WORK_NAME_BYTES], before[KAP_WORK_NAME_BYTES] = "";
    size_t n = 0;
    for (const struct kap_work *w = kap_activity.work; w && n < KAP_CRASH_WORK_MAX; w = w->outer) {
        kap_work_name(w, name);
        if (strcmp(name, before) != 0)
            add_text(t, "%s%s%s%s", n++ ? separator : "", quote, name, quote);
        memcpy(before, name, sizeof name);
    }
}

/* ---- stacks ---- */

/* The text of a stack, in the form "callee+0x1f < caller+0x2a", and its number of frames. */
struct stack {
    struct text text;
    unsigned frames;
};

/* The callback of _Unwind_Backtrace(). Appends a frame as function and offset, or as an address if it has no name. */
static _Unwind_Reason_Code add_frame(struct _Unwind_Context *frame, void *ctx)
{
    struct stack *s = ctx;
    int is_interrupted = 0;
    uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
    if (++s->frames <= HANDLER_FRAMES || address == 0)
        return _URC_NO_REASON;
    if (!is_interrupted) /* A return address is behind the call, and may already belong to the next function. */
        address--;
    struct kap_function_symbol function;
    if (kap_symbols_find_function(address, &function))
        add_text(&s->text, "%s%s+0x%" PRIxPTR, s->text.n ? " < " : "", function.name, function.offset_bytes);
    else
        add_text(&s->text, "%s0x%" PRIxPTR, s->text.n ? " < " : "", address);
    return s->frames < HANDLER_FRAMES + FRAMES_MAX ? _URC_NO_REASON : _URC_END_OF_STACK;
}

/* Logs the name, work and stack of the calling thread. `cause` is NULL if the thread has not crashed. Must be called
 * directly by a signal handler, because it skips a fixed number of frames to begin below the handler. */
static __attribute__((noinline)) void log_thread(const char *msg, const char *cause)
{
    char thread[17] = "";
    struct text work = { 0 };
    struct stack stack = { 0 };
    (void)prctl(PR_GET_NAME, thread);
    add_work(&work, "", " in ");
    (void)_Unwind_Backtrace(add_frame, &stack);
    const char *const fields[] = { "cause", cause,  "version", program_version, "thread", thread,
                                   "work",  work.p, "stack",   stack.text.p,    NULL };
    kap_log_fatal(msg, cause ? fields : fields + 4);
}

/* The handler of KAP_SIGNAL_STACK. */
static void on_stack_request(int number)
{
    const int saved = errno;
    log_thread("stack of a thread", NULL);
    logged_thread = gettid();
    errno = saved;
}

/* Makes another thread log its stack, and waits up to *timeout_ms for that. A thread that blocks the signal or waits
 * for a disk does not respond. Sets *timeout_ms to a shorter time for the next thread, because only the first has to
 * load the symbols. */
static void request_stack(pid_t thread, int *timeout_ms)
{
    if (thread <= 0 || thread == gettid() || tgkill(getpid(), thread, KAP_SIGNAL_STACK) != 0)
        return;
    int left_ms = *timeout_ms;
    for (; logged_thread != thread && left_ms > 0; left_ms--)
        (void)poll(NULL, 0, 1);
    *timeout_ms = left_ms > 0 ? RESPONSE_MS / 10 : RESPONSE_MS / 50;
}

/* Makes all other threads of the process log their stacks, one after another. */
static void log_all_stacks(void)
{
    _Alignas(struct dirent64) char entries[4096];
    int timeout_ms = RESPONSE_MS;
    const int folder = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return;
    for (ssize_t n; (n = getdents64(folder, entries, sizeof entries)) > 0;) {
        for (ssize_t at = 0; at < n;) {
            const struct dirent64 *e = (const struct dirent64 *)(void *)(entries + at);
            request_stack((pid_t)strtol(e->d_name, NULL, 10), &timeout_ms);
            at += e->d_reclen;
        }
    }
    close(folder);
}

/* ---- crashes ---- */

/* Appends the record of this crash to the file. It names the thread's work only if `is_own_fault` is true. A single
 * write() in append mode keeps the line whole, even if the control loop writes to the file at the same time. */
static void write_record(const char *cause, bool is_own_fault)
{
    struct text line = { 0 };
    add_text(&line,
             "\n{\"member\":\"%s\",\"time\":%" PRId64 ",\"host\":\"%s\",\"version\":\"%s\",\"cause\":\"%s\",\"work\":[",
             record_file.server_id, kap_clock_wall(&kap_clock_system), record_file.hostname, KAP_VERSION, cause);
    if (is_own_fault)
        add_work(&line, "\"", ",");
    add_text(&line, "]}\n");
    const int fd = open(record_file.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || write(fd, line.p, line.n) < 0)
        kap_log_fatal("the crash could not be recorded", (const char *const[]){ "path", record_file.path, NULL });
    if (fd >= 0)
        close(fd);
}

/* Writes the cause of the crash: the hang, the reason given to kap_abort(), or the name of the signal. */
static void describe_cause(struct text *cause, int number, bool is_own_fault)
{
    if (hang_cause[0])
        add_text(cause, "%s", hang_cause);
    else if (kap_abort_reason()[0])
        add_text(cause, "SIGABRT: %s", kap_abort_reason());
    else
        add_text(cause, "SIG%s%s", sigabbrev_np(number), is_own_fault ? "" : " from another process");
    sanitize_for_json(cause->p);
}

static void restore_actions(void)
{
    for (size_t i = 0; i < KAP_COUNT(fatal_signals); i++)
        sigaction(fatal_signals[i], &former_actions[i], NULL);
}

/* The handler of all fatal signals. The first thread that enters it reports the crash. A thread that crashes again
 * during its report ends the process at once. */
static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
    pid_t first = 0;
    if (atomic_compare_exchange_strong(&crashed_thread, &first, gettid())) {
        /* A signal from another process hits an arbitrary thread, so the crash must not be attributed to that thread's
         * work. */
        const bool is_own_fault = info->si_code > 0 || info->si_pid == getpid();
        struct text cause = { 0 };
        alarm(REPORT_S);
        describe_cause(&cause, number, is_own_fault);
        if (record_file.is_set)
            write_record(cause.p, is_own_fault);
        bool (*const fn)(void *ctx) = record_hook;
        const bool is_sent = fn && !kap_on_loop() && fn(record_hook_ctx);
        log_thread("the server has crashed", cause.p);
        if (is_sent)
            (void)poll(NULL, 0, SEND_MS);
    } else if (first != gettid()) {
        for (;;) /* The first thread ends the process after its report. */
            pause();
    }
    restore_actions();
    /* A signal that was sent has to be raised again. A faulting instruction repeats its fault when the handler
     * returns. */
    if (info->si_code <= 0)
        raise(number);
}

void kap_crash_abort_hung_thread(const struct kap_watched_thread *hung)
{
    alarm(2 * REPORT_S);
    log_all_stacks();
    snprintf(hang_cause, sizeof hang_cause, "%s made no progress for %u s", hung->name, hung->stalled_s);
    pthread_kill(hung->thread, SIGABRT);
    (void)poll(NULL, 0, RESPONSE_MS);
    abort();
}

/* ---- setup ---- */

void kap_crash_signals_install(const char *version)
{
    program_version = version;
    kap_thread_signal_stack();
    const struct sigaction fatal = { .sa_sigaction = on_fatal_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK };
    for (size_t i = 0; i < KAP_COUNT(fatal_signals); i++)
        sigaction(fatal_signals[i], &fatal, &former_actions[i]);
    sigaction(KAP_SIGNAL_STACK, &(struct sigaction){ .sa_handler = on_stack_request, .sa_flags = SA_RESTART }, NULL);
}

void kap_crash_set_record_file(const char *path, const char *server_id, struct kap_str hostname)
{
    snprintf(record_file.path, sizeof record_file.path, "%s", path);
    snprintf(record_file.server_id, sizeof record_file.server_id, "%s", server_id);
    snprintf(record_file.hostname, sizeof record_file.hostname, "%.*s", KAP_STR_ARG(hostname));
    sanitize_for_json(record_file.hostname);
    record_file.is_set = true;
}

void kap_crash_set_record_hook(bool (*fn)(void *ctx), void *ctx)
{
    if (fn)
        record_hook_ctx = ctx;
    record_hook = fn;
}
