/* Encodes and searches lists of bookmarks, which say how far inputs such as Kafka topics have been read. bookmarks.h
 * has the format. */
#include "inputs/log/bookmarks.h"

#include "base/data/binary.h"

struct bookmark {
    struct kap_str name, value;
};

/* Decodes the next bookmark. Returns false at the end of the list, or if it is damaged. */
static bool read_bookmark(struct kap_reader *in, struct bookmark *ret)
{
    ret->name = kap_get_bytes(in, "name");
    ret->value = kap_get_bytes(in, "value");
    return !in->bad;
}

void kap_bookmark_write(struct kap_buf *out, struct kap_str name, struct kap_str value)
{
    kap_add_str(out, name);
    kap_add_str(out, value);
}

struct kap_str kap_bookmarks_find(struct kap_str list, struct kap_str name)
{
    struct bookmark b;
    for (struct kap_reader in = { .in = list }; read_bookmark(&in, &b);)
        if (kap_str_eq(b.name, name))
            return b.value;
    return KAP_STR("");
}

bool kap_bookmarks_set(struct kap_buf *list, struct kap_str bookmark)
{
    struct bookmark given, other;
    struct kap_buf changed = { 0 };
    if (!read_bookmark(&(struct kap_reader){ .in = bookmark }, &given) ||
        kap_str_eq(kap_bookmarks_find(kap_buf_str(list), given.name), given.value))
        return false;
    kap_bookmark_write(&changed, given.name, given.value);
    for (struct kap_reader in = { .in = kap_buf_str(list) }; read_bookmark(&in, &other);)
        if (!kap_str_eq(other.name, given.name))
            kap_bookmark_write(&changed, other.name, other.value);
    kap_buf_done(list);
    *list = changed;
    return true;
}
