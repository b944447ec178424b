sources += files(
    'join_token.c',
    'keyring.c',
    'member.c',
    'member_addresses.c',
    'member_call.c',
    'member_join.c',
    'member_joiners.c',
    'member_replacement.c',
    'member_seeds.c',
    'placement.c',
    'rendezvous.c',
    'state_source.c',
)
