sources += files(
    'ec2.c',
    'kubernetes.c',
    'scaling.c',
    'swarm.c',
)
