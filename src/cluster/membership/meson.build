sources += files(
    'cluster.c',
    'cluster_address.c',
    'cluster_api.c',
    'cluster_catalog.c',
    'cluster_gossip.c',
    'cluster_join.c',
    'cluster_readiness.c',
    'cluster_recovery.c',
    'cluster_status.c',
    'definitions.c',
    'http_client.c',
    'peers.c',
)
