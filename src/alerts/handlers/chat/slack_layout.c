/* Reads the fields and buttons of a Slack message from a handler's options, and writes them and the other optional
 * parts into the request (slack_layout.h). Fields and buttons share their code as "items". A parameter `keys` is
 * `field_keys` or `button_keys`, and so also tells which kind an item is. */
#include "alerts/handlers/chat/slack_layout.h"

#include "alerts/notify/spec.h"

/* Indexes into an item's `texts`: a field's title or a button's text, a field's value or a button's URL, and a button's
 * style. */
enum { LABEL, VALUE, STYLE, TEXT_COUNT };

/* Maximum length of each text, in characters. */
enum { PART_CHARS = 2000 };

/* One field or button. */
struct kap_slack_item {
    /* The templates. A field has no style. */
    struct kap_str texts[TEXT_COUNT];
    /* The field is narrow enough to be shown beside another one. */
    bool is_short;
};

/* The JSON keys of an item's `texts`, in the options and in the request. */
static const char *const field_keys[] = { "title", "value", NULL }, *const button_keys[] = { "text", "url", "style",
                                                                                             NULL };

/* Reads and validates the items of a JSON list. `key` is the option's name, for error messages. Modifies `list`: the
 * boolean "short" is removed from each field, so that only strings remain for kap_option_item(). */
static enum kap_status read_items(const char *key, json_t *list, const char *const *keys, struct kap_slack_items *ret,
                                  struct kap_arena *arena, struct kap_error *err)
{
    ret->v = KAP_ARENA_ARRAY(arena, struct kap_slack_item, json_array_size(list) + 1);
    for (ret->n = 0; ret->n < json_array_size(list); ret->n++) {
        struct kap_slack_item *item = &ret->v[ret->n];
        json_t *object = json_array_get(list, ret->n);
        const json_t *is_short = keys == field_keys ? json_object_get(object, "short") : NULL;
        if (is_short && !json_is_boolean(is_short))
            return kap_option_type_error(err, "short", "bool", is_short);
        item->is_short = json_is_true(is_short);
        if (is_short)
            json_object_del(object, "short");
        KAP_TRY(kap_option_item(key, list, ret->n, keys, item->texts, arena, err));
        if (keys == button_keys && (!item->texts[LABEL].n || !item->texts[VALUE].n))
            return kap_fail(err, KAP_EINVAL, "'%s[%zu]' needs text and url", key, ret->n);
        for (size_t k = 0; keys[k]; k++)
            KAP_TRY(kap_event_render_check(keys[k], item->texts[k], err));
    }
    return KAP_OK;
}

enum kap_status kap_slack_layout_read(struct kap_slack_layout *layout, struct kap_arena *arena, const char *key,
                                      const json_t *value, struct kap_error *err)
{
    const bool is_fields = kap_str_is_nocase(kap_str(key), "fields");
    if (!is_fields && !kap_str_is_nocase(kap_str(key), "buttons"))
        return KAP_ENOTFOUND;
    if (!json_is_array(value))
        return json_is_null(value) ? KAP_OK : kap_option_no_list(err, key, value);
    json_auto_t *list = json_deep_copy(value);
    return read_items(key, list, is_fields ? field_keys : button_keys, is_fields ? &layout->fields : &layout->buttons,
                      arena, err);
}

/* Writes a JSON field with the text cut, unless the text is empty. */
static void write_text(const struct kap_rendering *r, const char *key, struct kap_str text)
{
    if (text.n)
        kap_json_member_str(r->j, key, kap_cut(text, PART_CHARS, r->arena));
}

/* Renders and writes one field or button. A button whose URL is empty for this event is omitted. */
static enum kap_status write_item(const struct kap_slack_item *item, const char *const *keys,
                                  const struct kap_rendering *r, const struct kap_markup_escape *escapes)
{
    struct kap_str texts[TEXT_COUNT] = { 0 };
    for (size_t k = 0; keys[k]; k++)
        if (keys == button_keys && k == VALUE)
            KAP_TRY(kap_event_render_url(keys[k], item->texts[k], r->ev, r->env, r->arena, &texts[k], r->err));
        else
            KAP_TRY(
                kap_event_render_markup(keys[k], item->texts[k], r->ev, r->env, escapes, r->arena, &texts[k], r->err));
    if (keys == button_keys && kap_str_trim(texts[VALUE]).n == 0)
        return KAP_OK;
    kap_json_object(r->j);
    write_text(r, keys[LABEL], texts[LABEL]);
    if (keys == field_keys) {
        write_text(r, "value", texts[VALUE]);
        kap_json_member_bool(r->j, "short", item->is_short);
    } else {
        kap_json_member_cstr(r->j, "type", "button");
        kap_json_member_str(r->j, "url", kap_str_trim(texts[VALUE]));
        write_text(r, "style", texts[STYLE]);
    }
    kap_json_object_end(r->j);
    return KAP_OK;
}

static enum kap_status write_items(const char *key, struct kap_slack_items items, const char *const *keys,
                                   const struct kap_rendering *r, const struct kap_markup_escape *escapes)
{
    if (items.n == 0)
        return KAP_OK;
    kap_json_member_array(r->j, key);
    for (size_t i = 0; i < items.n; i++)
        KAP_TRY(write_item(&items.v[i], keys, r, escapes));
    kap_json_array_end(r->j);
    return KAP_OK;
}

enum kap_status kap_slack_layout_write(const struct kap_slack_layout *layout, const struct kap_rendering *r,
                                       const struct kap_markup_escape *escapes)
{
    if (layout->title_link.n)
        kap_json_member_str(r->j, "title_link", layout->title_link);
    write_text(r, "pretext", layout->pretext);
    write_text(r, "footer", layout->footer);
    KAP_TRY(write_items("fields", layout->fields, field_keys, r, escapes));
    return write_items("actions", layout->buttons, button_keys, r, escapes);
}
