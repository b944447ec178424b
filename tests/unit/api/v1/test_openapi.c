/* docs/openapi.yaml against the table of routes, both ways: every route is described and every description has its route,
 * with the same parameters. */
#include "test.h"

#include "alerts/notify/spec.h"
#include "api/v1/api.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "server/routes.h"

#include <jansson.h>
#include <stdio.h>
#include <strings.h>

#define PAGE "docs/openapi.yaml"

static struct kap_httpd *server;
static json_t *page;

/* --- the page --- */

static const char *text_at(const json_t *object, const char *key)
{
    const char *s = json_string_value(json_object_get(object, key));
    return s ? s : "";
}

/* "#/components/parameters/x" */
static json_t *resolve(json_t *v)
{
    const char *ref = json_string_value(json_object_get(v, "$ref"));
    if (ref == NULL)
        return v;
    assert_int_equal(strncmp(ref, "#/", 2), 0);
    json_t *at = page;
    for (const char *p = ref + 2; *p;) {
        const size_t n = strcspn(p, "/");
        KAP_AUTO_FREE char *key = kap_strndup(p, n);
        at = json_object_get(at, key);
        if (at == NULL)
            fail_msg("%s leads nowhere", ref);
        p += n + (p[n] == '/');
    }
    return at;
}

static void check_refs(json_t *v)
{
    const char *key;
    json_t *child;
    size_t i;
    (void)resolve(v);
    json_object_foreach(v, key, child)
    {
        check_refs(child);
    }
    json_array_foreach(v, i, child)
    {
        check_refs(child);
    }
}

/* Adds the names of an operation's parameters in a place ("query", "path"), those of its path among them. */
static void collect(json_t *item, const char *in, json_t *names)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(item, "parameters"), i, v)
    {
        const json_t *p = resolve(v);
        assert_non_null(json_object_get(p, "schema"));
        if (strcmp(text_at(p, "in"), in) == 0)
            json_object_set_new(names, text_at(p, "name"), json_true());
    }
}

static bool is_method(const char *key)
{
    return strcmp(key, "parameters") != 0;
}

static bool method_is(const char *key, const char *method)
{
    return strlen(key) == strlen(method) && strncasecmp(key, method, strlen(key)) == 0;
}

/* --- routes --- */

/* Does the route serve the path described? "/tasks/" serves "/tasks/{task}" and what is below. */
static bool serves(const char *pattern, const char *path)
{
    const size_t n = strlen(pattern);
    return strcmp(pattern, path) == 0 || (n > 1 && pattern[n - 1] == '/' && strncmp(pattern, path, n) == 0);
}

struct search {
    const char *method, *path;
    const struct kap_route *route;
    size_t n; /* length of its pattern */
};

static void look(void *ctx, const struct kap_route *route, const char *pattern)
{
    struct search *s = ctx;
    if (!method_is(s->method, route->method) || !serves(pattern, s->path) || strlen(pattern) < s->n)
        return;
    s->route = route;
    s->n = strlen(pattern);
}

static const struct kap_route *route_of(const char *method, const char *path)
{
    struct search s = { .method = method, .path = path };
    kap_httpd_each_route(server, look, &s);
    return s.route;
}

/* Are these names, with blanks between them, those of the members? */
static void check_names(const struct kap_route *route, const char *pattern, const char *what, const char *names,
                        json_t *described)
{
    size_t named = 0;
    for (const char *p = names; *p; named++) {
        const size_t n = strcspn(p, " ");
        KAP_AUTO_FREE char *name = kap_strndup(p, n);
        if (json_object_get(described, name) == NULL)
            fail_msg("%s %s: %s %s is not described", route->method, pattern, what, name);
        p += n + (p[n] == ' ');
    }
    if (named != json_object_size(described)) {
        KAP_AUTO_FREE char *all = json_dumps(described, JSON_COMPACT);
        fail_msg("%s %s looks at \"%s\", described are %s", route->method, pattern, names, all);
    }
}

static void check_body(const struct kap_route *route, const char *pattern, const json_t *op)
{
    const json_t *content = json_object_get(resolve(json_object_get(op, "requestBody")), "content");
    const json_t *schema = resolve(json_object_get(json_object_get(content, "application/json"), "schema"));
    check_names(route, pattern, "member", route->body, json_object_get(schema, "properties"));
}

static void check_route(void *ctx, const struct kap_route *route, const char *pattern)
{
    const char *path, *method;
    json_t *item, *op, *described = json_object();
    size_t found = 0;
    json_object_foreach(json_object_get(page, "paths"), path, item)
    {
        json_object_foreach(item, method, op)
        {
            if (!is_method(method) || route_of(method, path) != route)
                continue;
            collect(item, "query", described);
            collect(op, "query", described);
            if (route->body)
                check_body(route, pattern, op);
            found++;
        }
    }
    if (found == 0)
        fail_msg("%s %s is not described in docs/openapi.yaml", route->method, pattern);
    if (route->query == NULL || strcmp(route->query, "*") != 0)
        check_names(route, pattern, "parameter", route->query ? route->query : "", described);
    json_decref(described);
}

TEST(every_route_is_described_with_its_parameters)
{
    kap_httpd_each_route(server, check_route, NULL);
}

TEST(every_description_has_its_route)
{
    const char *path, *method;
    json_t *item, *op;
    json_object_foreach(json_object_get(page, "paths"), path, item)
    {
        json_object_foreach(item, method, op)
        {
            if (is_method(method) && route_of(method, path) == NULL)
                fail_msg("%s %s is described, but there is no such route", method, path);
        }
    }
}

/* --- the page by itself --- */

static void check_path_parameters(const char *path, json_t *item)
{
    json_t *names = json_object();
    size_t n = 0;
    collect(item, "path", names);
    for (const char *p = strchr(path, '{'); p; p = strchr(p + 1, '{'), n++) {
        KAP_AUTO_FREE char *name = kap_strndup(p + 1, strcspn(p + 1, "}"));
        if (json_object_get(names, name) == NULL)
            fail_msg("%s: {%s} is not among the parameters", path, name);
    }
    assert_int_equal(json_object_size(names), n);
    json_decref(names);
}

static void check_operation(const char *path, const char *method, const json_t *op, json_t *ids)
{
    const char *status, *id = text_at(op, "operationId");
    json_t *response;
    bool good = false;
    if (*id == '\0' || json_object_get(ids, id))
        fail_msg("%s %s: operationId \"%s\" is missing or not its own", method, path, id);
    json_object_set_new(ids, id, json_true());
    assert_string_not_equal(text_at(op, "summary"), "");
    json_object_foreach(json_object_get(op, "responses"), status, response)
    {
        if (*text_at(resolve(response), "description") == '\0')
            fail_msg("%s %s: the answer %s is not described", method, path, status);
        good |= *status == '2';
    }
    const json_t *open = json_array_get(json_object_get(op, "security"), 0); /* {}: it needs no credentials */
    /* The only purpose of an operation with this mark is to explain that a request is not supported. */
    const bool is_refusal = json_is_true(json_object_get(op, "x-refusal"));
    if (good == is_refusal || (!open && json_object_get(json_object_get(op, "responses"), "401") == NULL))
        fail_msg("%s %s: must have %s answer 2xx and one 401", method, path, is_refusal ? "no" : "an");
    if ((strcmp(method, "put") == 0 || strcmp(method, "patch") == 0) && json_object_get(op, "requestBody") == NULL)
        fail_msg("%s %s: has no requestBody", method, path);
}

TEST(the_page_is_complete_in_itself)
{
    const char *path, *method;
    json_t *item, *op, *ids = json_object();
    check_refs(page);
    json_object_foreach(json_object_get(page, "paths"), path, item)
    {
        check_path_parameters(path, item);
        json_object_foreach(item, method, op)
        {
            if (is_method(method))
                check_operation(path, method, op, ids);
        }
    }
    assert_true(json_object_size(ids) > 60);
    json_decref(ids);
}

static int start(void **cmocka_state)
{
    static const struct kap_api api;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    FILE *f = fopen(PAGE, "re");
    assert_non_null(f);
    char block[65536];
    for (size_t n; (n = fread(block, 1, sizeof block, f)) > 0;)
        kap_buf_addn(&text, block, n);
    fclose(f);
    OK(kap_yaml_read(kap_buf_str(&text), NULL, &page, &err), &err);
    server = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0") });
    kap_api_add_routes(server, &api);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_httpd_free(server);
    json_decref(page);
    return 0;
}

int main(void)
{
    return run_all_tests(start, stop);
}
