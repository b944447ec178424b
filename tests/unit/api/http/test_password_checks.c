#include "test.h"

#include "api/http/authentication/password_checks.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <semaphore.h>

static sem_t answered;

struct attempt {
    struct kap_password_check guess;
    const char *password;
    enum kap_password_check_result result;
    _Atomic int64_t at_ns; /* set last */
};

static bool check(struct kap_password_check *g)
{
    return strcmp(((struct attempt *)g)->password, "right") == 0;
}

static void done(struct kap_password_check *g, enum kap_password_check_result result)
{
    struct attempt *a = (struct attempt *)g;
    a->result = result;
    a->at_ns = kap_clock_system.mono_ns(NULL);
    sem_post(&answered);
}

static struct attempt attempt(const char *who, const char *password)
{
    return (struct attempt){ .guess = { .client_key = who, .check = check, .done = done }, .password = password };
}

TEST(the_pause_grows_up_to_a_limit)
{
    assert_int_equal(kap_password_check_pause_ns(1), 0);
    for (unsigned n = 3; n < 40; n++)
        assert_true(kap_password_check_pause_ns(n) > 0 &&
                    kap_password_check_pause_ns(n) >= kap_password_check_pause_ns(n - 1));
    assert_int_equal(kap_password_check_pause_ns(1000), 3 * KAP_S);
}

/* Many guess at the same name from the same address, and the right user comes last. */
TEST(the_right_password_gets_in_beside_many_wrong_ones)
{
    enum { GUESSES = 20 };
    static struct attempt wrong[GUESSES];
    struct kap_password_checks *all;
    struct kap_error err;
    sem_init(&answered, 0, 0);
    OK(kap_password_checks_new(2, &all, &err), &err);
    for (size_t i = 0; i < GUESSES; i++) {
        wrong[i] = attempt("127.0.0.1 root", "guess");
        kap_password_checks_add(all, &wrong[i].guess);
    }
    for (int i = 0; i < 4; i++) /* by now there are pauses */
        sem_wait(&answered);
    struct attempt right = attempt("127.0.0.1 root", "right"), elsewhere = attempt("127.0.0.2 root", "right");
    kap_password_checks_add(all, &right.guess);
    kap_password_checks_add(all, &elsewhere.guess);
    while (right.at_ns == 0 || elsewhere.at_ns == 0)
        sem_wait(&answered);
    assert_int_equal(right.result, KAP_PASSWORD_CHECK_RIGHT);
    assert_int_equal(elsewhere.result, KAP_PASSWORD_CHECK_RIGHT);
    kap_password_checks_end(all);
    size_t later = 0;
    for (size_t i = 0; i < GUESSES; i++) {
        while (wrong[i].at_ns == 0)
            sem_wait(&answered);
        assert_int_not_equal(wrong[i].result, KAP_PASSWORD_CHECK_RIGHT);
        later += wrong[i].at_ns > right.at_ns;
    }
    assert_true(later > 0); /* they were not all looked at before him */
    kap_password_checks_free(all);
    sem_destroy(&answered);
}

static struct kap_password_checks *_Atomic guessed_again; /* NULL: no more */

/* The client guesses again before the server has noted anything else. */
static void guess_again(struct kap_password_check *g, enum kap_password_check_result result)
{
    if (guessed_again && result == KAP_PASSWORD_CHECK_WRONG)
        kap_password_checks_add(guessed_again, g);
    else
        sem_post(&answered);
}

TEST(who_guesses_again_at_once_does_not_keep_the_right_user_out)
{
    enum { GUESSES = 20 };
    static struct attempt wrong[GUESSES];
    struct kap_password_checks *all;
    struct kap_error err;
    sem_init(&answered, 0, 0);
    OK(kap_password_checks_new(2, &all, &err), &err);
    guessed_again = all;
    for (size_t i = 0; i < GUESSES; i++) {
        wrong[i] = attempt("127.0.0.1 root", "guess");
        wrong[i].guess.done = guess_again;
        kap_password_checks_add(all, &wrong[i].guess);
    }
    struct attempt right = attempt("127.0.0.1 root", "right");
    kap_password_checks_add(all, &right.guess);
    sem_wait(&answered);
    assert_int_equal(right.result, KAP_PASSWORD_CHECK_RIGHT);
    guessed_again = NULL;
    kap_password_checks_end(all);
    for (size_t i = 0; i < GUESSES; i++)
        sem_wait(&answered);
    kap_password_checks_free(all);
    sem_destroy(&answered);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
