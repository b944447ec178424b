/* Reads BoltDB files (bolt.h) through a memory mapping. A file consists of pages of equal size. Pages 0 and 1 are meta
 * pages, which name the root page. Each bucket is a B+tree, whose pages have a header and an array of elements: a
 * branch element names a child page, and a leaf element gives the offset and lengths of a key and its value. Every
 * offset is checked before it is used. */
#include "server/import/bolt.h"

#include "base/memory/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    MAGIC = (int)0xED0CDAED,
    VERSION = 2,
    /* Size of a page header. Its fields, with their bytes, are: ID 8, flags 2, element count 2, overflow page count
     * 4. */
    PAGE_HEADER_BYTES = 16,
    /* Size of the data of a meta page. Magic, version, page size and flags have 4 bytes each. Root page, sequence, free
     * list, page count, transaction ID and checksum follow with 8 bytes each. */
    META_BYTES = 64,
    /* Size of an element. In a branch: key offset 4, key length 4, child page 8. In a leaf: flags, key offset, key
     * length and value length, 4 each. */
    ELEMENT_BYTES = 16,
    /* Size of the start of a value that is a bucket: root page 8, sequence 8. */
    BUCKET_HEADER_BYTES = 16,
    /* The flags in a page header that give the type of the page. */
    BRANCH = 1,
    LEAF = 2,
    META = 4,
    /* The flag of a leaf element whose value is a bucket. */
    IS_BUCKET = 1,
    /* A deeper tree counts as damaged. */
    MAX_DEPTH = 64,
};

struct kap_bolt {
    /* The contents of the whole file. */
    struct kap_str bytes;
    /* The mapping of the file, or NULL if the bytes belong to the caller. */
    void *mapped;
    /* The open file, which holds a shared lock, or -1. */
    int fd;
    uint32_t page_size;
    /* The root page of the top-level bucket, and the number of pages in the file. */
    uint64_t root, npages;
};

static uint16_t get16(const char *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static uint32_t get32(const char *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static uint64_t get64(const char *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

/* --- the file --- */

static uint64_t fnv1a(const char *p, size_t n)
{
    uint64_t h = UINT64_C(14695981039346656037);
    for (size_t i = 0; i < n; i++)
        h = (h ^ (unsigned char)p[i]) * UINT64_C(1099511628211);
    return h;
}

/* Returns the data of the meta page at the offset `at`, or NULL if there is none or it is damaged. */
static const char *get_meta(struct kap_str bytes, size_t at)
{
    if (at + PAGE_HEADER_BYTES + META_BYTES > bytes.n || !(get16(bytes.p + at + 8) & META))
        return NULL;
    const char *m = bytes.p + at + PAGE_HEADER_BYTES;
    const uint64_t sum = get64(m + 56);
    const uint32_t page_size = get32(m + 8);
    const bool is_valid = get32(m) == (uint32_t)MAGIC && get32(m + 4) == VERSION && (sum == 0 || sum == fnv1a(m, 56)) &&
                          page_size >= 512 && page_size <= 1 << 20 && (page_size & (page_size - 1)) == 0;
    return is_valid ? m : NULL;
}

/* Takes the page size and the root from the newest valid meta page; an interrupted transaction may have damaged the
 * other one. The second meta page is searched at every possible page size, because the first one may be unreadable. */
static enum kap_status read_meta(struct kap_bolt *db, struct kap_error *err)
{
    const char *best = get_meta(db->bytes, 0);
    for (size_t size = 512; size <= 1 << 20; size *= 2) {
        const char *m = get_meta(db->bytes, size);
        if (m && get32(m + 8) == size && (!best || get64(m + 48) > get64(best + 48)))
            best = m;
    }
    if (!best)
        return kap_fail(err, KAP_EINVAL, "is no BoltDB file, or its beginning is damaged");
    db->page_size = get32(best + 8);
    db->root = get64(best + 16);
    db->npages = db->bytes.n / db->page_size;
    return KAP_OK;
}

enum kap_status kap_bolt_open_bytes(struct kap_str bytes, struct kap_bolt **ret, struct kap_error *err)
{
    struct kap_bolt *db = KAP_NEW(struct kap_bolt);
    *db = (struct kap_bolt){ .bytes = bytes, .fd = -1 };
    const enum kap_status st = read_meta(db, err);
    if (st != KAP_OK) {
        kap_free(db);
        return st;
    }
    *ret = db;
    return KAP_OK;
}

/* Takes a shared lock on the file, and maps it. On success, *ret owns `fd`. */
static enum kap_status map_file(int fd, const char *path, struct kap_bolt **ret, struct kap_error *err)
{
    struct stat st;
    if (flock(fd, LOCK_SH | LOCK_NB) != 0)
        return kap_fail(err, KAP_ESTATE, "%s is in use: is another Kapacitor running on it?", path);
    if (fstat(fd, &st) != 0 || st.st_size <= 0)
        return kap_fail(err, KAP_EINVAL, "%s is empty", path);
    void *p = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (p == MAP_FAILED)
        return kap_fail(err, KAP_EIO, "cannot read %s: %s", path, strerror(errno));
    if (kap_bolt_open_bytes(kap_strn(p, (size_t)st.st_size), ret, err) != KAP_OK) {
        munmap(p, (size_t)st.st_size);
        return kap_wrap(err, "%s", path);
    }
    (*ret)->mapped = p;
    (*ret)->fd = fd;
    return KAP_OK;
}

enum kap_status kap_bolt_open(const char *path, struct kap_bolt **ret, struct kap_error *err)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return kap_fail(err, errno == ENOENT ? KAP_ENOTFOUND : KAP_EIO, "cannot open %s: %s", path, strerror(errno));
    const enum kap_status st = map_file(fd, path, ret, err);
    if (st != KAP_OK)
        close(fd);
    return st;
}

void kap_bolt_close(struct kap_bolt *db)
{
    if (db == NULL)
        return;
    if (db->mapped)
        munmap(db->mapped, db->bytes.n);
    if (db->fd >= 0)
        close(db->fd);
    kap_free(db);
}

/* --- walking a bucket --- */

/* The state of one kap_bolt_each(). */
struct walk {
    const struct kap_bolt *db;
    bool (*fn)(void *ctx, const struct kap_bolt_item *item);
    void *ctx;
    /* Numbers of pages visited, and of pages or entries that could not be read. */
    uint64_t pages, damaged;
    /* The callback has returned false. */
    bool is_stopped;
};

/* Gets the page `id` together with its overflow pages. Returns false if the file has no such data page. */
static bool get_page(const struct kap_bolt *db, uint64_t id, struct kap_str *ret)
{
    if (id < 2 || id >= db->npages)
        return false;
    const size_t at = (size_t)id * db->page_size;
    const uint64_t overflow_pages = get32(db->bytes.p + at + 12);
    if (overflow_pages >= db->npages - id)
        return false;
    *ret = kap_strn(db->bytes.p + at, (size_t)(overflow_pages + 1) * db->page_size);
    return true;
}

/* Gets the `n` bytes that begin `pos` bytes after the offset `element`. Returns false if they are not within the
 * page. */
static bool get_slice(struct kap_str page, size_t element, uint32_t pos, uint32_t n, struct kap_str *ret)
{
    const size_t from = element + pos;
    if (from > page.n || n > page.n - from)
        return false;
    *ret = kap_strn(page.p + from, n);
    return true;
}

/* Decodes the leaf element at the offset `at`. Returns false if it is damaged. */
static bool read_leaf_item(const struct kap_bolt *db, struct kap_str page, size_t at, struct kap_bolt_item *ret)
{
    const char *e = page.p + at;
    const uint32_t pos = get32(e + 4), nkey = get32(e + 8), nvalue = get32(e + 12);
    if (!get_slice(page, at, pos, nkey, &ret->key) || !get_slice(page, at + nkey, pos, nvalue, &ret->value))
        return false;
    ret->is_bucket = get32(e) & IS_BUCKET;
    if (!ret->is_bucket)
        return true;
    if (ret->value.n < BUCKET_HEADER_BYTES)
        return false;
    ret->bucket = (struct kap_bolt_bucket){ .db = db, .root = get64(ret->value.p) };
    if (ret->bucket.root == 0)
        ret->bucket.inline_page = kap_strn(ret->value.p + BUCKET_HEADER_BYTES, ret->value.n - BUCKET_HEADER_BYTES);
    return true;
}

static void walk_page(struct walk *w, struct kap_str page, int depth);

/* Walks the subtree at page `id`. The limits on depth and visited pages end any cycle in a damaged file. */
static void walk_subtree(struct walk *w, uint64_t id, int depth)
{
    struct kap_str page;
    if (depth < MAX_DEPTH && w->pages++ < w->db->npages && get_page(w->db, id, &page))
        walk_page(w, page, depth);
    else
        w->damaged++;
}

/* Visits the children of a branch page, or passes the items of a leaf page to the callback. */
static void walk_page(struct walk *w, struct kap_str page, int depth)
{
    const unsigned flags = page.n < PAGE_HEADER_BYTES ? 0 : get16(page.p + 8);
    const size_t n = flags ? get16(page.p + 10) : 0;
    if (!(flags & (BRANCH | LEAF)) || PAGE_HEADER_BYTES + n * ELEMENT_BYTES > page.n) {
        w->damaged++;
        return;
    }
    for (size_t i = 0; i < n && !w->is_stopped; i++) {
        const size_t at = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
        struct kap_bolt_item item = { 0 };
        if (flags & BRANCH)
            walk_subtree(w, get64(page.p + at + 8), depth + 1);
        else if (read_leaf_item(w->db, page, at, &item))
            w->is_stopped = !w->fn(w->ctx, &item);
        else
            w->damaged++;
    }
}

struct kap_bolt_bucket kap_bolt_root(const struct kap_bolt *db)
{
    return (struct kap_bolt_bucket){ .db = db, .root = db->root };
}

enum kap_status kap_bolt_each(const struct kap_bolt_bucket *bucket,
                              bool (*fn)(void *ctx, const struct kap_bolt_item *item), void *ctx, struct kap_error *err)
{
    struct walk w = { .db = bucket->db, .fn = fn, .ctx = ctx };
    if (bucket->root == 0)
        walk_page(&w, bucket->inline_page, 0);
    else
        walk_subtree(&w, bucket->root, 0);
    return w.damaged == 0
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "%llu of its pages or entries are damaged", (unsigned long long)w.damaged);
}

/* A search for a nested bucket by its name. */
struct bucket_search {
    struct kap_str name;
    struct kap_bolt_bucket *ret;
    bool found;
};

/* Stores the item if it is the wanted bucket, and then returns false to end the walk. */
static bool match_bucket(void *ctx, const struct kap_bolt_item *item)
{
    struct bucket_search *f = ctx;
    f->found = item->is_bucket && kap_str_eq(item->key, f->name);
    if (f->found)
        *f->ret = item->bucket;
    return !f->found;
}

enum kap_status kap_bolt_find(const struct kap_bolt_bucket *in, struct kap_str name, struct kap_bolt_bucket *ret,
                              struct kap_error *err)
{
    struct bucket_search f = { .name = name, .ret = ret };
    const enum kap_status st = kap_bolt_each(in, match_bucket, &f, err);
    return f.found        ? KAP_OK
           : st != KAP_OK ? st
                          : kap_fail(err, KAP_ENOTFOUND, "there is no bucket \"%.*s\"", KAP_STR_ARG(name));
}
