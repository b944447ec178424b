/* Any arguments, one in each line of the input, select either no form or one whose command exists. */
#include "base/memory/mem.h"
#include "client/ctl/ctl.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct kap_syntax_group groups[] = { { "Cluster", kap_ctl_forms }, { 0 } };
    static const struct kap_command *const commands[] = { kap_ctl_commands, NULL };
    static const struct kap_cli cli = { "client", groups, commands };
    KAP_AUTO_FREE char *text = kap_strndup((const char *)data, size);
    char *args[32] = { 0 }, *rest = text;
    size_t n = 0;
    while (rest && n < KAP_COUNT(args))
        args[n++] = strsep(&rest, "\n");
    struct kap_invocation in = kap_invocation_parse(&cli, args, n);
    assert(in.nspelled <= in.nwords && in.nwords <= n);
    assert(!in.form || kap_cli_find_command(&cli, kap_syntax_get_target(in.form)));
    (void)kap_invocation_get_values(&in, in.nwords);
    kap_invocation_done(&in);
    return 0;
}
