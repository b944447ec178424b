/* Each spelling of a command selects its form, wherever the flags stand. */
#include "seeded.h"

#include "base/memory/mem.h"
#include "client/ctl/ctl.h"
#include "client/output/terminal.h"

static const struct kap_syntax_group groups[] = { { "Cluster", kap_ctl_forms }, { 0 } };
static const struct kap_command *const commands[] = { kap_ctl_commands, NULL };
static const struct kap_cli cli = { "client", groups, commands };

static const struct kap_syntax *choose_form(struct kap_random *r)
{
    size_t n = 0;
    while (kap_cli_get_form(&cli, n))
        n++;
    const struct kap_syntax *form = kap_cli_get_form(&cli, kap_random_below(r, n));
    return strchr(form->name, ' ') ? form : choose_form(r);
}

/* The values of these flags look like words of commands. */
static void add_random_flag(struct kap_random *r, struct kap_buf *line)
{
    kap_buf_adds(line, ONE_OF(r, " ", " -json ", " -url list ", " --database member ", " -policy=show "));
}

static void check_spelling(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    const struct kap_syntax *form = choose_form(r);
    const size_t noun_index = kap_random_below(r, 2);
    for (size_t i = 0; i < 2; i++) {
        add_random_flag(r, &line);
        kap_buf_add(&line, kap_syntax_get_word(form->name, i != noun_index));
        if (i == noun_index && kap_random_below(r, 2))
            kap_buf_adds(&line, line.p[line.n - 1] == 'h' ? "es" : "s");
    }
    add_random_flag(r, &line);
    kap_buf_adds(&line, "-- -name");
    char *args[16], *rest = NULL;
    size_t n = 0;
    for (char *arg = strtok_r(line.p, " ", &rest); arg; arg = strtok_r(NULL, " ", &rest))
        args[n++] = arg;
    struct kap_invocation in = kap_invocation_parse(&cli, args, n);
    assert_ptr_equal(in.form, form);
    assert_int_equal(in.nwords, 3);
    assert_string_equal(in.words[in.nspelled], "-name");
    kap_invocation_done(&in);
}

TEST(both_orders_and_the_plural_select_the_form)
{
    for_seeds(1000, check_spelling);
}

static void check_wrapping(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, wrapped = { 0 };
    kap_buf_adds(&text, "Begin");
    for (uint64_t n = kap_random_below(r, 60); n; n--)
        kap_buf_adds(&text, ONE_OF(r, " a", " word,", " /etc/kapacitor/kapacitor.conf"));
    kap_terminal_add_wrapped(&wrapped, text.p, 0);
    for (char *line = wrapped.p, *end; (end = strchr(line, '\n')); line = end + 1) {
        assert_in_range(end - line, 1, KAP_TERMINAL_COLUMNS);
        *end = ' ';
    }
    kap_buf_addc(&text, ' ');
    assert_string_equal(wrapped.p, text.p);
}

TEST(wrapped_text_fits_and_keeps_its_words)
{
    for_seeds(200, check_wrapping);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
