# A cluster of three members with Docker Compose or Podman. The image is built from etc/Containerfile.
#
#   cd etc
#   (umask 077; printf 'KAPACITOR_SHARED_SECRET=%s\nKAPACITOR_ADMIN_PASSWORD=%s\n' $(openssl rand -hex 32) $(openssl rand -hex 16) >.env)
#   docker compose up -d
#   docker compose exec kapacitor-0 sh -c 'kapacitor -url http://admin:$KAPACITOR_AUTH_FIRST_ADMIN_PASSWORD@localhost:9092 status'
#
# The APIs are published on this machine only; KAPACITOR_PUBLISH=0.0.0.0 in .env publishes them on all its addresses.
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
    KAPACITOR_CLUSTER_JOIN_0: kapacitor-0:9091
    KAPACITOR_CLUSTER_JOIN_1: kapacitor-1:9091
    KAPACITOR_CLUSTER_JOIN_2: kapacitor-2:9091
    KAPACITOR_CLUSTER_SHARED_SECRET: ${KAPACITOR_SHARED_SECRET:?see the head of compose.yaml}
    KAPACITOR_HTTP_AUTH_ENABLED: "true"
    KAPACITOR_AUTH_FIRST_ADMIN: admin
    KAPACITOR_AUTH_FIRST_ADMIN_PASSWORD: ${KAPACITOR_ADMIN_PASSWORD:?see the head of compose.yaml}
    KAPACITOR_INFLUXDB_0_URLS_0: ${INFLUXDB_URL:-http://influxdb:8086}
  healthcheck:
    test: [CMD, bash, -c, "exec 3<>/dev/tcp/localhost/9092; printf 'GET /ready HTTP/1.0\\r\\n\\r\\n' >&3; head -1 <&3 | grep -q ' 200 '"]
    interval: 5s
    start_period: 5m

services:
  kapacitor-0:
    <<: *member
    hostname: kapacitor-0
    ports: ["${KAPACITOR_PUBLISH:-127.0.0.1}:9092:9092"]
    volumes: ["data-0:/var/lib/kapacitor"]
  kapacitor-1:
    <<: *member
    hostname: kapacitor-1
    ports: ["${KAPACITOR_PUBLISH:-127.0.0.1}:9192:9092"]
    volumes: ["data-1:/var/lib/kapacitor"]
  kapacitor-2:
    <<: *member
    hostname: kapacitor-2
    ports: ["${KAPACITOR_PUBLISH:-127.0.0.1}:9292:9092"]
    volumes: ["data-2:/var/lib/kapacitor"]

volumes:
  data-0:
  data-1:
  data-2:
