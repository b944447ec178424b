sources += files(
    'consent.c',
    'keyring.c',
    'member.c',
    'member_call.c',
    'member_join.c',
    'member_joiners.c',
    'member_places.c',
    'member_reach.c',
    'placement.c',
    'rendezvous.c',
)
