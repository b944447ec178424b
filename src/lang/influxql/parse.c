/* The top level of the InfluxQL parser. It splits a text into statements, and accepts it only if it is exactly one
 * SELECT, which select.c parses.
 *
 * influxql.h declares the exported functions. kap_influxql_parse() returns such a query, which kap_influxql_free()
 * frees. kap_influxql_next_statement() only splits the first statement off a text, without validating it. */
#include "lang/influxql/parser.h"

#include "base/memory/mem.h"

/* Consumes the tokens up to the next semicolon without checking them, and returns their text. */
static struct kap_str skip_statement(struct ql_parser *p)
{
    const size_t from = ql_peek(p).pos;
    size_t end = from;
    for (struct ql_lexeme t = ql_peek(p); t.type != QL_EOF && t.type != QL_SEMICOLON; t = ql_peek(p)) {
        end = KAP_MAX(t.end, t.pos + 1);
        p->lexer.pos = end;
    }
    return kap_strn(p->lexer.text.p + from, end - from);
}

bool kap_influxql_next_statement(struct kap_str *text, struct kap_str *ret)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct ql_parser p;
    ql_parser_init(&p, *text, arena, NULL);
    while (ql_accept(&p, QL_SEMICOLON))
        ;
    const size_t from = p.lexer.pos;
    if (ql_peek(&p).type == QL_EOF)
        return false;
    (void)skip_statement(&p);
    *ret = kap_strn(text->p + from, p.lexer.pos - from);
    *text = kap_strn(text->p + p.lexer.pos, text->n - p.lexer.pos);
    return true;
}

/* Returns true if the token is the first keyword of a statement other than SELECT. */
static bool starts_other_statement(const struct ql_lexeme *t)
{
    static const char *const words[] = {
        "ALTER", "CREATE", "DELETE", "DROP", "GRANT", "KILL", "REVOKE", "SET", "SHOW"
    };
    for (size_t i = 0; i < KAP_COUNT(words); i++) {
        if (ql_is_keyword(t, words[i]))
            return true;
    }
    return false;
}

/* Parses all statements, and counts them in `*count`. Sets `*select` to the last SELECT, and `*other` to the text of
 * the last statement of another kind. Returns false on an error. */
static bool parse_statements(struct ql_parser *p, struct ql_select **select, struct kap_str *other, int *count)
{
    for (;; ++*count) {
        bool separated = *count == 0;
        while (ql_accept(p, QL_SEMICOLON))
            separated = true;
        const struct ql_lexeme t = ql_peek(p);
        if (t.type == QL_EOF)
            return true;
        if (!separated)
            return ql_fail_unexpected(p, &t, ";");
        if (starts_other_statement(&t))
            *other = skip_statement(p);
        else if (!ql_accept_keyword(p, "SELECT"))
            return ql_fail_unexpected(p, &t, "SELECT, DELETE, SHOW, CREATE, DROP, GRANT, REVOKE, ALTER, SET, KILL");
        else if (!(*select = ql_parse_select(p)))
            return false;
    }
}

/* Parses the whole text, and fails unless it is exactly one SELECT statement. */
static enum kap_status parse_query(struct ql_parser *p, struct ql_select **ret)
{
    struct kap_str other = { 0 };
    int count = 0;
    if (!parse_statements(p, ret, &other, &count)) {
        (void)kap_wrap(p->err, "failed to parse InfluxQL query");
        return p->status;
    }
    if (count != 1)
        return kap_fail(p->err, KAP_EINVAL, "query must be a single select statement, got %d statements", count);
    if (!*ret)
        return kap_fail(p->err, KAP_EINVAL, "query is not a select statement \"%.*s\"", KAP_STR_ARG(other));
    return KAP_OK;
}

enum kap_status kap_influxql_parse(struct kap_str text, struct kap_influxql **ret, struct kap_error *err)
{
    struct kap_error scratch = { 0 };
    if (text.n > KAP_INFLUXQL_MAX_BYTES)
        return kap_fail(err, KAP_ELIMIT, "query has %zu bytes, more than %d", text.n, KAP_INFLUXQL_MAX_BYTES);
    struct kap_arena *arena = kap_arena_new();
    struct kap_influxql *q = KAP_ARENA_NEW(arena, struct kap_influxql);
    q->arena = arena;
    struct ql_parser p;
    ql_parser_init(&p, kap_arena_str(arena, text), arena, err ? err : &scratch);
    const enum kap_status st = parse_query(&p, &q->select);
    if (st != KAP_OK) {
        kap_arena_free(arena);
        return st;
    }
    q->sources = KAP_ARENA_ARRAY(arena, struct kap_influxql_source, q->select->nsources);
    for (size_t i = 0; i < q->select->nsources; i++)
        q->sources[i] = q->select->sources[i].location;
    *ret = q;
    return KAP_OK;
}

void kap_influxql_free(struct kap_influxql *q)
{
    if (q)
        kap_arena_free(q->arena);
}
