sources += files(
    'handover.c',
    'handover_change.c',
    'handover_copies.c',
    'handover_give.c',
    'handover_missed.c',
    'handover_take.c',
)
