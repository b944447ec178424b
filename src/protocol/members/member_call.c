/* The RPC calls that add and remove members (member.h): the operator's commands, the responses to our calls, and the
 * calls of other servers.
 *
 * To add a server, the adder takes these steps:
 * 1. If it has a join token or a shared secret, it sends WHO to learn the server's public key, on which its proof
 *    depends.
 * 2. It sends PREPARE. The server checks that it may be added, and searches for an address that reaches the adder.
 * 3. It tests the address that the server announces, and lists the server in the catalog.
 * 4. It sends ADOPT with the member list and the gossip keys. The server takes over the cluster ID.
 *
 * To remove a member, another one drops its entry and sends it REMOVED. A member that is to remove itself sends REMOVE
 * to the others in turn, until one has done that.
 *
 * The catalog is the replicated store that has the member list. A join token is an admin's permission to add a server
 * (join_token.h), and a proof shows that the caller has the token or secret without revealing it. A hello is the first
 * message on an RPC connection.
 *
 * member.h describes the kap_members_*() functions, which begin an add or remove, and take in calls and responses.
 * member_impl.h describes the members_*() functions, by which the other files send calls and responses, and drop
 * members. */
#include "protocol/members/member_impl.h"

#include "base/network/address.h"
#include "protocol/members/keyring.h"
#include "net/rpc/tls.h"

enum { CALLERS_MAX = 8 /* Limit of concurrent address searches for callers. */ };

/* --- Sending calls --- */

/* Returns true if the caller is another listed member and has its key, rather than just knowing its ID. */
static bool is_authentic_member(const struct kap_members *m, struct kap_str from, struct kap_str key)
{
    const struct kap_member_info *info = kap_members_find(m, from);
    return info && info != &m->list[0].info && members_key_matches(m, info, key);
}

void members_pending_call_free(struct pending_call *a)
{
    kap_free(a->address);
    kap_free(a->fingerprint);
    kap_free(a->join_token);
    kap_free(a);
}

/* Records a call as pending, and sends it. */
static struct pending_call *send_call(struct kap_members *m, const struct call_target *to,
                                      const Kap__Rpc__MemberCall *call, int purpose, const char *member)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_rpc_pack(&b, &call->base);
    struct pending_call *a = KAP_NEW(struct pending_call);
    a->token = ++m->last_token;
    a->operator_token = to->operator_token;
    a->purpose = purpose;
    memcpy(a->member, member, strlen(member));
    memcpy(a->cluster_id, m->cluster_id, sizeof a->cluster_id);
    a->address = kap_strndup(to->address.n ? to->address.p : "", to->address.n);
    a->fingerprint = kap_strndup(to->fingerprint.n ? to->fingerprint.p : "", to->fingerprint.n);
    a->next = m->calls;
    m->calls = a;
    m->io.call(m->io.ctx, kap_str(a->address), to->key, kap_buf_str(&b), a->token);
    return a;
}

/* Returns the proof of our shared secret for the server with `key`, stored in `ret`. The result is empty if there is no
 * secret, or if the key is not known yet, because anybody could use such a proof. */
static struct kap_str prove_secret(const struct kap_members *m, struct kap_str key,
                                   unsigned char ret[KAP_JOIN_PROOF_BYTES])
{
    const struct kap_str secret = members_join_secret(m);
    const struct kap_join_parties join = { kap_str(m->cluster_id), m->self.key, key };
    if (secret.n == 0 || (key.n == 0 && m->self.key.n))
        return KAP_STR("");
    kap_join_prove(secret, &join, ret);
    return kap_strn((const char *)ret, KAP_JOIN_PROOF_BYTES);
}

struct pending_call *members_send_call(struct kap_members *m, const struct call_target *to,
                                       Kap__Rpc__MemberCall__Kind kind, const char *about)
{
    unsigned char proof[KAP_JOIN_PROOF_BYTES];
    const bool is_add = kind == KAP__RPC__MEMBER_CALL__KIND__PREPARE || kind == KAP__RPC__MEMBER_CALL__KIND__ADOPT;
    Kap__Rpc__MemberCall call = KAP__RPC__MEMBER_CALL__INIT;
    Kap__Rpc__MemberInfo caller = members_info_encode(&m->self, 0);
    Kap__Rpc__MemberInfo *items = KAP_ARRAY(Kap__Rpc__MemberInfo, m->n + 1);
    Kap__Rpc__MemberInfo **refs = KAP_ARRAY(Kap__Rpc__MemberInfo *, m->n + 1);
    call.kind = kind;
    call.process = m->process;
    call.cluster_id = kap_pb(kap_str(m->cluster_id));
    call.member_id = kap_pb(kap_str(about));
    call.caller = &caller;
    call.consent = kap_pb(is_add && !to->proof.n ? prove_secret(m, to->key, proof) : to->proof);
    call.definitions = kap_pb(to->outline);
    int purpose = CALL_PREPARE;
    if (kind == KAP__RPC__MEMBER_CALL__KIND__ADOPT) {
        purpose = CALL_ADOPT;
        for (size_t i = 0; i < m->n; i++) {
            items[i] = members_info_encode(&m->list[i].info, m->list[i].added);
            refs[i] = &items[i];
        }
        call.keyring = kap_pb(kap_keyring_blob(m->catalog));
        call.n_members = m->n;
        call.members = refs;
    } else if (kind == KAP__RPC__MEMBER_CALL__KIND__REMOVED) {
        purpose = CALL_REMOVED;
        const struct kap_catalog_entry *tombstone = kap_catalog_get_tombstone(m->catalog, KAP_CATALOG_MEMBER,
                                                                              kap_str(about));
        call.removal_stamp = tombstone ? tombstone->stamp : 0;
    } else if (kind == KAP__RPC__MEMBER_CALL__KIND__REMOVE) {
        purpose = CALL_REMOVE;
    } else if (kind == KAP__RPC__MEMBER_CALL__KIND__WHO) {
        purpose = CALL_SEARCH;
    } else if (kind == KAP__RPC__MEMBER_CALL__KIND__JOIN) {
        purpose = CALL_JOIN;
    }
    struct pending_call *a = send_call(m, to, &call, purpose, about);
    kap_free(items);
    kap_free(refs);
    return a;
}

/* Reports the result of an add or remove to whoever requested it: an operator, a joining server, or nobody if `token`
 * is 0. */
static void finish_command(struct kap_members *m, uint64_t token, enum kap_status status, const char *member,
                           const struct kap_error *err)
{
    if (token & MEMBERS_JOINER_FLAG)
        members_join_on_add_finished(m, token, status, err);
    else if (token)
        m->io.finished(m->io.ctx, token, status, kap_str(member), err);
}

static struct call_target make_target(const struct kap_member_info *info, uint64_t token)
{
    return (struct call_target){ .address = info->rpc_address, .key = info->key, .operator_token = token };
}

/* --- Adding --- */

void kap_members_add(struct kap_members *m, struct kap_str rpc_address, struct kap_str fingerprint, uint64_t token)
{
    kap_members_add_with_token(m, rpc_address, fingerprint, KAP_STR(""), token);
}

/* Continues an add with PREPARE once the server's key is known. The call has the proof of the join token, or else
 * members_send_call() adds that of the shared secret. */
static void prepare_with_token(struct kap_members *m, const struct pending_call *a, struct kap_str key)
{
    unsigned char proof[KAP_JOIN_PROOF_BYTES];
    const struct kap_str proved_key = m->self.key.n ? key : KAP_STR("");
    const struct kap_join_parties join = { kap_str(m->cluster_id), m->self.key, proved_key };
    kap_join_prove(kap_str(a->join_token), &join, proof);
    const struct call_target to = { .address = kap_str(a->address),
                                    .key = proved_key,
                                    .fingerprint = kap_str(a->fingerprint),
                                    .proof = a->join_token[0] ? kap_strn((const char *)proof, sizeof proof)
                                                              : KAP_STR(""),
                                    .operator_token = a->operator_token };
    members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__PREPARE, "");
}

void kap_members_add_with_token(struct kap_members *m, struct kap_str rpc_address, struct kap_str fingerprint,
                                struct kap_str join_token, uint64_t token)
{
    struct kap_error err;
    if (members_check_address(m, rpc_address, &err) != KAP_OK) {
        finish_command(m, token, err.status, "", &err);
        return;
    }
    if (m->n >= KAP_MEMBERS_MAX) {
        finish_command(m, token, kap_fail(&err, KAP_ELIMIT, "a cluster has at most %d members", KAP_MEMBERS_MAX), "",
                       &err);
        return;
    }
    if (fingerprint.n && m->self.key.n == 0) {
        finish_command(m, token,
                       kap_fail(&err, KAP_EINVAL,
                                "there is no fingerprint to demand: this member has no key of its own "
                                "([rpc] tls-ca or plain-text is set)"),
                       "", &err);
        return;
    }
    const struct call_target to = { .address = rpc_address, .fingerprint = fingerprint, .operator_token = token };
    if (join_token.n == 0 && members_join_secret(m).n == 0) {
        members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__PREPARE, "");
        return;
    }
    struct pending_call *a = members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__WHO, "");
    a->purpose = CALL_GET_KEY;
    a->join_token = kap_strndup(join_token.n ? join_token.p : "", join_token.n);
}

bool members_is_adopting(const struct kap_members *m, const char *id)
{
    for (size_t i = 0; i < m->n_adopting; i++)
        if (strcmp(m->adopting[i], id) == 0)
            return true;
    return false;
}

void members_end_adopting(struct kap_members *m, const char *id)
{
    for (size_t i = 0; i < m->n_adopting; i++)
        if (strcmp(m->adopting[i], id) == 0)
            memcpy(m->adopting[i], m->adopting[--m->n_adopting], sizeof m->adopting[i]);
}

/* Checks that the server that responded to PREPARE is not this one, and has the key that the operator's fingerprint and
 * the member list require. */
static enum kap_status check_responder(const struct kap_members *m, const struct pending_call *a,
                                       const struct kap_member_info *info, struct kap_str key, struct kap_error *err)
{
    char shown[KAP_FINGERPRINT_BYTES], wanted[KAP_FINGERPRINT_BYTES];
    const struct kap_member_info *known = kap_members_find(m, kap_str(info->id));
    if (kap_str_is(kap_str(info->id), m->self.id))
        return kap_fail(err, KAP_EINVAL, "%s is this member itself", a->address);
    kap_key_fingerprint(key, shown);
    if (a->fingerprint[0] && !kap_key_has_fingerprint(key, kap_str(a->fingerprint)))
        return kap_fail(err, KAP_ESTATE, "refused: the key at %s has the fingerprint %s, not %s", a->address, shown,
                        a->fingerprint);
    if (known && !members_key_matches(m, known, key))
        return kap_fail(err, KAP_ESTATE,
                        "refused: member %s is known here under the key %s, and %s answers with %s; if its key was "
                        "made anew, remove the member first",
                        info->id, kap_key_fingerprint(known->key, wanted), a->address, shown);
    return KAP_OK;
}

/* Lists the server with the key that responded, and sends it ADOPT. The call goes to the address that the operator
 * gave, which is known to work. */
static void list_and_adopt(struct kap_members *m, const struct pending_call *a, const struct kap_member_info *info)
{
    const struct kap_member_info *known = kap_members_find(m, kap_str(info->id));
    if (m->manages_keyring && kap_keyring_blob(m->catalog).n == 0)
        kap_keyring_rotate(m->catalog, true, m->random);
    if (!known) {
        members_put(m, info, members_next_added_seq(m, kap_str(info->id)));
        members_drop_predecessors(m, info);
    } else if (!members_info_equal(known, info)) {
        members_put(m, info, members_get_added_seq(m, kap_str(info->id)));
    }
    members_join_note_added(m);
    if (!members_is_adopting(m, info->id) && m->n_adopting < KAP_MEMBERS_MAX)
        memcpy(m->adopting[m->n_adopting++], info->id, sizeof info->id);
    const struct call_target to = { .address = kap_str(a->address),
                                    .key = info->key,
                                    .operator_token = a->operator_token };
    members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__ADOPT, info->id);
}

/* Continues an add after the test of the server's announced address. If that does not work, the address that the
 * operator gave is listed. */
static void on_new_member_found(struct kap_members *m, struct address_search *r, const char *address)
{
    members_use_address(&r->info, kap_str(address ? address : r->prepare_call->address));
    list_and_adopt(m, r->prepare_call, &r->info);
}

/* Updates our own entry with an RPC address at which another server has reached us. An empty address is ignored. */
static void update_own_address(struct kap_members *m, struct kap_str address)
{
    struct kap_member_info self;
    if (address.n == 0)
        return;
    members_info_copy(&self, &m->self);
    members_use_address(&self, address);
    if (!members_info_equal(&self, &m->self))
        members_put(m, &self, KAP_MAX(members_get_added_seq(m, kap_str(self.id)), (uint64_t)1));
    members_info_done(&self);
}

/* Continues an add after the server has accepted PREPARE, by testing the address that it announces. Takes ownership of
 * `a`. */
static void on_prepared(struct kap_members *m, struct pending_call *a, const struct kap_member_info *info,
                        struct kap_str key)
{
    struct kap_error err;
    const enum kap_status status = check_responder(m, a, info, key, &err);
    if (status != KAP_OK) {
        finish_command(m, a->operator_token, status, "", &err);
        members_pending_call_free(a);
        return;
    }
    struct kap_member_info whom = *info;
    whom.key = m->self.key.n ? key : KAP_STR("");
    struct address_search *r = members_search_new(m, &whom, on_new_member_found);
    r->prepare_call = a;
    if (!kap_str_is(info->rpc_address, a->address))
        members_search_add(r, info->rpc_address, KAP_STR(""));
    members_search_start(m, r);
}

void kap_members_set_own_ip(struct kap_members *m, struct kap_str ip)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, KAP_HOST_FORMAT ":%.*s", KAP_HOST_ARG(ip),
                 KAP_STR_ARG(kap_address_split(m->self.rpc_address).port));
    if (!(m->self.fixed & KAP_FIXED_RPC))
        update_own_address(m, kap_buf_str(&b));
}

/* --- Removing --- */

void members_rotate_gossip_keys(struct kap_members *m)
{
    if (m->manages_keyring)
        kap_keyring_rotate(m->catalog, m->n == 1, m->random);
}

/* Removes another member from the list, and sends it REMOVED. */
static void remove_listed(struct kap_members *m, const struct kap_member_info *listed, uint64_t token)
{
    struct kap_member_info info;
    members_info_copy(&info, listed);
    members_end_adopting(m, info.id);
    (void)kap_catalog_drop(m->catalog, KAP_CATALOG_MEMBER, kap_str(info.id), 0, NULL);
    members_rotate_gossip_keys(m);
    const struct call_target to = make_target(&info, token);
    members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__REMOVED, info.id);
    members_info_done(&info);
}

/* Asks the first member from the index `first` on that may be running to remove this one. The others must learn of the
 * removal, so one of them carries it out. Returns false if there is no such member. */
static bool ask_for_own_removal(struct kap_members *m, size_t first, uint64_t token)
{
    for (size_t i = first; i < m->n; i++) {
        const struct kap_member_info *other = &m->list[i].info;
        if (m->io.is_gone && m->io.is_gone(m->io.ctx, other->id))
            continue;
        const struct call_target to = make_target(other, token);
        members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__REMOVE, m->self.id);
        return true;
    }
    return false;
}

/* Ends the removal of this member, or asks the next member if the call `a` has failed. A member that has just died or
 * hangs is not known to be gone yet. */
static void on_own_removal_response(struct kap_members *m, const struct pending_call *a, enum kap_status status,
                                    const struct kap_error *err)
{
    /* The report of the removal may have arrived, although the response has not. */
    if (status == KAP_OK || strcmp(a->cluster_id, m->cluster_id) != 0) {
        finish_command(m, a->operator_token, KAP_OK, a->member, NULL);
        return;
    }
    size_t asked = 1;
    while (asked < m->n && !kap_str_is(m->list[asked].info.rpc_address, a->address))
        asked++;
    if (ask_for_own_removal(m, asked + 1, a->operator_token))
        return;
    struct kap_error why;
    kap_fail(&why, status, "no other member has removed this one; the last that was asked is %s: %s", a->address,
             err->msg);
    finish_command(m, a->operator_token, status, a->member, &why);
}

void kap_members_remove(struct kap_members *m, struct kap_str id, uint64_t token)
{
    struct kap_error err;
    const struct kap_member_info *info = kap_members_find(m, id);
    if (members_was_replaced(m, id)) {
        KAP_AUTO_FREE char *replaced = kap_strndup(id.p, id.n);
        (void)kap_catalog_drop(m->catalog, KAP_CATALOG_MEMBER, id, 0, NULL);
        finish_command(m, token, KAP_OK, replaced, NULL);
        return;
    }
    if (!info) {
        finish_command(m, token,
                       kap_fail(&err, KAP_ENOTFOUND, "no member has the ID '%.*s'; 'member list' shows the members",
                                KAP_STR_ARG(id)),
                       "", &err);
        return;
    }
    if (m->n == 1) {
        finish_command(m, token,
                       kap_fail(&err, KAP_ESTATE, "this member is alone; there is no cluster to remove it from"), "",
                       &err);
        return;
    }
    if (info != &m->list[0].info)
        remove_listed(m, info, token);
    else if (!ask_for_own_removal(m, 1, token))
        finish_command(m, token,
                       kap_fail(&err, KAP_EIO,
                                "this member reaches no other member, and one of them must remove it: run the command "
                                "there, or remove the others here if they are gone for good"),
                       "", &err);
}

/* Turns this member into a cluster of one with a new cluster ID, after the member `by` has reported its removal. */
static void become_alone(struct kap_members *m, struct kap_str by)
{
    kap_uuid fresh;
    if (m->random)
        kap_uuid_random(m->random, fresh);
    else
        kap_uuid_new(fresh);
    KAP_AUTO_FREE char *remover = kap_strndup(by.n ? by.p : "", by.n);
    KAP_AUTO_FREE char *former = kap_strdup(m->cluster_id);
    memcpy(m->cluster_id, fresh, sizeof fresh);
    m->io.set_cluster_id(m->io.ctx, kap_str(fresh));
    kap_catalog_detach(m->catalog, kap_str(former));
    m->n_adopting = 0;
    members_put(m, &m->self, 1);
    members_load(m);
    m->io.removed(m->io.ctx, kap_str(remover));
    m->io.list_changed(m->io.ctx);
}

/* --- Responses to our calls --- */

/* Returns the status in a response, and copies the text of a refusal to `err`. */
static enum kap_status read_response_status(const Kap__Rpc__MemberAnswer *response, const struct pending_call *a,
                                            struct kap_error *err)
{
    if (response->status == KAP_OK)
        return KAP_OK;
    const enum kap_status status = response->status <= KAP_EINTERNAL ? (enum kap_status)response->status
                                                                     : KAP_EINTERNAL;
    if (response->text.len == 0 || response->text.data[0] == '\0')
        return kap_fail(err, status, "%s refused and did not say why", a->address);
    return kap_fail(err, status, "%.*s", (int)response->text.len, (const char *)response->text.data);
}

/* Returns true if the server refuses to join us because it has added us meanwhile. That happens if operators add two
 * servers to each other at the same time. */
static bool has_added_us(const struct kap_members *m, const struct pending_call *a, enum kap_status status,
                         const char *id)
{
    return status == KAP_ESTATE && strcmp(a->cluster_id, m->cluster_id) != 0 && kap_members_find(m, kap_str(id));
}

/* Takes a server off the list that has refused ADOPT, because it joined another cluster after it had accepted
 * PREPARE. */
static void drop_refusing(struct kap_members *m, const struct pending_call *a, const struct kap_error *err)
{
    members_warn(m, kap_str(a->member), "the member at %s is removed from the list, because it refused to join: %s",
                 a->address, err->msg);
    members_end_adopting(m, a->member);
    (void)kap_catalog_drop(m->catalog, KAP_CATALOG_MEMBER, kap_str(a->member), 0, NULL);
}

/* Takes the next step after the response to a call, or after its failure. `info` is the responder's entry, or NULL.
 * Takes ownership of `a`. */
static void dispatch_response(struct kap_members *m, struct pending_call *a, enum kap_status status, struct kap_str key,
                              const struct kap_member_info *info, const struct kap_error *err)
{
    const char *id = a->purpose == CALL_PREPARE && info ? info->id : a->member;
    if ((a->purpose == CALL_PREPARE || a->purpose == CALL_ADOPT) && has_added_us(m, a, status, id)) {
        finish_command(m, a->operator_token, KAP_OK, id, NULL);
        members_pending_call_free(a);
        return;
    }
    switch (a->purpose) {
    case CALL_PREPARE:
        if (status == KAP_OK && info) {
            on_prepared(m, a, info, key);
            return;
        }
        finish_command(m, a->operator_token, status, "", err);
        break;
    case CALL_ADOPT:
        if (status == KAP_OK)
            members_end_adopting(m, a->member);
        else if (status == KAP_ESTATE)
            drop_refusing(m, a, err);
        finish_command(m, a->operator_token, status, a->member, err);
        break;
    case CALL_REMOVED:
        /* The member is removed whether it got the call or not. If not, it learns of its removal when it returns. */
        finish_command(m, a->operator_token, KAP_OK, a->member, err);
        break;
    case CALL_REMOVE: on_own_removal_response(m, a, status, err); break;
    case CALL_GET_KEY:
        if (status == KAP_OK)
            prepare_with_token(m, a, key);
        else
            finish_command(m, a->operator_token, status, "", err);
        break;
    case CALL_SEARCH: members_search_on_response(m, a, info, key, err); break;
    case CALL_QUERY_SEED: break;
    case CALL_JOIN: members_join_on_response(m, a, status, err); break;
    }
    members_pending_call_free(a);
}

/* Extends `err` for the operator, after a call got no response. */
static enum kap_status explain_no_response(const struct kap_members *m, const struct pending_call *a,
                                           enum kap_status status, struct kap_error *err)
{
    const struct kap_error why = *err;
    if (a->purpose == CALL_ADOPT)
        return kap_fail(err, status,
                        "the member at %s is listed but did not answer in time (%s); it joins as soon as "
                        "it can be reached",
                        a->address, why.msg);
    if (a->purpose == CALL_PREPARE || a->purpose == CALL_GET_KEY)
        return members_explain_no_response(m, a->address, status, err);
    return status;
}

void kap_members_handle_response(struct kap_members *m, uint64_t token, enum kap_status status, struct kap_str key,
                                 struct kap_str bytes, const struct kap_error *err)
{
    struct pending_call **at = &m->calls;
    while (*at && (*at)->token != token)
        at = &(*at)->next;
    struct pending_call *a = *at;
    if (!a)
        return;
    *at = a->next;
    struct kap_error local = { .status = status };
    struct kap_member_info info;
    bool has_info = false;
    Kap__Rpc__MemberAnswer *response = NULL;
    if (status == KAP_OK) {
        response = kap__rpc__member_answer__unpack(NULL, bytes.n, (const uint8_t *)bytes.p);
        status = response ? read_response_status(response, a, &local)
                          : kap_fail(&local, KAP_EIO, "%s did not answer as a member does", a->address);
        has_info = response && members_info_decode(response->member, &info);
        if (status == KAP_OK && a->purpose == CALL_PREPARE && !has_info)
            status = kap_fail(&local, KAP_EIO, "%s did not say who it is", a->address);
        if (status == KAP_OK && a->purpose == CALL_PREPARE)
            update_own_address(m, kap_pb_str(response->reached));
    } else {
        kap_fail(&local, status, "%s", err ? err->msg : "no response");
        explain_no_response(m, a, status, &local);
    }
    if (a->purpose == CALL_QUERY_SEED)
        members_join_on_seed_response(m, a, has_info ? response : NULL, key, &local);
    dispatch_response(m, a, status, key, has_info ? &info : NULL, status == KAP_OK ? NULL : &local);
    if (response)
        kap__rpc__member_answer__free_unpacked(response, NULL);
}

/* --- Calls of other servers --- */

/* Sends a response with our own entry. `reached` is the address at which we have reached the caller, or "".
 * `description` is only set in the response to WHO. */
static void reply_with(struct kap_members *m, uint64_t call, enum kap_status status, const struct kap_error *err,
                       const char *reached, Kap__Rpc__Standing *description)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    Kap__Rpc__MemberAnswer response = KAP__RPC__MEMBER_ANSWER__INIT;
    Kap__Rpc__MemberInfo self = members_info_encode(&m->self, 0);
    response.status = (uint32_t)status;
    if (status != KAP_OK)
        response.text = kap_pb(kap_str(err->msg));
    response.member = &self;
    response.process = m->is_renewing_identity ? 0 : m->process;
    response.reached = kap_pb(kap_str(reached));
    response.standing = description;
    kap_rpc_pack(&b, &response.base);
    m->io.reply(m->io.ctx, call, kap_buf_str(&b));
}

void members_reply(struct kap_members *m, uint64_t call, enum kap_status status, const struct kap_error *err)
{
    reply_with(m, call, status, err, "", NULL);
}

static void handle_who(struct kap_members *m, struct kap_str caller, uint64_t call)
{
    Kap__Rpc__Standing description;
    members_join_describe_self(m, caller, &description);
    reply_with(m, call, KAP_OK, NULL, "", &description);
}

static bool is_our_cluster(const struct kap_members *m, const Kap__Rpc__MemberCall *call)
{
    return kap_str_is(kap_pb_str(call->cluster_id), m->cluster_id);
}

/* Returns true if we are adding the caller while it adds us, because an operator has run the command on each side. */
static bool is_mutual_add(const struct kap_members *m, struct kap_str from, struct kap_str key)
{
    return m->n == 2 && is_authentic_member(m, from, key) && !members_has_joined(m, from);
}

/* Checks that the caller has the join token or shared secret that this server requires of an adder, if any. */
static enum kap_status check_permission(const struct kap_members *m, const Kap__Rpc__MemberCall *call,
                                        struct kap_str from, struct kap_str key, uint64_t call_id,
                                        struct kap_error *err)
{
    const struct kap_join_parties join = { kap_pb_str(call->cluster_id), m->self.key.n ? key : KAP_STR(""),
                                           m->self.key };
    const bool has_secret = members_join_secret(m).n > 0;
    if (members_join_permits_add(m, from, &join, kap_pb_str(call->consent)) ||
        (m->io.permits_add ? m->io.permits_add(m->io.ctx, &join, kap_pb_str(call->consent), call_id) : !has_secret))
        return KAP_OK;
    if (has_secret)
        return kap_fail(err, KAP_ESTATE,
                        "member %s (%.*s) has a [cluster] shared-secret: set the same one on the member that adds it, "
                        "or add it with a join token ('kapacitor member token' makes one there)",
                        m->self.id, KAP_STR_ARG(m->self.rpc_address));
    return kap_fail(err, KAP_ESTATE,
                    "member %s (%.*s) %s must consent: 'kapacitor member token' makes a join token there, "
                    "and the same 'kapacitor member add' with '-token-file FILE' before the address adds it with that; "
                    "a token is good once and for an hour",
                    m->self.id, KAP_STR_ARG(m->self.rpc_address),
                    members_has_admin(m) ? "has an admin, who"
                                         : "has definitions or has been running for an hour, so its owner");
}

/* Checks that the caller may add this server. One that is alone requires permission, and one that is in a cluster
 * refuses other clusters. */
static enum kap_status check_add(const struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                                 struct kap_str key, uint64_t call_id, struct kap_error *err)
{
    if (!kap_uuid_valid(kap_pb_str(call->cluster_id)))
        return kap_fail(err, KAP_EINVAL, "the cluster ID is not a UUID");
    if (m->n == 1) /* A caller that claims our own cluster ID needs permission too. */
        return check_permission(m, call, from, key, call_id, err);
    if (is_our_cluster(m, call) || is_mutual_add(m, from, key))
        return KAP_OK;
    return kap_fail(
        err, KAP_ESTATE,
        "member %s (%.*s) belongs to cluster %s with %zu other member%s: to join that cluster, add this member "
        "there ('kapacitor member add %.*s'); to take it out of there, remove it there first with "
        "'kapacitor member remove %s', then add it here",
        m->self.id, KAP_STR_ARG(m->self.rpc_address), m->cluster_id, m->n - 1, m->n == 2 ? "" : "s",
        KAP_STR_ARG(call->caller ? kap_pb_str(call->caller->rpc_address) : KAP_STR("ADDRESS")), m->self.id);
}

/* Responds to PREPARE with the address at which we have reached the caller, or refuses it if there is none. */
static void on_caller_found(struct kap_members *m, struct address_search *r, const char *address)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_error err;
    if (address) {
        reply_with(m, r->call, KAP_OK, NULL, address, NULL);
        return;
    }
    for (size_t i = 0; i < r->n; i++)
        kap_buf_addf(&b, "%s%s (%s)", i ? ", " : "", r->candidates[i].address, r->candidates[i].why);
    members_reply(
        m, r->call,
        kap_fail(
            &err, KAP_ESTATE,
            "member %s cannot reach this one, tried %s: let it connect to the RPC port here, and set hostname in the "
            "configuration here to a name or address that others reach this machine by",
            m->self.id, b.p ? b.p : "nothing"),
        &err);
}

/* Searches for an address that reaches the caller of PREPARE, and then responds. An adder that is unreachable from here
 * is refused, because connections and gossip go both ways. */
static void find_caller(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                        struct kap_str key, uint64_t call_id)
{
    struct kap_member_info caller;
    const bool known = m->n == 1 || is_authentic_member(m, from, key);
    if (!members_info_decode(call->caller, &caller) || !kap_str_is(from, caller.id) || !known ||
        kap_str_is(from, m->self.id)) {
        members_reply(m, call_id, KAP_OK, NULL);
        return;
    }
    struct kap_error err;
    size_t nsearches = 0;
    for (const struct address_search *r = m->searches; r; r = r->next)
        nsearches++;
    if (nsearches >= CALLERS_MAX) { /* The limit keeps strangers from making us call any address at any rate. */
        members_reply(m, call_id, kap_fail(&err, KAP_ELIMIT, "too many ask to add member %s", m->self.id), &err);
        return;
    }
    const struct kap_str port = kap_address_split(caller.rpc_address).port;
    caller.key = key;
    struct address_search *r = members_search_new(m, &caller, on_caller_found);
    r->call = call_id;
    members_search_add(r, caller.rpc_address, KAP_STR(""));
    members_search_add(r, members_join_find_address(m, from), KAP_STR(""));
    if (!(caller.fixed & KAP_FIXED_RPC))
        members_search_add(r, caller.machine, port);
    if (m->io.get_caller_ip)
        members_search_add(r, m->io.get_caller_ip(m->io.ctx, call_id), port);
    members_search_start(m, r);
}

/* Puts the member list of an ADOPT call into our catalog. */
static void seed_members(struct kap_members *m, const Kap__Rpc__MemberCall *call)
{
    for (size_t i = 0; i < call->n_members; i++) {
        struct kap_member_info info;
        if (!members_info_decode(call->members[i], &info))
            continue;
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_rpc_pack(&b, &call->members[i]->base);
        kap_catalog_seed(m->catalog, KAP_CATALOG_MEMBER, kap_str(info.id), kap_buf_str(&b));
    }
}

/* Recognizes the definitions that this server has restored from a backup of the cluster that adds it. */
static void inherit_restored(struct kap_members *m, const Kap__Rpc__MemberCall *call)
{
    for (size_t i = 0; i < call->n_members; i++) {
        struct kap_member_info info;
        if (members_info_decode(call->members[i], &info))
            kap_catalog_inherit_restored(m->catalog, kap_str(info.id), kap_str(m->cluster_id));
    }
}

/* Returns true if the list in an ADOPT call has the caller with the key of its connection. The keys of the other
 * members are taken on its word. */
static bool is_caller_listed(const struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                             struct kap_str key)
{
    for (size_t i = 0; i < call->n_members; i++) {
        struct kap_member_info info;
        if (members_info_decode(call->members[i], &info) && kap_str_is(from, info.id))
            return members_key_matches(m, &info, key);
    }
    return false;
}

/* Handles ADOPT: this server takes over the caller's cluster ID, member list and gossip keys. */
static enum kap_status handle_adopt(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                                    struct kap_str key, uint64_t call_id, struct kap_error *err)
{
    char shown[KAP_FINGERPRINT_BYTES];
    KAP_TRY(check_add(m, call, from, key, call_id, err));
    if (is_our_cluster(m, call) && m->n > 1)
        return KAP_OK; /* The call is a repetition. */
    if (is_mutual_add(m, from, key) && strcmp(m->self.id, m->list[1].info.id) < 0)
        /* In a mutual add, the server with the lower ID keeps its cluster ID, and the other adopts it. */
        return KAP_OK;
    if (!is_caller_listed(m, call, from, key))
        return kap_fail(err, KAP_EINVAL, "the adder does not list itself under the key that it called with");
    memcpy(m->cluster_id, call->cluster_id.data, KAP_UUID_LEN);
    m->io.set_cluster_id(m->io.ctx, kap_str(m->cluster_id));
    m->n_adopting = 0;
    members_join_note_added(m);
    inherit_restored(m, call);
    kap_catalog_rebase(m->catalog, kap_str(m->cluster_id));
    if (members_join_is_requesting(m))
        kap_catalog_prefer_own(m->catalog);
    seed_members(m, call);
    if (call->keyring.len)
        kap_catalog_seed(m->catalog, KAP_CATALOG_KEYRING, KAP_STR(KAP_KEYRING_ID), kap_pb_str(call->keyring));
    members_load(m);
    /* Writing our own entry shows that we have joined, so that no member repeats ADOPT. */
    members_put(m, &m->self, m->list[0].added);
    members_warn(m, from,
                 "this member was added to a cluster; the key of the member that added it has the fingerprint %s",
                 key.n ? kap_key_fingerprint(key, shown) : "(none)");
    m->io.list_changed(m->io.ctx);
    return KAP_OK;
}

/* Handles REMOVED, by which another member reports that it has removed this one. */
static enum kap_status handle_removed(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                                      struct kap_str key, struct kap_error *err)
{
    if (!is_our_cluster(m, call) || !kap_str_is(kap_pb_str(call->member_id), m->self.id))
        return KAP_OK; /* We have left that cluster already, or the call is not about us. */
    if (m->n > 1 && !is_authentic_member(m, from, key))
        return kap_fail(err, KAP_ESTATE, "only a member of the cluster can remove a member");
    if (call->removal_stamp && call->removal_stamp < m->list[0].added)
        return KAP_OK; /* The caller has missed that we were added again. */
    if (m->n > 1)
        become_alone(m, from);
    return KAP_OK;
}

/* Handles REMOVE, by which another member asks us to remove it. */
static enum kap_status handle_remove(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                                     struct kap_str key, struct kap_error *err)
{
    const struct kap_member_info *info = kap_members_find(m, kap_pb_str(call->member_id));
    if (!is_authentic_member(m, from, key))
        return kap_fail(err, KAP_ESTATE, "only a member of the cluster can remove a member");
    if (!is_our_cluster(m, call) || !info || info == &m->list[0].info)
        return kap_fail(err, KAP_ENOTFOUND, "no such member is listed at %s", m->self.id);
    remove_listed(m, info, 0);
    return KAP_OK;
}

/* Handles servers that have the same ID because one data folder is a copy. A PREPARE call from another process with our
 * ID makes this server take a new identity, but only if that process has our key too. Returns an error if the call must
 * be refused because our identity is uncertain or being replaced. */
static enum kap_status check_identity(struct kap_members *m, const Kap__Rpc__MemberCall *call, struct kap_str from,
                                      struct kap_str key, struct kap_error *err)
{
    if (call->kind == KAP__RPC__MEMBER_CALL__KIND__PREPARE && call->caller && members_is_copy(m, from, call->process) &&
        members_key_matches(m, &m->self, key))
        members_yield_identity(m, kap_pb_str(call->caller->rpc_address));
    /* The ADOPT call may be meant for another copy. KAP_ESTATE would take that one off the list, so we return
     * KAP_ETIMEOUT. The call is repeated at the next hello. */
    if (call->kind == KAP__RPC__MEMBER_CALL__KIND__ADOPT &&
        (m->is_renewing_identity || (!m->was_prepared && members_may_be_copy(m))))
        return kap_fail(err, KAP_ETIMEOUT, "%.*s is starting", KAP_STR_ARG(m->self.rpc_address));
    if (!m->is_renewing_identity)
        return KAP_OK;
    return kap_fail(err, KAP_ESTATE,
                    "the data folder of %.*s is a copy of another server's, so it takes a new identity now: add it "
                    "again in a moment",
                    KAP_STR_ARG(m->self.rpc_address));
}

void kap_members_handle_call(struct kap_members *m, struct kap_str from, struct kap_str key, uint64_t call_id,
                             struct kap_str bytes)
{
    struct kap_error err;
    Kap__Rpc__MemberCall *call = kap__rpc__member_call__unpack(NULL, bytes.n, (const uint8_t *)bytes.p);
    if (!call) {
        members_reply(m, call_id, kap_fail(&err, KAP_EINVAL, "the call cannot be read"), &err);
        return;
    }
    enum kap_status status = check_identity(m, call, from, key, &err);
    if (status != KAP_OK) {
        members_reply(m, call_id, status, &err);
        kap__rpc__member_call__free_unpacked(call, NULL);
        return;
    }
    switch (call->kind) {
    case KAP__RPC__MEMBER_CALL__KIND__PREPARE:
        status = check_add(m, call, from, key, call_id, &err);
        if (status == KAP_OK) {
            m->was_prepared = true;
            find_caller(m, call, from, key, call_id);
            kap__rpc__member_call__free_unpacked(call, NULL);
            return;
        }
        break;
    case KAP__RPC__MEMBER_CALL__KIND__WHO:
        handle_who(m, from, call_id);
        kap__rpc__member_call__free_unpacked(call, NULL);
        return;
    case KAP__RPC__MEMBER_CALL__KIND__JOIN:
        members_join_on_request(m, call, from, key, call_id);
        kap__rpc__member_call__free_unpacked(call, NULL);
        return;
    case KAP__RPC__MEMBER_CALL__KIND__ADOPT: status = handle_adopt(m, call, from, key, call_id, &err); break;
    case KAP__RPC__MEMBER_CALL__KIND__REMOVED: status = handle_removed(m, call, from, key, &err); break;
    case KAP__RPC__MEMBER_CALL__KIND__REMOVE: status = handle_remove(m, call, from, key, &err); break;
    default: status = kap_fail(&err, KAP_EINVAL, "unknown call %d; is that member newer?", (int)call->kind); break;
    }
    members_reply(m, call_id, status, &err);
    kap__rpc__member_call__free_unpacked(call, NULL);
}
