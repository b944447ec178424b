# A small site for Docker Compose or Podman: three members, Prometheus, node_exporter and an inbox.
# docs/operation/containers.md says how to start it, and what .env may have.
#
# For members on several machines, each machine has one of the services, publishes the ports 9090 (TCP and UDP) and 9091
# to the others, and KAPACITOR_HOSTNAME is its name or address.
name: kapacitor

x-member: &member
  image: localhost/kapacitor-cluster:0.8.0
  pull_policy: build
  build: {context: .., dockerfile: etc/Containerfile}
  restart: unless-stopped
  stop_grace_period: 60s
  mem_reservation: 512m # for 300 hosts: see docs/start/install.md
  environment:
    KAPACITOR_CONFIG_PATH: /etc/site/kapacitor.conf
    KAPACITOR_HTTP_CONSOLE_URL: ${KAPACITOR_CONSOLE_URL:-http://localhost:9092}
    KAPACITOR_CLUSTER_JOIN_0: kapacitor-0:9091
    KAPACITOR_CLUSTER_JOIN_1: kapacitor-1:9091
    KAPACITOR_CLUSTER_JOIN_2: kapacitor-2:9091
    KAPACITOR_CLUSTER_SHARED_SECRET: ${KAPACITOR_SHARED_SECRET:?see docs/operation/containers.md}
    KAPACITOR_HTTP_AUTH_ENABLED: "true"
    KAPACITOR_AUTH_FIRST_ADMIN: admin
    KAPACITOR_AUTH_FIRST_ADMIN_PASSWORD: ${KAPACITOR_ADMIN_PASSWORD:?see docs/operation/containers.md}
    KAPACITOR_INFLUXDB_0_ENABLED: ${INFLUXDB_URL:+true}
    KAPACITOR_INFLUXDB_0_URLS_0: ${INFLUXDB_URL:-}
  healthcheck:
    test: [CMD, bash, -c, "exec 3<>/dev/tcp/localhost/9092; printf 'GET /ready HTTP/1.0\\r\\n\\r\\n' >&3; head -1 <&3 | grep -q ' 200 '"]
    interval: 5s
    start_period: 5m

services:
  kapacitor-0:
    <<: *member
    hostname: kapacitor-0
    ports: ["${KAPACITOR_PUBLISH:-127.0.0.1}:9092:9092"]
    volumes: ["data-0:/var/lib/kapacitor", "./compose:/etc/site:ro"]
  kapacitor-1:
    <<: *member
    hostname: kapacitor-1
    ports: ["${KAPACITOR_PUBLISH:-127.0.0.1}:9192:9092"]
    volumes: ["data-1:/var/lib/kapacitor", "./compose:/etc/site:ro"]
  kapacitor-2:
    <<: *member
    hostname: kapacitor-2
    ports: ["${KAPACITOR_PUBLISH:-127.0.0.1}:9292:9092"]
    volumes: ["data-2:/var/lib/kapacitor", "./compose:/etc/site:ro"]
  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    command: [--config.file=/etc/site/prometheus.yml, --storage.tsdb.path=/prometheus]
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["samples:/prometheus", "./compose:/etc/site:ro"]
  node-exporter:
    image: prom/node-exporter:v1.9.1
    restart: unless-stopped
    command: [--path.rootfs=/host]
    pid: host # to list the machine's file systems
    volumes: ["/:/host:ro"]
  inbox:
    image: axllent/mailpit:v1.27.11
    restart: unless-stopped
    ports: ["127.0.0.1:8025:8025"]

volumes:
  samples:
  data-0:
  data-1:
  data-2:
