/* The page that replaces the console in a server that was built without Node.js. */
#include "api/console/page/console_page.h"

const struct kap_console_page kap_console_page = {
    .start = "",
    .before = "<!doctype html>\n<html lang=\"en\">\n<head><meta charset=\"utf-8\"><meta name=\"viewport\" "
              "content=\"width=device-width\">"
              "<title>Kapacitor</title></head>\n<body>\n<p>This server was built without Node, so its page is missing: "
              "there is "
              "only this list. The API is below /kapacitor/v1.</p>\n",
    .after = "\n</body>\n</html>\n",
    .policy = "default-src 'none'",
};
