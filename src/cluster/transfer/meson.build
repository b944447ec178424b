sources += files(
    'transfer.c',
    'transfer_change.c',
    'transfer_checkpoints.c',
    'transfer_missed_input.c',
    'transfer_receive.c',
    'transfer_send.c',
    'transfer_survey.c',
)
