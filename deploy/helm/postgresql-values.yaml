# Two nodes over PostgreSQL, with a bucket for the backup. The Secret holdfast-stores has the files postgresql.password and backup.secret.
image:
  repository: registry.example.org/holdfast
tlsSecret: holdfast-tls
existingSecret: holdfast-stores
roles:
  front: {replicas: 0}
  worker: {replicas: 0}
  both: {replicas: 2}
# Each node keeps a search index of all mail here.
persistence:
  size: 20Gi
config:
  domains: [example.org]
  server:
    name: mail.example.org
  engine:
    kind: postgresql
  postgresql:
    connection: postgresql://holdfast@postgresql-rw.stores.svc/holdfast?sslmode=require
    password_file: /etc/holdfast/postgresql.password
    # Requires a synchronous standby: in CloudNativePG, postgresql.synchronous with three instances. Without this
    # setting, every switchover, such as for a node drain, renews every UIDVALIDITY.
    replication: synchronous
  backup:
    s3_endpoint: https://s3.example.net
    s3_bucket: example-backup
    s3_access_key: backup
    s3_secret_file: /etc/holdfast/backup.secret
  content:
    store: postgresql
    inline_max: 0
