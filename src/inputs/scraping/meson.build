sources += files(
    'aws.c',
    'aws_credentials.c',
    'aws_web_identity.c',
    'discoveries.c',
    'discovery.c',
    'discovery_azure.c',
    'discovery_consul.c',
    'discovery_dns.c',
    'discovery_ec2.c',
    'discovery_file.c',
    'discovery_gce.c',
    'discovery_kubernetes.c',
    'discovery_marathon.c',
    'discovery_static.c',
    'discovery_triton.c',
    'google.c',
    'kubernetes.c',
    'prometheus.c',
    'scraper.c',
    'zookeeper_client.c',
)
if get_option('zookeeper').allowed()
    sources += files('discovery_nerve.c', 'discovery_serverset.c', 'zookeeper.c')
endif
