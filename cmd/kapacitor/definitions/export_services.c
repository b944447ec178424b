/* Reads the services for `kapacitor export` from the configuration API. export_services.h describes the functions. */
#include "definitions/export_services.h"

#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "config/config.h"
#include "definitions/apply.h"
#include "server/audit/hide.h"

#include <stdio.h>
#include <unistd.h>

static bool has_name(const json_t *names, const char *name)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (kap_str_is_nocase(kap_json_text(json_array_get(names, i)), name))
            return true;
    return false;
}

/* Returns a copy in which a JSON null replaces each string that the server has hidden in whole or in part, such as a
 * header or a URL with a password. */
static json_t *copy_revealed(json_t *value)
{
    if (json_is_string(value) && strstr(json_string_value(value), KAP_CONFIG_HIDDEN))
        return json_null();
    json_t *copy = json_copy(value);
    for (size_t i = 0; i < json_array_size(copy); i++)
        json_array_set_new(copy, i, copy_revealed(json_array_get(copy, i)));
    for (void *it = json_object_iter(copy); it; it = json_object_iter_next(copy, it))
        json_object_iter_set_new(copy, it, copy_revealed(json_object_iter_value(it)));
    return copy;
}

/* Copies the overridden options of the server's `element` to the service. Of a secret, the server says only whether it
 * is set. */
static void copy_options(struct service *s, const struct kap_section *section, const json_t *element)
{
    for (const struct kap_prop *p = section->props; p->kind != KAP_PROP_END; p++) {
        json_t *value = p->option ? json_object_get(json_object_get(element, "options"), p->option) : NULL;
        if (!value || json_is_null(value) || !has_name(json_object_get(element, "overridden"), p->option))
            continue;
        if (!has_name(json_object_get(element, "redacted"), p->option))
            json_object_set_new(s->options, p->option, copy_revealed(value));
        else if (json_is_true(value) && strcmp(p->option, "basic-auth") == 0)
            json_object_set_new(s->options, p->option, json_pack("{s:n, s:n}", "username", "password"));
        else if (json_is_true(value))
            json_object_set_new(s->options, p->option, json_null());
        if (kap_prop_is_hidden(p))
            json_object_set_new(s->masked, p->option, json_string(KAP_AUDIT_HIDDEN));
    }
}

/* Sets the path of the service's file, and reads the file if it exists. A new file gets the last extension. */
static enum kap_status read_existing_file(struct service *s, const char *dir, struct kap_error *err)
{
    static const char *const extensions[] = { "json", "yml", "yaml" };
    for (size_t i = 0; i < KAP_COUNT(extensions); i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_free(s->path);
        s->path = kap_asprintf("%s/config/%s.%s", dir, s->id, extensions[i]);
        if (access(s->path, F_OK) != 0)
            continue;
        KAP_TRY(kap_program_read_file(s->path, &text, err));
        return kap_yaml_read(kap_buf_str(&text), NULL, &s->in_file, err) == KAP_OK ? KAP_OK
                                                                                   : kap_wrap(err, "%s", s->path);
    }
    return KAP_OK;
}

static enum kap_status add_service(struct services *all, const char *dir, const struct kap_section *section,
                                   const json_t *element, struct kap_error *err)
{
    const json_t *options = json_object_get(element, "options");
    const char *name = section->element_key ? kap_json_get_cstr(options, section->element_key) : "";
    if (strchr(name, '/'))
        return kap_fail(err, KAP_EINVAL, "[[%s]] \"%s\" cannot have a file, because its name has a slash",
                        section->name, name);
    KAP_GROW(all->v, all->cap, all->n + 1);
    struct service *s = &all->v[all->n++];
    *s = (struct service){ kap_asprintf("%s%s%s", section->name, *name ? "@" : "", name), NULL, json_object(),
                           json_object() };
    copy_options(s, section, element);
    return read_existing_file(s, dir, err);
}

/* Adds the element that /config has listed, if it has an override. */
static enum kap_status fetch_element(struct kap_client *c, const char *dir, const char *section_name,
                                     const json_t *listed, struct services *all, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s?overridden",
                                            kap_json_get_cstr(json_object_get(listed, "link"), "href"));
    struct kap_config *config = NULL;
    const struct kap_section *section = NULL;
    json_t *element = NULL;
    enum kap_status st = kap_client_call_json(c, "GET", path, NULL, &element, err);
    if (json_array_size(json_object_get(element, "overridden")))
        st = apply_find_section(section_name, &config, &section, err);
    if (section)
        st = add_service(all, dir, section, element, err);
    kap_config_free(config);
    json_decref(element);
    return st;
}

enum kap_status services_fetch(struct kap_client *c, const char *dir, struct services *all, struct kap_error *err)
{
    json_t *response = NULL, *section;
    const char *name;
    enum kap_status st = kap_client_call_json(c, "GET", "/config", NULL, &response, err);
    json_object_foreach(json_object_get(response, "sections"), name, section)
    {
        const json_t *elements = json_object_get(section, "elements");
        for (size_t i = 0; st == KAP_OK && i < json_array_size(elements); i++)
            st = fetch_element(c, dir, name, json_array_get(elements, i), all, err);
    }
    json_decref(response);
    return st;
}

void services_warn_of_missing(struct kap_client *c, const char *dir)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    struct services all = { 0 };
    struct kap_error ignored;
    (void)services_fetch(c, dir, &all, &ignored);
    for (size_t i = 0; i < all.n; i++)
        if (!all.v[i].in_file)
            kap_buf_addf(&names, "%s%s", names.n ? ", " : "", all.v[i].id);
    if (names.n)
        fprintf(stderr, "warning: add -services to export what was set up in the console or the API: %s\n", names.p);
    services_done(&all);
}

void services_done(struct services *all)
{
    for (size_t i = 0; i < all->n; i++) {
        kap_free(all->v[i].id);
        kap_free(all->v[i].path);
        json_decref(all->v[i].options);
        json_decref(all->v[i].masked);
        json_decref(all->v[i].in_file);
    }
    kap_free(all->v);
    *all = (struct services){ 0 };
}
