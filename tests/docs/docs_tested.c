/* Every handler and input has a row in docs/reference/tested.md that says what it was tested with.
 *
 *     docs_tested DOCS/reference/tested.md */
#include "api/http/httpd.h"
#include "api/v1/resource.h"
#include "api/compat/routes.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "config/config.h"
#include "server/registry.h"
#include "alerts/handlers/handlers.h"

#include <stdio.h>

static struct kap_str page;
static int failures;

/* "| `name` | something |" */
static void want_row(const char *name)
{
    KAP_AUTO_FREE char *begin = kap_asprintf("\n| `%s` |", name);
    const char *at = memmem(page.p, page.n, begin, strlen(begin));
    const char *cell = at ? at + strlen(begin) : "";
    if (*(cell + strspn(cell, " ")) != '|' && *cell)
        return;
    fprintf(stderr, "docs_tested: docs/reference/tested.md does not say what `%s` was tested with\n", name);
    failures++;
}

static void want_sections(const struct kap_section *const *sections)
{
    static const char *const no_inputs[] = { "udf.functions", "swarm" };
    for (; *sections; sections++) {
        bool is_input = true;
        for (size_t i = 0; i < KAP_COUNT(no_inputs); i++)
            is_input = is_input && strcmp((*sections)->name, no_inputs[i]) != 0;
        if (is_input)
            want_row((*sections)->name);
    }
}

static void want_routes(const struct kap_route *routes)
{
    for (; routes->pattern; routes++)
        if (strcmp(routes->method, "POST") == 0)
            want_row(routes->pattern + (routes->pattern[1] == '/'));
}

int main(int argc, char **argv)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    if (argc != 2 || kap_text_read_file(argv[1], 1 << 20, &text, &err) != KAP_OK) {
        fprintf(stderr, "usage: docs_tested DOCS/reference/tested.md\n");
        return 2;
    }
    page = kap_buf_str(&text);
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++)
        want_row((*t)->kind);
    want_sections(kap_daemon_sections);
    want_row("influxdb");
    want_row("udp");
    want_routes(kap_routes_write);
    want_routes(kap_routes_write_influxdb);
    want_routes(kap_routes_write_prometheus);
    want_routes(kap_routes_alertmanager_alerts);
    return failures ? 1 : 0;
}
