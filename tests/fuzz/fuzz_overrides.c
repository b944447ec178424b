/* Changes of the configuration through the API: lines of "SECTION[/ELEMENT] JSON". Any text costs one error at most; what is
 * in effect can always be shown as JSON, and what is stored gives the same configuration after a restart. */
#include "../unit/temp.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "config/definitions/overrides.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define MAX_LINES 8

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char conf[] = "data_dir = \"/tmp\"\n"
                           "[talk]\nenabled = true\nurl = \"http://secret\"\nauthor_name = \"k\"\n"
                           "[[httppost]]\nendpoint = \"a\"\nurl = \"http://a\"\nheaders = { X = \"1\" }\n"
                           "[[httppost]]\nendpoint = \"b\"\nurl = \"http://b\"\n"
                           "[[slack]]\nenabled = true\nworkspace = \"w\"\nurl = \"http://s\"\n"
                           "[[influxdb]]\nenabled = false\nname = \"default\"\ndefault = true\n";

/* Made once; never freed, so that it is the same for all inputs. */
static struct kap_config *base_config(void)
{
    static struct kap_config *base;
    static const char *const env[] = { NULL };
    if (base)
        return base;
    char path[TEMP_PATH_BYTES];
    const int fd = mkstemp(TEMP_PATH(path, "kap-fuzz-XXXXXX"));
    if (fd < 0 || write(fd, conf, sizeof conf - 1) != sizeof conf - 1)
        abort();
    close(fd);
    kap_log_set_level(KAP_LOG_OFF);
    const struct kap_config_args args = { .path = path, .env = env, .handlers = kap_handler_types };
    struct kap_error err;
    if (kap_config_load(&args, &base, &err) != KAP_OK)
        abort();
    unlink(path);
    return base;
}

static struct kap_overrides *open_overrides(struct kap_definitions *definitions)
{
    struct kap_overrides *o;
    struct kap_error err;
    const struct kap_overrides_options options = { .base = base_config(), .definitions = definitions };
    if (kap_overrides_new(&options, &o, &err) != KAP_OK)
        abort();
    return o;
}

/* All sections as the API shows them. */
static char *show(const struct kap_overrides *o)
{
    const struct kap_config *c = kap_overrides_config(o);
    struct kap_buf out = { 0 };
    const struct kap_section *section;
    for (size_t i = 0; (section = kap_config_overridable_at(c, i)) != NULL; i++) {
        struct kap_str name;
        size_t element;
        for (size_t k = 0; kap_config_element_name(c, section->name, k, &name, &element); k++) {
            KAP_AUTO_BUF struct kap_buf options = { 0 };
            KAP_AUTO_BUF struct kap_buf redacted = { 0 };
            struct kap_json shown, names;
            kap_json_init(&shown, &options, false);
            kap_json_init(&names, &redacted, false);
            if (!kap_config_show(c, section->name, element, &shown, &names))
                abort();
            json_t *json = json_loadb(options.p, options.n, 0, NULL);
            if (!json_is_object(json))
                abort();
            json_decref(json);
            kap_buf_addf(&out, "%s/%.*s %s %s\n", section->name, KAP_STR_ARG(name), options.p, redacted.p);
        }
    }
    return kap_buf_take(&out);
}

static void update(struct kap_overrides *o, struct kap_str line)
{
    const char *blank = memchr(line.p, ' ', line.n);
    if (blank == NULL)
        return;
    const struct kap_str target = kap_strn(line.p, (size_t)(blank - line.p));
    const char *slash = memchr(target.p, '/', target.n);
    const struct kap_str section = slash ? kap_strn(target.p, (size_t)(slash - target.p)) : target;
    const struct kap_str element = slash ? kap_strn(slash + 1, target.n - section.n - 1) : KAP_STR("");
    json_t *json = json_loadb(blank + 1, line.n - target.n - 1, JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY, NULL);
    struct kap_error err = { 0 };
    if ((json_is_object(json) || json_is_null(json)) &&
        kap_overrides_update(o, section, element, slash != NULL, json, KAP_HOST_EXEC, &err) != KAP_OK &&
        err.msg[0] == '\0')
        abort();
    json_decref(json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_definitions *definitions = kap_definitions_memory_new();
    struct kap_overrides *o = open_overrides(definitions);
    const char *p = (const char *)data, *end = p + size;
    for (int i = 0; p < end && i < MAX_LINES; i++) {
        const char *newline = memchr(p, '\n', (size_t)(end - p));
        const char *stop = newline ? newline : end;
        update(o, kap_strn(p, (size_t)(stop - p)));
        p = stop + 1;
    }
    char *before = show(o);
    kap_overrides_free(o);
    o = open_overrides(definitions);
    char *after = show(o);
    if (strcmp(before, after) != 0)
        abort();
    kap_free(before);
    kap_free(after);
    kap_overrides_free(o);
    kap_definitions_memory_free(definitions);
    return 0;
}
