# Two Holdfast nodes over Cassandra, S3, OpenSearch and RabbitMQ, on one machine. See docs/guides/deployment.md.
# Each store has one instance, so this is for evaluation and not for production.
name: holdfast

# By default, Docker keeps a container's log without limit.
x-logging: &logging
  driver: json-file
  options: {max-size: 20m, max-file: "5"}

x-holdfast: &holdfast
  image: holdfast:0.10.0
  pull_policy: never
  logging: *logging
  environment:
    HOLDFAST__SERVER__NAME: ${MAIL_HOST:-mail.example.org}
    HOLDFAST__DOMAINS: ${MAIL_DOMAINS:-example.org}
  configs:
    - source: holdfast
      target: /etc/holdfast/holdfast.conf
  secrets: [s3, rabbitmq]

x-node: &node
  <<: *holdfast
  restart: unless-stopped
  stop_grace_period: 60s
  ulimits:
    nofile: 65536
  healthcheck:
    test: [CMD, holdfastctl, ready]
    interval: 10s
    start_period: 2m
  depends_on:
    schema: {condition: service_completed_successfully}
    bucket: {condition: service_completed_successfully}
    opensearch: {condition: service_healthy}
    rabbitmq: {condition: service_started}

services:
  node1:
    <<: *node
    hostname: node1
    volumes: [node1:/var/lib/holdfast]
    ports:
      - ${MAIL_ADDRESS:-127.0.0.1}:2525:2525
      - ${MAIL_ADDRESS:-127.0.0.1}:2587:2587
      - ${MAIL_ADDRESS:-127.0.0.1}:2465:2465
      - ${MAIL_ADDRESS:-127.0.0.1}:2143:2143
      - ${MAIL_ADDRESS:-127.0.0.1}:2993:2993
      - ${MAIL_ADDRESS:-127.0.0.1}:2190:2190
      - ${MAIL_ADDRESS:-127.0.0.1}:2443:2443
      - 127.0.0.1:8443:8443

  node2:
    <<: *node
    hostname: node2
    volumes: [node2:/var/lib/holdfast]
    ports:
      - ${MAIL_ADDRESS:-127.0.0.1}:3525:2525
      - ${MAIL_ADDRESS:-127.0.0.1}:3587:2587
      - ${MAIL_ADDRESS:-127.0.0.1}:3465:2465
      - ${MAIL_ADDRESS:-127.0.0.1}:3143:2143
      - ${MAIL_ADDRESS:-127.0.0.1}:3993:2993
      - ${MAIL_ADDRESS:-127.0.0.1}:3190:2190
      - ${MAIL_ADDRESS:-127.0.0.1}:3443:2443
      - 127.0.0.1:9443:8443

  # This service also builds the image for the others.
  schema:
    <<: *holdfast
    build:
      context: ..
      dockerfile: deploy/Containerfile
      args: [SOURCE_COMMIT]
    command: [holdfastctl, schema, create]
    depends_on:
      cassandra: {condition: service_healthy}

  bucket:
    <<: *holdfast
    command:
      - sh
      - -ec
      - |
        s3() {
          curl --silent --show-error --fail --output /dev/null --retry 30 --retry-delay 1 --retry-connrefused \
            --user "holdfast:$$(cat /run/secrets/s3)" --aws-sigv4 aws:amz:us-east-1:s3 \
            --header x-amz-content-sha256:UNSIGNED-PAYLOAD "$$@"
        }
        for bucket in http://s3:9000/holdfast http://s3:9000/holdfast-backup; do
          s3 --head $$bucket || s3 --request PUT $$bucket
        done
    depends_on: [s3]

  cassandra:
    image: docker.io/library/cassandra:5.0.5
    logging: *logging
    restart: unless-stopped
    environment:
      CASSANDRA_DC: dc1
      CASSANDRA_ENDPOINT_SNITCH: GossipingPropertyFileSnitch
      MAX_HEAP_SIZE: 1G
    # The image has no variables for the two settings that Holdfast requires.
    command:
      - bash
      - -ec
      - |
        sed -i '/^commitlog_sync/d; /^paxos_variant/d' /etc/cassandra/cassandra.yaml
        printf '\ncommitlog_sync: batch\npaxos_variant: v2\n' >>/etc/cassandra/cassandra.yaml
        exec docker-entrypoint.sh cassandra -f
    healthcheck:
      test: [CMD, cqlsh, -e, SELECT key FROM system.local]
      interval: 10s
      start_period: 5m
    volumes: [cassandra:/var/lib/cassandra]

  s3:
    image: docker.io/versity/versitygw:v1.8.0
    logging: *logging
    restart: unless-stopped
    command: [--port, ":9000", --keep-alive, --quiet, posix, /data]
    environment:
      ROOT_ACCESS_KEY: holdfast
      ROOT_SECRET_KEY: ${S3_SECRET:?set it in deploy/.env}
    volumes: [s3:/data]

  opensearch:
    image: docker.io/opensearchproject/opensearch:3.9.0
    logging: *logging
    restart: unless-stopped
    environment:
      discovery.type: single-node
      DISABLE_INSTALL_DEMO_CONFIG: "true"
      DISABLE_SECURITY_PLUGIN: "true"
      OPENSEARCH_JAVA_OPTS: -Xms512m -Xmx512m
    healthcheck:
      test: [CMD, curl, --silent, --fail, "http://127.0.0.1:9200/_cluster/health"]
      interval: 10s
      start_period: 5m
    volumes: [opensearch:/usr/share/opensearch/data]

  rabbitmq:
    image: docker.io/library/rabbitmq:4.2
    logging: *logging
    restart: unless-stopped
    # RabbitMQ names its data after the host.
    hostname: rabbitmq
    environment:
      RABBITMQ_DEFAULT_USER: holdfast
      RABBITMQ_DEFAULT_PASS: ${RABBITMQ_PASSWORD:?set it in deploy/.env}
    volumes: [rabbitmq:/var/lib/rabbitmq]

configs:
  holdfast:
    file: compose.conf

secrets:
  s3:
    environment: S3_SECRET
  rabbitmq:
    environment: RABBITMQ_PASSWORD

volumes:
  node1:
  node2:
  cassandra:
  s3:
  opensearch:
  rabbitmq:
