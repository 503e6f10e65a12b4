# One Holdfast server for real use, with rspamd. See docs/guides/deployment.md.
name: holdfast-single

# By default, Docker keeps a container's log without limit.
x-logging: &logging
  driver: json-file
  options: {max-size: 20m, max-file: "5"}

services:
  holdfast:
    image: holdfast:0.10.0
    build:
      context: ../..
      dockerfile: deploy/Containerfile
      args: [SOURCE_COMMIT]
    restart: unless-stopped
    logging: *logging
    stop_grace_period: 60s
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0
    environment:
      MAIL_DOMAIN: ${MAIL_DOMAIN:?set it in deploy/single/.env}
      MAIL_HOST: ${MAIL_HOST:?set it in deploy/single/.env}
      HOLDFAST__RSPAMD__URL: http://rspamd:11333
      HOLDFAST__RSPAMD__LEARN_URL: http://rspamd:11334
      HOLDFAST__RSPAMD__CLIENTS: untrusted
    # IPv4 only, because Docker's proxy for IPv6 would hide the clients' addresses.
    ports:
      - "0.0.0.0:25:25"
      - "0.0.0.0:80:80"
      - "0.0.0.0:143:143"
      - "0.0.0.0:443:443"
      - "0.0.0.0:465:465"
      - "0.0.0.0:587:587"
      - "0.0.0.0:993:993"
      - "0.0.0.0:4190:4190"
      - "0.0.0.0:8443:8443"
      # The console takes its token without TLS, so only this host may reach it.
      - "127.0.0.1:8080:8080"
    volumes:
      - mail:/var/lib/holdfast
      - backup:/var/backups/holdfast
    depends_on: [rspamd]

  rspamd:
    build:
      context: rspamd
      dockerfile: Containerfile
    restart: unless-stopped
    logging: *logging
    volumes: [rspamd:/var/lib/rspamd]
    networks:
      default: {}
      filter: {ipv4_address: 172.16.53.2}
    depends_on: [redis, resolver]

  redis:
    image: docker.io/library/redis:7.2
    restart: unless-stopped
    logging: *logging
    volumes: [redis:/data]
    networks:
      filter: {ipv4_address: 172.16.53.3}

  # Blocklists refuse queries that come through a public resolver.
  resolver:
    build:
      context: resolver
      dockerfile: Containerfile
    restart: unless-stopped
    logging: *logging
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0
    networks:
      filter: {ipv4_address: 172.16.53.4}

networks:
  # At boot, Docker ignores depends_on, and a container's name resolves only once it runs. So the files in rspamd/
  # name fixed addresses.
  filter:
    ipam:
      config: [subnet: 172.16.53.0/28]

volumes:
  mail:
  rspamd:
  redis:
  # `docker compose down --volumes` leaves an external volume alone.
  backup:
    external: true
    name: holdfast-backup
