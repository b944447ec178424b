sources += files(
    'handover.c',
    'handover_give.c',
    'handover_missed.c',
    'handover_points.c',
    'handover_take.c',
    'stall.c',
)
