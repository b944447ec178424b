/* The `exec` handler, which runs a program for each event and passes the event as JSON on its standard input. The
 * program gets a process group of its own, which is killed if it runs too long. The beginning of its output becomes the
 * error message if it fails.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_event(), which may block. Its result is a verdict: sent, retry
 * later, or give up. */
#include "base/time/duration.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"
#include "base/daemon/stopping.h"
#include "base/threads/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define OUTPUT_BYTES 4096 /* How much of the program's output is kept for the error message. */
/* How long a program may run before it is killed. */
#define TIMEOUT_NS (10 * KAP_MINUTE)
/* The longest wait between checks whether the program has exited or the server is stopping. */
#define POLL_INTERVAL_MS 200

extern char **environ;

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str prog;
    struct kap_strings args;
};

static void init_options(void *options)
{
    ((struct options *)options)->prog = KAP_STR("");
}

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct options *o = options;
    KAP_TRY(kap_arg_text(&o->prog, arena, args, nargs, 0, "exec", err));
    return kap_arg_texts(&o->args, arena, args, nargs, 1, "exec", err);
}

/* Starts the program with `in` as its standard input, and `out` as its standard output and error. No signals are
 * blocked in it, and SIGPIPE has its default action. Returns 0 or an errno value. */
static int spawn_program(const struct options *o, int in, int out, pid_t *pid, struct kap_arena *arena)
{
    char **argv = KAP_ARENA_ARRAY(arena, char *, o->args.n + 2);
    argv[0] = kap_arena_strdup(arena, o->prog.p);
    for (size_t i = 0; i < o->args.n; i++)
        argv[i + 1] = kap_arena_strdup(arena, o->args.v[i].p);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, out, STDERR_FILENO);
    posix_spawnattr_t attr;
    posix_spawnattr_init(&attr);
    sigset_t none, pipe_default;
    sigemptyset(&none);
    sigemptyset(&pipe_default);
    sigaddset(&pipe_default, SIGPIPE);
    posix_spawnattr_setsigmask(&attr, &none);
    posix_spawnattr_setsigdefault(&attr, &pipe_default);
    posix_spawnattr_setpgroup(&attr, 0); /* A new process group, so that its children can be killed with it. */
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
    const int rc = posix_spawnp(pid, o->prog.p, &actions, &attr, argv, environ);
    posix_spawnattr_destroy(&attr);
    posix_spawn_file_actions_destroy(&actions);
    return rc;
}

static int64_t mono_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * KAP_S + t.tv_nsec;
}

/* Returns whether the process has exited, without reaping it. */
static bool has_exited(pid_t pid)
{
    siginfo_t how = { 0 };
    return waitid(P_PID, (id_t)pid, &how, WEXITED | WNOHANG | WNOWAIT) < 0 || how.si_pid == pid;
}

/* How the wait for a program ended: it exited, it exceeded TIMEOUT_NS, or the server's shutdown could not wait any
 * longer. */
enum wait_result { EXITED, TIMED_OUT, SERVER_STOPPING };

/* Polls with growing pauses until the process has exited, at most until the monotonic time `until_ns`. */
static enum wait_result await_exit(pid_t pid, int64_t until_ns)
{
    for (int64_t pause_ns = KAP_MS / 20; !has_exited(pid);
         pause_ns = KAP_MIN(2 * pause_ns, POLL_INTERVAL_MS * KAP_MS)) {
        if (mono_ns() >= until_ns)
            return TIMED_OUT;
        if (kap_stop_is_overdue())
            return SERVER_STOPPING;
        kap_sleep(pause_ns);
    }
    return EXITED;
}

/* Writes `input` to the pipe `to` and collects the output from the pipe `from`, until the program has exited. Closes
 * `to` and sets it to -1.
 *
 * The end of the output does not show that the program has exited: it may close its output earlier, and a daemon that
 * it has started keeps the pipe open. A shutdown of the server waits for the program too, because a service manager
 * would kill any that are left behind. */
static enum wait_result communicate(pid_t pid, int *to, int from, struct kap_str input, struct kap_buf *output)
{
    const int64_t until_ns = mono_ns() + TIMEOUT_NS;
    for (;;) {
        if (*to >= 0 && input.n == 0) {
            close(*to);
            *to = -1;
        }
        struct pollfd p[2] = { { .fd = from, .events = POLLIN }, { .fd = *to, .events = POLLOUT } };
        const int64_t left_ns = until_ns - mono_ns();
        if (left_ns <= 0 || kap_stop_is_overdue())
            break;
        const int ready = poll(p, 2, (int)KAP_MIN(left_ns / KAP_MS + 1, POLL_INTERVAL_MS));
        if ((ready < 0 && errno != EINTR) || ((ready == 0 || output->n == OUTPUT_BYTES) && has_exited(pid)))
            break;
        if (p[1].revents) {
            const ssize_t n = write(*to, input.p, input.n);
            if (n >= 0)
                input = kap_strn(input.p + n, input.n - (size_t)n);
            else if (errno != EAGAIN && errno != EINTR)
                input.n = 0; /* The program may choose not to read its input. */
        }
        if (p[0].revents) {
            char chunk[4096];
            const ssize_t n = read(from, chunk, sizeof chunk);
            if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
                break;
            if (n > 0 && output->n < OUTPUT_BYTES)
                kap_buf_addn(output, chunk, KAP_MIN((size_t)n, OUTPUT_BYTES - output->n));
        }
    }
    if (*to >= 0)
        close(*to);
    *to = -1;
    return await_exit(pid, until_ns);
}

/* Calls communicate() with SIGPIPE blocked, and discards that signal if it occurred. Otherwise a program that does not
 * read its input could terminate the server. */
static enum wait_result communicate_without_sigpipe(pid_t pid, int *to, int from, struct kap_str input,
                                                    struct kap_buf *output)
{
    const struct timespec none = { 0 };
    sigset_t pipe_set, before;
    sigemptyset(&pipe_set);
    sigaddset(&pipe_set, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe_set, &before);
    const enum wait_result result = communicate(pid, to, from, input, output);
    while (!sigismember(&before, SIGPIPE) && sigtimedwait(&pipe_set, NULL, &none) > 0)
        continue;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return result;
}

/* Converts the program's wait status to a verdict. For a failure, `err` gets the reason and the beginning of the
 * output. */
static enum kap_verdict evaluate_exit(int status, struct kap_str output, bool in_time, struct kap_error *err)
{
    output = kap_str_trim(output);
    output.n = KAP_MIN(output.n, 512);
    if (!in_time)
        kap_fail(err, KAP_ETIMEOUT, "exec command took too long: %.*s", KAP_STR_ARG(output));
    else if (WIFSIGNALED(status))
        kap_fail(err, KAP_EIO, "exec command failed: signal %d: %.*s", WTERMSIG(status), KAP_STR_ARG(output));
    else if (WEXITSTATUS(status) != 0)
        kap_fail(err, KAP_EIO, "exec command failed: exit status %d: %.*s", WEXITSTATUS(status), KAP_STR_ARG(output));
    else
        return KAP_SENT;
    return KAP_GIVE_UP; /* No retry, because the program's side effects must not happen twice. */
}

/* Runs the program with `input` and waits for it. The delivery is retried only if the program could not be started for
 * a temporary reason, or was killed by the server's shutdown. */
static enum kap_verdict run_program(const struct options *o, struct kap_str input, struct kap_arena *arena,
                                    struct kap_error *err)
{
    int to[2], from[2];
    if (pipe2(to, O_CLOEXEC) < 0) {
        kap_fail(err, KAP_EIO, "exec: pipe: %s", strerror(errno));
        return KAP_RETRY;
    }
    if (pipe2(from, O_CLOEXEC) < 0) {
        kap_fail(err, KAP_EIO, "exec: pipe: %s", strerror(errno));
        close(to[0]);
        close(to[1]);
        return KAP_RETRY;
    }
    pid_t pid;
    const int rc = spawn_program(o, to[0], from[1], &pid, arena);
    close(to[0]);
    close(from[1]);
    if (rc != 0) {
        close(to[1]);
        close(from[0]);
        kap_fail(err, KAP_EIO, "exec: \"%s\": %s", o->prog.p, strerror(rc));
        return rc == ENOENT || rc == EACCES || rc == ENOEXEC ? KAP_GIVE_UP : KAP_RETRY;
    }
    fcntl(to[1], F_SETFL, O_NONBLOCK);
    KAP_AUTO_BUF struct kap_buf output = { 0 };
    const enum wait_result result = communicate_without_sigpipe(pid, &to[1], from[0], input, &output);
    if (result != EXITED)
        kill(-pid, SIGKILL);
    close(from[0]);
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    if (result == SERVER_STOPPING) {
        kap_fail(err, KAP_ETIMEOUT, "exec command was killed, because the server is stopping");
        return KAP_RETRY;
    }
    return evaluate_exit(status, kap_buf_str(&output), result == EXITED, err);
}

/* Runs the program for one event, unless another cluster member may have taken over the delivery. */
static enum kap_verdict send_event(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    if (!kap_may_send(env))
        return KAP_RETRY;
    return run_program(options, kap_event_body(ev, arena), arena, err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct options, prog, NULL, "prog", "Path of the program."),
    { .kind = KAP_PROP_STRINGS,
      .sensitive = true,
      .option = "args",
      .offset = offsetof(struct options, args),
      .doc = "Its arguments." },
    { .kind = KAP_PROP_END },
};

const struct kap_handler_type kap_handler_exec = {
    .kind = "exec",
    .method = "exec",
    .doc = "Runs a program for each event, with the event as JSON on its standard input.",
    .signature = "(prog string, args ...string)",
    .options_size = sizeof(struct options),
    .has_literal_options = true,
    .init = init_options,
    .args = read_args,
    .first_sensitive_arg = 2,
    .props = props,
    .options_shown = "alert.ExecHandlerConfig",
    .send = send_event,
    .sends_event = true,
    .uses_host = true,
};
